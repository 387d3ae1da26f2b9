/**
 * Several nodes write and read over all their drives, under every fault. What clients see of every key is linearizable,
 * and afterwards the drives are identical. This file has fixed seeds, and sweep.slow.ts runs many more.
 */
import { expect, test } from "bun:test";
import { IS_LONG } from "../../support/long-form.ts";
import { runCluster } from "./cluster-run.ts";
import { FAULT_NAMES } from "./faults.ts";
import { KeyClients } from "./key-clients.ts";
import { canBe } from "./key-history.ts";
import { codec, firstFailure, LAYOUTS, RIVALS } from "./run-plans.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

test("competing writes of one key are linearizable, in whatever order their calls arrive [slow]", async () => {
  expect(await firstFailure(upTo(IS_LONG ? 12 : 3), RIVALS)).toBe("");
});

test("without faults every operation succeeds, and is linearizable", async () => {
  expect(await firstFailure(upTo(IS_LONG ? 4 : 1), { faults: [], clients: 3, operationsEach: 8, isCalm: true })).toBe(
    "",
  );
});

test("under every fault: linearizable, and afterwards the drives are identical", async () => {
  expect(await firstFailure(upTo(IS_LONG ? 8 : 2), { faults: FAULT_NAMES, clients: 5, operationsEach: 14 })).toBe("");
});

test("a write that a resolver settled because of a replaced drive is acknowledged only with a spare [slow]", async () => {
  expect(await firstFailure([75], { faults: FAULT_NAMES, clients: 5, operationsEach: 14 })).toBe("");
  const plan = { faults: FAULT_NAMES, clients: 4, operationsEach: 10, patchesTwo: true };
  expect(await firstFailure([335], plan)).toBe("");
});

test.each([
  ["a job with failed keys there does not spin", 9],
  ["a listing that is under way omits no key", 71],
])("when a pool is drained, %s [slow]", async (_, seed) => {
  const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 2, sets: 1 } };
  expect(await firstFailure([seed], { ...plan, moving: "operator" })).toBe("");
});

test.each([
  ["a drive becomes slow while its node is down", 7_600_019, "movers", 1],
  ["a mover copies a put before it is acknowledged", 7_600_027, "movers", 2],
  ["a drain meets leftovers in quarantine", 7_600_060, "operator", 1],
  ["a put is replaced while its writer encodes it again", 72_834_880, "operator", 1],
] as const)("%s [slow]", async (_, seed, moving, sets) => {
  const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 2, sets }, moving };
  expect(await firstFailure([seed], plan)).toBe("");
});

test("a part is not taken for absent because a replaced drive lacks it [slow]", async () => {
  const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 3, sets: 1 } };
  expect(await firstFailure([7_700_034], plan)).toBe("");
});

test("versions that are given their times, and tombstones, are linearizable too [slow]", async () => {
  expect(await firstFailure(upTo(IS_LONG ? 3 : 1), { ...RIVALS, givesTimes: true })).toBe("");
  const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 10, givesTimes: true };
  expect(await firstFailure(IS_LONG ? [2] : [], plan)).toBe("");
  expect(await firstFailure([1], { ...plan, layout: { pools: 2, sets: 1 } })).toBe("");
});

test("changes of the metadata of two versions in one commit are linearizable [slow]", async () => {
  expect(await firstFailure(upTo(IS_LONG ? 4 : 1), { ...RIVALS, patchesTwo: true })).toBe("");
  const plan = { faults: FAULT_NAMES, clients: 4, operationsEach: 10, patchesTwo: true };
  expect(await firstFailure([1], { ...plan, layout: { pools: 2, sets: 1 } })).toBe("");
});

test.each(LAYOUTS.map((layout, i) => ({ ...layout, seed: i + 1 })).slice(IS_LONG ? 0 : -1))(
  "with $pools pools of $sets sets: linearizable under contention, and under every fault [slow]",
  async ({ seed, ...layout }) => {
    expect(await firstFailure([seed], { ...RIVALS, layout })).toBe("");
    expect(await firstFailure([seed], { faults: FAULT_NAMES, clients: 4, operationsEach: 8, layout })).toBe("");
  },
);

test("two nodes with the same random numbers issue different stamps, so their writes are not confused", async () => {
  const shape = {
    nodes: 4,
    drivesEach: 1,
    parity: 2,
    inlineBytesMax: 4096,
    hasMaintenance: false,
    hasTwinStamps: true,
  };
  const cluster = await SimulatedCluster.start(codec, 1, shape);
  const clients = new KeyClients(cluster);
  const key = "k";
  await cluster.time.finish(Promise.all([1, 2].map((node) => clients.put({ node, key }, 900))));
  await cluster.time.finish(clients.get({ node: 3, key }));
  const history = clients.histories.get(key) ?? [];
  expect(history.at(-1)?.outcome).toBe("ok");
  expect(canBe(history)).toBe(true);
});

test("the same seed gives the same run, under every fault", async () => {
  const plan = { faults: FAULT_NAMES, clients: 3, operationsEach: 8 };
  const [one, two] = [await runCluster(codec, 3, plan), await runCluster(codec, 3, plan)];
  expect(one).toEqual(two);
});
