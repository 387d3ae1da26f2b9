/** The network speed test on one node: it sends filler to all peers by RPC, and counts what arrives. */
import { onOtherNodes, PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { SpeedResult } from "./speed-tests.ts";

/** Heartbeats queue behind the filler. This much delays them by 40 ms at 100 Mbit/s. */
const FILLER_BYTES = 128 * 1024;
const REQUESTS_AT_ONCE = 4;

export class NetworkLoad {
  private receivedBytes = 0;

  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
  ) {
    peers.handle(PEER_TOPIC.speedFiller, (filler) => {
      this.receivedBytes += filler.length;
      return Promise.resolve(new Uint8Array(0));
    });
  }

  async measure(durationMs: number, signal: AbortSignal): Promise<SpeedResult> {
    const { peers, clock, receivedBytes } = this;
    const filler = new Uint8Array(FILLER_BYTES);
    const beganMs = clock.elapsedMs();
    let sentBytes = 0;

    const flood = async (peer: Peer): Promise<void> => {
      while (clock.elapsedMs() - beganMs < durationMs && !signal.aborted) {
        if (!(await peer.request(PEER_TOPIC.speedFiller, filler)).ok) return;
        sentBytes += filler.length;
      }
    };
    await Promise.all(
      onOtherNodes(peers).flatMap((peer) => Array.from({ length: REQUESTS_AT_ONCE }, () => flood(peer))),
    );

    const rateOf = (bytes: number): number => Math.round((1000 * bytes) / Math.max(1, clock.elapsedMs() - beganMs));
    return { net: { sent: rateOf(sentBytes), received: rateOf(this.receivedBytes - receivedBytes) } };
  }
}
