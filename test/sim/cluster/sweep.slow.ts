/**
 * The runs of cluster.test.ts with many seeds, in every layout: `make test SUITE=sim-cluster`.
 *
 * FAULTS=cut,kill selects faults from faults.ts. LAYOUT=2x1 selects the number of pools and of sets in each pool.
 * TIMES=given gives versions their own times. With several pools, the runs are repeated with movers and with an
 * operator who drains pools; MOVING=movers or MOVING=operator selects only those runs.
 */
import { expect, test } from "bun:test";
import { seedsToRun } from "../../support/seeded.ts";
import { FAULT_NAMES, type FaultName } from "./faults.ts";
import { firstFailure, LAYOUTS, RIVALS } from "./run-plans.ts";

const SEEDS_DEFAULT = 300;
const env = (name: string): string => process.env[name] ?? "";

function faultsNamed(text: string): readonly FaultName[] {
  if (text === "") return FAULT_NAMES;
  if (text === "none") return [];
  const names = text.split(",") as FaultName[];
  const unknown = names.find((name) => !FAULT_NAMES.includes(name));
  if (unknown !== undefined) throw new Error(`there is no fault ${unknown}; there are none, ${FAULT_NAMES.join(", ")}`);
  return names;
}

const allSeeds = seedsToRun(SEEDS_DEFAULT);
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
