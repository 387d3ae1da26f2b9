/** A TurnBudget with an Adaptation follows the CPU time that its bytes take. The times are those of the test. */
import { expect, test } from "bun:test";
import { TurnBudget } from "#base/http/turn-budget.ts";
import { nextTurn } from "./bare-server.ts";

const SPENDER = { client: { user: "", address: "" } };

function paced() {
  const time = { cpuMs: 0, elapsedMs: 0 };
  const budget = new TurnBudget(16, {
    turnMs: 8,
    bytesMin: 1,
    cpuMs: () => time.cpuMs,
    elapsedMs: () => time.elapsedMs,
  });
  /** Spends `count` bytes, each of which takes `ms`. Returns how many of them each turn had. */
  const spend = async (count: number, ms: number): Promise<number[]> => {
    let spent = 0;
    const all = Array.from({ length: count }, async () => {
      await budget.spend(1, SPENDER);
      time.cpuMs += ms;
      spent++;
    });
    const turns: number[] = [];
    await Promise.resolve();
    for (let before = 0; before < count; await nextTurn()) {
      turns.push(spent - before);
      before = spent;
    }
    await Promise.all(all);
    return turns;
  };
  return { time, spend };
}

test("the budget doubles up to its maximum while bytes are cheap", async () => {
  expect(await paced().spend(47, 0.1)).toEqual([1, 2, 4, 8, 16, 16]);
});

test("the budget stays at what fits into the time of a turn", async () => {
  expect(await paced().spend(15, 2)).toEqual([1, 2, 4, 4, 4]);
});

test("the budget begins small again after a pause", async () => {
  const { time, spend } = paced();
  await spend(47, 0.1);
  time.elapsedMs += 1_000;
  expect(await spend(3, 0.1)).toEqual([1, 2]);
});
