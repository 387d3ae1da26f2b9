/** A version whose purge is marked in one pool does not come back from a copy in another one. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { realClock } from "#base/sys/clock.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { combine } from "#store/erasure/read/locate.ts";
import { seededRng } from "../support/seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { DRIVES, NO_SIGNAL, putBytes, type SimulatedStore, simulatedStore } from "./simulated-store.ts";

const ID = "11111111-1111-4111-8111-111111111111";
const codec = loadCodec();

async function withVersion(seed: number): Promise<SimulatedStore> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  const store = await simulatedStore(codec, disk, { clock: realClock(), rng: seededRng(seed) });
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", Buffer.from("x"), ID);
  return store;
}

test("a purged version hides its copy in another pool", async () => {
  const [stale, marked] = [await withVersion(1), await withVersion(2)];
  const sets = [stale.set, marked.set];
  const shown = async (): Promise<number> =>
    combine(sets, await Promise.all(sets.map((set) => readKey(set, { bucket: "bucket", path: "k" })))).versions.length;
  expect(await shown()).toBe(1);
  const metaSys = new Map([["x-minio-internal-purgestatus", Buffer.from("arn=PENDING;")]]);
  const decide = () => ({ kind: "patch", versionId: ID, metaSys }) as const;
  await marked.pools.commit({ bucket: "bucket", key: "k", reads: "latest", signal: NO_SIGNAL, decide });
  expect(await shown()).toBe(0);
  await Promise.all([stale.close(), marked.close()]);
});
