/** Carries out lifecycle steps for passes and for recent writes alike, and counts them for the metrics. */

import type { TraceSpan } from "#base/observe/live/trace.ts";
import type { LifecycleStep } from "#domain/bucket/lifecycle-plan.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { expireKey, type LifecycleTarget, type StepSink } from "#domain/object/expire-key.ts";
import type { LifecycleTotals } from "./metrics.ts";

const ACTION_NAMES = {
  expire: "delete_action",
  "remove-noncurrent": "delete_version_action",
  "remove-marker": "delete_version_action",
  "remove-all": "delete_all_versions_action",
} as const satisfies Record<LifecycleStep["action"], string>;

export class KeyActions {
  readonly totals: LifecycleTotals = { actions: new Map(), versionsScanned: 0, bytes: 0, uploads: 0, failures: 0 };

  constructor(private readonly objects: ObjectContext) {}

  /** Does all that is due for the key. Throws if that fails. */
  async apply(target: LifecycleTarget, sink?: StepSink): Promise<void> {
    const { totals } = this;
    const { spans, clock } = this.objects;
    const startedMs = clock.elapsedMs();

    const counting: StepSink = {
      done(key, step, isRemoved) {
        const name = ACTION_NAMES[step.action];
        totals.actions.set(name, (totals.actions.get(name) ?? 0) + 1);
        if (isRemoved) totals.bytes += step.version.sizeBytes;
        if (spans?.wants("ilm") === true) spans.publish(spanOf(target, step, clock.elapsedMs() - startedMs));
        sink?.done(key, step, isRemoved);
      },
      held: (key, step) => sink?.held(key, step),
      moving: (key, move) => {
        this.objects.hooks.tiers.queueTransitions(target);
        sink?.moving?.(key, move);
      },
    };

    try {
      await expireKey(this.objects, target, counting);
    } catch (error) {
      totals.failures++;
      throw error;
    }
  }
}

function spanOf(
  { bucket, key }: LifecycleTarget,
  { action, version, ruleId }: LifecycleStep,
  durationMs: number,
): TraceSpan {
  const details = { "ilm-action": ACTION_NAMES[action], "ilm-rule-id": ruleId, "version-id": version.versionId };
  const path = `${bucket}/${key}`;
  return {
    type: "ilm",
    name: "ilm:expiry",
    path,
    object: { bucket, key },
    durationMs,
    bytes: version.sizeBytes,
    details,
  };
}
