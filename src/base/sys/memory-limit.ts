/** Reads the memory and CPU limits of the process's control group (cgroup v2 or v1). */
import { readFileSync } from "node:fs";

const ROOT = "/sys/fs/cgroup";
/** cgroup v1 shows "no limit" as a number near 2^63. */
const UNLIMITED_FROM = 2 ** 60;

/**
 * The smallest limit of the cgroup and its parents, in bytes; Infinity if there is none. In a container the path of the
 * cgroup may not exist, because its own group is mounted as the root. `read` returns "" for a missing file.
 */
export function cgroupMemoryLimit(read: (path: string) => string = textOf): number {
  const limits = cgroupFolders("memory", read).flatMap(({ folder, isV2 }) => {
    const files = isV2 ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
    return files.map((file) => Number(read(`${folder}/${file}`)));
  });
  return Math.min(...limits.filter((bytes) => bytes > 0 && bytes < UNLIMITED_FROM));
}

/** The smallest CPU quota of the cgroup and its parents, in cores; Infinity if there is none. */
export function cgroupCpuLimit(read: (path: string) => string = textOf): number {
  const limits = cgroupFolders("cpu", read).map(({ folder, isV2 }) => {
    const [quota, period] = isV2
      ? read(`${folder}/cpu.max`).split(" ")
      : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
    return Number(quota) / Number(period);
  });
  return Math.min(...limits.filter((cores) => cores > 0));
}

/** The folders of the process's cgroup and of its parents. */
function cgroupFolders(controller: string, read: (path: string) => string): { folder: string; isV2: boolean }[] {
  return read("/proc/self/cgroup")
    .split("\n")
    .flatMap((line) => {
      const [, controllers, path] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      const isV2 = controllers === "";
      if (path === undefined || !(isV2 || controllers?.split(",").includes(controller))) return [];

      const names = [isV2 ? ROOT : `${ROOT}/${controller}`, ...path.split("/").filter(Boolean)];
      return names.map((_, depth) => ({ folder: names.slice(0, depth + 1).join("/"), isV2 }));
    });
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return ""; // another system, or no such controller
  }
}
