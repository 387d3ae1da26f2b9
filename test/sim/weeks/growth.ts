/** Finds the counts that grow from census to census. */
import type { Census } from "./census.ts";

/** What has a limit of its own, which this load reaches late or never. See also docs/operate/growth.md. */
const LIMITED: readonly (readonly [name: RegExp, limit: string])[] = [
  [/config\/sherd-batch$|of BatchJobs\.finished/, "200 finished jobs"],
  [/config\/sherd-sites$/, "64 documents, each with 250 old removals"],
  [/bytes in .*\.sherd-changes$/, "500 paths"],
  [/of MetricHistory\.recent/, "360 samples"],
  [/of KeyMemory\.keys/, "32,768 keys"],
  [/of KeyWrites\.restored/, "8,192 keys"],
  [/of BucketOrder\.last/, "10,000 names"],
  [/of Uploads\.(?:ended|names)/, "4,096 and 32,768 uploads"],
  [/of DriveFiles\.movedAway/, "256 paths"],
  [/of ContendedKeys\.keys/, "1,024 keys"],
  [/of DriveFiles\.directoryBuffers|of BlockPool\.free/, "as many as may be in use at once"],
  [/series of batch jobs$/, "200 finished jobs"],
  [/of RowCache\.rows/, "20 MiB"],
  [/of LogImages\.kept/, "2 MiB"],
  [/of (?:RuleCache\.opened|SiteRules\.rules)/, "4,096 buckets"],
];

/** The kinds of objects on the heap that a forgotten callback, promise or signal keeps. No cache above holds any. */
const HEAP = /^heap: (?:Function|AsyncFunction|JSLexicalEnvironment|Promise|\w+Reaction|Abort\w+|Set)$/;

/** The memory of the node that restarts shows only which requests it has happened to get since. */
const RESTARTED = /^main 4: (?:entries of|\w+ series)/;

/** Returns a line for each count that grows. It compares lowest counts, so a sawtooth passes and a slope does not. */
export function growthIn(censuses: readonly Census[]): string[] {
  const third = Math.floor(censuses.length / 3);
  const lowest = (some: readonly Census[], name: string): number => Math.min(...some.map((one) => one.get(name) ?? 0));
  const names = [...(censuses.at(-1)?.keys() ?? [])].filter(isJudged);

  return names.flatMap((name) => {
    const before = lowest(censuses.slice(-2 * third, -third), name);
    const after = lowest(censuses.slice(-third), name);
    return after > before + slackOf(name, before) ? [`${name}: ${before} -> ${after}`] : [];
  });
}

function isJudged(name: string): boolean {
  if (RESTARTED.test(name)) return false;
  return name.startsWith("heap: ") ? HEAP.test(name) : !LIMITED.some(([pattern]) => pattern.test(name));
}

/** Less than what a leak of one thing a day adds in 30 days. */
function slackOf(name: string, before: number): number {
  if (name.includes("bytes in")) return 256 + before / 100; // numbers get more digits
  if (name.endsWith("series") || name.startsWith("heap: ")) return 25; // a node meets a rare operation only late
  return 4;
}
