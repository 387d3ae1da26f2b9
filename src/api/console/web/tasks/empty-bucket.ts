/** Tasks that free the space of a bucket: aborting its unfinished uploads, and deleting everything in it. */
import { ApiError, orElse } from "../api/errors.ts";
import { deleteObjects, type Entry, type ListPage, listPage } from "../api/objects.ts";
import { s3 } from "../api/s3.ts";
import type { Query } from "../api/sign.ts";
import { type OpenUpload, openUploadsOf } from "../api/space.ts";
import { formatCount, plural } from "../ui/format.ts";
import { notify } from "../ui/toasts.tsx";
import { enqueue } from "./bulk.ts";
import { tasks } from "./queue.ts";
import { forgetUpload } from "./unfinished-uploads.ts";

/** Aborts an upload. One that has ended already is no error. Throws ApiError. */
async function abortOpenUpload(bucket: string, upload: OpenUpload, signal: AbortSignal): Promise<void> {
  const { key, uploadId } = upload;
  await orElse(s3("DELETE", bucket, { key, query: { uploadId }, signal }), null, "NoSuchUpload");
  forgetUpload(upload);
}

/** Returns a time by the server's clock before which everything in the bucket was written. Throws ApiError. */
async function timeOfConfirmation(bucket: string): Promise<number> {
  const { headers } = await s3("GET", bucket, { query: { "list-type": "2", prefix: "", "max-keys": "0" } });
  return Date.parse(headers.get("date") ?? "") + 1000; // the header has no fractions of a second
}

/** One run of a task. It spares what was written after the confirmation, also if it is retried hours later. */
class Clearing {
  deleted = 0;
  aborted = 0;
  private locked = 0;
  private newer = 0;
  private refused = 0;
  private firstRefusal = "";

  constructor(
    private readonly bucket: string,
    private readonly confirmedMs: number,
    private readonly signal: AbortSignal,
    private readonly report: (note: string) => void,
  ) {}

  async abortUploads(): Promise<void> {
    const { bucket, signal } = this;

    for await (const upload of openUploadsOf(bucket, signal)) {
      if (upload.startedMs > this.confirmedMs) continue;

      try {
        await tasks.request(signal, () => abortOpenUpload(bucket, upload, signal));
        this.aborted++;
        this.report(`${formatCount(this.aborted)} aborted`);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        this.noteRefusal(error);
      }
    }
  }

  /**
   * Deletes the bucket's versions, the noncurrent versions first. Otherwise a run that is cancelled would make them
   * current, and bring deleted files back.
   */
  async deleteVersions(): Promise<void> {
    await this.deleteWhere((page) => page.filter(({ isLatest }) => !isLatest));

    await this.deleteWhere((page, nextPage) => {
      const keysWithOldVersions = new Set([...page, ...nextPage].filter((one) => !one.isLatest).map(({ key }) => key));
      // A delete marker stays if it hides a version that could not be deleted.
      return page.filter(({ isLatest, kind, key }) => isLatest && !(kind === "marker" && keysWithOldVersions.has(key)));
    });
  }

  /** Deletes the versions that `choose` picks from each page of the bucket. */
  private async deleteWhere(choose: (page: readonly Entry[], nextPage: readonly Entry[]) => Entry[]): Promise<void> {
    const { bucket, signal } = this;
    const listing = { prefix: "", isDeep: true, withVersions: true };
    const list = (from: Query) => tasks.request(signal, () => listPage(bucket, listing, from, signal));

    let page: ListPage | null = await list({});
    while (page !== null) {
      // It is read first, while the version at which it continues still exists.
      const nextPage: ListPage | null = page.next === null ? null : await list(page.next);

      const chosen = choose(page.entries, nextPage?.entries ?? []);
      const due = chosen.filter(({ modifiedMs }) => modifiedMs <= this.confirmedMs);
      const { errors } = await tasks.request(signal, () => deleteObjects(bucket, due, signal));

      for (const error of errors) this.noteRefusal(error);
      this.newer += chosen.length - due.length;
      this.deleted += due.length - errors.length;
      this.report(`${formatCount(this.deleted)} deleted`);
      page = nextPage;
    }
  }

  noteRefusal(error: ApiError): void {
    if (error.isLocked) {
      this.locked++;
      return;
    }

    this.refused++;
    this.firstRefusal ||= error.message;
  }

  /** Checks that nothing is left. Otherwise throws an Error that says what is left and why. */
  throwIfAnyIsLeft(): void {
    const reasons = [
      this.locked > 0 && `Object lock kept ${plural(this.locked, "version")}.`,
      this.newer > 0 && `${plural(this.newer, "version was", "versions were")} written after you confirmed, and kept.`,
      this.refused > 0 && `${plural(this.refused, "request was", "requests were")} refused. ${this.firstRefusal}`,
    ].filter(Boolean);

    if (reasons.length > 0)
      throw new Error(`Removed ${formatCount(this.deleted + this.aborted)}. ${reasons.join(" ")}`);
  }
}

async function queueClearing(name: string, bucket: string, onEnd: () => void, work: (run: Clearing) => Promise<void>) {
  const confirmedMs = await timeOfConfirmation(bucket);

  enqueue(name, async (signal, report) => {
    try {
      await work(new Clearing(bucket, confirmedMs, signal, report));
    } finally {
      onEnd();
    }
  });
}

/** Aborts all uploads that have begun by now. `onEnd` is called after each run of the task. Throws ApiError. */
export function queueAbortUploads(bucket: string, onEnd: () => void): Promise<void> {
  return queueClearing(`Abort the uploads to ${bucket}`, bucket, onEnd, async (run) => {
    await run.abortUploads();

    run.throwIfAnyIsLeft();
    notify(`Aborted ${plural(run.aborted, "upload")}.`);
  });
}

/** Deletes all uploads, versions and delete markers that exist by now. `onEnd` is as above. Throws ApiError. */
export function queueEmptyBucket(bucket: string, onEnd: () => void): Promise<void> {
  return queueClearing(`Empty ${bucket}`, bucket, onEnd, async (run) => {
    try {
      await run.abortUploads();
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "AccessDenied")) throw error;
      run.noteRefusal(error);
    }

    await run.deleteVersions();

    run.throwIfAnyIsLeft();
    notify(`Emptied ${bucket}.`);
  });
}
