/**
 * `make test SUITE=sim-weeks`: with constant live data, nothing grows between the middle and the last third of 90 days.
 */
import { expect, test } from "bun:test";
import { growthIn } from "./growth.ts";
import { WeeksRun } from "./weeks-run.ts";

const DAYS = Number(process.env["DAYS"] || 90);
const SEED = Number(process.env["SEED"] || 1);

test.each([
  ["bucket replication", false],
  ["site replication", true],
])(
  `nothing grows in ${DAYS} days of %s, seed ${SEED}`,
  async (_, isGroup) => {
    using run = new WeeksRun(SEED);
    await run.live(DAYS, isGroup);

    expect(run.sites[0]?.eventCount).toBeGreaterThan(DAYS);
    expect(growthIn(run.censuses)).toEqual([]);
  },
  1_200_000,
);
