/** Turns the facts of a store into its state, a headline, and the actions that an operator should take. Pure. */

import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { durationText } from "../progress.ts";
import { isShortOfInodes } from "./inode-shortage.ts";
import {
  type Finding,
  type QueueKind,
  STORE_STATES,
  type StatusFacts,
  type StatusSummary,
  type StoreState,
} from "./status-summary.ts";

/** A store that is fuller than this needs attention. */
const USED_SHARE_MAX = 0.9;
/** So does a replica that is further behind than this. */
const LAG_SECONDS_MAX = 900;

const CHECK_TARGET = "Check the target. sherd retries automatically.";
const CHECK_TIER = "Test the tier in the console's Settings, under Tiers. sherd retries automatically.";
const CHECK_FAILING_LOOP = "Fix the error above. sherd retries automatically.";
const CHECK_HUNG_LOOP = "Check the drives and the network. If both are healthy, restart the node and report a bug.";
/** For each queue: its name, what it holds, and what to do if it is stuck. */
const QUEUES: Readonly<Record<QueueKind, { readonly name: string; readonly item: string; readonly action: string }>> = {
  events: { name: "The queue of event target", item: "event", action: CHECK_TARGET },
  audit: { name: "The queue of audit target", item: "line", action: CHECK_TARGET },
  logger: { name: "The queue of log target", item: "line", action: CHECK_TARGET },
  replication: {
    name: "Replication to",
    item: "version",
    action: "Check the target, and that its rule is enabled. The bucket's Replication tab lists the versions.",
  },
  "tier-journal": { name: "The tier journal", item: "record", action: CHECK_TIER },
  restores: { name: "The restore queue", item: "version", action: CHECK_TIER },
  transitions: { name: "The transition queue", item: "key", action: CHECK_TIER },
  heal: { name: "The heal queue", item: "key", action: "Check the drives. mc admin logs names the keys." },
  unknown: { name: "A queue of a later release", item: "item", action: "Run sherd status on a node of that release." },
};

const TROUBLES = [
  ["unreachable", "unreachable"],
  ["offline", "offline"],
  ["damaged-log", "waiting for a commit log repair"],
  ["failing", "failing"],
  ["rebuilding", "being rebuilt"],
  ["catching-up", "catching up"],
] as const;
const FAILED: readonly DriveRow["state"][] = ["offline", "damaged-log", "failing", "rebuilding"];
const NAMED_MAX = 4;

type SetRow = StatusFacts["sets"][number];
type DriveRow = StatusFacts["drives"][number];
type Problem = StatusSummary["problems"][number];

/** A problem, and what `problemKinds` calls it. Null: it sends no alert of its own. */
type KindedProblem = Problem & { readonly kind: string | null };

export function evaluateStatus(facts: StatusFacts): Pick<StatusSummary, "state" | "headline" | "notes" | "problems"> {
  const [state, headline] = worstOf(stateOf(facts), facts);
  const problems = problemsOf(facts, state).map(({ text, action }) => ({ text, action }));
  const notes = [...marginNotes(facts), ...diskNotes(facts), ...buildNotes(facts), ...siteNotes(facts)];
  return { state, headline, notes, problems };
}

/**
 * Names the kinds of the problems. Unlike the text of a problem, its kind stays the same while the problem lasts, so
 * alerts can tell a new problem from a known one.
 *
 * Each failed drive and each offline node is a kind, because the state does not change with every failure. A drive
 * keeps its kind until its replacement has been rebuilt.
 */
export function problemKinds(facts: StatusFacts, state: StoreState): string[] {
  const failed = facts.drives.filter((drive) => FAILED.includes(drive.state));
  const ofDrives = failed.map(({ node, path }) => `drive ${node} ${path}`);
  const ofProblems = problemsOf(facts, state).flatMap(({ kind }) => kind ?? []);
  return [...new Set([...ofDrives, ...ofProblems])];
}

