/** Documents that several nodes change at once: no change is lost, and none is made twice. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false } as const;
const PATH = "config/count.json";
const numbersIn = (bytes: Uint8Array | null): readonly number[] =>
  JSON.parse(Buffer.from(bytes ?? Buffer.from("[]")).toString()) as number[];

test("each change of a document is computed from the one before it, whichever node made that", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const reported: string[] = [];
  const add = async (node: number, number: number): Promise<void> => {
    const change = (bytes: Uint8Array | null): Uint8Array => Buffer.from(JSON.stringify([...numbersIn(bytes), number]));
    await all
      .store(node)
      .pools.changeDocument(PATH, change)
      .then(
        () => reported.push("ok"),
        (error: unknown) => reported.push(String(error)),
      );
  };
  const wanted = Array.from({ length: 12 }, (_, i) => i);
  await all.time.finish(Promise.all(wanted.map((number) => add((number % 4) + 1, number))));
  const found = numbersIn(await all.time.finish(all.store(3).pools.readDocument(PATH)));
  expect(reported).toEqual(wanted.map(() => "ok"));
  expect([...found].sort((a, b) => a - b)).toEqual(wanted);
});

test("with two pools, nodes that create a document at once do not each create it in another pool", async () => {
  const all = await SimulatedCluster.start(codec, 1, { ...FOUR, drivesEach: 2, pools: 2 });
  for (let round = 0; round < 12; round++) {
    const path = `config/${round}.json`;
    const add = (node: number): Promise<unknown> =>
      all.store(node).pools.changeDocument(path, (bytes) => Buffer.from(JSON.stringify([...numbersIn(bytes), node])));
    await all.time.finish(Promise.all([1, 2, 3, 4].map(add)));
    expect(numbersIn(await all.time.finish(all.store(3).pools.readDocument(path))).toSorted()).toEqual([1, 2, 3, 4]);
  }
});
