/** `sherd status`: one screen that says whether the data is safe, what is being repaired, and what to do. */

import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import type { Connection } from "#app/client/connection.ts";
import type { RemotePath } from "#app/client/places.ts";
import { buildName, versionsText } from "#base/core/build.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { durationText } from "#base/observe/progress.ts";
import { indexingText } from "#base/observe/status/indexing-text.ts";
import { isShortOfInodes } from "#base/observe/status/inode-shortage.ts";
import { levelLine } from "#base/observe/status/level-facts.ts";
import { resizeLines } from "#base/observe/status/resize-facts.ts";
import { STATUS_SUMMARY, type StatusSummary, type StoreState } from "#base/observe/status/status-summary.ts";
import { setName } from "#base/observe/status/status-verdict.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Print } from "./operands.ts";
import { timeText } from "./time-text.ts";

const WATCH_MS = 2_000;
/** Longer lists are cut, so that the screen stays one screen. `--json` has everything. */
const LIST_MAX = 8;
const CLEAR_SCREEN = "\u001b[H\u001b[2J";
const CRITICAL: readonly StoreState[] = ["data-lost", "no-write", "no-read"];
/** What a caller without the permission gets. */
const STATE_ONLY = z.strictObject({ state: z.string() });
const LABEL_COLUMNS = 13;

/**
 * Prints the health of the store. Returns the exit code: 0 if all is well, 4 if requests fail or data is lost,
 * otherwise 1.
 */
export async function status({ server }: RemotePath, call: Call, print: Print): Promise<number> {
  if (call.has("watch")) return await watch(server, call, print);

  const summary = await readSummary(server);
  print(`${textOf(summary, call)}\n`);
  return exitCodeOf(summary);
}

/** Fetches the status summary. Throws RemoteError if the request fails or the key lacks admin:ServerInfo. */
async function readSummary(server: Connection): Promise<StatusSummary> {
  const response = await server.json({ method: "GET", path: "/minio/admin/v3/sherd/summary" });

  const summary = STATUS_SUMMARY.safeParse(response).data;
  if (summary !== undefined) return summary;

  if (STATE_ONLY.safeParse(response).success) {
    throw new RemoteError("BadResponse", `the key from ${server.alias.source} needs the permission admin:ServerInfo`);
  }
  throw new RemoteError("BadResponse", "the summary of the server cannot be read: it may be of another release");
}

/**
 * Prints the status repeatedly, even while the server is offline. Without a terminal it prints only what has changed.
 */
async function watch(server: Connection, call: Call, print: Print): Promise<never> {
  const { clock, canRedraw, signal } = call.shell;
  const whileOffline = (error: unknown): string => {
    if (!(error instanceof RemoteError) || !error.isRetryable) throw error;
    return call.has("json") ? JSON.stringify({ error: error.message }) : `No status: ${error.message}`;
  };

  let shown = "";
  for (;;) {
    const text = await readSummary(server).then((summary) => textOf(summary, call), whileOffline);
    const head = `${server.name} at ${new Date(clock.nowMs()).toISOString().slice(0, 19)}Z`;

    if (call.has("json")) print(`${text}\n`);
    else if (canRedraw === true) print(`${CLEAR_SCREEN}${head}\n\n${text}\n`);
    else if (text !== shown) print(`${head}\n${text}\n\n`);
    shown = text;

    await clock.sleep(WATCH_MS, signal);
  }
}

function textOf(summary: StatusSummary, call: Call): string {
  return call.has("json") ? JSON.stringify(summary) : statusText(summary);
}

export function exitCodeOf({ state, problems }: StatusSummary): number {
  if (CRITICAL.includes(state)) return 4;
  return state === "safe" && problems.length === 0 ? 0 : 1;
}

export function statusText(summary: StatusSummary): string {
  const { headline, notes, nodes, sets, problems } = summary;
  const sum = (field: "online" | "drives"): number => sets.reduce((total, set) => total + set[field], 0);
  const { online, all } = summary.driveCounts ?? { online: sum("online"), all: sum("drives") };
  const rows: [label: string, lines: string[]][] = [
    ["Nodes", nodes.all > 1 ? [`${nodes.online} of ${nodes.all} online`] : []],
    ["Build", buildLines(summary)],
    ["Drives", [`${online} of ${all} online, in ${counted(sets.length, "set")}`]],
    ["May fail", [...toleranceLines(sets), ...diskToleranceLines(sets)]],
    ["Space", spaceLines(summary)],
    ["Indexing", [indexingText(summary.indexing) ?? []].flat()],
    ["Healing", healingLines(summary)],
    ["Resize", summary.resize === undefined ? [] : resizeLines(summary.resize)],
    ["Pools", summary.moves.map(moveLine)],
    ["Replication", summary.replication.map(targetLine)],
    ["Store", levelLines(summary).map((line) => `feature level ${line}`)],
  ];

  const table = rows.flatMap(([label, lines]) => labelled(label, cut(lines)));
  const todo = cut(problems.map(({ text, action }) => `* ${text}\n  ${action}`));
  return [headline, ...notes, "", ...table, ...(todo.length === 0 ? [] : ["", ...todo])].join("\n");
}

function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, i) => (i === 0 ? label : "").padEnd(LABEL_COLUMNS) + line);
}

