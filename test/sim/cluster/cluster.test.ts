/**
 * Several nodes write and read over all their drives, under every fault. What clients see of every key is linearizable,
 * and afterwards the drives are identical. `make sim-cluster` runs more: SEED=n replays one run, SEEDS=n sets how many
 * there are, FAULTS=cut,kill picks from cluster/faults.ts, LAYOUT=2x1 picks the number of pools and of sets in each,
 * TIMES=given gives versions times of their own. With several pools the runs are repeated with movers, and with an
 * operator who drains pools; MOVING=movers or MOVING=operator runs only those.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { IS_DEEP } from "../depth.ts";
import { type Layout, type RunPlan, runCluster } from "./cluster-run.ts";
import { FAULT_NAMES, type FaultName } from "./faults.ts";
import { KeyClients } from "./key-clients.ts";
import { canBe } from "./key-history.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const SEEDS_DEFAULT = 300;
const env = (name: string): string => process.env[`SHERD_CLUSTER_${name}`] ?? "";

function faultsNamed(text: string): readonly FaultName[] {
  if (text === "") return FAULT_NAMES;
  if (text === "none") return [];
  const names = text.split(",") as FaultName[];
  const unknown = names.find((name) => !FAULT_NAMES.includes(name));
  if (unknown !== undefined) throw new Error(`there is no fault ${unknown}; there are none, ${FAULT_NAMES.join(", ")}`);
  return names;
}

/** The violation and the trace of the first failing run; "" = all passed. */
async function firstFailure(seeds: readonly number[], plan: RunPlan): Promise<string> {
  for (const seed of seeds) {
    const { problems, story } = await runCluster(codec, seed, plan);
    if (problems.length > 0) return `seed ${seed}:\n${problems.join("\n")}\n\nWhat happened:\n${story}`;
  }
  return "";
}
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

const RIVALS: RunPlan = { faults: [], clients: 5, operationsEach: 6, areRivals: true };

const LAYOUTS: readonly Layout[] = [
  { pools: 2, sets: 1 },
  { pools: 3, sets: 1 },
  { pools: 1, sets: 2 },
  { pools: 2, sets: 2 },
];

