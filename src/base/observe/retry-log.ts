/**
 * RetryLog keeps work that is retried by itself from filling the log with warnings (ADR 0136). Such work fails whenever
 * the quorum is gone, also for the seconds in which the nodes of a healthy cluster start or stop one after the other.
 */

import { assert } from "#base/core/assert.ts";
import { Generations } from "#base/core/generations.ts";
import type { Clock } from "#base/sys/clock.ts";
import { entryText, type Log, type LogFields } from "./log.ts";

/** The warnings of work that needs a quorum, and is tried again without an operator. */
export const RETRIED_EVENTS: ReadonlySet<string> = new Set([
  "background job failed on a key",
  "background job suspended",
  "background task failed",
  "batch job delayed",
  "bucket settings cannot be read",
  "cannot delete expired credentials",
  "cannot read metadata changes from peers",
  "cannot read the event targets",
  "cannot read the list of sites",
  "cannot record the name of root",
  "cannot write IAM format file",
  "event journal unavailable",
  "heal failed",
  "lifecycle failed on some keys",
  "pool.bin cannot be read",
  "pool.bin cannot be written",
  "replication delayed",
  "replication scan delayed",
  "site replication delayed",
  "standby copy of settings not saved",
]);

/** A failure that has not recurred for this long is news again. */
const FORGOTTEN_MS = 15 * 60_000;
const REMEMBERED_MAX = 512;

export class RetryLog implements Log {
  private isSettling: (() => boolean) | null = null;
  /** By the text of a warning: when it last occurred. */
  private readonly lastMs = new Generations<number>(REMEMBERED_MAX);

  constructor(
    private readonly output: Log,
    private readonly clock: Pick<Clock, "elapsedMs">,
  ) {}

  /**
   * Keeps the log quiet while `isSettling` reports that nodes are starting or stopping. A node that stays away has a
   * warning of its own, and ends the quiet period. This is not an argument of the constructor, because the cluster is
   * built with this log.
   */
  quietWhile(isSettling: () => boolean): void {
    assert(this.isSettling === null, "a log follows one cluster");
    this.isSettling = isSettling;
  }

  readonly debug: Log["debug"] = (event, fields) => this.output.debug(event, fields);
  readonly info: Log["info"] = (event, fields) => this.output.info(event, fields);
  readonly error: Log["error"] = (event, fields) => this.output.error(event, fields);

  readonly warn: Log["warn"] = (event, fields = {}) => {
    const isExplained = RETRIED_EVENTS.has(event) && (this.isSettling?.() === true || this.recurs(event, fields));
    if (isExplained) this.output.debug(event, fields);
    else this.output.warn(event, fields);
  };

  private recurs(event: string, fields: LogFields): boolean {
    const text = entryText(event, fields);
    const nowMs = this.clock.elapsedMs();
    const lastMs = this.lastMs.get(text);

    this.lastMs.set(text, nowMs);
    return lastMs !== undefined && nowMs - lastMs < FORGOTTEN_MS;
  }
}
