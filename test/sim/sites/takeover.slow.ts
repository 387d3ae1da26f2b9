/** Stores that have data are joined: those that MinIO had joined, and unrelated ones. */
import { expect, test } from "bun:test";
import { encodeIdentity } from "#domain/iam/documents.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import { MINIO_SITE_KEY } from "#domain/iam/key-parent.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import { NO_IDENTITY, putUser } from "#domain/iam/users.ts";
import { MINIO_STATE_PATH } from "#features/sites/minio-state.ts";
import { IS_LONG } from "../../support/long-form.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET, CREDENTIALS } from "./site.ts";
import { HOUR_MS } from "./sites.ts";
import { World } from "./world.ts";

const REPLICATOR = { accessKey: MINIO_SITE_KEY, secretKey: "shared-by-all-sites" };
const SETTLED_MS = 5_000;
/** By then every backoff after a short outage has ended. */
const RECOVERED_MS = 35_000;
const TAGS = "<Tagging><TagSet><Tag><Key>of</Key><Value>b</Value></Tag></TagSet></Tagging>";
const READ_ALL = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::*" }],
};

const idOf = (site: Deployment): string => site.parts.store.pools.options.deploymentId;
const iamOf = (site: Deployment) => site.parts.sites.deps.iam;
const secretsOf = (site: Deployment): Record<string, string> =>
  Object.fromEntries([...iamOf(site).state.identities.user].map(([name, { secretKey }]) => [name, secretKey]));

/** Writes a user as MinIO does, without the ids that sherd adds. The site sees it after `takeOver`. */
async function writeMinioUser(site: Deployment, accessKey: string, secretKey = "old-secret"): Promise<void> {
  const user = encodeIdentity({ ...NO_IDENTITY, accessKey, secretKey, updatedNs: site.clock.nowNs() });
  await site.do(iamOf(site).options.documents.write(identityPath("user", accessKey), user));
}

/** Sites with the rules, the access key and the users that MinIO's site replication leaves. */
async function minioSites(names: readonly string[], users: readonly string[]): Promise<World> {
  const world = new World();
  for (const name of names) await world.addWithBucket(name);

  for (const site of world.sites) {
    const account = { parent: "root", groups: [], claims: {}, inlinePolicy: null, expiresNs: null, isForSite: true };
    await site.do(addServiceAccount(iamOf(site), { ...account, ...REPLICATOR, name: "", description: "" }));
    for (const user of users) await writeMinioUser(site, user);
  }
  for (const site of world.sites)
    for (const peer of world.sites.filter((other) => other !== site))
      await site.replicateTo(peer, { id: `site-repl-${idOf(peer)}`, target: { credentials: REPLICATOR } });

  await world.time.pass(SETTLED_MS);
  return world;
}

async function takeOver(world: World, site: Deployment): Promise<void> {
  const peers = Object.fromEntries(world.sites.map((one) => [idOf(one), { name: one.name }]));
  const state = JSON.stringify({ version: 1, srState: { name: site.name, peers } });
  await site.do(site.server.objects.store.writeDocument(MINIO_STATE_PATH, Buffer.from(state)));

  site.stop();
  await world.time.pass(1_000);
  await site.resume();
  await world.time.pass(SETTLED_MS);
}

function addUser(site: Deployment, accessKey: string, secretKey: string) {
  return site.admin("PUT", "add-user", { query: { accessKey }, sealed: { secretKey, status: "enabled" } });
}

function removeUser(site: Deployment, accessKey: string) {
  return site.admin("DELETE", "remove-user", { query: { accessKey } });
}

/** The message of `mc admin replicate add`, also if it is refused. */
async function join(...sites: readonly [Deployment, ...Deployment[]]): Promise<string> {
  const sealed = sites.map(({ name }) => ({ ...CREDENTIALS, name, endpoints: `https://${name}` }));
  return await sites[0].admin("PUT", "site-replication/add", { sealed }).then(
    ({ body }) => JSON.parse(body.toString()).status,
    (error: Error) => error.message,
  );
}

async function hasMinioParts(site: Deployment): Promise<boolean[]> {
  const { replication, targets } = (await site.bucket()).metadata.documents;
  const state = await site.do(site.server.objects.store.readDocument(MINIO_STATE_PATH));
  return [await site.admits(REPLICATOR), replication.length > 0, targets.length > 0, state !== null];
}

