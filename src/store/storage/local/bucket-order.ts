/**
 * BucketOrder: the latest create or delete of each bucket on one drive, by stamp (logical timestamp). Several nodes may
 * create and delete a bucket concurrently, and their requests arrive in any order. A request older than the latest one
 * has no effect. Only recently used names are remembered, and none across a restart.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Generations } from "#base/core/generations.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { DriveError, type DriveOutcome, type Stamp } from "../drive/drive.ts";

const NAMES_MAX = 10_000;

type Kind = "make" | "remove";

export class BucketOrder {
  private readonly locks = processLocks();
  private readonly last = new Generations<{ readonly stamp: Stamp; readonly kind: Kind }>(NAMES_MAX);

  /**
   * Runs `step`, unless a newer one has already run. Without a stamp (repairs), a bucket is created only if no delete
   * is remembered, because the repair's bucket list may be stale.
   */
  async run(
    kind: Kind,
    bucket: string,
    stamp: Stamp | undefined,
    step: () => Promise<DriveOutcome<void>>,
  ): Promise<DriveOutcome<void>> {
    using _ = await this.locks.acquire(bucket);
    const last = this.last.get(bucket);

    if (stamp === undefined) {
      if (kind === "make" && last?.kind === "remove") return bad(newerStep(kind, bucket, last.kind));
      return await step();
    }
    if (last !== undefined && stamp <= last.stamp) {
      if (last.kind === kind) return good(undefined);
      return bad(newerStep(kind, bucket, last.kind));
    }

    const outcome = await step();
    const isDone = outcome.ok || outcome.error.code === (kind === "make" ? "Exists" : "NotFound");
    if (isDone) this.last.set(bucket, { stamp, kind });
    return outcome;
  }
}

function newerStep(kind: Kind, bucket: string, newer: Kind): DriveError {
  return new DriveError(kind === "make" ? "NotFound" : "Exists", `${bucket} has a newer ${newer}`);
}
