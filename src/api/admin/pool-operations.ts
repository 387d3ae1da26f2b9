/** Admin API: decommission and rebalance, as `mc` and `sherd pool` use them. Source: docs/reference/admin.md §3.9. */

import { formatRfc3339, GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { MoveFacts, PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import { entryOf } from "#store/erasure/layout/layout.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { LayoutChangeError } from "#store/erasure/move/layout-changes.ts";
import type { Operator } from "#store/move/pool-moves.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const NS_PER_MS = 1_000_000;
/** Matches only what JSON.parse accepts. */
const JSON_STRING = /("(?:[ !#-[\]-\uffff]|\\["\\bfnrt]|\\u[\da-f]{4})*")/;
const ORDER_ERRORS = {
  DrainRefused: "XMinioDecommissionNotAllowed",
  RebalanceRefused: "XMinioRebalanceNotAllowed",
  RebalanceRunning: "XMinioAdminRebalanceAlreadyStarted",
} as const;
const REBALANCE_STATUS = { running: "Started", complete: "Completed", canceled: "Stopped" } as const;

export async function listPools(call: AdminCall): Promise<AdminReply> {
  requireRightToSee(call, "Decommission");
  return jsonReply((await call.context.moves.status()).map((facts) => poolStatusOf(call, facts)));
}

export async function poolStatus(call: AdminCall): Promise<AdminReply> {
  requireRightToSee(call, "Decommission");

  const index = call.node.pools.options.pools.indexOf(poolNamed(call, call.parameter("pool")));
  const facts = await call.context.moves.status();
  return jsonReply(poolStatusOf(call, facts[index] as PoolMoveFacts));
}

/** sherd's own status, with everything that `sherd pool` shows. */
export async function poolMoves(call: AdminCall): Promise<AdminReply<"GET pools/moves">> {
  requireRightToSee(call, "Decommission", "Rebalance");

  const { moves, resizer } = call.context;
  const pools = await shownMoves(call);
  return jsonReply({ pools, bandwidth: moves.bandwidth, resize: resizer?.facts(pools) });
}

async function shownMoves(call: AdminCall): Promise<PoolMoveFacts[]> {
  const shown: PoolMoveFacts[] = [];
  for (const pool of await call.context.moves.status()) {
    const drain = pool.drain && (await shownMove(call, pool.drain));
    const rebalance = pool.rebalance && (await shownMove(call, pool.rebalance));
    shown.push({ ...pool, drain, rebalance });
  }
  return shown;
}

async function shownMove(call: AdminCall, move: MoveFacts): Promise<MoveFacts> {
  const failures = [];
  for (const failure of await call.withShownKeys(move.failures)) {
    failures.push({ ...failure, message: await call.shownText(failure.bucket, failure.message) });
  }

  return {
    ...move,
    key: await call.shownKey(move.bucket, move.key),
    uploadKeys: await Promise.all(move.uploadKeys.map((path) => call.shownPath(path))),
    failures,
    obstacle: await shownObstacle(call, move.obstacle),
  };
}

/**
 * Hides the keys in an obstacle that the caller may not list. An obstacle names a key as `bucket/key` in a JSON string.
 * The rest of it tells the operator what to do.
 */
async function shownObstacle(call: AdminCall, obstacle: string): Promise<string> {
  let shown = "";
  for (const [i, part] of obstacle.split(JSON_STRING).entries()) {
    const isQuoted = i % 2 === 1;
    shown += isQuoted ? JSON.stringify(await call.shownPath(JSON.parse(part))) : part;
  }
  return shown;
}

/**
 * Starts to drain the named pools. `leave-quarantine` is sherd's own parameter, and may be given to a drain that is
 * running.
 */
export function startDecommission(call: AdminCall): Promise<AdminReply> {
  const leavesQuarantine = call.optional("leave-quarantine") === "true";
  return order(call, (operator) => call.context.moves.drain(poolsNamed(call), operator, leavesQuarantine));
}

export function cancelDecommission(call: AdminCall): Promise<AdminReply> {
  return order(call, async (operator) => {
    for (const pool of poolsNamed(call)) await call.context.moves.cancel(pool, operator);
  });
}

/**
 * Limits the speed of moves between pools. The parameter `bytes` is per second and set. 0 removes the limit, and
 * "default" restores each node's own setting.
 */
export function setMoveBandwidth(call: AdminCall): Promise<AdminReply> {
  call.require(call.may("Rebalance") ? "Rebalance" : "Decommission");

  const text = call.parameter("bytes");
  if (text !== "default" && !/^\d{1,15}$/.test(text)) {
    throw new AdminError("XMinioAdminInvalidArgument", 'bytes must be a whole number, or "default".');
  }

  if (call.node.pools.options.pools.length === 1) {
    const message = "Nothing can move in a single pool. To limit a resize from its start, set SHERD_MOVE_BANDWIDTH.";
    throw new AdminError("NotImplemented", message);
  }
  return order(call, (operator) => call.context.moves.limit(text === "default" ? null : Number(text), operator));
}

export function startRebalance(call: AdminCall): Promise<AdminReply> {
  return order(call, async (operator) => ({ id: await call.context.moves.rebalance(operator) }));
}

export function stopRebalance(call: AdminCall): Promise<AdminReply> {
  return order(call, (operator) => call.context.moves.stopRebalance(operator));
}

export async function rebalanceStatus(call: AdminCall): Promise<AdminReply> {
  const { context } = call;
  const { rebalance } = context.node.pools.layout.current;
  if (rebalance === null) throw new AdminError("XMinioAdminRebalanceNotStarted", "No rebalance has been started.");

  const pools = (await shownMoves(call)).map(({ index, totalBytes, freeBytes, rebalance: move }) => ({
    id: index,
    status: move === null ? "None" : REBALANCE_STATUS[move.outcome],
    used: totalBytes === 0 ? 0 : 1 - freeBytes / totalBytes,
    progress: {
      objects: move?.versions ?? 0,
      versions: move?.versions ?? 0,
      bytes: move?.bytes ?? 0,
      bucket: move?.bucket ?? "",
      object: move?.key ?? "",
      elapsed: move === null ? 0 : nanoseconds((move.endedMs ?? context.node.clock.nowMs()) - move.startedMs),
      eta: nanoseconds((move?.secondsLeft ?? 0) * 1000),
    },
  }));
  return jsonReply({ ID: rebalance.id, stoppedAt: timeText(rebalance.stoppedMs), pools });
}

/** Converts ms to ns, capped so that the result fits the 63 bits of Go's Duration. */
function nanoseconds(ms: number): number {
  return Math.min(2 ** 62, Math.max(0, Math.round(ms)) * NS_PER_MS);
}

async function order(call: AdminCall, give: (operator: Operator) => Promise<unknown>): Promise<AdminReply> {
  if (call.node.pools.options.pools.length === 1) {
    throw new AdminError("NotImplemented", "This deployment has a single pool: add another one first.");
  }

  try {
    const result = await give({ user: call.ownUser, confirm: () => call.confirm() });
    return result === undefined ? emptyReply() : jsonReply(result);
  } catch (error) {
    throw error instanceof LayoutChangeError ? new AdminError(ORDER_ERRORS[error.code], error.message) : error;
  }
}

function requireRightToSee(call: AdminCall, ...others: readonly string[]): void {
  if (!others.some((action) => call.may(action))) call.requireNow("ServerInfo");
}

/**
 * Returns the pools in the comma-separated parameter `pool`. An argument may itself contain commas, so the whole
 * parameter is tried first.
 */
function poolsNamed(call: AdminCall): Pool[] {
  const names = call.parameter("pool");
  const isOne = call.node.pools.options.pools.some(({ argument }) => argument === names);
  return (isOne ? [names] : names.split(",")).map((name) => poolNamed(call, name));
}

function poolNamed(call: AdminCall, name: string): Pool {
  const { pools } = call.node.pools.options;
  const isById = call.optional("by-id") === "true";
  const pool = pools.find(({ argument }, index) => name === (isById ? String(index) : argument));
  if (pool !== undefined) return pool;

  const known = pools.map(({ argument }) => argument).join(" ");
  throw new AdminError("XMinioAdminInvalidArgument", `There is no pool ${name}. The pools are: ${known}`);
}

/**
 * Returns a pool's status in MinIO's form. `mc` computes the rate of a drain from `startSize` and `currentSize`, which
 * are free bytes.
 */
function poolStatusOf({ context }: AdminCall, facts: PoolMoveFacts): Record<string, unknown> {
  const { index, argument, changedMs, totalBytes, freeBytes, drain } = facts;
  const started = entryOf(context.node.pools.layout.current, context.node.pools.options.pools[index] as Pool)?.drain;

  // Other programs may fill the same file systems, and `mc` shows no progress until the pool is emptier than it was.
  const freedTo = drain?.outcome === "running" ? (started?.startFreeBytes ?? 0) + drain.bytes : 0;
  const isCanceled = drain?.outcome === "canceled";

  return {
    id: index,
    cmdline: argument,
    lastUpdate: timeText(
      drain?.outcome === "running" ? context.node.clock.nowMs() : changedMs || context.server.startedMs,
    ),
    decommissionInfo: {
      startTime: timeText(drain === null || isCanceled ? null : drain.startedMs),
      startSize: started?.startFreeBytes ?? 0,
      totalSize: totalBytes,
      currentSize: Math.min(totalBytes, Math.max(freeBytes, freedTo)),
      complete: drain?.outcome === "complete",
      failed: drain?.isStuck === true,
      canceled: isCanceled,
      objectsDecommissioned: drain?.versions ?? 0,
      objectsDecommissionedFailed: drain?.failedKeys ?? 0,
      bytesDecommissioned: drain?.bytes ?? 0,
      bytesDecommissionedFailed: 0,
    },
  };
}

/** Formats a time in ms since 1970 as RFC 3339. Null becomes Go's zero time. */
function timeText(ms: number | null): string {
  return formatRfc3339(ms === null ? GO_ZERO_TIME : BigInt(Math.round(ms)) * BigInt(NS_PER_MS));
}
