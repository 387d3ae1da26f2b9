import { expect, test } from "bun:test";
import { StallDetector } from "#store/storage/drive/stall-detector.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

test("a drive is stalled while none of its pending writes completes, and stays slow for a moment after", async () => {
  const clock = new SimulatedClock();
  const stalls = new StallDetector(clock);
  const after = (ms: number): Promise<string> => clock.advance(ms).then(() => stalls.progress);
  for (let i = 0; i < 3; i++) stalls.began();
  expect(await after(300)).toBe("ok");
  stalls.ended();
  expect([await after(300), await after(400), await after(300)]).toEqual(["ok", "slow", "stalled"]);
  stalls.ended();
  expect([await after(0), await after(1_000)]).toEqual(["slow", "stalled"]);
  stalls.ended();
  expect([await after(700), await after(5_000)]).toEqual(["slow", "ok"]);
});
