/** The client behind proxies. Headers that a client can write itself decide nothing. */
import { expect, test } from "bun:test";
import { type IpRange, parseIpRange } from "#base/core/formats/ip-range.ts";
import { clientAddress, clientConnection, clientSpokeTls } from "#base/http/forwarded.ts";

const PROXIES = ["10.0.0.0/8", "fd00::/8", "::ffff:172.16.0.0/108"].map((text) => parseIpRange(text) as IpRange);
const FOR = "x-forwarded-for";
const USUAL = { trustedProxies: PROXIES, proxyHeader: FOR } as const;
type Sent = Readonly<Record<string, string>>;

test.each<[peer: string, headers: Sent, client: string]>([
  ["10.0.0.1", {}, "10.0.0.1"],
  ["192.0.2.1", { [FOR]: "198.51.100.7" }, "192.0.2.1"],
  ["10.0.0.1", { [FOR]: "198.51.100.7" }, "198.51.100.7"],
  ["::ffff:10.0.0.1", { [FOR]: "198.51.100.7" }, "198.51.100.7"],
  ["172.17.0.1", { [FOR]: "198.51.100.7" }, "198.51.100.7"],
  ["10.0.0.1", { [FOR]: "203.0.113.9, 198.51.100.7,10.2.3.4 , fd00::1" }, "198.51.100.7"],
  ["10.0.0.1", { [FOR]: "10.9.9.9,10.2.3.4" }, "10.9.9.9"],
  ["10.0.0.1", { [FOR]: "198.51.100.7, unknown, 300.1.2.3, , 1::2::3" }, "10.0.0.1"],
  ["10.0.0.1", { [FOR]: "198.51.100.7:4711" }, "198.51.100.7"],
  ["10.0.0.1", { [FOR]: "[2001:db8::7]:4711" }, "2001:db8::7"],
  ["10.0.0.1", { [FOR]: "[2001:db8::7" }, "10.0.0.1"],
  ["10.0.0.1", { [FOR]: "nobody" }, "10.0.0.1"],
  ["10.0.0.1", { "x-real-ip": "198.51.100.7" }, "10.0.0.1"],
  ["10.0.0.1", { [FOR]: "198.51.100.7", "x-real-ip": "203.0.113.9", forwarded: "for=203.0.113.9" }, "198.51.100.7"],
])("connected is %s with %j: the client is %s", (peer, headers, client) => {
  expect(clientAddress(peer, new Map(Object.entries(headers)), USUAL)).toBe(client);
});

test.each<[peer: string, headers: Sent, isTls: boolean | null]>([
  ["10.0.0.1", {}, null],
  ["192.0.2.1", { "x-forwarded-proto": "https" }, null],
  ["10.0.0.1", { "x-forwarded-proto": "HTTPS" }, true],
  ["10.0.0.1", { "x-forwarded-proto": "http" }, false],
  ["10.0.0.1", { "x-forwarded-proto": "gopher", "x-forwarded-scheme": "https" }, null],
  ["10.0.0.1", { forwarded: 'for=198.51.100.7;proto="https"' }, null],
])("connected is %s with %j: did the client speak TLS? %p", (peer, headers, isTls) => {
  expect(clientSpokeTls(peer, new Map(Object.entries(headers)), USUAL)).toBe(isTls);
});

test("the header of RFC 7239 names client and scheme", () => {
  const proxies = { ...USUAL, proxyHeader: "forwarded" } as const;
  const headers = new Map([["forwarded", 'by=10.0.0.1;For="[2001:db8::7]:80", for=10.1.1.1;proto="https"']]);
  expect(clientAddress("fd00::1", headers, proxies)).toBe("2001:db8::7");
  expect(clientSpokeTls("fd00::1", headers, proxies)).toBe(true);
});

test.each<[string, Record<string, string>, boolean]>([
  ["192.0.2.1", {}, true],
  ["192.0.2.1", { [FOR]: "198.51.100.7" }, false],
  ["10.0.0.1", {}, true],
  ["10.0.0.1", { [FOR]: "198.51.100.7", "x-real-ip": "203.0.113.9" }, true],
  ["10.0.0.1", { "x-real-ip": "198.51.100.7" }, false],
  ["10.0.0.1", { [FOR]: "198.51.100.7, unknown" }, false],
])("the address of a client from %s with %j is known: %p", (peer, headers, isKnown) => {
  expect(clientConnection(peer, "", new Map(Object.entries(headers)), USUAL).isAddressKnown).toBe(isKnown);
});
