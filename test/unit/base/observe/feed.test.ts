/** Live feeds over three nodes on simulated time: delivery, cost without subscribers, slow readers, dead nodes. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { bad, good } from "#base/core/fan-out.ts";
import type { Peer, Peers } from "#base/core/peers.ts";
import { type Feed, FeedLimitError, Feeds, LEASE_MS, POLL_MS, SUBSCRIPTIONS_MAX } from "#base/observe/live/feed.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

class Node {
  state: "up" | "down" | "frozen" = "up";
  rendered = 0;
  feeds!: Feeds;
  feed!: Feed<string, string>;
  handler!: Parameters<Peers["handle"]>[1];

  constructor(
    readonly number: number,
    private readonly all: readonly Node[],
    private readonly clock: SimulatedClock,
  ) {}

  /** Starts the node with empty memory. */
  start(): void {
    this.state = "up";
    this.feeds = new Feeds(this.clock);
    this.feed = this.feeds.open<string, string>({
      name: "words",
      filter: z.string(),
      accepts: (prefix, word) => word.startsWith(prefix),
      render: (word) => {
        this.rendered++;
        return word;
      },
      backlog: (prefix) => (prefix === "old" ? [`old of ${this.number}`] : []),
    });
    this.feeds.connect({
      place: { number: this.number, count: this.all.length },
      others: this.all.filter((node) => node !== this).map((node) => this.peerOf(node)),
      handle: (_, handler) => {
        this.handler = handler;
      },
    });
  }

  private peerOf(node: Node): Peer {
    const send: Peer["request"] = async (_, request) => {
      if (node.state === "frozen") await this.clock.sleep(60_000);
      return node.state === "up" && this.state === "up"
        ? good(await node.handler(request, ""))
        : bad(new Error("down"));
    };
    return { name: `node${node.number}`, number: node.number, isConnected: true, request: send };
  }
}

function cluster() {
  const clock = new SimulatedClock();
  const nodes: Node[] = [];
  for (let number = 0; number < 3; number++) nodes.push(new Node(number, nodes, clock));
  for (const node of nodes) node.start();
  const [a, b, c] = nodes as [Node, Node, Node];
  return { clock, a, b, c };
}

const OPTIONS = { user: "ann", keepAlive: { text: " ", everyMs: 1_000 }, check: () => undefined };

function listen({ feed }: Node, prefix: string) {
  const listener = { text: "", hasLeft: false, lines: () => listener.text.split("\n").slice(0, -1) };
  const read = async (): Promise<void> => {
    for await (const piece of feed.stream(prefix, OPTIONS)) {
      if (listener.hasLeft) return;
      listener.text += piece.trimStart();
    }
  };
  return Object.assign(listener, { ended: read() });
}

test("a subscriber gets what its filter accepts from every node, and each record is rendered once", async () => {
  const { clock, a, b, c } = cluster();
  const [first, second] = [listen(a, "x"), listen(b, "xc")];
  await clock.advance(0);
  for (const word of ["xc1", "y", "xc2"]) c.feed.publish(word);
  a.feed.publish("xa");
  await clock.advance(POLL_MS);
  expect(first.lines().sort()).toEqual(["xa", "xc1", "xc2"]);
  expect(second.lines()).toEqual(["xc1", "xc2"]);
  expect(c.rendered).toBe(2);
});

test("the backlog of every node is sent once", async () => {
  const { clock, a } = cluster();
  const listener = listen(a, "old");
  await clock.advance(2 * LEASE_MS);
  expect(listener.lines()).toEqual(["old of 0", "old of 1", "old of 2"]);
});

test.each(["leaves", "dies"])("all nodes become inactive after the subscriber %s", async (how) => {
  const { clock, a, b } = cluster();
  expect([a.feed.isActive, b.feed.isActive]).toEqual([false, false]);
  const listener = listen(a, "x");
  await clock.advance(2 * LEASE_MS);
  expect([a.feed.isActive, b.feed.isActive]).toEqual([true, true]);
  if (how === "leaves") listener.hasLeft = true;
  else a.state = "down";
  await clock.advance(2 * LEASE_MS);
  expect([a.feed.isActive, b.feed.isActive]).toEqual([how === "dies", false]);
});

test.each(["down", "frozen"] as const)(
  "a node that is %s delays no other, and joins after a restart",
  async (state) => {
    const { clock, a, b, c } = cluster();
    c.state = state;
    const listener = listen(a, "x");
    await clock.advance(1_000);
    b.feed.publish("xb");
    await clock.advance(POLL_MS);
    expect(listener.lines()).toEqual(["xb"]);
    c.start();
    await clock.advance(61_000);
    c.feed.publish("xc");
    await clock.advance(POLL_MS);
    expect(listener.lines()).toEqual(["xb", "xc"]);
  },
);

test("a subscriber that does not read loses records, and the others lose none", async () => {
  const { clock, a, b } = cluster();
  const stalled = a.feed.stream("x", OPTIONS);
  await stalled.next();
  const listener = listen(a, "x");
  await clock.advance(0);
  const word = "x".repeat(100_000);
  for (let round = 0; round < 6; round++) {
    for (let i = 0; i < 10; i++) b.feed.publish(word);
    await clock.advance(POLL_MS);
  }
  expect(listener.lines().length).toBe(60);
  expect(a.feeds.stats()).toEqual([{ name: "words", subscribers: 2, dropped: 18 }]);
});

test("one user cannot take all subscriptions, and a stop ends them", async () => {
  const { clock, a } = cluster();
  const listeners = Array.from({ length: SUBSCRIPTIONS_MAX.ofUser }, () => listen(a, "x"));
  await expect(a.feed.stream("x", OPTIONS).next()).rejects.toBeInstanceOf(FeedLimitError);
  expect((await a.feed.stream("x", { ...OPTIONS, user: "bob" }).next()).value).toBe(" ");
  await clock.advance(0);
  a.feeds.stop();
  await Promise.all(listeners.map(({ ended }) => ended));
});

test("when all places are taken, the user with the most loses one to a newcomer", async () => {
  const feeds = new Feeds(new SimulatedClock());
  const feed = feeds.open<string, string>({ name: "words", filter: z.string(), accepts: () => true, render: String });
  const open = async (user: string): Promise<AsyncGenerator<string>> => {
    const stream = feed.stream("x", { ...OPTIONS, user });
    await stream.next();
    return stream;
  };

  for (let i = 1; i < SUBSCRIPTIONS_MAX.ofUser; i++) await open("a");
  const newest = await open("a");
  for (let i = 0; i < SUBSCRIPTIONS_MAX.ofUser; i++) await open("b");

  await open("newcomer");
  expect((await newest.next()).done).toBe(true);
  await expect(open("a")).rejects.toBeInstanceOf(FeedLimitError);
});

test("only a stop disconnects the clients that do not read", async () => {
  const clock = new SimulatedClock();
  const feeds = new Feeds(clock);
  const disconnected: string[] = [];
  const write = (name: string, takesMs: number) =>
    feeds.awaitWrite(clock.sleep(takesMs), () => disconnected.push(name));
  const writes = [write("slow", 30_000), write("stuck", 90_000), write("reading", 60_100)];
  await clock.advance(60_000);
  expect(disconnected).toEqual([]);
  feeds.stop();
  writes.push(write("stuck later", 30_000), write("reading later", 100));
  await clock.advance(60_000);
  await Promise.all(writes);
  expect(disconnected.sort()).toEqual(["stuck", "stuck later"]);
});
