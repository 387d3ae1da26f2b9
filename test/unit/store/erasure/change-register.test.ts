/** The copies of the change register: a node trusts its caches only while it cannot miss an acknowledged change. */
import { expect, test } from "bun:test";
import { bad, good } from "#base/core/fan-out.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { DocumentChange } from "#store/erasure/store.ts";

const SILENT = { info: () => undefined, warn: () => undefined, error: () => undefined, debug: () => undefined };

/** Two nodes. Each has its own list of the copies that it cannot reach. */
async function twoNodes(...pathsByPool: readonly (readonly string[])[]) {
  const files = new Map<string, Uint8Array>();
  const world = { ms: 0, isCut: false };
  const times = { elapsedMs: () => world.ms, nowMs: () => world.ms, after: () => () => undefined };
  const clock = times as Partial<Clock> as Clock;
  const answerers: Parameters<Peers["handle"]>[1][] = [];
  const nodeAt = async (number: number) => {
    const lost = new Set<string>();
    const changeDocument = async (path: string, change: DocumentChange) => {
      if (lost.has(path)) throw new QuorumError("ReadQuorum", "the set is lost");
      const next = await change(files.get(path) ?? null, 0n);
      if (next !== null) files.set(path, next);
      return null;
    };
    const request = async (_: number, question: Uint8Array) =>
      world.isCut ? bad(new Error("cut off")) : good((await answerers[1 - number]?.(question, "")) as Uint8Array);
    const peers: Peers = {
      place: { number, count: 2 },
      others: [{ name: "peer", number: 1 - number, isConnected: true, request }],
      handle(topic, handler) {
        if (topic === PEER_TOPIC.changes) answerers.push(handler);
      },
    };
    const pools = pathsByPool.map((paths, i) => ({
      id: `${i}`,
      documents: { changeDocument },
      paths,
      isUsed: () => true,
    }));
    const register = new ChangeRegister({ pools, peers, clock, log: SILENT, loops: new Loops(clock, SILENT) });
    const heard: (readonly string[] | null)[] = [];
    register.listen((changed) => void heard.push(changed));
    await register.start();
    return { register, lost, heard };
  };
  return { world, one: await nodeAt(0), two: await nodeAt(1) };
}

test.each(["a", "b"])("with copy %s of two lost, caches stay valid and changes reach the peer", async (copy) => {
  const { world, one, two } = await twoNodes(["a", "b"]);
  for (const node of [one, two]) node.lost.add(copy);
  world.ms = 60_000;
  await one.register.announce(["user"]);
  expect(two.heard).toEqual([["user"]]);
  expect([one.register.isGood, two.register.isGood]).toEqual([true, true]);
});

test("a change is not acknowledged while a peer may continue with the other copy alone", async () => {
  const { world, one, two } = await twoNodes(["a", "b"]);
  one.lost.add("b");
  two.lost.add("a");
  await expect(one.register.announce(["user"])).rejects.toThrow("the set is lost");
  world.isCut = true;
  await expect(one.register.announce(["user"])).rejects.toThrow("the set is lost");
  one.lost.clear();
  await one.register.poll();
  await two.register.poll();
  expect(two.heard).toEqual([["user"]]);
});

test("of three copies two suffice without the peer, and one does not", async () => {
  const { world, one, two } = await twoNodes(["a", "b", "c"]);
  world.isCut = true;
  one.lost.add("a");
  two.lost.add("b").add("c");
  await one.register.announce(["user"]);
  world.ms = 60_000;
  await expect(two.register.poll()).rejects.toThrow("the set is lost");
  expect(two.register.isGood).toBe(false);
  two.lost.delete("c");
  await two.register.poll();
  expect(two.heard).toEqual([["user"]]);
});

test("a pool that is offline blocks neither caching nor changes, however many copies it has", async () => {
  const { world, one, two } = await twoNodes(["a1", "a2", "a3"], ["b"], ["c"]);
  world.isCut = true;
  for (const node of [one, two]) node.lost.add("a1").add("a2").add("a3");
  world.ms = 60_000;
  await one.register.announce(["user"]);
  await two.register.poll();
  expect([two.heard, two.register.isGood]).toEqual([[["user"]], true]);
  one.lost.add("b");
  await expect(one.register.announce(["other"])).rejects.toThrow("the set is lost");
});
