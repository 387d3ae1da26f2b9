/** How long a node waits to find a process that has dialled it at one of the hosts. */
import { expect, test } from "bun:test";
import { DialBack } from "#store/cluster/dial-back.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

test("a node that is starting waits longer for a slow host, and still refuses a stranger", async () => {
  const clock = new SimulatedClock();
  const dialBack = new DialBack("own", clock, () => undefined);
  const verdicts = [dialBack.isHost("slow"), dialBack.isHost("slow", true), dialBack.isHost("stranger", true)];

  await clock.advance(15_000);
  dialBack.reached("host", "slow");
  await clock.advance(15_000);
  expect(await Promise.all(verdicts)).toEqual([false, true, false]);
});
