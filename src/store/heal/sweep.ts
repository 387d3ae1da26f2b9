/** SweepJob removes a set's abandoned uploads and staged files. It reads no object, and waits for no walk of them. */
import { compareKeys } from "#base/core/key-order.ts";
import { removeStaleUploads } from "#store/erasure/repair/orphans.ts";
import { namesOnAll } from "#store/erasure/set/directory-names.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { requireQuorum } from "#store/jobs/walk-keys.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { RepairDeps } from "./repair-key.ts";
import type { ScanSettings } from "./scanner.ts";
import { nsAgo } from "./tree-check.ts";

export class SweepJob implements Job {
  readonly concurrency = 1;
  /** Since the start of the process. */
  readonly totals = { uploads: 0, staged: 0 };
  private readonly createdAtElapsedMs: number;

  constructor(
    readonly set: ErasureSet,
    private readonly settings: ScanSettings,
    private readonly deps: RepairDeps,
  ) {
    this.createdAtElapsedMs = set.clock.elapsedMs();
  }

  due({ endedMs }: JobStatus): string | null {
    return endedMs === null || hasPassed(this.settings.scanIntervalMs, endedMs, this.set.clock.nowMs()) ? "" : null;
  }

  /** The folders that hold the uploads of one key each. */
  async *entries(pass: Pass): AsyncGenerator<Entry> {
    const { set } = this;
    const { scanGraceMs, staleUploadMs } = this.settings;
    requireQuorum(set);

    // No client could add a part while the server was down, so after a start they get time to resume their uploads.
    const uptimeMs = set.clock.elapsedMs() - this.createdAtElapsedMs;
    if (uptimeMs < Math.min(scanGraceMs, staleUploadMs)) return;

    const after = pass.status.path;
    for await (const name of namesOnAll(set, SYSTEM_BUCKET, "multipart")) {
      const path = `multipart/${name}`;
      if (compareKeys(path, after) <= 0) continue;

      await pass.pace(1);
      yield { key: { bucket: SYSTEM_BUCKET, path } };
    }
  }

  async visit({ key }: Entry, { status }: Pass): Promise<void> {
    const { set, settings, deps } = this;
    const uploads = await removeStaleUploads(set, key.path, deps.locks, nsAgo(set, settings.staleUploadMs));
    this.totals.uploads += uploads;
    status.found += uploads;
  }

  async end({ status }: Pass): Promise<void> {
    const { set, settings, deps } = this;
    const swept = await set.each((drive) => drive.maintenance.sweepStaging(nsAgo(set, settings.scanGraceMs)));
    const staged = swept.reduce((sum, outcome) => sum + (outcome.ok ? outcome.value : 0), 0);
    this.totals.staged += staged;

    const uploads = status.found;
    if (uploads + staged > 0) deps.log.info("abandoned files removed", { ...set.logFields, uploads, staged });
  }
}
