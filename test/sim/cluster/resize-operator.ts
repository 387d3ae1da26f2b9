/** The operator of a simulated resize. The seed decides the order and the times of all restarts, and their commands. */

import type { AssembledStore } from "#app/node/store/assemble-store.ts";
import { clearObstacles } from "./movers.ts";
import type { Command, Resize, ServerCluster, ServerNode } from "./server-cluster.ts";
import type { NodeProcess } from "./simulated-cluster.ts";
import { hostName } from "./simulated-hosts.ts";

/** Without faults, the time within which a resize must end. */
const END_MS = 600_000;
const POLL_MS = 3_000;

export class ResizeOperator {
  /** What the store is to become now. */
  wanted: Resize;
  /** The drives then keep that of the drained pool. */
  hasLeftQuarantine = false;
  /** The longest pause between two restarts. */
  private readonly pauseMs: number;
  private readonly dropsFlag: boolean;

  constructor(private readonly cluster: ServerCluster) {
    this.wanted = cluster.resize;
    this.pauseMs = this.pick([100, 1_500, 5_000]);
    this.dropsFlag = cluster.rng.next() < 0.5;
  }

  private pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.cluster.rng.next() * of.length)] as T;
  }

  private shuffled(nodes: readonly ServerNode[]): ServerNode[] {
    const ranked = nodes.map((node) => ({ node, rank: this.cluster.rng.next() }));
    return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
  }

  private pause(maxMs: number): Promise<void> {
    const { time, rng } = this.cluster;
    return new Promise((resolve) => void time.after(rng.next() * maxMs, resolve));
  }

  private get switchedOn(): readonly ServerNode[] {
    return this.cluster.nodes.filter(({ command }) => command !== null);
  }

  private get stores(): readonly AssembledStore[] {
    return this.cluster.nodes.flatMap(({ process }) => process?.store ?? []);
  }

  // ---- while there are faults

  /** Starts the resize, and may turn it back: during the rolling restart, during the move, or after its end. */
  async run(): Promise<void> {
    const { nodes, resize } = this.cluster;
    const turnsBack = this.pick(["never", "never", "never", "at once", "later", "later"] as const);
    const order = this.shuffled(nodes);

    await this.roll(turnsBack === "at once" ? order.slice(0, this.pick(nodes).number) : order);
    if (turnsBack !== "at once") await this.restartSome();
    if (turnsBack === "never") return;

    this.wanted = { from: resize.to, to: resize.from };
    await this.roll(this.shuffled(this.switchedOn));
    await this.restartSome();
  }

  private async roll(nodes: readonly ServerNode[]): Promise<void> {
    for (const node of nodes) {
      await this.pause(this.pauseMs);
      await this.restart(node, this.wanted);
    }
  }

  private async restartSome(): Promise<void> {
    for (let left = this.pick([1, 2, 3]); left > 0; left--) {
      await this.pause(this.pick([2_000, 15_000]));
      const node = this.pick(this.switchedOn);
      await this.restart(node, this.nextCommand(node));
    }
  }

  /** The flag may be dropped once the node has served with it. On a node that leaves, that would be a new store. */
  private nextCommand(node: ServerNode): Command {
    const { to } = this.wanted;
    const mayDrop = node.servedWith === node.command && this.cluster.nodesOf(to).includes(node);
    return this.dropsFlag && mayDrop ? { to, from: "" } : (node.command as Command);
  }

  private async restart(node: ServerNode, command: Command): Promise<void> {
    const flag = command.from === "" ? "" : ` --resize-from ${command.from}`;
    this.cluster.tell(`node ${node.number} is restarted with ${command.to}${flag}`);

    await node.stop();
    node.command = command;
    await node.start();
  }

  // ---- after the faults

  /** Waits for the end, switches off the nodes that have left, and restarts the others. Returns what went wrong. */
  async finish(): Promise<string | null> {
    const { cluster } = this;
    const { time } = cluster;
    const members = cluster.nodesOf(this.wanted.to);

    const limitMs = time.now + END_MS;
    while (!members.every((node) => this.knowsEnd(node))) {
      if (time.now > limitMs) return `the resize does not end:\n${await this.describeNodes()}`;
      await time.finish(this.doAsTold());
      await time.pass(POLL_MS);
    }
    cluster.tell("the resize has ended");
    await time.pass(2 * POLL_MS);

    for (const node of cluster.nodes.filter((one) => !members.includes(one))) {
      node.command = null;
      await time.finish(node.stop());
    }
    cluster.nodes = members;

    for (const node of this.shuffled(members)) {
      await time.finish(this.restart(node, this.nextCommand(node)));
      const serves = await cluster.untilServing(members);
      if (!serves) return `a node does not start after the resize:\n${await this.describeNodes()}`;
    }
    return null;
  }

  private knowsEnd({ process }: ServerNode): boolean {
    if (process === null) return false;

    const { options, layout } = process.store.pools;
    const inUse = options.pools.filter((pool) => layout.stateOf(pool) !== "drained");
    return inUse.map((pool) => `${pool.argument} ${layout.stateOf(pool)}`).join() === `${this.wanted.to} open`;
  }

  /** What the status and the log ask for. Any other restart could hide that a resize is stuck. */
  private async doAsTold(): Promise<void> {
    const { process } = this.pick(this.switchedOn);
    if (process !== null) await Promise.race([Promise.allSettled([this.clearObstacles(process)]), process.ended]);

    if (this.wanted === this.cluster.resize) return;
    for (const node of this.switchedOn.filter(isTurnedBackTooLate)) await this.restart(node, this.wanted);
  }

  private async clearObstacles(process: NodeProcess): Promise<void> {
    await clearObstacles(process, () => {
      this.hasLeftQuarantine = true;
    });
  }

  /** True once a node knows that objects move, or have moved. */
  get hasBegun(): boolean {
    return this.stores.some(({ layoutStore }) => layoutStore.current.resize != null);
  }

  private async describeNodes(): Promise<string> {
    const { time, listening } = this.cluster;
    const lines: string[] = [];
    for (const { number, process, refusal } of this.switchedOn) {
      const pools = await time.finish(process?.maintenance?.moves.status() ?? Promise.resolve([]));
      const states = pools.map(({ argument, state, drain }) => [argument, state, drain?.obstacle, drain?.failures]);
      const start = process === null ? refusal || listening.get(hostName(number))?.waitsFor : undefined;
      lines.push(JSON.stringify({ number, start, resize: process?.maintenance?.resizer?.waitsFor?.reason, states }));
    }
    return lines.join("\n");
  }
}

/** The pool that is wanted back was sealed, and is drained now. Without its flag such a node is refused. */
function isTurnedBackTooLate({ process, command, refusal }: ServerNode): boolean {
  if (process === null) return command?.from === "" && refusal !== "";

  const { resize, pools } = process.store;
  return resize?.targets.every((id) => pools.layout.stateOf({ id }) === "drained") === true;
}
