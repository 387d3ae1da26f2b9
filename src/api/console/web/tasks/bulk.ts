/** Tasks on many objects: delete, copy, move, restore. They list page by page, so their memory stays bounded. */

import { ApiError } from "../api/errors.ts";
import {
  copyObject,
  deleteObjects,
  type Entry,
  keepsVersions,
  objectsIn,
  putTags,
  restoreVersion,
  tagsOf,
  type VersionName,
} from "../api/objects.ts";
import { s3 } from "../api/s3.ts";
import type { Tag } from "../api/tags.ts";
import { formatCount, plural } from "../ui/format.ts";
import { notify } from "../ui/toasts.tsx";
import { tasks } from "./queue.ts";

/** Larger deletions are not offered for undoing. "Restore as of" still undoes them. */
const UNDO_MAX = 100_000;
const OBJECTS_AT_ONCE = 12;

type Batches<T> = (signal: AbortSignal) => AsyncIterable<readonly T[]> | Iterable<readonly T[]>;

/** Queues a task that reports its progress in words. */
export function enqueue(
  name: string,
  run: (signal: AbortSignal, report: (note: string) => void) => Promise<void>,
): void {
  const task = {
    name,
    totalBytes: 0,
    doneBytes: 0,
    note: "",
    run: (signal: AbortSignal): Promise<void> => run(signal, (note) => (task.note = note)),
  };
  tasks.add([task]);
}

/** Counts the objects that a task has failed on. They do not stop the others. */
class Failures {
  private count = 0;
  private first: Error | undefined;

  add(error: Error): void {
    this.count++;
    this.first ??= error;
  }

  /** Reports the failures, if there are any, by throwing one Error. `done` is a participle, such as "deleted". */
  throwIfAny(done: string): void {
    if (this.count > 0) throw new Error(`${plural(this.count, "file")} could not be ${done}. ${this.first?.message}`);
  }
}

/** Runs `work` for the objects among `entries`, and for all objects in the folders among them. */
async function forEachObject(
  bucket: string,
  entries: readonly Entry[],
  signal: AbortSignal,
  work: (entry: Entry) => Promise<void>,
): Promise<void> {
  for await (const batch of objectsIn(bucket, entries, signal)) {
    for (let at = 0; at < batch.length; at += OBJECTS_AT_ONCE)
      await Promise.all(batch.slice(at, at + OBJECTS_AT_ONCE).map(work));
  }
}

/** Deletes keys or versions. An object that is refused does not stop the others. Resolves to the new delete markers. */
async function deleteAll(
  bucket: string,
  batches: Batches<VersionName>,
  signal: AbortSignal,
  report: (note: string) => void,
) {
  const markers: VersionName[] = [];
  const failures = new Failures();
  let count = 0;

  for await (const batch of batches(signal)) {
    const outcome = await tasks.request(signal, () => deleteObjects(bucket, batch, signal));
    if (markers.length <= UNDO_MAX) markers.push(...outcome.markers);
    for (const error of outcome.errors) failures.add(error);

    count += batch.length - outcome.errors.length;
    report(`${formatCount(count)} deleted`);
  }

  failures.throwIfAny("deleted");
  return { count, markers };
}

/** Deletes objects and folders. In a bucket with versions, a notification offers to undo that. */
export function queueDelete(bucket: string, entries: readonly Entry[], what: string): void {
  async function* keys(signal: AbortSignal) {
    // Without version IDs: with one, the version itself would be destroyed.
    for await (const batch of objectsIn(bucket, entries, signal)) yield batch.map(({ key }) => ({ key }));
  }

  enqueue(`Delete ${what}`, async (signal, report) => {
    const { count, markers } = await deleteAll(bucket, keys, signal, report);
    const batches = () =>
      Array.from({ length: Math.ceil(count / 1000) }, (_, i) => markers.slice(i * 1000, (i + 1) * 1000));

    const undo = (): void =>
      enqueue(`Restore ${what}`, async (signal) => {
        await deleteAll(bucket, batches, signal, () => "");
      });

    // A marker with the ID "null" has replaced the object, in a bucket whose versioning is suspended.
    const canUndo = markers.length === count && markers.every(({ versionId }) => versionId !== "null");
    notify(`Deleted ${what}.`, canUndo ? { action: { label: "Undo", run: undo } } : {});
  });
}

