/** The faults of a simulated cluster. Each begins at a random time and ends later. */

import { Errno } from "#base/sys/disk.ts";
import type { Drive, LocalAccess } from "#store/storage/drive/drive.ts";
import type { AnyCalls, CallName } from "#store/storage/drive/drive-calls.ts";
import type { SimulatedCluster, SimulatedNode } from "./simulated-cluster.ts";

/** Keyed by the names that FAULTS accepts. Each injects the fault and returns the function that ends it. */
const FAULTS = {
  /** Connections are reset and reconnect immediately; in-flight messages may still arrive. */
  reset: (cluster, one) => {
    cluster.network.reset(one.number, other(cluster, one).number);
    return nothing;
  },
  /** Two nodes are partitioned from each other. */
  cut: (cluster, one) => cutBetween(cluster, one, other(cluster, one), [true, true]),
  /** An asymmetric partition: messages are lost in one direction only. */
  deaf: (cluster, one) => cutBetween(cluster, one, other(cluster, one), [true, false]),
  /** A node is partitioned from all others. */
  alone: (cluster, one) => {
    const mends = cluster.nodes
      .filter((node) => node !== one)
      .map((node) => cutBetween(cluster, one, node, [true, true]));
    return () => {
      for (const mend of mends) mend();
    };
  },
  freeze: (_, one) => {
    if (one.process === null || one.isFrozen) return nothing;
    one.freeze();
    return () => one.thaw();
  },
  /** kill -9. */
  kill: (cluster, one) => restart(cluster, one, () => one.kill()),
  power: (cluster, one) => restart(cluster, one, () => one.kill(true)),
  clock: (cluster, one) => {
    const { clock } = one;
    clock.aheadMs = Math.floor((cluster.rng.next() - 0.5) * 40_000);
    return () => {
      one.clock.aheadMs = 0;
    };
  },
  full: (cluster, one) => one.disk.fail({ prefix: driveOf(cluster, one), effect: Errno.ENOSPC }),
  /** Every step on the drive takes a while. */
  slow: (cluster, one) => {
    const ms = cluster.rng.next() * 300;
    // The node may be down now, and the clock of a dead process never wakes anybody.
    return one.disk.fail({ prefix: driveOf(cluster, one), effect: () => one.clock.sleep(ms) });
  },
} as const satisfies Readonly<
  Record<string, (cluster: SimulatedCluster, one: SimulatedNode) => () => void | Promise<void>>
>;

export type FaultName = keyof typeof FAULTS | "replace";
export const FAULT_NAMES: readonly FaultName[] = [...(Object.keys(FAULTS) as (keyof typeof FAULTS)[]), "replace"];
/** Those that need no second node. */
export const LOCAL_FAULT_NAMES = FAULT_NAMES.filter((name) => !["reset", "cut", "deaf", "alone"].includes(name));

const nothing = (): void => undefined;

function other(cluster: SimulatedCluster, than: SimulatedNode): SimulatedNode {
  const others = cluster.nodes.filter((node) => node !== than);
  return others[Math.floor(cluster.rng.next() * others.length)] as SimulatedNode;
}
function driveOf(cluster: SimulatedCluster, { endpoints }: SimulatedNode): string {
  return endpoints[Math.floor(cluster.rng.next() * endpoints.length)] as string;
}

function cutBetween(
  { network }: SimulatedCluster,
  one: SimulatedNode,
  two: SimulatedNode,
  [there, back]: readonly [boolean, boolean],
): () => void {
  if (there) network.cut(one.number, two.number);
  if (back) network.cut(two.number, one.number);
  return () => {
    network.mend(one.number, two.number);
    network.mend(two.number, one.number);
  };
}

/** Immediately, or right after the node's next response to a client, before it has notified any peer. */
function restart({ rng }: SimulatedCluster, node: SimulatedNode, kill: () => void): Ending {
  let isDown = false;
  const strike = (): void => {
    node.onAnswer = null;
    if (node.process === null) return;
    isDown = true;
    kill();
  };
  if (rng.next() < 0.5) strike();
  else node.onAnswer = strike;
  return () => {
    if (node.onAnswer === strike) node.onAnswer = null;
    return isDown ? node.start() : undefined;
  };
}

