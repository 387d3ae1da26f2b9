/** Has all nodes write what their commit logs hold to the drives' folders, as a copy by file needs. */
import { z } from "zod";
import { PEER_TOPIC } from "../../core/peers.ts";
import { RpcTopic } from "../../core/rpc-topic.ts";
import type { AssembledStore } from "./assemble-store.ts";

const FLUSH = new RpcTopic(PEER_TOPIC.flushLogs, {
  request: z.object({}),
  response: z.object({ failures: z.array(z.string()) }),
});

/** Serves the peers' requests from now on. The function returns a message for each drive or node that has failed. */
export function logFlusher({
  peers,
  localSlots,
}: Pick<AssembledStore, "peers" | "localSlots">): () => Promise<string[]> {
  const flushOwn = async (): Promise<{ failures: string[] }> => {
    const each = localSlots.map(async ({ drive, endpoint }) => {
      if (drive === null) return [`${endpoint} is offline`];

      const left = await drive.applyAcknowledged();
      return left === 0 ? [] : [drive.stuckText ?? `${endpoint} still has ${left} keys only in its commit log`];
    });
    return { failures: (await Promise.all(each)).flat() };
  };
  FLUSH.handle(peers, flushOwn);

  return async () => {
    const ofPeers = peers.others.map(
      async (peer) => (await FLUSH.call(peer, {})) ?? { failures: [`${peer.name} has not responded`] },
    );
    return (await Promise.all([flushOwn(), ...ofPeers])).flatMap(({ failures }) => failures);
  };
}