export interface Transfer {
  readonly bucket: string;
  readonly entries: readonly Entry[];
  /** The beginning of the keys that `to.prefix` replaces. */
  readonly prefix: string;
  readonly to: { readonly bucket: string; readonly prefix: string };
  readonly kind: "copy" | "move" | "rename";
}

const TRANSFER_WORDS = {
  copy: { verb: "Copy", done: "copied" },
  move: { verb: "Move", done: "moved" },
  rename: { verb: "Rename", done: "renamed" },
} as const;

/** Copies or moves objects and folders. It replaces nothing that could not be restored, and a rename nothing at all. */
export function queueTransfer({ bucket, entries, prefix, to, kind }: Transfer, what: string): void {
  const { verb, done } = TRANSFER_WORDS[kind];
  const sourceFolders = to.bucket === bucket ? entries.filter((entry) => entry.kind === "folder") : [];

  enqueue(`${verb} ${what}`, async (signal, report) => {
    const mayReplace = kind !== "rename" && (await keepsVersions(to.bucket));
    const failures = new Failures();
    let count = 0;

    const transfer = async (entry: Entry): Promise<void> => {
      const target = { bucket: to.bucket, key: to.prefix + entry.key.slice(prefix.length), mayReplace };
      if (target.key === "") return; // the object that makes a folder exist has no counterpart at the top of a bucket

      // It could replace a file that still waits for its turn, or be listed and moved a second time.
      if (sourceFolders.some(({ key }) => target.key.startsWith(key))) {
        failures.add(new Error(`${entry.key} would land inside the folder that is being ${done}.`));
        return;
      }

      try {
        await tasks.request(signal, () => copyObject(bucket, entry, target, signal));
        // If-Match keeps an object that somebody has written since it was copied.
        const headers = { "if-match": entry.etag };
        if (kind !== "copy")
          await tasks.request(signal, () => s3("DELETE", bucket, { key: entry.key, headers, signal }));
        report(`${formatCount(++count)} ${done}`);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        const isTaken = error.code === "PreconditionFailed";
        failures.add(isTaken ? new Error(`${target.key} exists already, or ${entry.key} has changed.`) : error);
      }
    };

    await forEachObject(bucket, entries, signal, transfer);
    failures.throwIfAny(done);
  });
}

/** Adds tags to objects and to all objects in folders. Their other tags stay. */
export function queueTagging(
  bucket: string,
  entries: readonly Entry[],
  tags: readonly Readonly<Tag>[],
  what: string,
): void {
  const addTags = async (key: string): Promise<void> => {
    const merged = new Map([...(await tagsOf(bucket, key)), ...tags]);
    await putTags(bucket, key, [...merged]);
  };

  enqueue(`Tag ${what}`, async (signal, report) => {
    const failures = new Failures();
    let count = 0;

    const tag = async ({ key }: Entry): Promise<void> => {
      try {
        await tasks.request(signal, () => addTags(key));
        report(`${formatCount(++count)} tagged`);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        failures.add(error);
      }
    };

    await forEachObject(bucket, entries, signal, tag);
    failures.throwIfAny("tagged");
    notify(`Tagged ${plural(count, "file")}.`);
  });
}

/** Makes each of these versions the current one. */
export function queueRestore(bucket: string, versions: readonly Entry[]): void {
  let done = 0; // a second run continues where the first one failed
  enqueue(`Restore ${plural(versions.length, "file")}`, async (signal, report) => {
    for (const version of versions.slice(done)) {
      await tasks.request(signal, () => restoreVersion(bucket, version, signal));
      report(`${formatCount(++done)} restored`);
    }
  });
}
