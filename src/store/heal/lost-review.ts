/**
 * LostReviewJob keeps the records of lost versions accurate. It removes those whose version was deleted or overwritten,
 * so that writes need not check for a record. It retries the heal when shards have come back, and once a day.
 */
import { NewerDocumentError, newerOrThrow } from "#base/core/formats/document-type.ts";
import { dataState } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { hasPassed } from "#store/jobs/status.ts";
import { type LostRecord, readRecord, recordNames, removeRecord, versionOf } from "./lost-records.ts";
import { type RepairDeps, repairKey } from "./repair-key.ts";

const HEAL_AGAIN_MS = 24 * 60 * 60_000;

export const LOST_REVIEW: JobKind = {
  name: "lost",
  scope: "leased",
  pollMs: 60_000,
  speed: { operationsPerSecond: 200, bytesPerSecond: 64 * 1024 * 1024 },
};

interface RecordEntry extends Entry {
  readonly name: string;
  readonly record: LostRecord;
}

/** The last heal of a record's version: when it was, and how many drives had files of the right size then. */
interface Attempt {
  readonly atMs: number;
  readonly holders: number;
}

export class LostReviewJob implements Job {
  readonly concurrency = 1;
  private names: readonly string[] = [];
  /** By the name of the record. */
  private attempts = new Map<string, Attempt>();

  constructor(
    readonly set: ErasureSet,
    private readonly deps: RepairDeps,
  ) {}

  async due({ round }: Pass["status"]): Promise<string | null> {
    this.names = (await recordNames(this.set)).names;
    const current = new Set(this.names);
    this.attempts = new Map([...this.attempts].filter(([name]) => current.has(name)));
    return this.names.length > 0 ? String(round + 1) : null;
  }

  async *entries(pass: Pass): AsyncGenerator<RecordEntry> {
    for (const name of this.names) {
      await pass.pace(1);
      const record = await readRecord(this.set, name).catch(newerOrThrow);
      if (record instanceof NewerDocumentError) continue; // it stays, and is counted and listed
      if (record !== null) yield { key: { bucket: record.bucket, path: record.path }, name, record };
    }
  }

  async visit(entry: Entry | RecordEntry, pass: Pass): Promise<void> {
    if (!("record" in entry)) return; // a retry: the next pass has the record again

    const { set } = this;
    const { key, name, record } = entry;
    const found = await versionOf(set, record);
    if (found === "gone") await removeRecord(set, name);
    if (typeof found === "string") return;

    const { reading, version } = found;
    const states = version.holders.map((position) =>
      dataState(set, reading, version, { position, how: { deep: false } }),
    );
    const holders = (await Promise.all(states)).filter((state) => state === "ok").length;

    // A heal reads all that is left of the key, which is too much for every pass.
    const last = this.attempts.get(name) ?? {
      atMs: record.foundMs,
      holders: (version.header.ecM || set.dataShards) - 1,
    };
    if (holders <= last.holders && !hasPassed(HEAL_AGAIN_MS, last.atMs, set.clock.nowMs())) return;

    this.attempts.set(name, { atMs: set.clock.nowMs(), holders });
    await repairKey(set, key, this.deps, { deep: true, pace: (bytes) => pass.pace(0, bytes) });
  }
}
