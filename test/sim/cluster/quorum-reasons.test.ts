/** A write that reads its key first skips the drives that did not respond. The write's error must still count them. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { rejectionOf } from "../rejection-of.ts";
import { deleteKey, putBytes, tagKey } from "../simulated-store.ts";
import { Race, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
const BODY = Buffer.from("content");

const WRITES: Readonly<Record<string, (pools: Pools) => Promise<unknown>>> = {
  upload: (pools) => putBytes(pools, "key", BODY),
  delete: (pools) => deleteKey(pools, "key"),
  "tag change": (pools) => tagKey(pools, "key", "changed=yes"),
};

for (const [name, write] of Object.entries(WRITES)) {
  test.each([
    ["kill", "kill"],
    ["kill", "freeze"],
    ["freeze", "freeze"],
  ] as const)(`a failed ${name} counts both missing drives after a %s and a %s`, async (first, second) => {
    const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
    const { pools } = all.store(1);
    await all.time.finish(putBytes(pools, "key", BODY));
    await all.time.pass(1_000);

    all.node(2)[first]();
    all.node(3)[second]();
    await all.time.pass(5_000);

    const error = await all.time.finish(rejectionOf(write(pools)));
    expect(error).toBeInstanceOf(QuorumError);

    const { message, detail } = error as QuorumError;
    expect(message).toMatch(/: (2 (offline|not responding)|1 offline, 1 not responding)/);
    expect(String(detail["drives"]).split("; ")).toHaveLength(2);
  });
}

test("a failed tag change says that a replaced drive is being rebuilt, and not that the drive is offline", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const { pools } = all.store(1);
  await all.time.finish(putBytes(pools, "key", BODY));
  await all.time.pass(1_000);

  const replaced = all.node(2);
  replaced.kill();
  replaced.disk.wipe(replaced.endpoints[0] as string);
  await all.time.finish(replaced.start());
  await all.time.pass(5_000);

  all.node(3).kill();
  await all.time.pass(5_000);

  // The writer tries to heal the key first. Only a failed heal leaves the replaced drive without the key.
  new Race(all).disturb(1, "commit", [2], REFUSED);

  const error = await all.time.finish(rejectionOf(tagKey(pools, "key", "changed=yes")));
  expect(String(error)).toEndWith(": 1 offline; a replaced drive is still being rebuilt");
});
