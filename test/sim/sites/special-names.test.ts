/**
 * Every source of names, crossed with every name that means something. A caller without permissions of its own never
 * gets a credential of root, of a site or of another user, at its own site or at another.
 */
import { expect, test } from "bun:test";
import { unzipped } from "#api/admin/zip-archive.ts";
import { logIn } from "#api/sftp/logins.ts";
import type { Login } from "#api/sftp/messages.ts";
import { OperatingError } from "#base/core/errors.ts";
import type { JsonObject } from "#domain/iam/documents.ts";
import { canonicalIdOf, ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import {
  addPolicy,
  addUser,
  attachToLdapGroup,
  directoryOf,
  iamOf,
  importFiles,
  SYNCED_MS,
  signInByCertificate,
  signInByLdap,
  signInByOpenId,
  stsOf,
  unequalSites,
  userNamed,
  writeMinioKey,
} from "./credentials.ts";
import type { Deployment, User } from "./deployment.ts";

/** Names that a certificate's session can have too. Their users have no policies, but buckets may name them. */
const ROOT_OF_B = "tls:root-of-b";
const USERS = ["anna", "tls:ben"];
const SITE_KEYS = ["site-replicator-0", "sherd-site-0123456789ab"];
const NAMES = ["root", ROOT_OF_B, "/root", ...SITE_KEYS, ...USERS];
const CLAIMS: readonly JsonObject[] = [{ sub: "x" }, { iss: "x" }, { roleArn: "x" }, { ldapUser: "x" }];
const HARMLESS: readonly string[] = ["s3:ListAllMyBuckets"];

interface Source {
  /** What the caller may do. */
  readonly actions?: readonly string[];
  use(site: Deployment, name: string, by: User): Promise<unknown>;
}

let keys = 0;
const newKey = (): User => userNamed(`new-key-${keys++}`);

function importKey(site: Deployment, by: User, parent: string, claims: JsonObject, key = newKey()): Promise<void> {
  return importFiles(site, by, { "svcaccts.json": { [key.accessKey]: { ...key, parent, claims } } });
}

const SOURCES: Record<string, Source> = {
  "the name of an own key": {
    use: (site, name, by) => site.admin("PUT", "add-service-account", { sealed: userNamed(name), by }),
  },
  "the name of a new user": {
    actions: ["admin:CreateUser"],
    use: (site, name, by) => site.admin("PUT", "add-user", { query: { accessKey: name }, sealed: userNamed(name), by }),
  },
  "the name of an imported user": {
    actions: ["admin:ImportIAM"],
    use: (site, name, by) => importFiles(site, by, { "users.json": { [name]: userNamed(name) } }),
  },
  "the name of an imported key": {
    actions: ["admin:ImportIAM"],
    use: (site, name, by) => importKey(site, by, by.accessKey, {}, userNamed(name)),
  },
  "the parent of an imported key with a provider's claims": {
    actions: ["admin:ImportIAM"],
    async use(site, name, by) {
      for (const claims of CLAIMS) await importKey(site, by, name, claims);
    },
  },
  "the DN of an LDAP sign-in": { use: signInByLdap },
  "the DN of an SFTP login": {
    use(site, name) {
      const deps = { ...stsOf(site, { ldap: directoryOf(name) }), authorities: null };
      return site.do(logIn(deps, { user: "someone=ldap", proof: { password: "password" }, address: "" } as Login));
    },
  },
  "the subject of an OpenID token": { use: (site, name) => signInByOpenId(site, name, "caller") },
  "the name in a certificate": { use: (site, name) => signInByCertificate(site, name.replace("tls:", "")) },
};

async function prepared(actions = HARMLESS) {
  const { world, a, b } = await unequalSites(ROOT_OF_B);
  const by = await addUser(a, "caller", actions);
  for (const name of USERS) await a.admin("PUT", "add-user", { query: { accessKey: name }, sealed: userNamed(name) });
  for (const name of ["root-of-b", "ben"]) await addPolicy(a, name, HARMLESS);
  await attachToLdapGroup(a, "caller");
  return { world, a, b, by };
}

function accessKeysAt(site: Deployment): string[] {
  return Object.values(iamOf(site).state.identities).flatMap((ofKind) => [...ofKind.keys()]);
}

/** The keys that work at a site as root's or as those of USERS, or under the name of a site. */
function impostorsAt(site: Deployment, accessKeys: readonly string[]): string[] {
  const accounts = [ROOT_ACCOUNT_ID, ...[...USERS, ...SITE_KEYS].map(canonicalIdOf)];
  return accessKeys.filter((key) => {
    if (key === site.root.accessKey) return false; // only root's own password works under this name
    const principal = iamOf(site).find(key)?.principal;
    return principal !== undefined && (accounts.includes(principal.canonicalId) || SITE_KEYS.includes(key));
  });
}

function refused(error: unknown): void {
  if (!(error instanceof OperatingError)) throw error;
}

test.each(Object.entries(SOURCES))("%s means nobody else, at any site", async (_, { actions, use }) => {
  const { world, a, b, by } = await prepared(actions);
  await a.join([b]);
  const before = accessKeysAt(a);
  const added = () => accessKeysAt(a).filter((key) => !before.includes(key));

  await use(a, "caller", by).catch(refused);
  await use(a, "plain-name", by).catch(refused);
  const harmless = added();
  for (const name of NAMES) await use(a, name, by).catch(refused);
  await world.time.pass(SYNCED_MS);

  expect([impostorsAt(a, added()), impostorsAt(b, added())]).toEqual([[], []]);
  expect(added().filter((key) => iamOf(a).find(key) === null)).toEqual([]); // refused, and not stored in vain
  expect(iamOf(b).find(ROOT_OF_B)?.secretKey).toBe(b.root.secretKey);
  expect(harmless.filter((key) => iamOf(b).find(key) !== null)).not.toEqual([]);
  world.end();
});

test("a key that MinIO has stored under such a parent works nowhere, and is not exported", async () => {
  const { world, a, b } = await prepared();
  const planted: string[] = [];
  const plant = async (parent: string, claims: JsonObject): Promise<void> => {
    for (const kind of ["service", "sts"] as const) {
      const { accessKey } = newKey();
      await writeMinioKey(a, kind, { accessKey, parent, claims });
      planted.push(accessKey);
    }
  };
  for (const parent of NAMES.filter((name) => name !== ROOT_OF_B)) {
    for (const claims of CLAIMS) await plant(parent, claims);
  }
  await plant("/root", {});

  const honest = { root: {}, anna: {}, "uid=carl": { ldapUser: "uid=carl" }, hash: { sub: "x" }, "tls:old": {} };
  for (const [parent, claims] of Object.entries(honest)) {
    await writeMinioKey(a, "service", { accessKey: `of-${parent.replace("=", "")}`, parent, claims });
  }
  await a.restart();
  await a.join([b]);
  await world.time.pass(SYNCED_MS);

  const working = ["of-anna", "of-hash", "of-root", "of-tls:old", "of-uidcarl"];
  for (const site of [a, b]) {
    expect([...planted, ...working].filter((key) => iamOf(site).find(key) !== null)).toEqual(working);
  }

  const exported = unzipped((await a.admin("GET", "export-iam")).body).get("iam-assets/svcaccts.json");
  const accounts = JSON.parse(Buffer.from(exported ?? []).toString());
  expect(Object.keys(accounts).sort()).toEqual(working);

  const c = await world.add("c");
  await importFiles(c, c.root, { "users.json": { anna: userNamed("anna") }, "svcaccts.json": accounts });
  expect(working.filter((key) => iamOf(c).find(key) !== null)).toEqual(working);
  world.end();
});

test.each([{ sub: "x" }, {}])("a key with the claims %j does not go to who gets its parent's name", async (claims) => {
  const { world, a, by } = await prepared(["admin:ImportIAM"]);
  for (const parent of ["later-user", "later-root"]) {
    await importFiles(a, by, { "stsuser_mappings.json": { [parent]: { policy: "caller" } } });
    await importKey(a, by, parent, claims, userNamed(`of-${parent}`));
    expect(iamOf(a).find(`of-${parent}`)).not.toBeNull();
  }

  expect(await addUser(a, "later-user", ["s3:*"]).catch(String)).toContain("identity provider's user");
  a.root = userNamed("later-root");
  await a.restart();
  expect(iamOf(a).find("of-later-root")).toBeNull();
  world.end();
});

test("an import skips the policies of an empty name, and attaches the others", async () => {
  const { world, a } = await prepared();
  await importFiles(a, a.root, { "user_mappings.json": { "": { policy: "caller" }, anna: { policy: "caller" } } });

  const { state } = iamOf(a);
  expect([state.mapped("user", ""), state.mapped("user", "anna")]).toEqual([[], ["caller"]]);
  world.end();
});
