/**
 * DialBack decides whether a process that has dialled this node is one of the hosts of the drives: it is, if this node
 * finds the same process key when it dials the hosts itself (ADR 0068). Unlike a comparison of addresses, that works
 * through NAT, and is not fooled by another program on a node's machine.
 */
import type { Clock } from "#base/sys/clock.ts";

/** Longer than an attempt to dial that hangs, and the attempt after it. */
const WAIT_MS = 8_000;
/** Nodes that start together may be too busy to accept several attempts in a row. */
const STARTING_WAIT_MS = 20_000;

export class DialBack {
  /** By host: the key that last responded there. It outlasts the connection: a route may fail in one direction. */
  private readonly keys = new Map<string, string>();
  private readonly waiting = new Set<() => void>();

  /**
   * Creates the check that a connecting peer is one of the cluster's hosts. `dialNow` ends the backoff of all hosts
   * without a connection.
   */
  constructor(
    private readonly ownId: string,
    private readonly clock: Clock,
    private readonly dialNow: () => void,
  ) {}

  reached(host: string, id: string): void {
    this.keys.set(host, id);
    for (const check of this.waiting) check();
  }

  /** Resolves to false if no host responds with this key in time. */
  isHost(id: string, isStarting = false): Promise<boolean> {
    if (this.knows(id)) return Promise.resolve(true);

    const { promise, resolve } = Promise.withResolvers<boolean>();
    const check = (): void => {
      if (this.knows(id)) resolve(true);
    };
    const cancel = this.clock.after(isStarting ? STARTING_WAIT_MS : WAIT_MS, () => resolve(false));
    this.waiting.add(check);
    this.dialNow();

    return promise.finally(() => {
      cancel();
      this.waiting.delete(check);
    });
  }

  private knows(id: string): boolean {
    return id === this.ownId || [...this.keys.values()].includes(id);
  }
}
