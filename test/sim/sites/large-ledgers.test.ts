/** Users leave removals in the ledger, by deleting keys or replacing expiry rules. No number of them stops a pull. */
import { expect, test } from "bun:test";
import { identityPath } from "#domain/iam/iam-state.ts";
import { type RecordEntry, type SubjectState, shardOf } from "#features/sites/records.ts";
import type { PeerState } from "#features/sites/site-group.ts";
import { iamOf, SYNCED_MS, userNamed } from "./credentials.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET } from "./site.ts";
import { World } from "./world.ts";

const SUBJECT = `buckets/${BUCKET}`;
const SHARD = shardOf(SUBJECT);

const syncOf = (site: Deployment) => site.parts.sites.requireGroup().sync;
const clientOf = (site: Deployment) => (site.parts.sites.requireGroup().peers[0] as PeerState).client;

async function joined() {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  await a.join([b]);
  await world.time.pass(SYNCED_MS);
  return { world, a, b };
}

/** Gives the bucket the entries of removed expiry rules. */
function addRemovals(site: Deployment, count: number, idLength: number): Promise<void> {
  const removal: RecordEntry = { hash: null, timeMs: site.clock.nowMs(), site: "a" };
  const edit = (states: Map<string, SubjectState>): void => {
    const fields = { ...states.get(SUBJECT)?.fields };
    for (let id = 0; id < count; id++) fields[`expiry/${String(id).padEnd(idLength, "r")}`] = removal;
    states.set(SUBJECT, { fields });
  };
  return site.do(syncOf(site).ledger.change(SHARD, edit));
}

test("a large shard is listed in pages [slow]", async () => {
  const { world, a, b } = await joined();
  await addRemovals(a, 10_001, 1);

  const first = await b.do(clientOf(b).call("shard", { shard: SHARD, from: 0 }));
  expect(first.next).toBe(10_000);
  expect(await b.do(clientOf(b).shard(SHARD))).toEqual(await a.do(syncOf(a).ledger.shard(SHARD)));
  world.end();
});

test("a bucket with too many entries for a response still sends its revocation [slow]", async () => {
  const { world, a, b } = await joined();
  const deny = { Effect: "Deny", Principal: { AWS: "anna" }, Action: "s3:*", Resource: `arn:aws:s3:::${BUCKET}/*` };
  await a.setPolicy({ Version: "2012-10-17", Statement: [deny] });
  await addRemovals(a, 17, 1024 * 1024);

  const sent = (await b.do(clientOf(b).values([SUBJECT]))).get(SUBJECT);
  expect(Object.keys(sent?.state.fields ?? {}).map((field) => field.slice(-6))).toEqual(["policy"]);

  await b.do(syncOf(b).pull(clientOf(b), [SHARD]));
  expect(await b.setting("policy")).toContain("Deny");
  world.end();
});

test("a pull asks again for the subjects that a full response has left out", async () => {
  const { world, a, b } = await joined();
  const all = Array.from({ length: 1000 }, (_, n) => `user-${n}`);
  const names = all.filter((name) => shardOf(identityPath("user", name)) === SHARD).slice(0, 3);
  world.cut(a, b);
  for (const accessKey of names)
    await a.admin("PUT", "add-user", { query: { accessKey }, sealed: userNamed(accessKey) });
  await a.do(syncOf(a).observe());

  const remote = {
    shard: (shard: number) => syncOf(a).ledger.shard(shard),
    values: (subjects: readonly string[]) => syncOf(a).values(subjects.slice(0, 1)),
  };
  await b.do(syncOf(b).pull(remote, [SHARD]));
  expect(names.map((name) => iamOf(b).find(name) !== null)).toEqual([true, true, true]);
  world.end();
});