/** Returns the kind of a finding: its own, or else its headline without the numbers. */
function kindOf({ kind, headline }: Finding): string {
  return kind ?? headline.replace(/\d/g, "");
}

/** Lists the problems, most urgent first. */
function problemsOf(facts: StatusFacts, state: StoreState): KindedProblem[] {
  const ofKind = (kind: string | null, problems: readonly Problem[]): KindedProblem[] =>
    problems.map((problem) => ({ ...problem, kind }));

  return [
    ...facts.nodes.offline.map((node) => ({ ...nodeProblem(node, facts), kind: `node ${node}` })),
    ...facts.drives.flatMap((drive) => ofKind(drive.state === "full" ? "full" : null, driveProblems(drive, facts))),
    ...ofKind("lost", lostProblems(facts)),
    ...facts.findings.map((finding) => ({ ...finding, kind: kindOf(finding) })),
    ...ofKind("space", spaceProblems(facts)),
    ...ofKind("resize", resizeProblems(facts)),
    ...facts.moves.filter(({ isStuck }) => isStuck).map(moveProblem),
    ...facts.replication.flatMap((target) => targetProblems(target, facts)),
    ...facts.stuckQueues.map(queueProblem),
    ...ofKind("loops", loopProblems(facts, state)),
  ];
}

/** Names a set as `sherd pool status` and `mc admin info` count: from 1. */
export function setName({ pool, set }: Pick<SetRow, "pool" | "set">): string {
  return `pool ${pool + 1}, set ${set + 1}`;
}

/** Joins items as in "a, b and c". */
function listed(items: readonly string[]): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

function setNames(sets: readonly SetRow[]): string {
  return sets.length === 1 ? setName(sets[0] as SetRow) : counted(sets.length, "set");
}

function stateOf(facts: StatusFacts): [StoreState, string] {
  const { sets, drives, lostVersions, belowFullRedundancy, routineWork, sharedDisks } = facts;
  const unreadable = sets.filter(({ readTolerance }) => readTolerance < 0);
  if (unreadable.length > 0) return ["no-read", `Reads fail on ${outageText(unreadable, drives)}`];

  const unwritable = sets.filter(({ writeTolerance }) => writeTolerance < 0);
  if (unwritable.length > 0) return ["no-write", `Writes fail on ${outageText(unwritable, drives)}`];

  if (lostVersions > 0) return ["data-lost", `${counted(lostVersions, "object version")} cannot be read any more.`];
  if (withoutMargin(sets) !== null) return ["at-risk", `All data is readable. ${troubleText(facts)}`];
  if (drives.some(({ state }) => state !== "full")) return ["degraded", `All data is readable. ${troubleText(facts)}`];
  if (drives.length > 0) return ["degraded", "All data is readable, but uploads may fail because a drive is full."];

  // Routine work is no fault, but the headline must not say that all data is safe before the work has ended.
  if (routineWork === "takeover") return ["safe", "All drives are online. The data from MinIO is still being checked."];
  if (routineWork === "recent-writes") return ["safe", "All drives are online. The latest writes are being completed."];
  if (belowFullRedundancy !== 0) return ["degraded", "All data is readable, but some objects may still need healing."];

  if (sets.every(({ parity }) => parity === 0)) return ["safe", "All drives are online, but the data has no parity."];
  if (sets.some(({ parity }) => parity === 0)) return ["safe", "All drives are online, but some data has no parity."];
  if (sharedDisks.some(({ loses }) => loses !== "redundancy")) return ["safe", "All drives are healthy."];
  return ["safe", "All data is safe."];
}

