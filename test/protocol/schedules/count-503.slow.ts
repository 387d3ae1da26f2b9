/** Only a rare race may end with 503. Eight writers of one key get none, whether or not a node is dead. */
import { expect, test } from "bun:test";
import { describe } from "../../sim/cluster/key-history.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { count503 } from "./count-503.ts";

const SEEDS = IS_LONG ? Array.from({ length: 25 }, (_, i) => i + 1) : [1, 14];
const RUNS = SEEDS.flatMap((seed) => (["calm", "calm-dead"] as const).map((name) => ({ name, seed })));

test.each(RUNS)("no write ends with 503: $name, seed $seed", async ({ name, seed }) => {
  const { writes, unavailable, isLinearizable } = await count503(name, seed, IS_LONG ? 12 : 6);

  expect(writes).toBeGreaterThan(10);
  expect(describe(unavailable)).toBe("");
  expect(isLinearizable).toBe(true);
});

test.each(IS_LONG ? SEEDS : [9, 15])(
  "no heal fails because of contention, although calls are slow: seed %d",
  async (seed) => {
    expect((await count503("slow", seed)).failedHeals).toEqual([]);
  },
);
