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

export function totalOf(profile: Profile): number {
  return PARTS.reduce((sum, part) => sum + profile[part], 0);
}

/**
 * The profile of a process, in seconds since its start. Pass the same `codecThreads` to each call for that process. The
 * map keeps the user time by thread id, so that the time of a codec thread does not move to "engine" when it ends.
 */
export function profileOf(pid: number, codecThreads: Map<string, number>): Profile {
  const all = timesOf(`/proc/${pid}`);
  const main = timesOf(`/proc/${pid}/task/${pid}`);

  // The engine names its threads. Those of the codec keep the name of the process.
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    const { name, user } = timesOf(`/proc/${pid}/task/${id}`);
    if (name === main.name && Number(id) !== pid) codecThreads.set(id, user);
  }

  const codec = [...codecThreads.values()].reduce((sum, user) => sum + user, 0);
  return { kernel: all.system, javaScript: main.user, codec, engine: all.user - main.user - codec };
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
