/** Addresses that one client can have are one network. */
import { expect, test } from "bun:test";
import { networkOf } from "#base/core/formats/network-of.ts";

test("an IPv4 address stands for itself, in both ways to write it", () => {
  expect(networkOf("192.0.2.7")).toBe("192.0.2.7");
  expect(networkOf("::ffff:192.0.2.7")).toBe("192.0.2.7");
});

test("IPv6 addresses with the same first 64 bits are one network, however they are shortened", () => {
  const network = networkOf("2001:db8:0:1:aaaa:bbbb:cccc:dddd");
  expect(networkOf("2001:db8:0:1::5")).toBe(network);
  expect(networkOf("2001:db8:0:2::5")).not.toBe(network);
  expect(networkOf("::1")).not.toBe(network);
});
