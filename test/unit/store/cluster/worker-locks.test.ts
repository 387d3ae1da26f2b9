/** The workers of a node exclude each other, and none waits for ever for the one that grants. */
import { expect, test } from "bun:test";
import { type Peers, peerNumber } from "#base/core/peers.ts";
import { WorkerLocks } from "#base/core/worker-locks.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import { QuorumLocks } from "#store/cluster/quorum-locks.ts";

/** Two workers whose clock stands still. `timeouts` end their waits. */
function twoWorkers({ isConnected = true } = {}) {
  const handlers = [new PeerHandlers(), new PeerHandlers()] as const;
  const stopped = { ...realClock(), elapsedMs: () => 0, after: () => () => undefined };
  const timeouts = new Set<() => void>();
  const after = (_: number, run: () => void) => {
    timeouts.add(run);
    return () => timeouts.delete(run);
  };

  const worker = (own: 0 | 1, other: 0 | 1): WorkerLocks => {
    const peers: Peers = {
      place: { number: peerNumber(0, own), count: 2 },
      others: [
        {
          name: "",
          number: peerNumber(0, other),
          isConnected,
          request: (topic, bytes) => handlers[other].handle(topic, bytes, ""),
        },
      ],
      handle: (topic, handler) => handlers[own].set(topic, handler),
    };
    const nodeLocks = new QuorumLocks(peers, stopped, realRng());
    return new WorkerLocks({ purpose: "test", peers, nodeLocks, clock: { after } });
  };
  return { first: worker(0, 1), second: worker(1, 0), timeouts };
}

/** The responses need only microtasks. */
async function statusOf(acquiring: Promise<unknown>): Promise<string> {
  await new Promise(setImmediate);
  return Bun.peek.status(acquiring);
}

test("a worker waits for a name that another one holds, and for no other name", async () => {
  const { first, second } = twoWorkers();
  const held = await first.acquire("a");
  const waiting = second.acquire("a");
  expect(await statusOf(waiting)).toBe("pending");
  expect(await statusOf(second.acquire("b"))).toBe("fulfilled");

  held[Symbol.dispose]();
  expect(await statusOf(waiting)).toBe("fulfilled");
  expect(await statusOf(first.acquire("a"))).toBe("pending");
});

test("a worker proceeds when its wait times out", async () => {
  const { first, second, timeouts } = twoWorkers();
  await first.acquire("a");
  const waiting = second.acquire("a");
  expect(await statusOf(waiting)).toBe("pending");

  for (const timeOut of timeouts) timeOut();
  expect(await statusOf(waiting)).toBe("fulfilled");
});

test("a worker does not wait while the first one is offline", async () => {
  const { first, second } = twoWorkers({ isConnected: false });
  await first.acquire("a");
  expect(await statusOf(second.acquire("a"))).toBe("fulfilled");
});
