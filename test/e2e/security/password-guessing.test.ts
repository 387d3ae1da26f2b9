/**
 * Password guessing: attempts are limited by name and by address, and nobody is locked out by the attempts of others.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";
import { type LdapServer, startLdapServer } from "../../support/ldap-server.ts";
import { reachableSize } from "../../support/reachable-size.ts";
import { type Answer, ONE_PROCESS, type S3Server, startServer } from "../../support/server.ts";

let ldap: LdapServer;
let s3: S3Server;
beforeAll(async () => {
  ldap = await startLdapServer([
    { dn: "cn=lookup,dc=example", password: "lookup-password", attributes: {} },
    { dn: "uid=alice,ou=people,dc=example", password: "alice-password", attributes: { uid: ["alice"] } },
  ]);
  s3 = await startServer({
    ...ONE_PROCESS, // each worker counts failed logins by itself
    MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
    MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup,dc=example",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: "lookup-password",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people,dc=example",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
    SHERD_TRUSTED_PROXIES: "127.0.0.1",
  });
});
afterAll(async () => {
  await s3.stop();
  await ldap.stop();
});

function login(name: string, password: string, address: string): Promise<Answer> {
  const form = {
    Version: "2011-06-15",
    Action: "AssumeRoleWithLDAPIdentity",
    LDAPUsername: name,
    LDAPPassword: password,
  };
  return s3.call("POST", "/", {
    anonymous: true,
    body: new URLSearchParams(form).toString(),
    headers: { "content-type": "application/x-www-form-urlencoded", "x-forwarded-for": address },
  });
}

test("a client that guesses a password is throttled, and the owner can log in from elsewhere", async () => {
  const guesses: (string | undefined)[] = [];
  for (let i = 0; i < 12; i++) guesses.push((await login("alice", `guess-${i}`, "203.0.113.1")).code);
  expect(guesses[0]).toBe("AccessDenied");
  expect(guesses.at(-1)).toBe("Throttling");
  expect((await login("alice", "alice-password", "203.0.113.1")).code).toBe("Throttling");
  // No policy is attached to her. Only a caller with the right password learns that.
  expect((await login("alice", "alice-password", "203.0.113.2")).text).toContain("No policy is attached");
});

test("an unknown name gets the same response as a known one", async () => {
  const [known, unknown] = [await login("alice", "x", "203.0.113.3"), await login("nobody", "x", "203.0.113.3")];
  const words = ({ status, text }: Answer): unknown[] => [status, text.replace(/<RequestId>.*<\/RequestId>/, "")];
  expect(words(known)).toEqual(words(unknown));
});

/** How many of this many wrong attempts are let through. */
function wrongTries(brake: LoginLimiter, count: number, who: (i: number) => [name: string, address: string]): number {
  return Array.from({ length: count }, (_, i) => brake.begin(...who(i))).filter((attempt) => attempt !== null).length;
}

test("an address has a few attempts for one name and more for many names, and regains them over time", () => {
  let nowMs = 0;
  const brake = new LoginLimiter(() => nowMs);
  expect(wrongTries(brake, 300, () => ["alice", "192.0.2.1"])).toBe(6);
  expect(wrongTries(brake, 300, (i) => [`name-${i}`, "192.0.2.1"])).toBe(24);
  expect(wrongTries(brake, 300, (i) => [`name-${i}`, `2001:db8::${i.toString(16)}`])).toBe(30); // one network
  nowMs = 3_600_000;
  expect(wrongTries(brake, 300, () => ["alice", "192.0.2.1"])).toBe(6);
});

test("a name under attack from everywhere has one attempt per address, so its owner can log in", () => {
  const brake = new LoginLimiter(() => 0);
  const address = (i: number): string => `10.0.${i >> 8}.${i & 255}`;
  expect(wrongTries(brake, 2000, (i) => ["alice", address(i % 1000)])).toBeLessThan(1200);
  for (let i = 0; i < 100; i++) {
    const right = brake.begin("alice", "192.0.2.7");
    expect(right).not.toBeNull();
    right?.refund();
  }
});

test("what is kept of an attempt does not grow with its name", () => {
  const brake = new LoginLimiter(() => 0);
  brake.beginWithKey("n".repeat(60_000), "192.0.2.1");
  expect(reachableSize(brake)).toBeLessThan(200);
});

test("a correct password costs no attempt", () => {
  const brake = new LoginLimiter(() => 0);
  for (let i = 0; i < 1000; i++) brake.begin("alice", "192.0.2.1")?.refund();
  expect(wrongTries(brake, 10, () => ["alice", "192.0.2.1"])).toBe(6);
});
