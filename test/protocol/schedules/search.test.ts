/** The parts of the search itself: a run can be repeated from its text, and the lemmas get what they need. */
import { expect, test } from "bun:test";
import { playSeed } from "./author.ts";
import { outsideMicrotasks, Play, playScript } from "./play.ts";
import { formatScript, parseScript } from "./script.ts";
import { Trace } from "./trace.ts";

const SEEDS = Array.from({ length: 30 }, (_, i) => i + 1);

test.each(SEEDS)("seed %d has no problem, nor has the text of its script", async (seed) => {
  const { problem, ...script } = await outsideMicrotasks(() => playSeed(seed));
  const parsed = parseScript(formatScript(script));

  expect(problem).toBeNull();
  expect(parsed).toEqual(script);
  expect(await outsideMicrotasks(() => playScript(parsed))).toBeNull();
});

test.each(["put", "2+2 drives=4", "2+2; post", "2+2; put commit=..x.", "2+2; put commit1=..?."])(
  "the script %j is refused",
  (text) => expect(() => parseScript(text)).toThrow(),
);

test("the lemmas learn which attempts were given up, and which were acknowledged", async () => {
  const { shape, turns } = parseScript("2+2; put settle1=xxxx; put");
  const play = new Play(shape);
  for (const turn of turns) await outsideMicrotasks(() => play.take(turn));

  const { aborted, acknowledged, mostHolders } = play.world;
  expect(aborted.size).toBe(1);
  expect([...acknowledged].map((stamp) => mostHolders.get(stamp))).toEqual([4, 4]);
});

test("a trace shows each round with the states of the drives, and the history", async () => {
  const trace = new Trace();
  await outsideMicrotasks(() => playScript(parseScript("1+1; put"), trace));

  expect(String(trace)).toMatch(/commit \.\. +1\{null=1@1\}\? was 0\{\} p1 \| /);
  expect(String(trace)).toContain("ghost: get {id:null} ok saw 1");
});
