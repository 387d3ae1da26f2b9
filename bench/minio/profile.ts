/** Divides the CPU time of a sherd process among the kernel and its kinds of threads, from /proc. */
import { readdirSync, readFileSync } from "node:fs";

const TICKS_PER_SECOND = 100;

/**
 * "kernel" is the system time of all threads. The others are user time: of the JavaScript thread, of the codec's
 * threads, and of the rest, which is mostly the compiler and the garbage collector.
 */
export const PARTS = ["kernel", "javaScript", "codec", "engine"] as const;
export type Profile = Readonly<Record<(typeof PARTS)[number], number>>;

export function profileBy(of: (part: keyof Profile) => number): Profile {
  return { kernel: of("kernel"), javaScript: of("javaScript"), codec: of("codec"), engine: of("engine") };
}

/** In seconds since the start of the process. */
export function profileOf(pid: number): Profile {
  const all = timesOf(`/proc/${pid}`);
  const main = timesOf(`/proc/${pid}/task/${pid}`);
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => timesOf(`/proc/${pid}/task/${id}`));
  // The engine names its threads. Those of the codec keep the name of the process.
  const unnamed = threads.reduce((sum, { name, user }) => sum + (name === main.name ? user : 0), 0);
  return { kernel: all.system, javaScript: main.user, codec: unnamed - main.user, engine: all.user - unnamed };
}

/** User and system time of the JavaScript thread, in seconds since the start of the process. */
export function mainThreadSecondsOf(pid: number): number {
  const { user, system } = timesOf(`/proc/${pid}/task/${pid}`);
  return user + system;
}

function timesOf(folder: string): { name: string; user: number; system: number } {
  let stat: string;
  try {
    stat = readFileSync(`${folder}/stat`, "utf8");
  } catch {
    return { name: "", user: 0, system: 0 }; // the thread has ended
  }
  const end = stat.lastIndexOf(")");
  const fields = stat.slice(end + 2).split(" ");
  const [user, system] = [Number(fields[11]) / TICKS_PER_SECOND, Number(fields[12]) / TICKS_PER_SECOND];
  return { name: stat.slice(stat.indexOf("(") + 1, end), user, system };
}
