/**
 * The interface between the runner and a job that belongs to no erasure set (ADR 0060). Such a job is a list of tasks.
 * Each runs on the node that holds the lease of the set to which its bucket hashes, and works on the whole store. The
 * runner saves nothing: a task keeps its progress in a document, from which any node can resume.
 */
import type { Backoff } from "#base/core/backoff.ts";
import type { Pass, Speed } from "./job.ts";

/** The bucket of a task that concerns the store as a whole. All of those run on one node. */
export const WHOLE_STORE = "";

export interface TaskId {
  readonly bucket: string;
  /** Tells the tasks of one bucket apart. */
  readonly name: string;
}

export interface TaskKind {
  /** Names the job in logs and metrics. */
  readonly name: string;
  /** How often `TaskJob.due` is polled. */
  readonly pollMs: number;
  /** Of all tasks of a node together. Null: full speed. */
  readonly speed: Speed | null;
  /** Tasks that run at the same time under one lease. */
  readonly concurrency: number;
  /** The backoff of a task that has thrown. Default: that of a failed key. */
  readonly retry?: Backoff;
}

/** The part of a job that falls to this node. It changes with the leases and with the pools. */
export interface TaskShare {
  owns(bucket: string): boolean;
  ownsAny(): boolean;
  /** Whether a task of the bucket is running on this node. */
  isBusy(bucket: string): boolean;
}

export interface TaskPass extends Pick<Pass, "signal" | "pace"> {
  /** Waits for a step that searches the drives. Its duration counts towards `Speed.driveShare`. */
  timed<T>(step: Promise<T>): Promise<T>;
}

export interface TaskJob {
  /** In how many ms `due` should be asked again, if that is before the next poll. */
  readonly dueInMs?: number;

  /**
   * The tasks that have work now, the most urgent first. Those that run, back off or fall to another node are ignored.
   * It is called on every node, also while tasks run: at each poll and `wake`, and when a task has ended and none
   * waits. `signal` aborts when the server stops. An error suspends the job.
   */
  due(share: TaskShare, signal: AbortSignal): readonly TaskId[] | Promise<readonly TaskId[]>;
  /**
   * Does the work, or a slice of it if `due` then names the task again. It may have been done since `due` was asked,
   * and two nodes can run it at once while a lease changes hands.
   */
  run(task: TaskId, pass: TaskPass): Promise<void>;
}
