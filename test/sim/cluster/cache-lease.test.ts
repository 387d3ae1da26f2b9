/** Nodes borrow the lease of their caches from one that polls the change register, and miss no change (ADR 0046). */
import { expect, test } from "bun:test";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import { PEER_TOPIC, type Peer, type Peers, type PeerTopic } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Loops } from "#base/observe/loops.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { DocumentChange } from "#store/erasure/store.ts";
import { NodeClock, SimulatedTime } from "./simulated-time.ts";

const SILENT = { info: () => undefined, warn: () => undefined, error: () => undefined, debug: () => undefined };

/** A register with one copy. It gets no notice of changes, so it has to find them. */
class Node {
  reads = 0;
  hasDrives = true;
  /** How long its responses take. */
  delayMs = 1;
  readonly heard: (readonly string[] | null)[] = [];
  readonly register: ChangeRegister;
  private readonly handlers = new Map<PeerTopic, Parameters<Peers["handle"]>[1]>();
  private readonly clock: NodeClock;

  constructor(
    private readonly world: World,
    number: number,
  ) {
    const clock = new NodeClock(world.time);
    const peerAt = (other: number): Peer => ({
      name: `${other}`,
      number: other,
      isConnected: true,
      request: (topic, request) => (world.nodes[other] as Node).respond(topic, request),
    });
    const peers: Peers = {
      place: { number, count: 3 },
      others: [0, 1, 2].filter((other) => other !== number).map(peerAt),
      handle: (topic, handler) => this.handlers.set(topic, handler),
    };

    const documents = { changeDocument: (_: string, change: DocumentChange) => this.change(change) };
    const pools = [{ id: "pool", documents, paths: ["copy"], isUsed: () => true }];
    this.clock = clock;
    this.register = new ChangeRegister({ pools, peers, clock, log: SILENT, loops: new Loops(clock, SILENT) });
    this.register.listen((changed) => void this.heard.push(changed));
  }

  private async change(change: DocumentChange): Promise<null> {
    if (!this.hasDrives) throw new QuorumError("ReadQuorum", "the set is lost");
    this.reads++;
    this.world.copy = await change(this.world.copy, 0n);
    return null;
  }

  private async respond(topic: PeerTopic, request: Uint8Array): Promise<Outcome<Uint8Array>> {
    const handler = topic === PEER_TOPIC.changes ? undefined : this.handlers.get(topic);
    const response = await handler?.(request, "").catch(() => undefined);
    await this.clock.sleep(this.delayMs);
    return response === undefined ? bad(new Error("no response")) : good(response);
  }
}

interface World {
  readonly time: SimulatedTime;
  readonly nodes: Node[];
  copy: Uint8Array | null;
}

/** At time 0. Polls are due at multiples of two seconds. */
async function threeNodes() {
  const world: World = { time: new SimulatedTime(), nodes: [], copy: null };
  for (const number of [0, 1, 2]) world.nodes.push(new Node(world, number));
  for (const { register } of world.nodes) await register.start();

  const [lender, borrower, writer] = world.nodes as [Node, Node, Node];
  return { time: world.time, nodes: world.nodes, lender, borrower, writer };
}

test("while nothing changes, one node reads the register for all", async () => {
  const { time, nodes } = await threeNodes();
  await time.pass(21_000);
  expect(nodes.map(({ reads }) => reads)).toEqual([11, 1, 1]);
  expect(nodes.map(({ register }) => register.isGood)).toEqual([true, true, true]);
});

test("a node that lacks a change gets no lease, and reads the register itself", async () => {
  const { time, borrower, writer } = await threeNodes();
  await time.finish(writer.register.announce(["user"]));
  await time.pass(2_100);
  expect(borrower.heard).toEqual([["user"]]);
});

test("a revocation holds on a node that reaches the lender and no drives", async () => {
  const { time, borrower, writer } = await threeNodes();
  borrower.hasDrives = false;
  await time.pass(10_100);
  expect(borrower.register.isGood).toBe(true);

  await time.finish(writer.register.announce(["user"], true));
  await time.finish(writer.register.awaitRevocations());
  expect(borrower.register.isGood).toBe(false);
});

test("a borrowed lease ends with the lender's, however late it arrives", async () => {
  const { time, lender, borrower } = await threeNodes();
  await time.pass(1_800);
  await lender.register.poll();
  lender.delayMs = 400;
  lender.hasDrives = false;
  borrower.hasDrives = false;

  await time.pass(4_999);
  expect(borrower.register.isGood).toBe(true);
  await time.pass(1);
  expect(borrower.register.isGood).toBe(false);
});

test.each(["is frozen", "has no drives"])("a lender that %s costs nobody else the lease", async (fault) => {
  const { time, lender, borrower } = await threeNodes();
  if (fault === "is frozen") lender.delayMs = 60_000;
  else lender.hasDrives = false;

  expect(await time.run(() => !borrower.register.isGood, 20_000)).toBe(false);
});