if (env("SIM") === "all") {
  const allSeeds = seedsToRun("CLUSTER", SEEDS_DEFAULT);
  const isChosen = (name: string): boolean => env("LAYOUT") === "" || env("LAYOUT") === name;

  for (const layout of [undefined, ...LAYOUTS]) {
    const name = `${layout?.pools ?? 1}x${layout?.sets ?? 1}`;
    if (!isChosen(name)) continue;
    const share = layout === undefined || env("LAYOUT") !== "" ? 1 : LAYOUTS.length;
    const seeds = allSeeds.slice(0, Math.ceil(allSeeds.length / share));
    const where = { givesTimes: env("TIMES") === "given", ...(layout === undefined ? {} : { layout }) };

    for (const moving of (layout?.pools ?? 1) > 1 ? (["movers", "operator"] as const) : []) {
      if (!["", moving].includes(env("MOVING"))) continue;
      test(`${name}, ${moving}: no client notices that keys move, under contention and under faults`, async () => {
        const faults = faultsNamed(env("FAULTS"));
        expect(await firstFailure(seeds, { ...RIVALS, ...where, moving })).toBe("");
        expect(await firstFailure(seeds, { faults, clients: 5, operationsEach: 14, ...where, moving })).toBe("");
      }, 3_600_000);
    }
    if (env("MOVING") !== "") continue;

    test(`${name}: competing writes of one key are linearizable, in whatever order their calls arrive`, async () => {
      expect(await firstFailure(seeds, { ...RIVALS, ...where })).toBe("");
    }, 3_600_000);

    test(`${name}: so are changes of the metadata of two versions in one commit`, async () => {
      const plan = { ...where, patchesTwo: true };
      expect(await firstFailure(seeds, { ...RIVALS, ...plan })).toBe("");
      const faults = faultsNamed(env("FAULTS"));
      expect(await firstFailure(seeds, { faults, clients: 4, operationsEach: 10, ...plan })).toBe("");
    }, 3_600_000);

    test(`${name}: what clients see of every key is linearizable, and all drives become whole, with every node writing`, async () => {
      const faults = faultsNamed(env("FAULTS"));
      const plan = { faults, clients: 5, operationsEach: 14, isCalm: faults.length === 0, ...where };
      expect(await firstFailure(seeds, plan)).toBe("");
    }, 3_600_000);
  }
} else {
  test("competing writes of one key are linearizable, in whatever order their calls arrive", async () => {
    expect(await firstFailure(upTo(IS_DEEP ? 12 : 3), RIVALS)).toBe("");
  });

  test("without faults every operation succeeds, and is linearizable", async () => {
    expect(await firstFailure(upTo(IS_DEEP ? 4 : 1), { faults: [], clients: 3, operationsEach: 8, isCalm: true })).toBe(
      "",
    );
  });

  test("under every fault: linearizable, and afterwards the drives are identical", async () => {
    expect(await firstFailure(upTo(IS_DEEP ? 8 : 2), { faults: FAULT_NAMES, clients: 5, operationsEach: 14 })).toBe("");
  });

  test("a write that a resolver settled because of a replaced drive is acknowledged only with a spare", async () => {
    expect(await firstFailure([75], { faults: FAULT_NAMES, clients: 5, operationsEach: 14 })).toBe("");
    const plan = { faults: FAULT_NAMES, clients: 4, operationsEach: 10, patchesTwo: true };
    expect(await firstFailure([335], plan)).toBe("");
  });

  test.each([
    ["a job with failed keys there does not spin", 9],
    ["a listing that is under way omits no key", 71],
  ])("when a pool is drained, %s", async (_, seed) => {
    const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 2, sets: 1 } };
    expect(await firstFailure([seed], { ...plan, moving: "operator" })).toBe("");
  });

  test.each([
    ["a drive becomes slow while its node is down", 7_600_019, "movers", 1],
    ["a mover copies a put before it is acknowledged", 7_600_027, "movers", 2],
    ["a drain meets leftovers in quarantine", 7_600_060, "operator", 1],
    ["a put is replaced while its writer encodes it again", 72_834_880, "operator", 1],
  ] as const)("%s", async (_, seed, moving, sets) => {
    const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 2, sets }, moving };
    expect(await firstFailure([seed], plan)).toBe("");
  });

  test("a part is not taken for absent because a replaced drive lacks it", async () => {
    const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 14, layout: { pools: 3, sets: 1 } };
    expect(await firstFailure([7_700_034], plan)).toBe("");
  });

  test("versions that are given their times, and tombstones, are linearizable too", async () => {
    expect(await firstFailure(upTo(IS_DEEP ? 3 : 1), { ...RIVALS, givesTimes: true })).toBe("");
    const plan = { faults: FAULT_NAMES, clients: 5, operationsEach: 10, givesTimes: true };
    expect(await firstFailure(IS_DEEP ? [2] : [], plan)).toBe("");
    expect(await firstFailure([1], { ...plan, layout: { pools: 2, sets: 1 } })).toBe("");
  });

  test("changes of the metadata of two versions in one commit are linearizable", async () => {
    expect(await firstFailure(upTo(IS_DEEP ? 4 : 1), { ...RIVALS, patchesTwo: true })).toBe("");
    const plan = { faults: FAULT_NAMES, clients: 4, operationsEach: 10, patchesTwo: true };
    expect(await firstFailure([1], { ...plan, layout: { pools: 2, sets: 1 } })).toBe("");
  });

  test.each(LAYOUTS.map((layout, i) => ({ ...layout, seed: i + 1 })).slice(IS_DEEP ? 0 : -1))(
    "with $pools pools of $sets sets: linearizable under contention, and under every fault",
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
}
