/** The known scripts pass on the code that ships. */
import { expect, test } from "bun:test";
import { outsideMicrotasks, playScript } from "./play.ts";
import { formatScript, parseScript } from "./script.ts";
import { SCRIPTS } from "./scripts.ts";

test.each(Object.entries(SCRIPTS))("%s", async (_, text) => {
  const script = parseScript(text);
  const problem = await outsideMicrotasks(() => playScript(script));
  expect(problem, `make search SCRIPT='${formatScript(script)}'`).toBeNull();
});
