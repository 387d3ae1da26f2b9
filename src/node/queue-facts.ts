/**
 * Lists the queues of this process, for `sherd status` and the metrics. The outbox of replication belongs to no node.
 */

import type { Notifier } from "../events/notifier.ts";
import type { HealQueue } from "../heal/heal-queue.ts";
import type { Observers } from "../observe/live/observers.ts";
import { targetName } from "../observe/observer-families.ts";
import type { QueueFacts } from "../observe/queue-families.ts";
import type { Tiers } from "../tiers/tiers.ts";

export interface QueueOwners {
  readonly store: { readonly healQueue: HealQueue };
  readonly tiers: Tiers;
  readonly notifier: Notifier;
  readonly observers: Observers;
}

export function queueFacts({ store, tiers, notifier, observers }: QueueOwners): QueueFacts[] {
  const { transitions, restores, journal } = tiers.queueStates();
  const events = notifier.facts().map(({ id, type, state }): QueueFacts => {
    return { kind: "events", target: `${id}:${type}`, ...state };
  });
  const logs = observers.facts().targets.map((one): QueueFacts => {
    return { kind: one.stream, target: targetName(one), ...one.state };
  });

  return [
    { kind: "heal", target: "", ...store.healQueue.state() },
    { kind: "transitions", target: "", ...transitions },
    { kind: "restores", target: "", ...restores },
    { kind: "tier-journal", target: "", ...journal },
    ...events,
    ...logs,
  ];
}
