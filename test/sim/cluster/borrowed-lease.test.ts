/**
 * Random runs of the real ChangeRegister on four nodes and three copies, with partitions, delays, lost responses of
 * drives, and frozen nodes. A node whose lease is good knows every revocation that has been acknowledged (ADR 0046).
 */
import { expect, test } from "bun:test";
import { bad, good } from "#base/core/fan-out.ts";
import type { Peer, Peers, PeerTopic } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Loops } from "#base/observe/loops.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { DocumentChange } from "#store/erasure/store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { NodeClock, SimulatedTime } from "./simulated-time.ts";

const NODES = [0, 1, 2, 3];
const COPIES = ["a", "b", "c"];
const SILENT = { info() {}, warn() {}, error() {}, debug() {} };
const REQUEST_MS = 2_000;
const FAULTS_MS = 25_000;
const RUN_MS = 32_000;

class LeaseNode {
  readonly clock: NodeClock;
  readonly register: ChangeRegister;
  /** The number of the last revocation that its cache has. */
  cached = 0;
  private readonly handlers = new Map<PeerTopic, Parameters<Peers["handle"]>[1]>();

  constructor(
    private readonly run: LeaseRun,
    private readonly number: number,
  ) {
    const clock = new NodeClock(run.time);
    const peers: Peers = {
      place: { number, count: NODES.length },
      others: NODES.filter((other) => other !== number).map((other) => this.peerAt(other)),
      handle: (topic, handler) => this.handlers.set(topic, handler),
    };
    const documents = { changeDocument: this.changeDocument.bind(this) };
    const pools = [{ id: "pool", documents, paths: COPIES, isUsed: () => true }];

    this.clock = clock;
    this.register = new ChangeRegister({ pools, peers, clock, log: SILENT, loops: new Loops(clock, SILENT) });
    this.register.listen(async () => {
      await this.reach("document");
      this.cached = run.written;
    });
  }

  private isCutFrom(what: string): boolean {
    return this.run.cuts.has(`${this.number} ${what}`);
  }

  private async reach(path: string): Promise<void> {
    await this.clock.sleep(this.run.delayMs());
    if (this.isCutFrom(path) || this.isCutFrom("drives")) throw new QuorumError("ReadQuorum", "cut off");
  }

  private async changeDocument(path: string, change: DocumentChange): Promise<null> {
    const { stored } = this.run;
    await this.reach(path);

    for (let isStored = false; !isStored; ) {
      const before = stored.get(path) ?? null;
      const after = await change(before, 0n);
      isStored = before === (stored.get(path) ?? null);
      if (isStored) stored.set(path, after);
    }

    await this.reach(path);
    return null;
  }

  private peerAt(other: number): Peer {
    const isConnected = (): boolean => !this.isCutFrom(`to ${other}`);
    const request: Peer["request"] = async (topic, bytes) => {
      await this.clock.sleep(this.run.delayMs());
      const serving = isConnected() ? this.run.node(other).serve(topic, bytes) : null;
      const response = await Promise.race([serving, this.clock.sleep(REQUEST_MS)]);

      await this.clock.sleep(this.run.delayMs());
      return response == null ? bad(new Error("no response")) : good(response);
    };

    return {
      name: `${other}`,
      number: other,
      request,
      get isConnected() {
        return isConnected();
      },
    };
  }

  /** Null: the request has failed. */
  private serve(topic: PeerTopic, bytes: Uint8Array): Promise<Uint8Array | null> {
    const awake = this.clock.sleep(0);
    return awake.then(() => this.handlers.get(topic)?.(bytes, "") ?? null).catch(() => null);
  }

  async revoke(): Promise<void> {
    const { run } = this;
    run.written++;
    const revocation = run.written;
    this.cached = revocation;

    await this.register.announce(["user"], true);
    await this.register.awaitRevocations();
    run.acknowledged = Math.max(run.acknowledged, revocation);
  }
}

class LeaseRun {
  readonly time = new SimulatedTime();
  readonly stored = new Map<string, Uint8Array | null>();
  /** Each is a node's number, and what that node does not reach. */
  readonly cuts = new Set<string>();
  readonly nodes = NODES.map((number) => new LeaseNode(this, number));
  /** The numbers of the last revocations. */
  written = 0;
  acknowledged = 0;

  private readonly random: () => number;
  private readonly slowShare: number;

  constructor(seed: number) {
    this.random = seededRng(seed).next;
    this.slowShare = this.pick([0, 0.1, 0.4]);
  }

  node(number: number): LeaseNode {
    return this.nodes[number] as LeaseNode;
  }

  delayMs(): number {
    const isSlow = this.random() < this.slowShare;
    return this.random() * (isSlow ? this.pick([450, 450, 3_000]) : 5);
  }

  async findsStaleCache(): Promise<boolean> {
    const { time, nodes } = this;
    await time.finish(Promise.all(nodes.map(({ register }) => register.start())));

    for (let n = this.pick([2, 6, 15]); n > 0; n--) this.planFault();
    this.planIsland();
    for (let n = this.pick([1, 3, 6]); n > 0; n--) {
      const node = this.pick(nodes);
      node.clock.after(this.random() * FAULTS_MS, () => void node.revoke().catch(() => undefined));
    }

    const isStale = ({ register, cached }: LeaseNode): boolean => register.isGood && cached < this.acknowledged;
    return await time.run(() => nodes.some(isStale), RUN_MS);
  }

  private planFault(): void {
    const { time, cuts } = this;
    const { clock } = this.pick(this.nodes);
    const target = this.pick([...COPIES, "document", "drives", "drives", ...NODES.map((to) => `to ${to}`)]);
    const cut = `${this.pick(NODES)} ${target}`;

    const fromMs = this.random() * FAULTS_MS;
    const toMs = fromMs + this.random() * this.pick([2_000, 12_000]);
    const isFreeze = this.random() < 0.15;
    time.after(fromMs, () => (isFreeze ? clock.freeze() : cuts.add(cut)));
    time.after(toMs, () => (isFreeze ? clock.thaw() : cuts.delete(cut)));
  }

  /** Some nodes reach each other and nothing else. One of them may still reach the drives. */
  private planIsland(): void {
    const island = NODES.filter(() => this.random() < 0.5);
    const outside = NODES.filter((number) => !island.includes(number));
    const withDrives = this.pick([...NODES, null, null]);

    this.time.after(this.random() * FAULTS_MS, () => {
      for (const inside of island) {
        if (inside !== withDrives) this.cuts.add(`${inside} drives`);
        for (const other of outside) this.cuts.add(`${inside} to ${other}`).add(`${other} to ${inside}`);
      }
    });
  }

  private pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.random() * of.length)] as T;
  }
}

test.each(seedsToRun(IS_LONG ? 300 : 10))("no cache with a good lease is stale: seed %d", async (seed) => {
  expect(await new LeaseRun(seed).findsStaleCache()).toBe(false);
});

test("a lender that ignores the counts leaves a stale cache in some run", async () => {
  let isFound = false;
  for (let seed = 1; seed <= 1_000 && !isFound; seed++) {
    const run = new LeaseRun(seed);
    for (const { register } of run.nodes) Object.defineProperty(register, "positions", { value: "" });
    isFound = await run.findsStaleCache();
  }

  expect(isFound).toBe(true);
});
