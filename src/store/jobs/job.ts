/**
 * The interface between a background job and the runner (ADR 0060). A Job object works on one erasure set. It says when
 * a pass is due and what to do with a key; the runner does the rest. task.ts is for jobs that belong to no set.
 */

import type { TraceSpan } from "#base/observe/live/trace.ts";
import type { DriveView } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { JobStatus } from "./status.ts";

/** One unit of work. A retry of a failed entry has only the key. */
export interface Entry {
  /** An empty path means the bucket itself. */
  readonly key: ObjectPath;
  /** False: a bucket or a directory without an object. */
  readonly isObject?: boolean;
  /** The entries that the walk found on each drive, by position. */
  readonly views?: readonly (DriveView | null)[];
}

/** The context that the runner passes to a running job. */
export interface Pass {
  /** Aborts when the server stops or the lease is lost. */
  readonly signal: AbortSignal;
  /** The job adds to `found` and keeps `firstSeen`. The other fields belong to the runner. */
  readonly status: JobStatus;
  /** Waits until this many more operations and bytes are allowed, and counts the bytes. Throws on abort. */
  pace(operations: number, bytes?: number): Promise<void>;
  /** Saves the status if a checkpoint is due. For visits that take long. */
  report(): Promise<void>;
  /** Reports a directory whose keys this pass cannot visit. It counts in `status.dropped`. */
  skip(directory: ObjectPath, error: unknown): void;
}

/** Rates on an idle node. The sets that run at the same time share them. */
export interface Speed {
  readonly operationsPerSecond: number;
  readonly bytesPerSecond: number;
  /** While there are clients, the share of the time that the job may keep a drive busy. Default: no limit. */
  readonly driveShare?: number;
}

/**
 * A pass with a deadline gets the rates that the deadline needs, whatever its Speed and the load of clients. While it
 * is behind, its `driveShare` grows to DRIVE_SHARE.urgent. If that is not enough, the pass is late.
 */
export interface Deadline {
  /** Counted from the start of the pass. */
  readonly withinMs: number;
  /** The bytes that the whole pass will announce to `pace`. */
  readonly bytes: number;
  /** An operator's limit, which overrides the deadline. */
  readonly bytesPerSecondMax: number;
}

export interface Job {
  readonly set: ErasureSet;
  /** Entries that are visited at the same time. */
  readonly concurrency: number;
  /** The share of a visit's duration that counts towards `Speed.driveShare`. Default: 1. */
  readonly visitWeight?: number;
  /** How often the status is saved during a pass. Default: every 30 s. */
  readonly checkpointMs?: number;
  /** The type and name under which `mc admin trace` shows visits of objects. Default: it does not. */
  readonly tracedAs?: Pick<TraceSpan, "type" | "name">;

  /**
   * The id of the pass that should run now; null = none. An unfinished pass with the same id resumes at its cursor;
   * otherwise a new one starts. `isForced`: the caller of `wake` requested an early pass.
   */
  due(status: JobStatus, isForced: boolean): string | null | Promise<string | null>;
  /** Called before a pass starts or resumes. */
  begin?(pass: Pass): Promise<void> | void;
  /** The entries after the cursor in `pass.status`. Default: every object of the set. An error suspends the pass. */
  entries?(pass: Pass): Iterable<Entry> | AsyncIterable<Entry>;
  /**
   * Does the job's work for one entry, and must be idempotent. If it throws, the key is retried with backoff and the
   * pass continues.
   */
  visit(entry: Entry, pass: Pass): Promise<void>;
  /** Called after the last entry. If it throws, it is called again before the pass counts as ended. */
  end?(pass: Pass): Promise<void> | void;
  /** Called whenever the runner has done what is due: a pass, retries, or nothing. */
  idle?(status: JobStatus): Promise<void> | void;
  /**
   * Returns in how many ms `due` should be asked again, if that is before the next poll. Called once before each pause.
   */
  takeDelayMs?(): number;
  /** Returns the deadline of the pass. Called again at each checkpoint, because the set may grow. */
  deadline?(): Promise<Deadline>;
}
