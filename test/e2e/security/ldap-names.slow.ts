/** A Deny or a revocation that is acknowledged for a DN takes effect, however the directory and the caller spell it. */
import { afterAll, expect, test } from "bun:test";
import { zipped } from "#api/admin/zip-archive.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { type LdapEntry, startLdapServer } from "../../support/ldap-server.ts";
import { ONE_PROCESS, startServer, texts } from "../../support/server.ts";

/** A value as the directory spells it, and as an administrator does. */
const NAMES = [
  ["Doe\\2C John", "Doe\\, John"],
  ["Dény", "D\\c3\\a9ny"],
  ["Upper", "uPPER"],
  ["Я".repeat(60), "я".repeat(60)], // in hex pairs it is longer than a file's name can be
] as const;

const password = "password";
const directory: LdapEntry[] = [
  { dn: "cn=lookup", password, attributes: {} },
  { dn: "cn=all,ou=groups", password: null, attributes: { memberUid: NAMES.map((_, at) => `user${at}`) } },
  ...NAMES.flatMap(([stored], at) => [
    { dn: `cn=${stored},ou=people`, password, attributes: { uid: [`user${at}`] } },
    { dn: `cn=${stored},ou=groups`, password: null, attributes: { memberUid: [`user${at}`] } },
  ]),
];
const ldap = await startLdapServer(directory);
const s3 = await startServer({
  ...ONE_PROCESS,
  MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
  MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
  MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup",
  MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: password,
  MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people",
  MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
  MINIO_IDENTITY_LDAP_GROUP_SEARCH_BASE_DN: "ou=groups",
  MINIO_IDENTITY_LDAP_GROUP_SEARCH_FILTER: "(memberUid=%s)",
});
afterAll(() => Promise.all([s3.stop(), ldap.stop()]));

const root = new AdminClient(s3);
const deny = { Version: "2012-10-17", Statement: [{ Effect: "Deny", Action: "s3:*", Resource: "arn:aws:s3:::*" }] };
await root.call("PUT", "add-canned-policy", { query: "name=deny", plain: deny });
await change("attach", { group: "cn=all,ou=groups" }, "readwrite");

async function change(how: "attach" | "detach", holder: object, policy = "deny"): Promise<number> {
  return (await root.call("POST", `idp/ldap/policy/${how}`, { sealed: { ...holder, policies: [policy] } })).status;
}

async function setPolicy(name: string, isGroup: boolean, policy: string): Promise<number> {
  const query = `isGroup=${isGroup}&policyName=${policy}&userOrGroup=${encodeURIComponent(name)}`;
  return (await root.call("PUT", "set-user-or-group-policy", { query })).status;
}

async function signIn(LDAPUsername: string): Promise<AdminClient> {
  const form = { Version: "2011-06-15", Action: "AssumeRoleWithLDAPIdentity", LDAPUsername, LDAPPassword: password };
  const { text } = await s3.call("POST", "/", {
    anonymous: true,
    body: new URLSearchParams(form).toString(),
    headers: { "content-type": "application/x-www-form-urlencoded" },
  });
  return new AdminClient(s3, ...["AccessKeyId", "SecretAccessKey", "SessionToken"].map((one) => texts(text, one)[0]));
}

const statusOf = async (client: AdminClient): Promise<number> => (await client.s3("GET", "/")).status;

test.each(NAMES.map(([, typed], at) => [at, typed]))("the DNs of user%d in another spelling", async (at, typed) => {
  const session = await signIn(`user${at}`);
  const user = `CN=${typed}, OU=people`;
  const group = `CN=${typed}, OU=groups`;

  for (const holder of [{ user }, { group }]) {
    expect([await change("attach", holder), await statusOf(session)]).toEqual([200, 403]);
    expect([await change("detach", holder), await statusOf(session)]).toEqual([200, 200]);
  }
  for (const name of [user, group, `user${at}`]) {
    expect([await setPolicy(name, name === group, "deny"), await statusOf(session)]).toEqual([200, 403]);
    expect([await setPolicy(name, name === group, ""), await statusOf(session)]).toEqual([200, 200]);
  }

  await root.call("POST", "revoke-tokens/ldap", { query: `fullRevoke=true&user=${encodeURIComponent(user)}` });
  expect(await statusOf(session)).toBe(403);
});

test("an import keeps the policies of each spelling, also for the keys that it brings", async () => {
  const parent = "CN=Doe\\2C John,ou=people";
  const files = {
    "stsuser_mappings.json": { [parent]: { policy: "deny" }, "cn=Doe\\, John,ou=people": { policy: "readwrite" } },
    "svcaccts.json": { imported: { parent, secretKey: "imported-secret", claims: { ldapUser: parent } } },
  };
  const entries = Object.entries(files).map(([name, file]) => [`iam-assets/${name}`, JSON.stringify(file)] as const);
  await root.call("PUT", "import-iam", { body: zipped(new Map(entries)) });

  const key = new AdminClient(s3, "imported", "imported-secret");
  expect([await statusOf(key), await statusOf(await signIn("user0"))]).toEqual([403, 403]);
  expect([await change("detach", { user: "user0" }), await statusOf(key)]).toEqual([200, 200]);
});

test("what the directory lacks, or has elsewhere, gets no policy, but can lose one", async () => {
  for (const name of ["cn=none,ou=groups", "cn=none,ou=people", "cn=lookup", "none"]) {
    expect([await change("attach", { user: name }), await change("attach", { group: name })]).toEqual([404, 404]);
  }

  const group = "cn=gone,ou=groups";
  directory.push({ dn: group, password: null, attributes: {} });
  expect(await change("attach", { group })).toBe(200);
  directory.pop();
  expect([await change("detach", { group }), await change("detach", { group })]).toEqual([200, 400]);
});