/** Names the sets that lack a quorum, and the cause. */
function outageText(sets: readonly SetRow[], drives: readonly DriveRow[]): string {
  const states = drives.filter((drive) => sets.some((set) => isInSet(drive, set))).map(({ state }) => state);
  if (!states.includes("damaged-log") && sets.every((set) => set.online === set.drives && set.rebuilding > 0)) {
    return `${setNames(sets)}: too many drives need a rebuild. If drives were replaced, bring back the old drives. If those are permanently lost, start with --accept-loss.`;
  }
  if (!states.includes("damaged-log")) return `${setNames(sets)}: too few drives are online.`;

  const others = states.includes("offline") || states.includes("unreachable") ? "drives are offline, and " : "";
  return `${setNames(sets)}: ${others}a commit log is damaged. Run sherd drive repair.`;
}

function isInSet(drive: DriveRow, { pool, set }: SetRow): boolean {
  return [drive, drive.alsoAt].some((at) => at?.pool === pool && at.set === set);
}

/** The state of the drives and its headline, unless a finding is worse. */
function worstOf(ofDrives: [StoreState, string], { findings }: StatusFacts): [StoreState, string] {
  let worst = ofDrives;
  for (const { state, headline } of findings) {
    if (STORE_STATES.indexOf(state) > STORE_STATES.indexOf(worst[0])) worst = [state, headline];
  }
  return worst;
}

/**
 * Counts the impaired nodes and drives in a sentence, such as "1 node is offline." The drives of an offline node are
 * not counted separately.
 */
function troubleText({ nodes, drives }: StatusFacts): string {
  const are = (count: number, noun: string, how: string): string =>
    `${counted(count, noun)} ${count === 1 ? "is" : "are"} ${how}`;

  const parts = nodes.offline.length === 0 ? [] : [are(nodes.offline.length, "node", "offline")];
  for (const [state, how] of TROUBLES) {
    const isShown = state !== "unreachable" || nodes.offline.length === 0;
    const count = drives.filter((drive) => drive.state === state).length;
    if (isShown && count > 0) parts.push(are(count, "drive", how));
  }
  return `${listed(parts)}.`;
}

/** The sets that lack a drive and cannot lose another, with what would stop. Null: there are none. */
function withoutMargin(sets: readonly SetRow[]): { readonly what: string; readonly sets: SetRow[] } | null {
  const short = sets.filter((set) => set.readTolerance >= 0 && set.online - set.rebuilding < set.drives);

  const forReads = short.filter(({ readTolerance }) => readTolerance === 0);
  if (forReads.length > 0) return { what: "reads", sets: forReads };

  const forWrites = short.filter(({ writeTolerance }) => writeTolerance === 0);
  return forWrites.length > 0 ? { what: "writes", sets: forWrites } : null;
}

function marginNotes({ sets }: StatusFacts): string[] {
  const last = withoutMargin(sets);
  if (last === null) return [];
  return [`The next failure stops ${last.what}${sets.length === 1 ? "" : ` on ${setNames(last.sets)}`}.`];
}

/** Describes the disk whose failure would cost the most. */
function diskNotes({ sets, driveCounts, sharedDisks }: StatusFacts): string[] {
  const [worst, ...others] = sharedDisks;
  if (worst === undefined) return [];

  const { drives, loses } = worst;
  const isAll = drives.length === (driveCounts?.all ?? sets.reduce((sum, set) => sum + set.drives, 0));
  const named = drives.length <= NAMED_MAX ? drives : [...drives.slice(0, NAMED_MAX - 1), "others"];
  const which = isAll ? `These ${counted(drives.length, "drive")}` : `The drives ${listed(named)}`;
  const outcome = loses === "redundancy" ? "they fail together" : `if it fails, ${loses} is lost`;

  const notes = [`${which} are one disk: ${outcome}.`];
  if (others.length > 0) notes.push(`Drives also share ${counted(others.length, "other disk")}.`);
  if (isAll) notes.push("That is fine for evaluation. For real data, give each drive its own disk.");
  return notes;
}

function buildNotes({ builds }: StatusFacts): string[] {
  return builds.length < 2 ? [] : [`The nodes run ${builds.length} different builds, as they do during an upgrade.`];
}

