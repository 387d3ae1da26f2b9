/** Reads the memory limit of the process's control group (cgroup v2 or v1). */
import { readFileSync } from "node:fs";

const ROOT = "/sys/fs/cgroup";
/** cgroup v1 shows "no limit" as a number near 2^63. */
const UNLIMITED_FROM = 2 ** 60;

/**
 * The smallest limit of the cgroup and its parents, in bytes; Infinity if there is none. In a container the path of the
 * cgroup may not exist, because its own group is mounted as the root. `read` returns "" for a missing file.
 */
export function cgroupMemoryLimit(read: (path: string) => string = textOf): number {
  let limit = Number.POSITIVE_INFINITY;
  for (const line of read("/proc/self/cgroup").split("\n")) {
    const [, controllers, path] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    const isV2 = controllers === "";
    if (path === undefined || !(isV2 || controllers?.split(",").includes("memory"))) continue;
    const [root, files] = isV2 ? [ROOT, ["memory.max", "memory.high"]] : [`${ROOT}/memory`, ["memory.limit_in_bytes"]];
    const names = path.split("/").filter(Boolean);
    for (let depth = 0; depth <= names.length; depth++)
      for (const file of files) {
        const bytes = Number(read([root, ...names.slice(0, depth), file].join("/")));
        if (bytes > 0 && bytes < UNLIMITED_FROM) limit = Math.min(limit, bytes);
      }
  }
  return limit;
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return ""; // another system, or no such controller
  }
}
