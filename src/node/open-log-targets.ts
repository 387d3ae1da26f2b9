/** Starts the audit and log targets of the configuration, and keeps them in step with it. */

import type { Codec } from "../codec/native.ts";
import { VERSION } from "../config/version.ts";
import { retiredPeers } from "../core/peers.ts";
import type { Observers } from "../observe/live/observers.ts";
import { LogTargets, type LogTargetsOptions } from "../observe/targets/log-targets.ts";
import type { ConfigStore } from "../settings/config-store.ts";

export interface LogTargetParts extends Pick<LogTargetsOptions, "trust" | "clock" | "log" | "loops" | "bytesMax"> {
  readonly config: ConfigStore;
  readonly codec: Codec;
}

/** Call it before the first request is served, so that no request is missing from the audit log. */
export async function openLogTargets(observers: Observers, { config, codec, ...parts }: LogTargetParts): Promise<void> {
  const targets = new LogTargets({
    ...parts,
    settings: () => config.effectiveOfAll(),
    initialSettings: config.effectiveOfEnvironment(),
    nodeNumber: observers.feeds.peers.place.number,
    retiredNumbers: retiredPeers(observers.feeds.peers),
    headers: {
      "X-Minio-Deployment-Id": observers.deploymentId,
      "X-Minio-Version": VERSION,
      "User-Agent": `sherd/${VERSION}`,
    },
    decompress: (block) => codec.decodeS2Block(block),
  });
  config.changes.listen(() => targets.reload());
  targets.reload();
  await targets.reloaded;
  observers.sendTo(targets);
}
