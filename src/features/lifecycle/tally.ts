/** What a lifecycle pass has done, or a dry run would do. */
import { COUNTS, type LifecycleCounts } from "#base/responses/lifecycle.ts";
import type { LifecycleStep } from "#domain/bucket/lifecycle-plan.ts";
import type { StepSink } from "#domain/object/expire-key.ts";

export function noCounts(): LifecycleCounts {
  return COUNTS.parse({});
}

export interface PassSink extends StepSink {
  aborted(key: string, ruleId: string): void;
}

/** A sink that adds every step to the counts that `countsOf` returns for it. */
export function countingSink(countsOf: (key: string, ruleId: string) => LifecycleCounts): PassSink {
  return {
    done(key: string, { action, version, ruleId }: LifecycleStep, isRemoved: boolean) {
      const counts = countsOf(key, ruleId);
      if (action === "expire" && !isRemoved) {
        counts.markersAdded++;
      } else if (version.isDeleteMarker) {
        counts.markersRemoved++;
      } else {
        counts.versions++;
        counts.bytes += version.sizeBytes;
      }
    },
    held(key, { ruleId }) {
      countsOf(key, ruleId).held++;
    },
    moving(key, { ruleId }) {
      countsOf(key, ruleId).transitions++;
    },
    aborted(key, ruleId) {
      countsOf(key, ruleId).uploads++;
    },
  };
}
