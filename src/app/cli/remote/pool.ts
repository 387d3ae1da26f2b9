/** `sherd pool`: shows the pools of a running server, and starts, follows and cancels drains and rebalances. */

import type { Call } from "#app/client/call.ts";
import type { Connection } from "#app/client/connection.ts";
import { optionalSizeBytes } from "#app/config/option-values.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { returnAdvice } from "#app/node/takeover/pool-advice.ts";
import { OperatingError } from "#base/core/errors.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { progressLine, shareOf, sumOf, uploadExpiryText } from "#base/observe/status/move-progress.ts";
import type { MoveFacts, PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import { resizeLines } from "#base/observe/status/resize-facts.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { ResponseOf } from "#base/responses/admin-responses.ts";
import { POOL_MOVES } from "#base/responses/servers.ts";
import type { Print, RunOnServer } from "./operands.ts";

const POLL_MS = 500;
/** A node that is followed may restart. The command gives up when it has not responded for this long. */
const SILENCE_MS_MAX = 120_000;

type Status = ResponseOf<"GET pools/moves">;
type Kind = "drain" | "rebalance";

class PoolError extends OperatingError<"NoSuchPool"> {}

/** Returns a `sherd pool` command. The exit code is 1 if a move is stuck, or was canceled while it was followed. */
export function pool(verb: "status" | "drain" | "rebalance" | "cancel" | "limit"): RunOnServer {
  return ({ server }, call, print) => new Session(server, call, print)[verb]();
}

class Session {
  constructor(
    private readonly server: Connection,
    private readonly call: Call,
    private readonly print: Print,
  ) {}

  async status(): Promise<number> {
    return this.show(await this.read());
  }

  async drain(): Promise<number> {
    const indices = this.named(await this.read());
    const leaves = this.call.has("leave-quarantine") ? { "leave-quarantine": "true" } : {};
    await this.post("pools/decommission", { pool: indices.join(), "by-id": "true", ...leaves });
    return await this.follow("drain", indices);
  }

  async rebalance(): Promise<number> {
    const before = await this.read();
    if (!before.pools.some(({ state }) => state === "giving")) await this.post("rebalance/start");

    const { pools } = await this.read();
    const givers = pools.filter(({ rebalance }) => rebalance !== null).map(({ index }) => index);
    if (givers.length === 0 && !this.call.has("json")) {
      this.print("nothing to move: no pool is more than five percentage points above the average utilization\n");
    }
    return await this.follow("rebalance", givers);
  }

  /** Cancels the moves of the named pools, or any running drain or rebalance if no pool is named. */
  async cancel(): Promise<number> {
    const status = await this.read();
    const isAll = this.call.operands.length === 1;
    const chosen = isAll ? status.pools : this.named(status).map((index) => status.pools[index] as PoolMoveFacts);

    if (chosen.some(({ state }) => state === "giving")) await this.post("rebalance/stop");
    const indices = chosen.filter(({ state }) => !isAll || state === "draining").map(({ index }) => index);
    if (indices.length > 0) await this.post("pools/cancel", { pool: indices.join(), "by-id": "true" });
    return await this.status();
  }

  async limit(): Promise<number> {
    const size = this.call.operand(1);
    const bytes = size === "default" ? size : optionalSizeBytes.safeParse(size).data;
    if (bytes == null) {
      throw new UsageError('sherd pool limit needs a size per second such as 200MiB, 0 for no limit, or "default"');
    }

    await this.post("pools/bandwidth", { bytes: String(bytes) });
    this.show(await this.read());
    return 0;
  }

  private async follow(kind: Kind, indices: readonly number[]): Promise<number> {
    const { progress } = this.call;
    const { clock, signal } = this.call.shell;
    if (this.call.has("detach")) return await this.status();

    const printed = new Set<string>();
    for (let lastResponseMs = clock.elapsedMs(); ; await clock.sleep(POLL_MS, signal)) {
      const status = await this.read().catch((error: unknown) => {
        const mayReturn = clock.elapsedMs() - lastResponseMs < SILENCE_MS_MAX;
        if (error instanceof RemoteError && error.isRetryable && mayReturn) return null;
        throw error;
      });
      if (status === null) continue;
      lastResponseMs = clock.elapsedMs();

      const moves = indices.flatMap((index) => status.pools[index]?.[kind] ?? []);
      // A set may be offline only for the restart of a node, so the command keeps waiting for it.
      if (moves.every(({ outcome, isStuck, awaitsSet }) => outcome !== "running" || (isStuck && !awaitsSet))) {
        progress.end();
        this.show(status);
        return moves.every(({ outcome }) => outcome === "complete") ? 0 : 1;
      }

      const obstacles = this.call.has("json") ? [] : moves.flatMap(obstacleLines);
      for (const line of obstacles) if (!printed.has(line)) progress.aside(() => this.print(`${line}\n`));
      for (const line of obstacles) printed.add(line);

      const all = sumOf(moves);
      progress.show({ done: 1000 * shareOf(all), total: 1000, unit: "", text: progressLine(all) });
    }
  }

  private show(status: Status): number {
    const lines = this.call.has("json") ? [JSON.stringify(status)] : statusLines(status);
    this.print(`${lines.join("\n")}\n`);

    const isMoveStuck = status.pools.some(({ drain, rebalance }) => drain?.isStuck || rebalance?.isStuck);
    return isMoveStuck || status.resize?.state === "stuck" ? 1 : 0;
  }

  /** Indices of the pools that the operands name. */
  private named({ pools }: Status): number[] {
    return this.call.operands.slice(1).map((name) => {
      const found =
        pools.find(({ argument }) => argument === name) ?? pools.find(({ index }) => `${index + 1}` === name);
      if (found !== undefined) return found.index;
      const known = pools.map(({ index, argument }) => `${index + 1} (${argument})`).join(", ");
      throw new PoolError("NoSuchPool", `there is no pool ${name}; the pools are ${known}`);
    });
  }

  private async read(): Promise<Status> {
    return POOL_MOVES.parse(await this.server.json({ method: "GET", path: "/minio/admin/v3/pools/moves" }));
  }

  private async post(operation: string, query: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.server.call({ method: "POST", path: `/minio/admin/v3/${operation}`, query });
  }
}

function statusLines({ pools, bandwidth, resize }: Status): string[] {
  const limit = bandwidth === 0 ? "no bandwidth limit" : `bandwidth limit: ${bytesText(bandwidth)}/s for each set`;
  if (resize === undefined) {
    return [...pools.flatMap(poolLines), ...(pools.length > 1 ? [limit, returnAdvice(pools)] : [])];
  }

  return [
    ...resizeLines(resize).map((line, i) => (i === 0 ? "resize" : "").padEnd(8) + line),
    ...pools.flatMap(resizedPoolLines),
    limit,
    "a return to MinIO is not safe until the resize is done, and every node has been stopped",
  ];
}

/**
 * Describes a pool during a resize, with the keys that hold the resize up. The resize's own lines have the progress and
 * the expiry of uploads.
 */
function resizedPoolLines(facts: PoolMoveFacts): string[] {
  const { index, argument, state, drain } = facts;
  const head = `pool ${index + 1}  ${argument}  ${state}`;
  if (state === "open") return [`${head}, ${spaceText(facts)}`];

  const obstacles = drain === null ? [] : obstacleLines({ ...drain, uploadsExpireMs: undefined });
  return [head, ...obstacles.map((line) => `  ${line}`)];
}

function poolLines(facts: PoolMoveFacts): string[] {
  const { index, argument, state, drain, rebalance } = facts;
  const head = `pool ${index + 1}  ${argument}  ${state}, ${spaceText(facts)}`;

  const last = Object.entries({ drain, rebalance }).flatMap(([kind, move]) => (move === null ? [] : [{ kind, move }]));
  const [newest] = last.sort((a, b) => b.move.startedMs - a.move.startedMs);
  if (newest === undefined) return [head];

  const { kind, move } = newest;
  const ended = `${move.outcome}, ${counted(move.versions, "version")} and ${bytesText(move.bytes)} moved`;
  const how = move.outcome === "running" ? progressLine(move) : ended;
  return [head, ...[`${kind}: ${how}`, ...obstacleLines(move)].map((line) => `  ${line}`)];
}

function spaceText({ state, totalBytes, freeBytes }: PoolMoveFacts): string {
  if (state === "drained") return "it can be removed";
  if (totalBytes === 0) return "offline";

  const usedBytes = totalBytes - freeBytes;
  return `${bytesText(usedBytes)} of ${bytesText(totalBytes)} used (${Math.round((100 * usedBytes) / totalBytes)} %)`;
}

/** Describes what a move waits for. Names are quoted, because a key may have control characters. */
function obstacleLines({ uploads, uploadKeys, uploadsExpireMs, failedKeys, failures, obstacle }: MoveFacts): string[] {
  const lines: string[] = [];
  if (uploads > 0) {
    const names = uploadKeys.map((name) => JSON.stringify(name)).join(", ");
    lines.push(`waits for ${counted(uploads, "open upload")}${names === "" ? "" : `: ${names}`}`);
  }
  if (uploads > uploadKeys.length) lines.push("not all uploads are named; those begun on MinIO do not record a key");
  if (uploadsExpireMs !== undefined) lines.push(uploadExpiryText(uploadsExpireMs));

  for (const { bucket, key, message } of failures) {
    lines.push(`cannot move ${JSON.stringify(`${bucket}/${key}`)}: ${message}`);
  }
  if (failedKeys > failures.length) lines.push("more keys cannot be moved than are listed");
  if (obstacle !== "") lines.push(`waits: ${obstacle}`);
  return lines;
}
