/** Every kind of credential has the same principal at a site that gets it late, and has another clock and root. */
import { expect, test } from "bun:test";
import type { StoredIdentity } from "#domain/iam/documents.ts";
import { reviewLdapKeys } from "#domain/iam/ldap-review.ts";
import { setAttached } from "#domain/iam/policies.ts";
import type { FoundIdentity } from "#domain/iam/principal.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import { assumeRole } from "#domain/iam/sts.ts";
import { addMembers } from "#domain/iam/users.ts";
import {
  addUser,
  attachToLdapGroup,
  directoryOf,
  iamOf,
  LDAP_GROUP,
  SESSION,
  SYNCED_MS,
  signInByCertificate,
  signInByLdap,
  signInByOpenId,
  stsOf,
  unequalSites,
  userNamed,
  writeMinioKey,
} from "./credentials.ts";
import type { Deployment } from "./deployment.ts";

const READ = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: "s3:GetObject", Resource: "*" }] };
const LDAP_CLAIMS = { ldapUser: "uid=carl", ldapUsername: "carl" };
const EARLIER = "2001-01-01T00:00:00Z";
const DELETED = "2001-01-02T00:00:00Z";

/** All that a request's permissions depend on, as JSON, without the name of the site's root. */
function principalAt(site: Deployment, accessKey: string): unknown {
  const plain = (_: string, value: unknown): unknown => {
    if (value === site.root.accessKey) return "<root>";
    if (value instanceof Map) return Object.fromEntries(value);
    return value instanceof Set ? [...value] : value;
  };
  return JSON.parse(JSON.stringify(iamOf(site).find(accessKey), plain));
}

function sessionOf(site: Deployment, user: string, policy = ""): Promise<StoredIdentity> {
  const signer = iamOf(site).find(user) as FoundIdentity;
  return site.do(assumeRole(stsOf(site), { signer, values: new Map() }, { ...SESSION, policy }));
}

function keyOf(site: Deployment, parent: string, more: object = {}): Promise<StoredIdentity> {
  const plain = { groups: [], claims: {}, accessKey: "", secretKey: "", inlinePolicy: null, expiresNs: null };
  return site.do(addServiceAccount(iamOf(site), { ...plain, name: "", description: "", parent, ...more }));
}

/** Two sites, of which the first has a user in two groups, and a policy for LDAP users. */
async function prepared() {
  const sites = await unequalSites();
  const { a } = sites;
  await addUser(a, "anna", ["s3:PutObject"]);
  for (const group of ["second", "first"]) await a.do(addMembers(iamOf(a), group, ["anna"]));
  await a.do(setAttached(iamOf(a), { kind: "group", name: "first" }, ["readonly"]));
  await attachToLdapGroup(a, "readonly");
  return sites;
}

async function expectEqualAfterJoin({ world, a, b }: Awaited<ReturnType<typeof prepared>>, keys: readonly string[]) {
  const principalsAt = (site: Deployment) => Object.fromEntries(keys.map((key) => [key, principalAt(site, key)]));
  const before = principalsAt(a);

  await world.skip(60_000);
  await a.join([b]);
  await world.time.pass(SYNCED_MS);
  expect(principalsAt(b)).toEqual(before);

  await b.restart();
  expect(principalsAt(b)).toEqual(before);
  expect(principalsAt(a)).toEqual(before);
  world.end();
}

test("the credentials that sherd and MinIO make", async () => {
  const sites = await prepared();
  const { a } = sites;
  const keys = ["anna"];
  for (const kind of ["service", "sts"] as const) {
    for (const [parent, claims] of Object.entries({ root: {}, anna: {}, "uid=carl": LDAP_CLAIMS })) {
      const accessKey = `minio-${keys.length}`;
      await writeMinioKey(a, kind, { accessKey, parent, claims });
      keys.push(accessKey);
    }
  }
  await a.restart();

  const link = { name: "link-abcdefgh", expiresNs: a.clock.nowNs() + 3_600_000_000_000n };
  for (const parent of ["root", "anna"]) {
    const maker = await keyOf(a, parent, { inlinePolicy: READ });
    const sessions = [await sessionOf(a, parent), await sessionOf(a, parent, JSON.stringify(READ))];
    const made = [maker, await keyOf(a, parent), await keyOf(a, parent, { ...link, madeBy: maker.accessKey })];
    keys.push(...[...sessions, ...made].map(({ accessKey }) => accessKey));
  }

  const ofProviders = [
    await signInByLdap(a, "uid=carl"),
    await keyOf(a, "uid=carl", { claims: LDAP_CLAIMS, groups: [LDAP_GROUP] }),
    await signInByOpenId(a, "hash", "readonly"),
    await keyOf(a, "hash", { claims: { sub: "someone" } }),
    await signInByCertificate(a, "readonly"),
    await keyOf(a, "tls:readonly"),
  ];
  keys.push(...ofProviders.map(({ accessKey }) => accessKey));

  expect(keys.filter((key) => principalAt(a, key) === null)).toEqual([]);
  await expectEqualAfterJoin(sites, keys);
});

test("what is on the drives, but gives nothing", async () => {
  const sites = await prepared();
  const { a } = sites;
  const ofSilo = {
    "users/ben/identity.json": { credentials: userNamed("ben"), revokedBefore: DELETED },
    "policydb/users/ben.json": { policy: "readwrite", updatedAt: EARLIER },
    "groups/old/members.json": { members: ["ben"], memberGrants: { ben: EARLIER } },
  };
  for (const [path, document] of Object.entries(ofSilo)) {
    await a.do(iamOf(a).options.documents.write(`config/iam/${path}`, Buffer.from(JSON.stringify(document))));
  }
  await writeMinioKey(a, "service", { accessKey: "of-earlier-ben", parent: "ben" });
  await writeMinioKey(a, "service", { accessKey: "of-two-parents", parent: "root", claims: { parent: "anna" } });
  await a.restart();

  const keys = ["ben", "of-earlier-ben", "of-two-parents"];
  expect(keys.map((key) => principalAt(a, key))).toMatchObject([
    { principal: { policies: [], groups: [] } },
    null,
    null,
  ]);
  await expectEqualAfterJoin(sites, keys);
});

test("a session keeps its time of issue when the directory changes its groups", async () => {
  const { world, a } = await prepared();
  await writeMinioKey(a, "sts", { accessKey: "of-minio", parent: "uid=carl", claims: LDAP_CLAIMS });
  await a.restart();
  const keys = ["of-minio", (await signInByLdap(a, "uid=carl")).accessKey];
  const principals = () => keys.map((key) => iamOf(a).find(key)?.principal);
  const expected = principals().map((principal) => ({ issuedMs: principal?.issuedMs, groups: ["cn=new"] }));

  await world.skip(60_000);
  const iam = iamOf(a);
  await a.do(reviewLdapKeys(iam, directoryOf("uid=carl", ["cn=new"]), iam.options.log, new AbortController().signal));
  expect(principals()).toMatchObject(expected);
  world.end();
});
