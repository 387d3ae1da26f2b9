/** What `sherd status` reports about the scrub. The limits are those of the rules in docs/operate/alerts.yaml. */
import { durationText } from "#base/observe/progress.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { setName } from "#base/observe/status/status-verdict.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { JobStatus } from "#store/jobs/status.ts";
import type { ScrubJob } from "./scrub.ts";

/** A pass is paced to take its whole period, so it is overdue only after this many periods. */
const OVERDUE_PERIODS = 1.25;
const DAMAGE_SHOWN_MS = 86_400_000;

/** The scrub of one set. `status` is null unless this process runs it. */
export interface SetScrub {
  readonly job: Pick<ScrubJob, "periodMs" | "damagedMs"> & {
    readonly set: Pick<ErasureSet, "poolIndex" | "setIndex" | "clock">;
  };
  readonly status: Pick<JobStatus, "round" | "startedMs" | "endedMs"> | null;
}

export function scrubFindings(scrub: SetScrub): Finding[] {
  return [...overduePass(scrub), ...recentDamage(scrub)];
}

function overduePass({ job: { set, periodMs }, status }: SetScrub): Finding[] {
  // A pass that has ended is followed by the next one as soon as that is due.
  if (status === null || status.round === 0 || status.endedMs !== null) return [];

  const ageMs = set.clock.nowMs() - status.startedMs;
  if (ageMs <= OVERDUE_PERIODS * periodMs) return [];

  const headline = `The scrub of ${setName({ pool: set.poolIndex, set: set.setIndex })} is overdue.`;
  const text = `${headline} Its pass began ${durationText(ageMs / 1000)} ago, so silent corruption is found late.`;
  const action = "Raise --scrub-bandwidth if you have set it, or allow more time with --scrub-days.";
  return [{ state: "safe", headline, text, action }];
}

function recentDamage({ job: { set, damagedMs } }: SetScrub): Finding[] {
  const recent = [...damagedMs].filter(([, foundMs]) => set.clock.elapsedMs() - foundMs < DAMAGE_SHOWN_MS);

  return recent.map(([endpoint]) => {
    const text = `The scrub has found damaged shards on drive ${endpoint} in the last 24 hours.`;
    const action = "sherd heals them if enough shards are left. Check the disk with dmesg and smartctl.";
    return { state: "safe", kind: `scrub damage ${endpoint}`, headline: text, text, action };
  });
}
