/**
 * A drive is lost with a shard that an unacknowledged write cannot spare. Readers may have seen that write, so the
 * search leaves this out. Its writer must still not report success.
 */
import { expect, test } from "bun:test";
import { outsideMicrotasks, Play } from "./play.ts";
import { PUTS, parseScript } from "./script.ts";

async function played(text: string): Promise<Play> {
  const { shape, turns } = parseScript(text);
  const play = new Play(shape);
  play.world.sparesLastCopies = false;

  for (const turn of turns) await outsideMicrotasks(() => play.take(turn));
  return play;
}

const STORES = [
  ["3+2", "commit1=...tt rest=...xx"],
  ["4+2", "commit1=....tt rest=....xx"],
] as const;
const WRITES = STORES.flatMap(([store, fates]) =>
  [store, `${store}; put`].flatMap((start) => PUTS.map((kind) => `${start}; ${kind} ${fates} settle1=xxxxxx`)),
);

test.each(WRITES)("a write that is lost before it has spare shards is not acknowledged: %s", async (write) => {
  for (const round of ["read2", "read3"]) {
    const play = await played(`${write} ${round}=hhhhhh; replace; heal; resume`);
    const problem = await outsideMicrotasks(() => play.finish());
    if (play.lastOutcome === "ok") expect(problem).toBeNull();
  }
});

test("a replaced drive completes no put while unheard drives may be precommitting its rival", async () => {
  const play = await played("3+2; put; replace; put-version commit1=.hh..; resolve rest=.xx..");
  expect(play.isInDoubt).toBe(true);
});

test("the loss of a machine does not bring back a mark, which would hide a put in another pool", async () => {
  const put = "put-version drive=6 commit1=..x..x settle1=xxxxxx";
  const play = await played(`3+3 hosts=3 pools=2 marks=1; put; ${put}; replace pick=1; heal; get`);
  expect(await outsideMicrotasks(() => play.finish())).toBeNull();
});
