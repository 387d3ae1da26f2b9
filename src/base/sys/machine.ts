/** Facts about the machine and the process. */
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism, homedir, hostname, totalmem } from "node:os";

/** Number of cores that this process may use. */
export function coreCount(): number {
  return availableParallelism();
}

/** The memory of the machine, in bytes. */
export function machineMemoryBytes(): number {
  return totalmem();
}

/** Returns the process's file descriptor limit, or Infinity if it is unknown. */
export function descriptorsMax(): number {
  const limits = existsSync("/proc/self/limits") ? readFileSync("/proc/self/limits", "latin1") : "";
  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
}

/** CPU time that the calling thread has used, in ms. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Host name and process id, which other processes see in the drives' lock files. */
export function processName(): { readonly host: string; readonly pid: number } {
  return { host: hostname(), pid: process.pid };
}

/** Home directory of the user who runs the process, or "/" if there is none, as in container engines. */
export function homeFolder(): string {
  try {
    return homedir();
  } catch {
    return "/"; // HOME is not set, and /etc/passwd does not list the user
  }
}

/** Returns the CPU time of all threads of the process, user and system, in seconds. */
export function processCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** Returns the resident memory of the process, in bytes. */
export function residentBytes(): number {
  return process.memoryUsage.rss();
}
