/** After a crash, a drive repeats the moves of data directories that its commit log records. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { key, PATH, Race, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const CONTENT = Buffer.alloc(60_000, "c");
/** With `driveBytes`, records stay in the log for a minute, as on a server. */
const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, driveBytes: 2 ** 28 };

test("a replayed rollback keeps the shard that a heal has brought since", async () => {
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, SHAPE));
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, CONTENT));

  // Only drive 4 takes the first Complete, and only it misses the second.
  for (const missed of [[1, 2, 3], [4]]) {
    const end = at.disturb(1, "commit", missed, REFUSED);
    await time.finish(completeUpload(pools, upload).catch(String));
    await end();
  }
  await time.finish(healKey(at.set(1), PATH, pools.locks, { deep: false }));

  const node = at.all.node(4);
  const shards = (): string[] => node.disk.tree("/n4d1/bucket").filter((path) => path.endsWith("part.1"));
  expect(shards()).toHaveLength(1);

  node.kill();
  await time.finish(node.start());
  expect(shards()).toHaveLength(1);

  at.disturb(4, "all", [1, 2], REFUSED);
  expect(await time.finish(getBytes(at.all.store(4).pools, key))).toEqual(Buffer.concat([CONTENT, CONTENT]));
});
