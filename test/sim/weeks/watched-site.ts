/** A simulated deployment that also keeps histories and sends events, and whose parts can be counted. */
import type { BuiltNode } from "#app/node/assembly/build-node.ts";
import { openHistory } from "#app/node/diagnostics/history.ts";
import { type Features, openFeatures } from "#app/node/features/features.ts";
import type { TargetType } from "#base/sys/targets/target-types.ts";
import type { SimulatedNode } from "../cluster/simulated-cluster.ts";
import { Deployment } from "../sites/deployment.ts";
import { serve, type WireRequest, type WireResponse } from "../sites/exchange.ts";

export interface WatchedProcess {
  readonly built: BuiltNode;
  readonly features: Features;
  readonly history: object;
}

export class WatchedSite extends Deployment {
  /** The last process of each node. */
  readonly processes = new Map<SimulatedNode, WatchedProcess>();
  /** Events that any webhook has received. */
  eventCount = 0;

  /** The metric history does this, but only in a process that has been awake for minutes. */
  async saveKeyUses(): Promise<void> {
    for (const [node, { features }] of this.processes) {
      if (node.process !== null) await this.do(features.identities.iam.keyUse.save(this.clock.nowMs()));
    }
  }

  /** No node dies during a request. A race with the end of its process would keep every response on the heap. */
  override handle(request: WireRequest): Promise<WireResponse> {
    return serve(this.server.handler, request);
  }

  protected override async openFeatures(built: BuiltNode, node: SimulatedNode): Promise<Features> {
    const send = async (): Promise<void> => {
      await built.clock.sleep(2);
      this.eventCount++;
    };
    const connect = () => Promise.resolve({ sendsSingly: true, send });
    const webhook: TargetType = { name: "webhook", subSystem: "notify_webhook", connect };

    const features = await openFeatures(built, [webhook]);
    const history = openHistory(built, features.identities.iam.keyUse);
    this.processes.set(node, { built, features, history });
    return features;
  }
}
