/** The list of failed keys in a JobStatus: bounded, with exponential backoff for each key. Pure. */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { FailedKey, JobStatus } from "./status.ts";

/** With keys of 1 KiB the status record stays below 400 KiB. */
export const FAILED_KEYS_MAX = 256;
const MESSAGE_CHARACTERS_MAX = 200;
/** Of a key, and of a job as a whole. */
export const JOB_BACKOFF: Backoff = { firstMs: 5_000, maxMs: 60 * 60_000 };

export function noteFailure(status: JobStatus, key: ObjectPath, message: string, nowMs: number): void {
  const attempts = (forgetFailure(status, key)?.attempts ?? 0) + 1;
  if (status.failed.length >= FAILED_KEYS_MAX) {
    status.dropped++;
    return;
  }

  const { bucket, path } = key;
  const retryMs = nowMs + delayAfter(JOB_BACKOFF, attempts);
  status.failed.push({ bucket, path, attempts, retryMs, message: message.slice(0, MESSAGE_CHARACTERS_MAX) });
}

export function forgetFailure({ failed }: JobStatus, key: ObjectPath): FailedKey | undefined {
  const at = failed.findIndex(({ bucket, path }) => path === key.path && bucket === key.bucket);
  return at < 0 ? undefined : failed.splice(at, 1)[0];
}

/** Milliseconds until the key is retried. A time beyond the longest backoff came from a wrong clock. */
export function untilRetry({ retryMs }: FailedKey, nowMs: number): number {
  return retryMs - nowMs > JOB_BACKOFF.maxMs ? 0 : Math.max(0, retryMs - nowMs);
}
