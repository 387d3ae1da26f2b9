/** A bucket is removed, and made again without one drive. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { PATH, Race, REFUSED } from "./race.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };

test("a drive that has removed a bucket and missed its new creation gets its keys", async () => {
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, FOUR));
  const { time } = at.all;
  const { catalog } = at.all.node(1).process as NodeProcess;
  await time.finish(catalog.remove("bucket"));

  const reconnect = at.disturb(1, "makeBucket", [4], REFUSED);
  await time.finish(catalog.create("bucket"));
  await reconnect();

  await at.put(1);
  await time.pass(20_000);

  const state = await time.finish((at.set(4).drives[3] as Drive).read(PATH));
  expect(state.ok && state.value.meta !== null).toBe(true);
});
