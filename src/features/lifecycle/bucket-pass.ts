/**
 * The lifecycle pass over one bucket. It runs in slices, so that a large bucket does not delay a rule that has just
 * been put on another one. Two nodes that run the same pass only duplicate work.
 */

import { present } from "#base/core/assert.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { PASS, type PassState } from "#base/responses/lifecycle.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { hasStarted } from "#domain/bucket/lifecycle-start.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { previewKey } from "#domain/object/expire-key.ts";
import { abortUpload } from "#domain/object/multipart.ts";
import type { UploadRef } from "#store/erasure/store.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import { type BucketState, revisionOf, saveState } from "./bucket-state.ts";
import type { KeyActions } from "./key-actions.ts";
import { type Search, searchKeys, searchUploads } from "./search.ts";
import { countingSink, type PassSink } from "./tally.ts";

const SLICE_MS = 5_000;
/** Concurrent commits share the fsync of the commit log. */
const KEYS_AT_ONCE = 64;
const UPLOADS_AT_ONCE = 4;
/** For the throttle: searching this many index rows costs about as much as one removal. */
const ROWS_AN_OPERATION = 32;

export interface BucketPassDeps {
  readonly objects: ObjectContext;
  readonly actions: KeyActions;
  readonly log: Log;
  /** Has all nodes free the files of removed versions. A small one otherwise stays until its removal has aged. */
  readonly freeSpace: () => Promise<unknown>;
}

export class BucketPass {
  private readonly sink: PassSink;
  private readonly search: Search;
  private readonly pass: PassState;

  private constructor(
    private readonly deps: BucketPassDeps,
    private readonly bucket: Bucket,
    private readonly state: BucketState,
    private readonly run: TaskPass,
  ) {
    this.pass = present(state.running, "the running pass");
    this.sink = countingSink(() => this.pass);
    this.search = { bucket, atMs: deps.objects.time.nowMs(), signal: run.signal };
  }

  /** Resumes the pass in `state`. Begins a new one there if there is none, or the rules have changed since it began. */
  static resume(deps: BucketPassDeps, bucket: Bucket, state: BucketState, run: TaskPass): BucketPass {
    const revision = revisionOf(bucket);
    if (state.running?.revision !== revision) {
      state.running = PASS.parse({ revision, isDryRun: !hasStarted(bucket), startedMs: deps.objects.time.nowMs() });
    }

    return new BucketPass(deps, bucket, state, run);
  }

  /** Works for about SLICE_MS and saves the state. Throws if the bucket cannot be listed. */
  async runSlice(): Promise<void> {
    const { pass, state, bucket } = this;
    const { objects } = this.deps;

    const removedBefore = pass.versions;
    const isAtEnd = await this.searchSome();
    if (!pass.isDryRun && pass.versions > removedBefore) await this.deps.freeSpace();

    if (isAtEnd) {
      await forEachLimit(searchUploads(objects, this.search), UPLOADS_AT_ONCE, ({ ref, ruleId }) =>
        this.attempt(ref.key, () => this.abort(ref, ruleId)),
      );

      state.last = { ...pass, after: "", endedMs: objects.time.nowMs() };
      state.running = null;
      state.failedPasses = pass.failed > 0 ? state.failedPasses + 1 : 0;
      this.report();
    }

    await saveState(objects.store, bucket.name, state);
  }

  /** Returns whether the search has reached the end. */
  private async searchSome(): Promise<boolean> {
    const { pass, search } = this;
    const { objects, actions } = this.deps;
    const endMs = objects.clock.elapsedMs() + SLICE_MS;

    await using pages = searchKeys(objects, search, pass.after);
    for (;;) {
      const { done, value: page } = await this.run.timed(pages.next());
      if (done === true) return true;

      await this.run.pace(Math.ceil(page.keys / ROWS_AN_OPERATION) + page.due.length);
      await forEachLimit(page.due, KEYS_AT_ONCE, (key) => this.attempt(key, () => this.visit(key)));
      pass.keys += page.keys;
      actions.totals.versionsScanned += page.versions;

      const hasMoved = pass.after !== page.after;
      pass.after = page.after;
      if (hasMoved && objects.clock.elapsedMs() >= endMs) return false;
    }
  }

  private visit(key: string): Promise<void> {
    const { bucket, atMs, signal } = this.search;
    return this.pass.isDryRun
      ? previewKey(this.deps.objects, { bucket, key, atMs }, this.sink)
      : this.deps.actions.apply({ bucket: bucket.name, key, signal }, this.sink);
  }

  private async abort({ bucket, key, uploadId }: UploadRef, ruleId: string): Promise<void> {
    const { objects, actions } = this.deps;
    if (!this.pass.isDryRun) {
      await this.run.pace(1);
      const current = await objects.buckets.get(bucket);
      if (current === null || revisionOf(current) !== this.pass.revision) return;

      const by = { accessKey: null, signal: this.run.signal };
      const wasOpen = await abortUpload(objects, { bucket, key, uploadId, initiatedMs: null, by });
      if (!wasOpen) return;
      actions.totals.uploads++;
    }
    this.sink.aborted(key, ruleId);
  }

  /** Runs the work for one key. A key that fails is counted, and found again by the next pass. */
  private async attempt(key: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.run.signal.throwIfAborted();
      this.pass.failed++;
      this.pass.failure = `${key}: ${messageOf(error)}`;
    }
  }

  private report(): void {
    const { log } = this.deps;
    const { isDryRun, keys, versions, bytes, markersAdded, markersRemoved, uploads, held, failed, failure } = this.pass;
    const { name: bucket } = this.bucket;
    const fields = { bucket, keys, versions, bytes, markersAdded, markersRemoved, uploads, held };

    if (isDryRun) {
      const message = "the numbers are what they would remove now: see `sherd lifecycle preview`";
      log.warn("lifecycle rules start in 24 hours", { ...fields, message });
    } else if (versions + markersAdded + markersRemoved + uploads > 0) {
      log.info("lifecycle pass finished", fields);
    }
    if (failed > 0) log.warn("lifecycle failed on some keys", { bucket, failed, message: failure });
  }
}
