/** Has all nodes write what their commit logs hold to the drives' folders, as a copy by file needs. */

import { z } from "zod";
import { counted } from "#base/core/formats/counted.ts";
import { Generations } from "#base/core/generations.ts";
import { PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { type Timers, withTimeout } from "#base/core/timeout.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";

/** A flush can outlast the timeout of a request. The response then has null, and the caller asks again by its id. */
const FLUSH = new RpcTopic(PEER_TOPIC.flushLogs, {
  request: z.object({ id: z.string() }),
  response: z.object({ failures: z.array(z.string()).nullable() }),
});
const RESPONSE_MS = 2_000;
const FLUSHES_MAX = 64;

/**
 * Returns a function that flushes the commit logs of all nodes, and begins to serve the peers' requests to flush. The
 * function returns a message for each drive or node that has failed.
 */
export function logFlusher(
  { peers, localSlots }: { readonly peers: Peers; readonly localSlots: readonly DriveSlot[] },
  { clock, rng }: { readonly clock: Timers; readonly rng: Rng },
): () => Promise<string[]> {
  const flushOwn = async (): Promise<string[]> => (await Promise.all(localSlots.map(flushDrive))).flat();

  const flushes = new Generations<Promise<string[]>>(FLUSHES_MAX);
  FLUSH.handle(peers, async ({ id }) => {
    const flush = flushes.get(id) ?? flushOwn();
    flushes.set(id, flush);
    return { failures: await withTimeout(clock, RESPONSE_MS, flush) };
  });

  return async () => {
    const id = rng.uuid();
    return (await Promise.all([flushOwn(), ...peers.others.map((peer) => flushPeer(peer, id))])).flat();
  };
}

async function flushDrive({ drive, endpoint }: DriveSlot): Promise<string[]> {
  if (drive === null) return [`${endpoint} is offline`];

  const left = await drive.applyAcknowledged();
  if (!left.ok) return [left.error.message];
  return left.value === 0
    ? []
    : [drive.stuckText ?? `${endpoint} still has ${counted(left.value, "key")} only in its commit log`];
}

async function flushPeer(peer: Peer, id: string): Promise<string[]> {
  for (;;) {
    const response = await FLUSH.call(peer, { id });
    if (response === null) return [`${peer.name} has not responded`];
    if (response.failures !== null) return response.failures;
  }
}
