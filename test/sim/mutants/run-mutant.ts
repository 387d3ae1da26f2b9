/**
 * Runs the test that must catch a mutant, in a process of its own, and evaluates the result. A failure counts only
 * if the test passes without the bug, so `runUnmodified` runs first.
 */
import { join } from "node:path";
import type { Mutant } from "./mutants.ts";

const ROOT = join(import.meta.dir, "../../..");

export interface MutantOutcome {
  /** "caught"; else why it is not. */
  readonly verdict: string;
  readonly seconds: number;
}

/** Runs the test of these mutants on the unmodified code. Returns null if it passes, else its output. */
export async function runUnmodified(
  guard: Pick<Mutant, "by" | "test" | "seeds">,
  timeoutMs: number,
): Promise<string | null> {
  const { code, text, isKilled } = await runTest(guard, null, timeoutMs);
  if (isKilled) return `the test was stopped after ${timeoutMs / 1000} s`;
  return code === 0 ? null : firstComplaint(text);
}

export async function runMutant(mutant: Mutant, timeoutMs: number): Promise<MutantOutcome> {
  const began = performance.now();
  const { code, text, isKilled } = await runTest(mutant, mutant.name, timeoutMs);
  const seconds = (performance.now() - began) / 1000;
  if (text.includes("MUTANT DOES NOT APPLY")) return { verdict: `does not apply to ${mutant.file} any more`, seconds };
  if (code === 0) return { verdict: "NOT CAUGHT", seconds };
  // A process that did not get to the test proves nothing; one that hangs in it does.
  const isCaught = text.includes("(fail)") || isKilled;
  return { verdict: isCaught ? "caught" : `no test ran: ${text.slice(-300)}`, seconds };
}

/** `mutant`: the name of the mutant to apply; null = none. */
async function runTest(
  guard: Pick<Mutant, "by" | "test" | "seeds">,
  mutant: string | null,
  timeoutMs: number,
): Promise<{ readonly code: number; readonly text: string; readonly isKilled: boolean }> {
  const seeds = { SEED: "", FROM: "", SEEDS: String(guard.seeds ?? "") };
  const child = Bun.spawn(
    [
      process.execPath,
      "test",
      ...(mutant === null ? [] : ["--preload", join(import.meta.dir, "loader.ts")]),
      `./${guard.by}`,
      "--bail", // after the first failure, the other tests may spin on the broken store
      "--timeout",
      String(timeoutMs),
      ...(guard.test === "" ? [] : ["-t", guard.test]),
    ],
    {
      cwd: ROOT,
      env: { ...process.env, ...seeds, LONG: "1", MUTANT: mutant ?? "" },
      stdout: "pipe",
      stderr: "pipe",
      timeout: timeoutMs + 5_000,
      killSignal: "SIGKILL",
    },
  );
  const text = (await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()])).join("\n");
  const code = await child.exited;
  return { code, text, isKilled: child.signalCode === "SIGKILL" };
}

function firstComplaint(text: string): string {
  const lines = text.split("\n").filter((line) => !line.startsWith("(pass)"));
  return (
    lines.find((line) => /seed \d+/.test(line)) ?? lines.find((line) => line.includes("(fail)")) ?? text.slice(-300)
  );
}