function cut(lines: readonly string[]): readonly string[] {
  if (lines.length <= LIST_MAX) return lines;
  return [...lines.slice(0, LIST_MAX - 1), `and ${lines.length - LIST_MAX + 1} more`];
}

function buildLines({ builds }: StatusSummary): string[] {
  return builds.flatMap((build) => {
    const line = `${buildName(build)}, ${versionsText(build)}`;
    return builds.length === 1 ? [line] : [line, `  on ${cut(build.nodes).join(", ")}`];
  });
}

/** One line for each set that lacks a drive, worst first, and one for the weakest of the others. */
function toleranceLines(sets: StatusSummary["sets"]): string[] {
  const text = (write: number, read: number): string => {
    if (read < 0) return `reads need ${counted(-read, "more drive")}`;
    const writes = write < 0 ? `writes need ${counted(-write, "more drive")}` : `${counted(write, "drive")} for writes`;
    return `${writes}, ${counted(read, "drive")} for reads`;
  };

  const short = sets.filter((set) => set.online - set.rebuilding < set.drives);
  const lines = short
    .sort((a, b) => a.readTolerance - b.readTolerance)
    .map((set) => `${setName(set)}: ${text(set.writeTolerance, set.readTolerance)}`);

  const others = sets.filter((set) => !short.includes(set));
  if (others.length === 0) return lines;
  const least = (field: "writeTolerance" | "readTolerance"): number => Math.min(...others.map((set) => set[field]));
  const each = short.length === 0 ? "each set: " : "each other set: ";
  const differ = others.some(({ parity }) => parity !== others[0]?.parity);
  const where = sets.length === 1 ? "" : each;
  return [...lines, `${where}${differ ? "at least " : ""}${text(least("writeTolerance"), least("readTolerance"))}`];
}

function diskToleranceLines(sets: StatusSummary["sets"]): string[] {
  const least = Math.min(...sets.map(({ diskTolerance = Number.POSITIVE_INFINITY }) => diskTolerance));
  if (least === Number.POSITIVE_INFINITY) return [];
  return [
    least === 0 ? "but not a disk that drives share" : `${counted(least, "disk")} for reads, as drives share disks`,
  ];
}

function spaceLines(summary: StatusSummary): string[] {
  const { usedBytes, usableBytes, space } = summary;
  const room = `room for ${bytesText(usableBytes - usedBytes)}`;
  if (space === undefined) return [`${room} of ${bytesText(usableBytes)}`];

  const { objectBytes, parityBytes, otherBytes, freeBytes } = space;
  const rest = isShortOfInodes(summary) ? "" : `, other files ${bytesText(otherBytes)}, free ${bytesText(freeBytes)}`;
  return [
    `${bytesText(objectBytes)} stored, ${room} more`,
    `on the drives: objects ${bytesText(objectBytes)}, parity ${bytesText(parityBytes)}${rest}`,
  ];
}

function levelLines({ level, upgrade }: StatusSummary): string[] {
  if (upgrade !== undefined) return [levelLine(upgrade)];
  return [String(level)];
}

function left(seconds: number | null): string {
  return seconds === null || seconds === 0 ? "" : `, ${durationText(seconds)} left`;
}

function healingLines({ drives, belowFullRedundancy: below, secondsLeft }: StatusSummary): string[] {
  const lines = drives.flatMap(({ endpoint, state, progress }) => {
    if (progress === null) return [];
    const { done, total, bytesPerSecond } = progress;
    const keys = total === null ? counted(done, "key") : `${done.toLocaleString("en-US")} of ${counted(total, "key")}`;
    const what = state === "rebuilding" ? "is being rebuilt" : "is catching up";
    return [`${endpoint} ${what}: ${keys}, ${bytesText(bytesPerSecond)}/s${left(progress.secondsLeft)}`];
  });

  if (below === 0) return lines;
  if (below === null) return ["it is not known yet how many objects are below full redundancy", ...lines];
  return [`${counted(below, "object")} below full redundancy${left(secondsLeft)}`, ...lines];
}

function moveLine(move: StatusSummary["moves"][number]): string {
  const { pool, kind, bytes, bytesLeft, bytesPerSecond, secondsLeft } = move;
  const moved = `${bytesText(bytes)}${bytesLeft === null ? "" : ` of ${bytesText(bytes + bytesLeft)}`}`;
  return `${kind} of pool ${pool + 1}: ${moved}, ${bytesText(bytesPerSecond)}/s${left(secondsLeft)}`;
}

function targetLine(target: StatusSummary["replication"][number]): string {
  const { host, buckets, pending, pendingBytes, lagSeconds, secondsLeft } = target;
  const backlog = `${counted(pending, "version")} (${bytesText(pendingBytes)}) pending, ${durationText(lagSeconds)} behind`;
  const idle = target.isBacklogComplete ? "nothing pending" : "backlog not known yet";

  const state = pending === 0 ? idle : backlog + left(secondsLeft);
  return `${counted(buckets, "bucket")} to ${host}: ${state}; ${comparisonText(target.comparison)}`;
}

function comparisonText({ state, endedMs, differences }: StatusSummary["replication"][number]["comparison"]): string {
  if (state === "differs") return `${counted(differences, "version")} found different`;
  return state === "equal" && endedMs !== null ? `complete when compared at ${timeText(endedMs)}` : "not compared";
}
