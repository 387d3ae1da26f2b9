/** Runs one job of `make nightly` in a session of its own, and judges it. */
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { commandOf, type Job } from "./task.ts";

export const ROOT = resolve(import.meta.dir, "../../..");

export interface Outcome {
  /** "cut off": the time was up. "undecided": the linearizability checker gave up its search. */
  readonly verdict: "passed" | "failed" | "cut off" | "undecided";
  /** The commands that replay the failures, or else the whole job. */
  readonly commands: readonly string[];
  /** The file with the job's output. A job that has passed leaves none. */
  readonly log: string;
  readonly tookMs: number;
}

/** Jobs are sized for a minute or a few. Without a limit, one that hangs would only ever count as cut off. */
const HANG_MS = 25 * 60_000;
/** How long a job may take to clean up after SIGTERM. */
const GRACE_MS = 3_000;
/** A job that has printed this has failed, even if it is cut off later. */
const FAILURE = /^\(fail\) |^FAIL |^VIOLATION | NOT CAUGHT | PROVES NOTHING/m;
const UNDECIDED = /, undecided [1-9]\d*\nviolations: 0$/m;
/** Make takes variables from the environment too. Any other one could change a job, and be missing from its replay. */
const INHERITED = /^(?:PATH|HOME|TMPDIR|CC|GO\w+|XDG_\w+|SSL_\w+|\w+_proxy)$/i;
/** In /proc/PID/stat they follow the name, the state and the parent. */
const GROUP_AND_SESSION = /^.*\) \S \d+ (\d+) (\d+) /s;

/** Returns the environment of a job. */
export function jobEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name)));
}

/** `make nightly` has built everything, and jobs that run side by side must not build it again. */
export function withoutBuild(command: string): string {
  return `${command} --old-file=setup --old-file=build`;
}

/** Runs the job until it ends or `stop` aborts. Its output goes to the file `log`. */
export async function runJob(job: Job, log: string, stop: AbortSignal): Promise<Outcome> {
  const startedMs = performance.now();
  const command = commandOf(job.call);
  const child = spawn(withoutBuild(command), log);

  const interrupted = Promise.withResolvers<null>();
  const interrupt = (): void => interrupted.resolve(null);
  const hangTimer = setTimeout(interrupt, HANG_MS);
  stop.addEventListener("abort", interrupt);
  const exitCode = await Promise.race([child.exited, interrupted.promise]);
  clearTimeout(hangTimer);
  stop.removeEventListener("abort", interrupt);

  // Read first: what a job prints while it is being ended is no finding.
  const output = readFileSync(log, "utf8");
  const verdict = verdictOf(exitCode, output, stop.aborted);
  await endSession(child);
  if (verdict === "passed") rmSync(log);

  const replays = verdict === "failed" ? job.replays(output).map(commandOf) : [];
  return { verdict, commands: replays.length > 0 ? replays : [command], log, tookMs: performance.now() - startedMs };
}

/** `exitCode`: null = the job still runs. */
export function verdictOf(exitCode: number | null, output: string, isTimeUp: boolean): Outcome["verdict"] {
  if (exitCode === 0) return "passed";
  if (FAILURE.test(output)) return "failed";
  if (UNDECIDED.test(output)) return "undecided";
  return exitCode === null && isTimeUp ? "cut off" : "failed";
}

function spawn(command: string, log: string): Bun.Subprocess {
  mkdirSync(join(log, ".."), { recursive: true });
  const file = openSync(log, "w");
  try {
    return Bun.spawn(["sh", "-c", `exec ${command}`], {
      cwd: ROOT,
      env: jobEnvironment(),
      stdio: ["ignore", file, file],
      detached: true,
    });
  } finally {
    closeSync(file);
  }
}

async function endSession(leader: Bun.Subprocess): Promise<void> {
  signalSession(leader, "SIGTERM");
  const graceTimer = setTimeout(() => signalSession(leader, "SIGKILL"), GRACE_MS);
  await leader.exited;
  clearTimeout(graceTimer);

  signalSession(leader, "SIGKILL");
}

/** One process group is not enough: `bun test --parallel` gives each worker, with its servers, a group of its own. */
function signalSession(leader: Bun.Subprocess, signal: NodeJS.Signals): void {
  for (const group of groupsOfSession(leader.pid)) {
    try {
      process.kill(-group, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

function groupsOfSession(session: number): Set<number> {
  const groups = new Set<number>();
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    const [, group, ownSession] = GROUP_AND_SESSION.exec(statOf(pid)) ?? [];
    if (Number(ownSession) === session) groups.add(Number(group));
  }
  return groups;
}

/** Returns "" for a process that has ended. */
function statOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch {
    return "";
  }
}
