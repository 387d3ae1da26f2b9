import { expect, test } from "bun:test";
import { realClock } from "#base/sys/clock.ts";
import { withSharedTurns } from "#base/sys/shared-turns.ts";

test.each([
  [10, 1],
  [2, 3],
  [0, 32],
])("of 100 jobs with slices of %d ms, %d continue in a turn", async (sliceMs, expected) => {
  let [nowMs, slices, most] = [0, 0, 0];
  const real = realClock();
  const clock = withSharedTurns({ ...real, elapsedMs: () => nowMs });
  const jobs = Array.from({ length: 100 }, async () => {
    for (let i = 0; i < 3; i++) {
      await clock.yieldNow();
      nowMs += sliceMs;
      slices++;
    }
  });
  for (let before = 0; slices < 300; before = slices) {
    await real.yieldNow();
    most = Math.max(most, slices - before);
  }
  await Promise.all(jobs);
  expect(most).toBe(expected);
});

test("a user's slice does not wait for all slices of another user", async () => {
  const clock = withSharedTurns(realClock());
  const users = [...Array<string>(100).fill("mallory"), "anna"];

  const order: string[] = [];
  await Promise.all(users.map((user) => clock.yieldNow({ user, address: "" }).then(() => order.push(user))));
  expect(order.indexOf("anna")).toBe(1);
});