function siteNotes({ replication }: StatusFacts): string[] {
  const sites = replication.filter(({ isBeingSetUp }) => isBeingSetUp);
  return sites.map(({ host }) => `The site at ${host} is being set up. Objects are sent once it has their buckets.`);
}

function nodeProblem(node: string, { drives, incompatible }: StatusFacts): Problem {
  const reason = incompatible.find((one) => one.node === node)?.reason;
  if (reason !== undefined) {
    const action = "Run the same release on both nodes, or two consecutive releases. Do not replace the node's drives.";
    return { text: `Node ${node} is refused: ${reason}.`, action };
  }

  const count = drives.filter((drive) => drive.node === node).length;
  return {
    text: `Node ${node} is offline, with ${counted(count, "drive")}.`,
    action:
      "Start sherd on the node, or check the network. Do not replace its drives: they catch up when the node returns.",
  };
}

function driveProblems(drive: DriveRow, { nodes, sets }: StatusFacts): Problem[] {
  const { path, state, reason, disk, progress } = drive;
  const serial = disk === undefined || disk.serial === "" ? "" : `, serial number ${disk.serial}`;
  const name = `Drive ${path}${nodes.all > 1 ? ` on ${drive.node}` : ""} (${setName(drive)}${serial})`;
  const own = sets.filter((one) => isInSet(drive, one));
  const set = own.sort((a, b) => a.readTolerance - b.readTolerance)[0] as SetRow;

  if (state === "offline") {
    return [{ text: `${name} is offline${reason === "" ? "" : `: ${reason}`}.`, action: offlineAction(drive, set) }];
  }
  if (state === "failing") {
    const ifSafe =
      set.readTolerance > 0
        ? `To replace the drive, unmount it and ${replacing(path)}`
        : "Keep the drive until its set is healthy.";
    return [{ text: `${name} returns I/O errors.`, action: `Check dmesg and smartctl. ${ifSafe}` }];
  }
  if (drive.lacksInodes === true) {
    const action = "Check df -i. Delete versions (mc rm --versions), or add drives. XFS allocates inodes as needed.";
    return [{ text: `${name} is full: its file system has run out of inodes.`, action }];
  }
  if (state === "full") {
    return [{ text: `${name} is full.`, action: "Delete versions (mc rm --versions), or add drives." }];
  }

  if (progress === null || progress.failed === 0) return [];
  const text = `${name} has ${counted(progress.failed, "key")} that could not be healed yet.`;
  return [{ text, action: "sherd retries automatically. mc admin logs shows the cause." }];
}

function offlineAction({ path, reason, advice }: DriveRow, { readTolerance }: SetRow): string {
  if (readTolerance < 0) return "Bring this drive back. Do not format it: the other drives cannot rebuild its data.";
  if (reason === "" || advice === undefined)
    return `Check its mount and dmesg. If the drive is broken, ${replacing(path)}`;
  return advice || "The drive is used again as soon as that is done, without a restart.";
}

/** The end of a sentence that says how to replace a drive. */
function replacing(path: string): string {
  return `mount an empty drive at ${path}, writable by sherd's user. The drive is rebuilt without a restart.`;
}

function lostProblems({ lostVersions }: StatusFacts): Problem[] {
  if (lostVersions === 0) return [];
  const text = `Too few shards are left of ${counted(lostVersions, "object version")}.`;
  return [{ text, action: "sherd lost lists the versions. Restore them from a backup or a replica, or delete them." }];
}

function spaceProblems(facts: StatusFacts): Problem[] {
  const { usedBytes, usableBytes } = facts;
  if (isShortOfInodes(facts) || usedBytes <= USED_SHARE_MAX * usableBytes) return [];
  const text = `Only ${bytesText(usableBytes - usedBytes)} of ${bytesText(usableBytes)} are free.`;
  return [{ text, action: "Delete versions, add lifecycle rules, or add drives." }];
}