test("sites of MinIO join with the changes of each, go on with its backlog, and send nothing again", async () => {
  const world = await minioSites(["a", "b"], ["leaver", "rotated", "same"]);
  const [a, b] = world.sites as [Deployment, Deployment];
  await a.put("ours", "1");
  await b.put("theirs", "2");
  const purged = await a.put("purged", "3");

  await takeOver(world, a);
  await writeMinioUser(b, "rotated", "new-secret");
  await writeMinioUser(b, "late");
  await takeOver(world, b);
  await removeUser(a, "leaver");
  await addUser(a, "fresh", "fresh-secret");
  await b.putXml("", { tagging: "" }, TAGS);
  await b.call("PUT", "", { bucket: "later" });

  // Removals must outlast the day after which a group forgets them.
  await world.time.pass(SETTLED_MS);
  await world.skip(48 * HOUR_MS);

  const sent: string[] = [];
  let refusesObjects = true;
  world.network.middlebox = ({ method, target, isWrite }, deliver) => {
    if (!isWrite || target.startsWith("/minio/")) return deliver();
    if (refusesObjects) return Promise.reject(new Error("request lost"));
    sent.push(`${method} ${target.split("?")[0]}`);
    return deliver();
  };
  await a.delete("purged", purged);
  await b.put("waiting", "4");

  expect(await join(a, b)).toContain('user "leaver" is removed on b, as on a');
  await world.time.pass(SETTLED_MS);
  refusesObjects = false;
  await world.time.pass(2 * RECOVERED_MS);

  expect(sent.sort()).toEqual([`DELETE /${BUCKET}/purged`, `PUT /${BUCKET}/waiting`]);
  for (const site of [a, b]) {
    const secrets = { rotated: "new-secret", same: "old-secret", late: "old-secret", fresh: "fresh-secret" };
    expect(secretsOf(site)).toEqual(secrets);
    expect((await site.list())?.map(({ key }) => key)).toEqual(["ours", "theirs", "waiting"]);
    expect(await hasMinioParts(site)).toEqual([false, false, false, false]);
  }
  expect((await a.call("GET", "", { query: { tagging: "" } })).body.toString()).toContain("<Value>b</Value>");
  expect((await a.call("HEAD", "", { bucket: "later" })).status).toBe(200);
});

test("what cannot be merged safely is named, and changes nothing until the operator has decided", async () => {
  const world = await minioSites(["a", "b"], ["both", "thief", "wanted"]);
  const [a, b] = world.sites as [Deployment, Deployment];
  await takeOver(world, a);
  for (const user of ["thief", "wanted"]) await b.do(iamOf(b).options.documents.remove(identityPath("user", user)));
  await writeMinioUser(b, "both", "changed-on-b");
  await takeOver(world, b);

  await removeUser(a, "both");
  const asThief = iamOf(a).writerFor({ user: "thief", confirm: () => undefined });
  await a.do(putUser(asThief, "thief", { secretKey: "his-new-secret" }));
  await b.call("DELETE", "");

  const refusal = await join(a, b);
  expect(refusal).toContain(`bucket "${BUCKET}" was removed on b, but not on a`);
  expect(refusal).toContain('user "both" differs on a and b');
  for (const user of ["thief", "wanted"]) expect(refusal).toContain(`user "${user}" is only on a`);
  expect(a.parts.sites.group).toBeNull();

  await removeUser(b, "both");
  await removeUser(a, "thief");
  for (const status of ["disabled", "enabled"])
    await a.admin("PUT", "set-user-status", { query: { accessKey: "wanted", status } });
  await a.put("kept", "1");
  await a.replicateTo(b, null);

  expect(await join(a, b)).toContain('user "wanted" is copied from a');
  await world.time.pass(RECOVERED_MS);
  expect(secretsOf(b)).toEqual({ wanted: "old-secret" });
  expect((await b.list())?.map(({ key }) => key)).toEqual(["kept"]);
});

if (IS_LONG)
  test("sites join one at a time, and MinIO's key works until the last one has joined or is removed", async () => {
    const world = await minioSites(["a", "b", "c", "lost"], ["leaver"]);
    const [a, b, c, lost] = world.sites as [Deployment, Deployment, Deployment, Deployment];
    await takeOver(world, a);
    await takeOver(world, b);
    expect(await join(a, b)).toContain('stays valid until these have joined or are removed: "c"; "lost"');

    await removeUser(b, "leaver");
    await world.time.pass(SETTLED_MS);
    await world.skip(48 * HOUR_MS);
    await world.time.pass(RECOVERED_MS);
    await takeOver(world, c);
    expect(await join(a, b, c)).toContain('user "leaver" is removed on c');
    await world.time.pass(SETTLED_MS);

    for (const site of [a, b, c]) {
      expect(secretsOf(site)).toEqual({});
      expect(await hasMinioParts(site)).toEqual([true, true, true, true]);
      await site.expel(lost);
      expect(await hasMinioParts(site)).toEqual([false, false, false, false]);
      expect(site.parts.sites.group?.peers).toHaveLength(2);
    }
  });

test("unrelated stores join with their buckets, unless a name stands for different things", async () => {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.addWithBucket("b");
  await a.put("k", "of a");
  await b.call("PUT", "", { bucket: "other" });
  await b.call("PUT", "k", { bucket: "other", body: Buffer.from("of b") });

  await addUser(a, "twin", "secret-on-a");
  await addUser(b, "twin", "secret-on-b");
  await addUser(a, "app", "secret-on-a");
  await b.admin("PUT", "add-service-account", { sealed: { accessKey: "app", secretKey: "secret-on-b" } });
  await a.admin("PUT", "add-canned-policy", { query: { name: "readonly" }, json: READ_ALL });
  const attachment = { policyName: "readonly", userOrGroup: "twin", isGroup: "false" };
  await b.admin("PUT", "set-user-or-group-policy", { query: attachment });

  const refusal = await join(a, b);
  for (const name of [`bucket "${BUCKET}"`, 'user "twin"', 'user "app"', 'policy "readonly"'])
    expect(refusal).toContain(name);

  await b.call("DELETE", "");
  await removeUser(b, "twin");
  await removeUser(a, "app");
  expect(await join(a, b)).toStartWith(
    "The sites replicate to each other now. Site replication enables versioning for these buckets: other.",
  );
  await world.time.pass(RECOVERED_MS);
  expect((await b.list())?.map(({ key }) => key)).toEqual(["k"]);
  expect((await a.call("GET", "", { bucket: "other" })).body.toString()).toContain("<Key>k</Key>");
});
