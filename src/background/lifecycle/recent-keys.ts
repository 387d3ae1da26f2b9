/**
 * Applies the rules to keys that a change on this node may have made due: under rules that act at once, such as
 * NewerNoncurrentVersions, and where an old version was tagged, unlocked, imported or replicated. The queue is in
 * memory and bounded: the next pass of the bucket finds what it drops or fails on.
 */
import type { LifecycleRule } from "../../bucket/lifecycle.ts";
import { actsAtOnce } from "../../bucket/lifecycle-plan.ts";
import { OperatingError } from "../../core/errors.ts";
import { forEachLimit } from "../../core/map-limit.ts";
import { RoundWorker } from "../../jobs/worker.ts";
import type { CommitHook, CommittedChange } from "../../object/context/commit-hooks.ts";
import type { ObjectContext } from "../../object/context/context.ts";
import type { Log } from "../../observe/log.ts";
import type { KeyActions } from "./key-actions.ts";

/** With keys of at most 1 KiB, the queue holds at most 20 MiB. */
const KEYS_MAX = 20_000;
const KEYS_AT_ONCE = 16;
/** Collects the writes of a busy key into one commit. */
const DELAY_MS = 1_000;
const DAY_MS = 86_400_000;
const IDLE_MS = 3_600_000;

export class RecentKeys implements CommitHook {
  readonly worker: RoundWorker;
  /** "bucket/key" */
  private queue = new Set<string>();

  constructor(
    private readonly objects: ObjectContext,
    private readonly actions: KeyActions,
    log: Log,
  ) {
    const round = (signal: AbortSignal): Promise<void> => this.drain(signal);
    this.worker = new RoundWorker({ name: "lifecycle", clock: objects.clock, log, everyMs: IDLE_MS, round });
  }

  get length(): number {
    return this.queue.size;
  }

  afterCommit({ bucket, key, cause, kind, after }: CommittedChange): void {
    if (bucket.lifecycle.length === 0 || cause !== undefined || this.queue.size >= KEYS_MAX) return;
    const nowMs = this.objects.time.nowMs();
    const isKept = kind === "put" || kind === "patch" || kind === "patch-versions";
    const isOld = isKept && nowMs - Number(after.modTimeNs / 1_000_000n) >= DAY_MS;
    const mayAct = (rule: LifecycleRule): boolean => (isOld ? rule.isEnabled : actsAtOnce(rule, nowMs));
    if (!bucket.lifecycle.some((rule) => mayAct(rule) && key.startsWith(rule.filter.prefix))) return;
    this.queue.add(`${bucket.name}/${key}`);
    this.worker.wake();
  }

  private async drain(signal: AbortSignal): Promise<void> {
    if (this.queue.size === 0) return;
    await this.objects.clock.sleep(DELAY_MS, signal);
    const names = this.queue;
    this.queue = new Set();
    await forEachLimit(names, KEYS_AT_ONCE, async (name) => {
      const slash = name.indexOf("/");
      try {
        await this.actions.apply({ bucket: name.slice(0, slash), key: name.slice(slash + 1), signal });
      } catch (error) {
        if (!(error instanceof OperatingError)) throw error;
      }
    });
  }
}
