/** An inspection of a key reports damaged shards, but not the shards that a concurrent change has removed. */
import { describe, expect, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import type { HealOptions } from "#store/erasure/repair/heal-version.ts";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import { reportKey } from "#store/erasure/repair/key-report.ts";
import { versionCopies } from "#store/erasure/repair/version-copies.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { key, PATH, Race } from "./race.ts";

/** Large enough for shard files. */
const SIZE = 20_000;
const CLIENT = { node: 2, key };

/** Returns the positions of the drives that the inspection calls damaged. Node 1 inspects. */
type Inspection = (at: Race, how: HealOptions) => Promise<readonly number[]>;
type Change = (at: Race) => Promise<unknown>;

const INSPECTIONS: [string, Inspection][] = [
  ["the scrub", async (at, how) => (await inspectKey(at.set(1), PATH, how)).lacking],
  [
    "a manual heal",
    async (at, how) => {
      const [version] = await versionCopies(at.set(1), PATH, how);
      return positionsOfDamage(present(version, "a version").states);
    },
  ],
  [
    "sherd inspect",
    async (at, how) => {
      const { sets } = await reportKey(at.all.store(1).pools, { bucket: PATH.bucket, key, versionId: "" }, how);
      const { copies } = present(sets[0]?.versions[0], "a version");
      return positionsOfDamage(copies.map(({ state }) => state));
    },
  ],
];

const REMOVALS: [string, Change][] = [
  ["a delete", (at) => at.clients.remove(CLIENT)],
  ["an overwrite", (at) => at.clients.put(CLIENT, SIZE)],
  ["an overwrite with inline data", (at) => at.clients.put(CLIENT, 100)],
];

const OTHER_CHANGES: [string, Change][] = [
  ["a change of tags", (at) => at.clients.tag(CLIENT, 1)],
  ["the upload of another version", (at) => at.clients.put(CLIENT, SIZE, { isVersioned: true })],
  ["the creation of a delete marker", (at) => at.clients.mark(CLIENT)],
];

describe.each(INSPECTIONS)("%s", (_, inspect) => {
  test.each(REMOVALS)("reports no damage if %s removes the shards meanwhile", async (_name, change) => {
    const at = await startWithObject();

    expect(await inspectDuring(at, inspect, change)).toEqual([]);
  });

  test.each(OTHER_CHANGES)("reports a corrupt shard despite %s", async (_name, change) => {
    const at = await startWithObject();
    await corruptShard(at, 3);

    expect(await inspectDuring(at, inspect, change)).toEqual([2]);
  });
});

function positionsOfDamage(states: readonly string[]): number[] {
  return [...states.keys()].filter((position) => states[position] !== "ok");
}

async function startWithObject(): Promise<Race> {
  const at = await Race.start({ isEmpty: true });
  await at.run(at.clients.put(CLIENT, SIZE));
  return at;
}

async function corruptShard(at: Race, node: number): Promise<void> {
  await at.all.time.finish(at.all.store(node).flush());
  const { metas } = await at.all.time.finish(readKey(at.set(node), PATH, true));
  const body = decodedVersion(present(metas[node - 1]?.versions[0], "a version"));
  if (body.type !== VERSION_TYPE.object) throw new Error("the version is not an object");

  const drive = present(at.set(node).drives[node - 1], "a drive");
  at.all.node(node).disk.damage(`${drive.endpoint}/bucket/${key}/${body.dataDir}/part.1`, 100);
}

/** Holds the inspection in its throttle until the change is complete, and the drives have removed unused shards. */
async function inspectDuring(at: Race, inspect: Inspection, change: Change): Promise<readonly number[]> {
  const throttle = Promise.withResolvers<void>();
  const inspecting = inspect(at, { deep: true, pace: () => throttle.promise });
  await at.run(inspecting);

  await at.run(change(at));
  await at.all.time.finish(Promise.all(at.all.nodes.map(({ number }) => at.all.store(number).flush())));
  await at.all.time.pass(5_000);

  throttle.resolve();
  return await at.all.time.finish(inspecting);
}