/** For a node that restarts: resolves when it serves. */
type Ending = () => void | Promise<void>;

/** The share of the calls of each kind that `delayCalls` holds back. */
const DELAYED_SHARE: Readonly<Record<string, number>> = { commit: 0.08, fence: 0.08, settle: 0.08, rollBack: 0.4 };
const DELAY_MS_MAX = 400;

/**
 * Delays single calls of each node, including those to its local drives, for the life of its process. This produces
 * interleavings that node-level faults rarely do.
 */
export function delayCalls(cluster: SimulatedCluster): void {
  const { rng } = cluster;
  const delayed = (drive: Drive, { clock }: SimulatedNode): Drive =>
    new Proxy(drive, {
      get(_, name: string): unknown {
        if (name === "local") return drive.local === null ? null : withoutCommitNow(drive.local);
        const share = DELAYED_SHARE[name];
        if (share === undefined) return bound(drive, name);
        return async (...given: Parameters<AnyCalls["commit"]>) => {
          if (rng.next() < share) await clock.sleep(rng.next() * DELAY_MS_MAX);
          return await (drive as unknown as AnyCalls)[name as CallName](...given);
        };
      },
    });
  for (const node of cluster.nodes)
    for (const set of cluster.store(node.number).pools.activeSets) {
      const drives = set.drives as Drive[];
      for (const [position, drive] of drives.entries()) drives[position] = delayed(drive, node);
    }
}

function withoutCommitNow(local: LocalAccess): LocalAccess {
  return new Proxy(local, { get: (_, name: string) => (name === "commitNow" ? () => false : bound(local, name)) });
}

function bound(owner: object, name: string): unknown {
  const member: unknown = Reflect.get(owner, name);
  return typeof member === "function" ? member.bind(owner) : member;
}

interface Active {
  readonly words: string;
  readonly end: Ending;
}

/** Injects and lifts faults, at most `atOnce` at a time, and records them. */
export class Trouble {
  readonly trace: string[] = [];
  private readonly active: Active[] = [];
  /** Nodes that are starting. Some can only finish when other faults have ended. */
  private readonly starting: Promise<void>[] = [];
  private hasReplaced = false;
  private isOver = false;

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly names: readonly FaultName[],
    private readonly atOnce: number,
  ) {}

  /** Runs until `stop`. `everyMs` is the mean interval. */
  async run(everyMs: number): Promise<void> {
    const { cluster, active } = this;
    while (!this.isOver && this.names.length > 0) {
      await new Promise<void>((resolve) => void cluster.time.after(cluster.rng.next() * 2 * everyMs, resolve));
      if (this.isOver) return;
      if (active.length > 0 && (active.length >= this.atOnce || cluster.rng.next() < 0.5)) this.endOne();
      else this.begin();
    }
  }

  private begin(): void {
    const { cluster, names } = this;
    const name = names[Math.floor(cluster.rng.next() * names.length)] as FaultName;
    const node = cluster.nodes[Math.floor(cluster.rng.next() * cluster.nodes.length)] as SimulatedNode;
    const words = `${name} of node ${node.number}`;
    this.tell(words);
    this.active.push({ words, end: name === "replace" ? this.replace(node) : FAULTS[name](cluster, node) });
  }

  /**
   * A drive comes back empty, once in a run, and half of the time right after an acknowledgement. Only in sets of four
   * drives or more: smaller ones have no room for a spare shard while a drive is offline.
   */
  private replace(node: SimulatedNode): Ending {
    if (this.hasReplaced || node.process === null || this.cluster.smallestSet < 4) return nothing;
    this.hasReplaced = true;
    return restart(this.cluster, node, () => {
      node.kill();
      node.disk.wipe(driveOf(this.cluster, node));
    });
  }

  private endOne(): void {
    const one = this.active.shift();
    if (one === undefined) return;
    this.tell(`end of ${one.words}`);
    const starting = one.end();
    if (starting !== undefined) this.starting.push(starting);
  }

  private tell(words: string): void {
    this.trace.push(`${this.cluster.time.now.toFixed(1)} ms: ${words}`);
  }

  /** All faults end. */
  async stop(): Promise<void> {
    this.isOver = true;
    while (this.active.length > 0) this.endOne();
    await Promise.all(this.starting);
  }
}
