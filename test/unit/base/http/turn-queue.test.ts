import { expect, test } from "bun:test";
import { TurnQueue, type TurnRules } from "#base/http/turn-queue.ts";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A queue, and the tasks that it has run. */
function noting(rules: Partial<TurnRules> = {}): {
  queue: TurnQueue;
  done: string[];
  add: (...names: string[]) => void;
} {
  const done: string[] = [];
  const queue = new TurnQueue({ turns: 1, atOnceMax: 100, ...rules });
  const add = (...names: string[]): void => {
    for (const name of names) queue.add(() => void done.push(name));
  };
  return { queue, done, add };
}

test("single tasks run at once, and so do all of the first turn with several", async () => {
  const { done, add } = noting();
  for (const name of ["a", "b"]) {
    add(name);
    expect(done.at(-1)).toBe(name);
    await turn();
  }
  add("c", "d");
  expect(done).toEqual(["a", "b", "c", "d"]);
});

test("after a turn with several tasks the next ones run at the end of their turn, until one is alone again", async () => {
  const { queue, done, add } = noting();
  add("a", "b");
  await turn();
  done.length = 0;
  add("c", "d");
  expect(queue.goOn(() => void done.push("more of c"))).toBe(false);
  expect(done).toEqual([]);
  await turn();
  expect(done).toEqual(["c", "d", "more of c"]);
  add("alone");
  expect(done).toHaveLength(3);
  await turn();
  add("alone again");
  expect(done.slice(3)).toEqual(["alone", "alone again"]);
});

test("a batch waits some turns for more tasks up to its bound, and the rest runs a turn later", async () => {
  const { done, add } = noting({ turns: 3, atOnceMax: 2 });
  add("a", "b");
  await turn();
  done.length = 0;
  add("c");
  await turn();
  await turn();
  expect(done).toEqual([]);
  await turn();
  expect(done).toEqual(["c"]);
  add("d", "e"); // at once: c was alone
  await turn();
  done.length = 0;
  add("f", "g", "h");
  await turn();
  expect(done).toEqual(["f", "g"]);
  await turn();
  expect(done).toEqual(["f", "g", "h"]);
});
