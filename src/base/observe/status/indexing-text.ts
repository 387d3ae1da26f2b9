/** The progress of the key indexes, as `sherd status` and the console show it. Pure. */
import { counted } from "#base/core/formats/counted.ts";
import type { IndexBuild } from "./status-summary.ts";

/** Returns, for example, "4 drives, at least 12,300 keys on each so far, 310 keys/s". Null without builds. */
export function indexingText(builds: readonly IndexBuild[]): string | null {
  const [slowest] = builds;
  if (slowest === undefined) return null;

  const keys = counted(slowest.keys, "key");
  const progress = builds.length === 1 ? keys : `at least ${keys} on each`;
  return `${counted(builds.length, "drive")}, ${progress} so far, ${counted(slowest.keysPerSecond, "key")}/s`;
}
