/** WatchedNode: follows a running server through its metrics and its log. */
import type { LogLine, ServerProcess } from "../../test/support/server-process.ts";
import { usageOf } from "./server-process.ts";

export const PUBLIC_METRICS = { MINIO_PROMETHEUS_AUTH_TYPE: "public" };
export const TURN_MS_MAX = 200;
/** The server counts turns from this length on. */
const LONG_MS = 50;
const TURNS = /^sherd_event_loop_long_turns_total\{.*operation="([^"]*)".*\} (\S+)$/gm;
const TROUBLE = /offline|not responding|cannot be used|timed out|event loop blocked/;

export class WatchedNode {
  /** The longest turn of the event loop, or a little more. Time in which the machine ran others does not count. */
  longestTurn = { ms: 0, operation: "none" };
  peakBytes = 0;
  private metrics = "";
  private readonly turns = new Map<string, { readonly count: number; readonly ms: number }>();

  constructor(
    private readonly server: ServerProcess,
    private readonly url = server.url,
  ) {}

  /** Call it about once a second: the turns between two calls cannot be told apart. */
  async sample(): Promise<void> {
    this.metrics = await (await fetch(`${this.url}/minio/v2/metrics/node`)).text();
    this.peakBytes = usageOf(this.server.pid).peakBytes;

    for (const [, operation = "", total] of this.metrics.matchAll(TURNS)) {
      const seconds = this.metric("sherd_event_loop_long_turns_seconds_total", `operation="${operation}"`);
      const now = { count: Number(total), ms: 1000 * seconds };
      const before = this.turns.get(operation) ?? { count: 0, ms: 0 };
      this.turns.set(operation, now);
      if (operation === "machine" || now.count === before.count) continue;

      const ms = Math.round(now.ms - before.ms - LONG_MS * (now.count - before.count - 1));
      if (ms > this.longestTurn.ms) this.longestTurn = { ms, operation };
    }
  }

  /** As of the last sample. */
  metric(name: string, label = ""): number {
    const line = this.metrics.split("\n").find((one) => one.split(/[{ ]/, 1)[0] === name && one.includes(label));
    return Number(line?.split(" ").at(-1) ?? 0);
  }

  /** Lines of the log about drives that went offline, lost indexes, and a blocked event loop. */
  trouble(): LogLine[] {
    return this.server.warnings().filter((line) => TROUBLE.test(JSON.stringify(line)));
  }

  toString(): string {
    const { ms, operation } = this.longestTurn;
    const turn = ms === 0 ? `no turn above ${LONG_MS} ms` : `longest turn ${ms} ms (${operation})`;
    return `${turn}, peak ${(this.peakBytes / 2 ** 20).toFixed(0)} MiB`;
  }
}
