/**
 * No request waits until a frozen node counts as offline, wherever in the request the node freezes, unless it needs the
 * node for its spare shards.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { getBytes, putBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = { nodes: 4, drivesEach: 2, parity: 2, reducedParity: 1, inlineBytesMax: 4096, hasMaintenance: false };
const BYTES = Buffer.alloc(60_000);
const key = "k";

/** Each prepares a request, and returns it. */
const REQUESTS: Record<string, (all: SimulatedCluster) => Promise<() => Promise<unknown>>> = {
  "a delete": async (all) => {
    await putBytes(all.store(1).pools, key, BYTES);
    return () => new KeyClients(all).remove({ node: 1, key });
  },
  "the beginning of an upload": (all) => Promise.resolve(() => beginUpload(all.store(1).pools, key)),
  "a Complete": async (all) => {
    const { pools } = all.store(1);
    const upload = { key, id: await beginUpload(pools, key) };
    for (const number of [1, 2]) await sendPart(pools, upload, number, BYTES);
    return () => completeUpload(pools, upload);
  },
  "a read of what was healed": async (all) => {
    const { pools } = all.store(1);
    await all.node(2).stop();
    await putBytes(pools, key, BYTES);
    await all.node(2).start();
    await healKey(pools.activeSets[0] as ErasureSet, { bucket: "bucket", path: key }, pools.locks, { deep: false });
    return () => getBytes(pools, key);
  },
};

test.each(Object.entries(REQUESTS))("%s", async (name, prepare) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, tellsSilence: true });
  const { clock } = all.node(1);
  for (let afterMs = 0; afterMs < 16; afterMs += 2) {
    const request = await all.time.finish(prepare(all));
    await all.time.pass(1_000);
    const beganMs = clock.elapsedMs();
    const took = request().then(() => clock.elapsedMs() - beganMs);
    await all.time.pass(afterMs);
    all.node(4).freeze();
    // It takes 200 ms more to detect an unresponsive node.
    expect(await all.time.finish(took)).toBeLessThan(name === "a Complete" ? 2_500 : 300);
    all.node(4).thaw();
    await all.time.pass(3_000);
  }
});
