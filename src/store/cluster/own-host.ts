/**
 * OwnHost: which hosts of the command line are this node. They are those that respond with its own random id. Names can
 * be stale, so it keeps checking until its drives confirm that (ADR 0043).
 */
import { withTimeout } from "#base/core/timeout.ts";
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { NodeFacts } from "./hello.ts";
import { hostIndexAt } from "./node-facts.ts";
import type { PeerNode } from "./peer-node.ts";

/** After this node has found itself, how long to wait for hosts that do not respond: they may be its names too. */
const NAMES_MS = 1_000;

export interface OwnHostParts {
  /** By host: its first process. */
  readonly nodes: readonly PeerNode[];
  /** True if this node uses a drive of the host. A drive is used only at the position that its format names. */
  readonly isConfirmed: (name: string) => boolean;
  readonly clock: Clock;
  readonly log: Log;
}

export class OwnHost {
  /** The hosts that are this node, in the order of the arguments. Empty until it has found itself. */
  found: readonly PeerNode[] = [];
  private readonly mismatch = Promise.withResolvers<string>();
  /** Resolves when the next dial attempt ends. */
  private dialled = Promise.withResolvers<void>();
  /** Names of this node that it found too late, and has logged. */
  private readonly lateNames = new Set<string>();

  constructor(private readonly parts: OwnHostParts) {}

  /** Resolves, with the reason, when this node turns out not to be the host that it took itself for. */
  get mismatched(): Promise<string> {
    return this.mismatch.promise;
  }

  has(name: string): boolean {
    return this.found.some((node) => node.name === name);
  }

  /**
   * Returns the hosts that are this node, once the dialling has shown them. `canBeOneNode`: whether one node can be all
   * of these hosts. If not, one of the names is stale, and this waits until it no longer is.
   */
  async search(canBeOneNode: (names: readonly string[]) => boolean): Promise<readonly PeerNode[]> {
    const { nodes, clock } = this.parts;
    const own = (): readonly PeerNode[] => nodes.filter(({ isSelf }) => isSelf);
    const isSettled = (): boolean => own().length > 0 && canBeOneNode(own().map(({ name }) => name));

    do {
      while (!isSettled()) await this.dialled.promise;
      const others = nodes.filter(({ isSelf }) => !isSelf);
      await withTimeout(clock, NAMES_MS, Promise.all(others.map(({ tried }) => tried)));
    } while (!isSettled());

    this.found = own();
    return this.found;
  }

  /**
   * Checks that this node is still reached under the names that it took for its own. Call it after each dial attempt.
   */
  reconsider(): void {
    const { nodes, isConfirmed, log } = this.parts;
    this.dialled.resolve();
    this.dialled = Promise.withResolvers();

    const reached = nodes.filter(({ isSelf }) => isSelf).map(({ name }) => name);
    if (this.found.length === 0 || reached.length === 0) return;

    const lost = this.found.find(({ name, isSelf }) => !isSelf && !isConfirmed(name));
    if (lost !== undefined) {
      this.mismatch.resolve(`this node identified itself as ${lost.name}, but is now reached as ${reached[0]}`);
    }

    for (const name of reached.filter((one) => !this.has(one) && !this.lateNames.has(one))) {
      this.lateNames.add(name);
      const message = `${name} also resolves to this node: if that is intended, restart to use its drives`;
      log.error("invalid node address", { message });
    }
  }

  /**
   * Why the node with the facts `theirs` is not the host `name`; null = it is. A stale name or a relay can lead to a
   * genuine node other than the one that was dialled.
   */
  wrongHost(name: string, theirs: NodeFacts, own: NodeFacts): string | null {
    const { nodes, isConfirmed } = this.parts;
    if (this.has(name)) {
      const message = `this node identified itself as ${name}, but another node now responds there`;
      if (!isConfirmed(name)) this.mismatch.resolve(message);
      return "another node responds under this node's name";
    }
    if (theirs.hosts.length === 0) return null;

    const claimed = nodes.filter((_, host) => theirs.hosts.includes(hostIndexAt(own, theirs, host) ?? -1));
    const names = claimed.map((node) => node.name);
    if (names.includes(name)) return null;
    return `the node at this address identifies itself as ${names.join(", ") || "another host"}`;
  }
}
