/** Opens the audit and log targets of the configuration, and keeps them in step with it. */
import type { Emitter } from "#base/core/emitter.ts";
import { type Peers, retiredPeers } from "#base/core/peers.ts";
import type { Stops } from "#base/core/stops.ts";
import type { Observers } from "../live/observers.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { Queues } from "../status/queues.ts";
import { hasAuditTarget, LogTargets, type LogTargetsOptions } from "./log-targets.ts";
import { addLogTargetMetrics, targetName } from "./metrics.ts";

/** The part of `features/node.ts` that log targets need. This layer lies below it. */
interface LogTargetsNode extends Pick<LogTargetsOptions, "clock" | "log" | "loops" | "trust"> {
  readonly deploymentId: string;
  readonly version: string;
  readonly codec: { decodeS2Block(block: Uint8Array): Uint8Array };
  readonly peers: Peers;
  readonly queues: Queues;
  readonly metrics: Metrics;
  readonly observers: Observers;
  readonly stops: Stops;
}

interface Configuration {
  readonly changes: Emitter;
  effectiveOfAll(): ReturnType<LogTargetsOptions["settings"]>;
  effectiveOfEnvironment(): LogTargetsOptions["initialSettings"];
}

/**
 * Opens the node's audit and logger targets. Call it before the first request is served, so that no request is missing
 * from the audit log.
 */
export async function openLogTargets(
  node: LogTargetsNode,
  config: Configuration,
  budget: { readonly logBytes: number },
): Promise<void> {
  const targets = new LogTargets({
    settings: () => config.effectiveOfAll(),
    initialSettings: config.effectiveOfEnvironment(),
    nodeNumber: node.peers.place.number,
    retiredNumbers: retiredPeers(node.peers),
    bytesMax: budget.logBytes,
    headers: {
      "X-Minio-Deployment-Id": node.deploymentId,
      "X-Minio-Version": node.version,
      "User-Agent": `sherd/${node.version}`,
    },
    decompress: (block) => node.codec.decodeS2Block(block),
    trust: node.trust,
    clock: node.clock,
    log: node.log,
    loops: node.loops,
  });

  addLogTargetMetrics(node.metrics, () => targets.facts());
  node.queues.add(() => targets.facts().map((one) => ({ kind: one.stream, target: targetName(one), ...one.state })));
  node.stops.add("targets", () => targets.stop());

  config.changes.listen(() => targets.reload());
  targets.reload();
  await targets.reloaded;
  node.observers.sendTo(targets);
}

/** Replaces `openLogTargets` on a read-only server, which must not touch the queues of the original server. */
export async function warnIfUnaudited({ log }: LogTargetsNode, config: Configuration): Promise<void> {
  // The stored settings may be on a lost set, which must not prevent the start.
  const settings = await config.effectiveOfAll().catch(() => config.effectiveOfEnvironment());
  if (hasAuditTarget(settings)) log.warn("audit targets are ignored with --read-only");
}
