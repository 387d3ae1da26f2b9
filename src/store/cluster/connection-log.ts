/**
 * ConnectionLog writes the log lines about the connection to one peer. Nodes start one after the other, stop in order,
 * and pause on a busy machine. None of that is a warning: a peer is reported only when it stays away, once for each
 * cause.
 */
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import { isSilence } from "./node-connections.ts";

/** How long a peer may be absent after this node's start, or after its own orderly stop. */
const GRACE_MS = 60_000;
/** A peer that stops in the middle of a handshake looks like one that refuses it. */
const REFUSALS_MIN = 3;
const SILENCE = "silence";

export interface ConnectionLogDeps {
  /** The name of the peer. */
  readonly name: string;
  readonly log: Log;
  readonly clock: Pick<Clock, "elapsedMs">;
  /** Whether this node is shutting down. */
  readonly isStopping: () => boolean;
}

export class ConnectionLog {
  private graceEndMs: number;
  private refusals = 0;
  /** The causes that were logged since the last connection. */
  private readonly reported = new Set<string>();
  private isRelayReported = false;

  constructor(private readonly deps: ConnectionLogDeps) {
    this.graceEndMs = deps.clock.elapsedMs() + GRACE_MS;
  }

  /** Whether a warning has said that the peer is not connected, and it has not connected since. */
  get isReported(): boolean {
    return this.reported.size > 0;
  }

  /**
   * Logs that the peer has connected. `relay`: the node that forwards the connections, or null. It may just have been
   * quicker than a direct dial.
   */
  connected(relay: string | null): void {
    this.refusals = 0;
    this.reported.clear();
    if (relay === null) this.isRelayReported = false;

    this.deps.log.info("node connected", { node: this.deps.name, relay: relay ?? undefined });
  }

  /**
   * Logs that the connection was lost, unless this node is stopping. `wasAnnounced`: the peer has said that it stops.
   */
  lost(reason: string, wasAnnounced: boolean): void {
    const { name, log, clock, isStopping } = this.deps;
    this.graceEndMs = clock.elapsedMs() + (wasAnnounced ? GRACE_MS : 0);
    if (isStopping()) return;

    if (wasAnnounced) log.info("node stopped", { node: name });
    else log.info("node connection lost", { node: name, message: reason });
  }

  dialFailed(error: Error): void {
    const { name, log, clock, isStopping } = this.deps;
    const isAbsent = isSilence(error);
    this.refusals = isAbsent ? 0 : this.refusals + 1;

    const isDue = isAbsent ? clock.elapsedMs() >= this.graceEndMs : this.refusals >= REFUSALS_MIN;
    const cause = isAbsent ? SILENCE : error.message;
    if (!isDue || this.reported.has(cause) || isStopping()) return;

    this.reported.add(cause);
    log.warn("node not connected", { node: name, message: error.message });
  }

  /** Warns once that the peer responds only through `relay`. Call it when a direct dial has failed again. */
  directDialFailed(relay: string): void {
    const { name, log, isStopping } = this.deps;
    if (this.isRelayReported || isStopping()) return;

    this.isRelayReported = true;
    log.warn("node reached through a relay", { node: name, relay });
  }
}
