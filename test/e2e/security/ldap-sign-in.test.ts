/** Signing in with a directory account, by spellings of a name and by accounts that the directory refuses. */
import { afterAll, expect, test } from "bun:test";
import { ldapDirectory } from "#base/sys/net/ldap-directory.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { startLdapServer } from "../../support/ldap-server.ts";

const INTERNS = "cn=interns,ou=groups";
const password = "password";
/** Time limit, size limit and administrative limit. */
const LIMITS = [3, 4, 11];
const server = await startLdapServer([
  { dn: "cn=lookup", password, attributes: {} },
  { dn: "uid=alice,ou=people", password, attributes: { uid: ["alice"] } },
  { dn: "uid=locked,ou=people", password, refusal: 53, attributes: { uid: ["locked"] } },
  { dn: "uid=busy,ou=people", password, refusal: 51, attributes: { uid: ["busy"] } },
  { dn: "cn=one,ou=people", password, attributes: { uid: ["twin"] } },
  { dn: "cn=two,ou=people", password, attributes: { uid: ["twin"] } },
  { dn: INTERNS, password: null, attributes: { memberUid: ["alice"] } },
  ...LIMITS.flatMap((code) => [
    { dn: `uid=cut${code},ou=people`, password, attributes: { uid: [`cut${code}`] } },
    { dn: `cn=sent${code},ou=groups`, password: null, attributes: { memberUid: [`cut${code}`] } },
    { dn: `cn=unsent${code},ou=groups`, password: null, cutsSearch: code, attributes: { memberUid: [`cut${code}`] } },
  ]),
]);
afterAll(() => server.stop());

const directory = ldapDirectory(
  {
    server: server.address,
    transport: "plain",
    verifiesCertificate: true,
    lookupDn: "cn=lookup",
    lookupPassword: password,
    userBases: ["ou=people"],
    userFilter: "(uid=%s)",
    groupBases: ["ou=groups"],
    groupFilter: "(memberUid=%s)",
  },
  {} as TrustStore,
);

test("a user does not leave a group by typing its name in another case", async () => {
  expect((await directory.login("ALICE", password))?.groups).toEqual([INTERNS]);
  expect((await directory.find("ALICE"))?.groups).toEqual([INTERNS]);
});

test.each(["alice ", " alice", "alice\t", "\uff41lice"])("the spelling %j does not sign in", async (name) => {
  expect(await directory.find(name)).not.toBeNull();
  expect(await directory.login(name, password)).toBeNull();
});

test("a locked or ambiguous account looks like a wrong password, and a busy server does not", async () => {
  expect(await directory.login("locked", password)).toBeNull();
  expect(await directory.login("twin", password)).toBeNull();
  await expect(directory.find("twin")).rejects.toThrow("Several users");
  await expect(directory.login("busy", password)).rejects.toThrow("cannot be queried");
});

test.each(LIMITS)("a search for groups that ends with the result %d yields no user", async (code) => {
  await expect(directory.login(`cut${code}`, password)).rejects.toMatchObject({ code: "Incomplete" });
  await expect(directory.find(`cut${code}`)).rejects.toMatchObject({ code: "Incomplete" });
});
