/** The known scripts pass on the code that ships. */
import { expect, test } from "bun:test";
import { outsideMicrotasks, Play, playScript } from "./play.ts";
import { formatScript, parseScript } from "./script.ts";
import { SCRIPTS, SERVED } from "./scripts.ts";

test.each(Object.entries(SCRIPTS))("%s", async (_, text) => {
  const script = parseScript(text);
  const problem = await outsideMicrotasks(() => playScript(script));
  expect(problem, `make test SUITE=search SCRIPT='${formatScript(script)}'`).toBeNull();
});

test.each(Object.entries(SERVED))("%s", async (_, text) => {
  const { shape, turns } = parseScript(text);
  const play = new Play(shape);
  for (const turn of turns) await outsideMicrotasks(() => play.take(turn));

  expect(play.lastOutcome).toBe("ok");
  expect(await outsideMicrotasks(() => play.finish())).toBeNull();
});