function resizeProblems({ resize }: StatusFacts): Problem[] {
  if (resize?.state !== "stuck") return [];
  const action = "sherd pool status shows the cause. The resize continues automatically once you fix the cause.";
  return [{ text: "The resize is stuck.", action }];
}

function moveProblem({ kind, pool, obstacle }: StatusFacts["moves"][number]): KindedProblem {
  return {
    kind: `move ${pool}`,
    text: `The ${kind} of pool ${pool + 1} is stuck${obstacle === undefined ? "" : `: ${obstacle}`}.`,
    action:
      obstacle === undefined
        ? "sherd pool status names the keys that cannot be moved."
        : `Bring the drives back. The ${kind} then continues automatically.`,
  };
}

function targetProblems(target: StatusFacts["replication"][number], { stuckQueues }: StatusFacts): KindedProblem[] {
  const { host, isOnline, failed, comparison, lagSeconds } = target;
  const problems: KindedProblem[] = [];

  if (!isOnline) {
    problems.push({
      kind: `target ${host} offline`,
      text: `Replication target ${host} is offline.`,
      action: "Check the target and the network. Changes are queued until it returns.",
    });
  }
  if (failed > 0) {
    problems.push({
      kind: `target ${host} refuses`,
      text: `Replication target ${host} has refused ${counted(failed, "version")}.`,
      action: "sherd replicate failed shows the reasons, and sherd replicate retry sends them again.",
    });
  }
  if (comparison.state === "differs") {
    problems.push({
      kind: `target ${host} differs`,
      text: `Replication target ${host} differs in ${counted(comparison.differences, "version")}.`,
      action:
        "sherd replicate status lists the versions. If the target has lost data, start a resync. " +
        "For a site, run: mc admin replicate resync start THIS_SITE OTHER_SITE",
    });
  }

  const isStuck = stuckQueues.some((queue) => queue.kind === "replication" && queue.target === host);
  if (lagSeconds > LAG_SECONDS_MAX && isOnline && !isStuck) {
    problems.push({
      kind: `target ${host} lags`,
      text: `Replication target ${host} is ${durationText(lagSeconds)} behind.`,
      action: "sherd replicate status shows the backlog. If it does not shrink, check the bandwidth to the target.",
    });
  }
  return problems;
}

function queueProblem({
  kind,
  target,
  length,
  oldestSeconds,
  failure,
}: StatusFacts["stuckQueues"][number]): KindedProblem {
  const { name, item, action } = QUEUES[kind];
  const subject = target === "" ? name : `${name} ${target}`;
  const backlog = `${counted(length, item)}, the oldest for ${durationText(oldestSeconds)}`;
  const cause = failure === null ? "Nothing moves." : `Last error: ${failure}`;

  return { kind: `${kind} queue ${target}`, text: `${subject} is stuck with ${backlog}. ${cause}`, action };
}

/**
 * Returns a problem for each stuck background loop, unless the store lacks a quorum. Most loops fail without a quorum.
 * Listing them then would only bury the cause.
 */
function loopProblems({ stuckLoops, nodes }: StatusFacts, state: StoreState): Problem[] {
  if (state === "no-read" || state === "no-write") return [];

  return stuckLoops.map(({ name, nodes: stuckOn, seconds, failure }) => {
    const where = stuckOn.length <= NAMED_MAX ? listed(stuckOn) : counted(stuckOn.length, "node");
    const subject = `The background loop ${name}${nodes.all > 1 ? ` on ${where}` : ""}`;
    const duration = durationText(seconds);

    if (failure === null) return { text: `${subject} has hung for ${duration}.`, action: CHECK_HUNG_LOOP };
    return { text: `${subject} has failed for ${duration}. Last error: ${failure}`, action: CHECK_FAILING_LOOP };
  });
}
