/** Builds bucket notifications. */
import { HASH_BYTES } from "../codec/bitrot.ts";
import { Notifier } from "../events/notifier.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { Feeds } from "../observe/live/feed.ts";
import type { Log } from "../observe/log.ts";
import type { ConfigStore } from "../settings/config-store.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import { REAL_QUEUE_DIRS } from "../sys/targets/queue-dir.ts";
import { TARGET_TYPES, type TargetType } from "../sys/targets/target-types.ts";
import type { AssembledStore } from "./store/assemble-store.ts";

export interface EventParts {
  readonly config: ConfigStore;
  readonly feeds: Feeds;
  readonly trust: TrustStore;
  readonly log: Log;
  /** Default: the real ones. */
  readonly types?: readonly TargetType[];
}

/** Changes are journaled from now on, and delivery begins. Stop it with `targets.stop`. */
export async function openEvents(
  { pools, peers, loops, queueBudget }: Pick<AssembledStore, "pools" | "peers" | "loops" | "queueBudget">,
  objects: ObjectContext,
  { types = TARGET_TYPES, ...parts }: EventParts,
): Promise<Notifier> {
  const { clock, time, rng, codec, region } = objects;
  const { deploymentId } = pools.options;
  const notifier = new Notifier({
    ...{ ...parts, store: pools, peers, clock, time, rng, types, queueDirs: REAL_QUEUE_DIRS },
    loops,
    laneBytes: queueBudget.eventLaneBytes,
    deployment: { id: deploymentId, region, hostId: hostIdOf(deploymentId) },
    decompress: (block) => codec.decodeS2Block(block),
    hash(data) {
      const digest = new Uint8Array(HASH_BYTES);
      codec.hash(data, digest);
      return digest;
    },
  });
  objects.hooks.events = notifier;
  await notifier.targets.start();
  return notifier;
}

/** The value of `x-amz-id-2`. */
export function hostIdOf(deploymentId: string): string {
  return Bun.hash.xxHash64(deploymentId).toString(16).padStart(16, "0");
}
