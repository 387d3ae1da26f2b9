/**
 * Applies the rules to keys that a change on this node may have made due: under rules that act at once, such as
 * NewerNoncurrentVersions, and where an old version was tagged, unlocked, imported or replicated. The queue is in
 * memory and bounded: the next pass of the bucket finds what it drops or fails on.
 */

import { OperatingError } from "#base/core/errors.ts";
import { KeyQueue, placeOf } from "#base/core/key-queue.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter } from "#base/observe/log-limiter.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { actsAtOnce } from "#domain/bucket/lifecycle-plan.ts";
import type { CommitHook, CommittedChange } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { KeyActions } from "./key-actions.ts";

const BYTES_DEFAULT = 8 * 1024 * 1024;
const KEYS_AT_ONCE = 16;
/** Collects the writes of a busy key into one commit. */
const DELAY_MS = 1_000;
const DAY_MS = 86_400_000;

export class RecentKeys implements CommitHook {
  /** Its keys are `bucket/key`. */
  readonly queue: KeyQueue;

  constructor(
    private readonly objects: ObjectContext,
    actions: Pick<KeyActions, "apply">,
    log: Log,
    bytesMax = BYTES_DEFAULT,
  ) {
    const limiter = new LogLimiter(objects.clock);
    this.queue = new KeyQueue({
      clock: objects.clock,
      bytesMax,
      slots: KEYS_AT_ONCE,
      delayMs: DELAY_MS,
      async work(name, signal) {
        await actions.apply({ ...placeOf(name), signal });
      },
      onFailure(error) {
        if (error instanceof OperatingError || !limiter.shouldLog()) return;
        log.warn("background task failed", { what: "lifecycle", message: messageOf(error) });
      },
    });
  }

  afterCommit({ bucket, key, cause, kind, after }: CommittedChange): void {
    if (bucket.lifecycle.length === 0 || cause !== undefined) return;

    const nowMs = this.objects.time.nowMs();
    const isKept = kind === "put" || kind === "patch" || kind === "patch-versions";
    const isOld = isKept && nowMs - Number(after.modTimeNs / 1_000_000n) >= DAY_MS;
    const mayAct = (rule: LifecycleRule): boolean => (isOld ? rule.isEnabled : actsAtOnce(rule, nowMs));
    if (!bucket.lifecycle.some((rule) => mayAct(rule) && key.startsWith(rule.filter.prefix))) return;

    this.queue.add(`${bucket.name}/${key}`);
  }
}
