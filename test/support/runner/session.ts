/** Runs a shell command in a new session, so that all of the command's processes can be stopped together. */
import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";

/** How long a command may take to clean up after SIGTERM. */
const GRACE_MS = 5_000;
const POLL_MS = 50;
/** In /proc/PID/stat these two fields follow the name, the state and the parent. Zombies do not match. */
const GROUP_AND_SESSION = /^.*\) [^ZX] \d+ (\d+) (\d+) /s;

export interface SessionOptions {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The file that receives both output streams. */
  readonly log: string;
  readonly stop: AbortSignal;
}

/** Runs the command, and leaves none of its processes behind. Returns the exit code, or null if `stop` aborted. */
export async function runInSession(command: string, { env, log, stop }: SessionOptions): Promise<number | null> {
  const file = openSync(log, "w");
  const leader = Bun.spawn(["sh", "-c", command], { env, stdio: ["ignore", file, file], detached: true });
  closeSync(file);

  const stopped = Promise.withResolvers<null>();
  const onAbort = (): void => stopped.resolve(null);
  stop.addEventListener("abort", onAbort);
  const exitCode = await Promise.race([leader.exited, stopped.promise]);
  stop.removeEventListener("abort", onAbort);

  await endSession(leader);
  return exitCode;
}

async function endSession(leader: Bun.Subprocess): Promise<void> {
  signalSession(leader, "SIGTERM");

  // The leader often exits at once, while its descendants are still unmounting drives and removing folders.
  const deadlineMs = performance.now() + GRACE_MS;
  while (groupsOfSession(leader.pid).size > 0 && performance.now() < deadlineMs) await Bun.sleep(POLL_MS);

  signalSession(leader, "SIGKILL");
  await leader.exited;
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
