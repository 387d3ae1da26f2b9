/** Collects why drives are offline. Only a drive's own node knows the reason. */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "../../core/peers.ts";
import { RpcTopic } from "../../core/rpc-topic.ts";
import type { Clock } from "../../sys/clock.ts";

const FAULT = z.object({ driveId: z.string(), reason: z.string() });
export type DriveFault = z.infer<typeof FAULT>;

const FAULTS = new RpcTopic(PEER_TOPIC.driveFaults, { request: z.object({}), response: z.array(FAULT) });

export class DriveFaults {
  /** `own` lists the faults of this node's drives. */
  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
    private readonly own: () => DriveFault[],
  ) {
    FAULTS.handle(peers, own);
  }

  /** Returns the reasons by drive id, from the nodes that respond within a second. */
  async collect(): Promise<ReadonlyMap<string, string>> {
    const others = await FAULTS.broadcast(this.peers.others, {}, this.clock);
    const all = [this.own(), ...others].flatMap((faults) => faults ?? []);
    return new Map(all.map(({ driveId, reason }) => [driveId, reason]));
  }
}
