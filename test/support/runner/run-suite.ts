/** Runs one suite in the foreground, as `make test` does. */
import { join } from "node:path";
import { type Counts, countsOf, formatCounts } from "./counts.ts";
import { compilePrograms } from "./programs.ts";
import type { Suite } from "./suite.ts";

const RUN_FILES = join(import.meta.dir, "run-files.ts");
/** The counts are at the end of the output. */
const KEPT_CHARACTERS = 65_536;

/** Runs the suite, shows the output as it arrives, and returns the counts. The last line shown has the same counts. */
export async function runSuite(suite: Suite, programFolder: string, stop: AbortSignal): Promise<Counts> {
  const { ARGS = "", ...given } = process.env;
  const env = {
    ...suite.variables,
    ...given,
    ...compilePrograms(suite.programs ?? [], programFolder),
    PROGRESS_IN_PLACE: process.stdout.isTTY ? "1" : "",
  };

  const command = suite.command ?? `bun "$0" ${suite.files.join(" ")} --`;
  const script = `exec ${suite.wrapper ?? ""} ${command} ${ARGS}`;
  const child = Bun.spawn(["sh", "-c", script, RUN_FILES], { env, stdout: "pipe", stderr: "inherit", signal: stop });

  let tail = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    process.stdout.write(text);
    tail = (tail + text).slice(-KEPT_CHARACTERS);
  }

  const counts = countsOf(tail, await child.exited);
  if (!tail.endsWith(`${formatCounts(counts)}\n`)) console.log(formatCounts(counts));
  return counts;
}
