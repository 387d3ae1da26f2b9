/** The links to one peer: when they are dialled, lent, kept and closed. */
import { expect, test } from "bun:test";
import { type FakeLink, FakePeer } from "./fake-links.ts";

function takeMany({ links }: FakePeer, count: number): unknown[] {
  return Array.from({ length: count }, () => links.take()).filter((link) => link !== null);
}

test("nobody waits for a link: one is dialled for the next caller, and the newest is lent first", async () => {
  const peer = new FakePeer();
  expect([takeMany(peer, 2), peer.dialling]).toEqual([[], 2]);

  const [first, second] = (await peer.acceptDials()) as [FakeLink, FakeLink];
  expect(peer.links.take()).toBe(second);
  expect(peer.links.take()).toBe(first);

  peer.links.give(second, true);
  expect(peer.links.take()).toBe(second);
  expect([peer.dialling, peer.dialled.inUse]).toEqual([0, 2]);
});

test("the link that has received most is lent first, in whatever order the links came back", async () => {
  const peer = new FakePeer();
  await peer.idleLinks(3);
  const [first, second, third] = takeMany(peer, 3) as [FakeLink, FakeLink, FakeLink];

  second.receivedBytes = 1_000_000;
  for (const link of [first, second, third]) peer.links.give(link, true);
  expect(peer.links.take()).toBe(second);
});

test("a peer gets 8 dials at once, and 64 links", async () => {
  const peer = new FakePeer();
  takeMany(peer, 100);
  expect(peer.dialling).toBe(8);

  let lent = 0;
  while (peer.dialling > 0) {
    await peer.acceptDials();
    lent += takeMany(peer, 100).length;
  }
  expect([lent, peer.dialled.inUse]).toEqual([64, 64]);
});

test("the limit of the process holds, and a closed link makes room", async () => {
  const peer = new FakePeer(3);
  takeMany(peer, 100);
  const [link] = await peer.acceptDials();
  expect([takeMany(peer, 100).length, peer.dialling]).toEqual([3, 0]);

  peer.links.give(link as FakeLink, false);
  takeMany(peer, 100);
  expect(peer.dialling).toBe(1);
});

test("after failed dials there is one at a time, ever more rarely, until one succeeds", async () => {
  const peer = new FakePeer();
  takeMany(peer, 100);

  for (const pauseMs of [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]) {
    await peer.refuseDials();
    await peer.clock.advance(pauseMs - 1);
    takeMany(peer, 100);
    expect([pauseMs, peer.dialling, peer.dialled.inUse]).toEqual([pauseMs, 0, 0]);

    await peer.clock.advance(1);
    takeMany(peer, 100);
    expect([pauseMs, peer.dialling]).toEqual([pauseMs, 1]);
  }

  await peer.acceptDials();
  takeMany(peer, 100);
  expect(peer.dialling).toBe(8);
});

test("a link is closed if its request failed, if it was shut down, or if its keys are worn", async () => {
  const peer = new FakePeer();
  const links = await peer.idleLinks(4);
  const [failed, shut, worn, sound] = links as [FakeLink, FakeLink, FakeLink, FakeLink];
  takeMany(peer, 4);

  shut.shutdown();
  worn.totalBytes = 64 * 1024 ** 3;
  for (const link of links) peer.links.give(link, link !== failed);

  expect(links.map(({ state }) => state)).toEqual(["closed", "closed", "closed", "open"]);
  expect([peer.dialled.inUse, takeMany(peer, 4)]).toEqual([1, [sound]]);
});

test("idle links are closed after 10 to 20 seconds, and those in use are not", async () => {
  const peer = new FakePeer();
  const links = await peer.idleLinks(3);
  const states = (): string[] => links.map(({ state }) => state);
  const held = peer.links.take() as FakeLink;

  await peer.clock.advance(9_999);
  peer.links.give(peer.links.take() as FakeLink, true);
  expect(states()).toEqual(["open", "open", "open"]);

  await peer.clock.advance(1);
  expect(states()).toEqual(["closed", "open", "open"]);
  await peer.clock.advance(60_000);
  expect(states()).toEqual(["closed", "closed", "open"]);

  peer.links.give(held, true);
  await peer.clock.advance(20_000);
  expect([held.state, peer.dialled.inUse]).toEqual(["closed", 0]);
});

test("closeAll closes idle links, but only shuts down those that a thread may use", async () => {
  const peer = new FakePeer();
  const [idle, lent] = (await peer.idleLinks(2)) as [FakeLink, FakeLink];
  peer.links.take();

  peer.links.closeAll();
  expect([idle.state, lent.state]).toEqual(["closed", "shut down"]);

  peer.links.give(lent, true);
  await peer.clock.advance(60_000);
  expect([lent.state, peer.dialled.inUse]).toEqual(["closed", 0]);
});

test("a dial that began before closeAll is of no use, and the backoff begins anew", async () => {
  const peer = new FakePeer();
  peer.links.take();
  peer.links.closeAll();
  const [late] = await peer.acceptDials();
  expect([late?.state, peer.dialled.inUse]).toEqual(["closed", 0]);

  peer.links.take();
  await peer.refuseDials();
  peer.links.closeAll();
  takeMany(peer, 100);
  expect(peer.dialling).toBe(8);
});
