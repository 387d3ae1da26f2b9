/** LocalMaintenance: implements DriveMaintenance on a mounted directory. */

import { bad, good } from "#base/core/fan-out.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import type { TableChange } from "#base/sys/ordered-table.ts";
import type { DriveLog } from "../commit/drive-log.ts";
import { dataDirsIn } from "../commit/key-writes.ts";
import {
  type DataDirectory,
  DriveError,
  type DriveMaintenance,
  type DriveOutcome,
  type IndexRangeRequest,
  type IndexRangeResponse,
  type IndexVerified,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
  type QuarantinedVersion,
} from "../drive/drive.ts";
import { decodeKey, encodeKey, formerPath } from "../drive/key-path.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { type DriveFiles, OBJECT_ENTRIES_BYTES } from "../files/drive-files.ts";
import type { DriveIndex } from "../index/drive-index.ts";
import { fingerprintIn, indexRow, isOfReadableFile } from "../index/index-row.ts";
import { hashRange, verifyRange } from "../index/index-verify.ts";
import type { SpaceReserve } from "../space/space-reserve.ts";
import { BLOCK_BYTES } from "../space/space-rule.ts";
import type { QueueEntry, QueueRange, QueueSummary } from "../xl-meta/outbox-queue.ts";
import { isUuidText } from "../xl-meta/uuid.ts";
import { readMeta } from "../xl-meta/xl-meta.ts";
import type { DriveNotes } from "./drive-notes.ts";
import { Quarantine } from "./quarantine.ts";

const IO_BATCH = 32;
/** The entries of 10,000 parts fit. A directory that is named like data may have any number of keys instead. */
const PARTS_BYTES = 256 * 1024;
const SEAL_NOTE = "sealed";

/**
 * Seals the log of a drive that was sealed before. A note with another UUID is from before the drive was formatted
 * again. If the note cannot be read, the log is abandoned.
 */
export async function restoreSeal(notes: DriveNotes, id: string, log: DriveLog): Promise<DriveOutcome<unknown>> {
  const note = await notes.read(SEAL_NOTE);
  if (!note.ok) await log.abandon();
  else if (note.value !== null && new TextDecoder().decode(note.value) === id) await log.commits.seal();
  return note;
}

export interface LocalMaintenanceOptions {
  readonly files: DriveFiles;
  readonly notes: DriveNotes;
  readonly index: DriveIndex | null;
  readonly read: (key: ObjectPath) => Promise<DriveOutcome<KeyState>>;
  /** Blocks all changes of the key. */
  readonly lock: (key: ObjectPath) => Promise<Disposable>;
  readonly isHeld: (key: ObjectPath) => boolean;
  /** True if the staged data of the operation are still needed. */
  readonly isWanted: (op: string) => boolean;
  readonly forgetUnwanted: () => void;
  readonly reserve: SpaceReserve | null;
  /** The drive's UUID. */
  readonly id: string;
  /** Refuses new versions from now on, and resolves when the commits in flight have ended. */
  readonly refusePuts: () => Promise<void>;
}

export class LocalMaintenance implements DriveMaintenance {
  private readonly files: DriveFiles;
  private readonly disk: Disk;
  private readonly notes: DriveNotes;
  private readonly quarantineStore: Quarantine;

  constructor(private readonly options: LocalMaintenanceOptions) {
    this.files = options.files;
    this.disk = options.files.disk;
    this.notes = options.notes;
    this.quarantineStore = new Quarantine(options.files, this.notes);
  }

  readNote(name: string): Promise<DriveOutcome<Uint8Array | null>> {
    return this.notes.read(name);
  }

  writeNote(name: string, bytes: Uint8Array | null, isUrgent: boolean): Promise<DriveOutcome<void>> {
    const { reserve } = this.options;
    const write = (): Promise<DriveOutcome<void>> => this.notes.write(name, bytes, isUrgent);

    // Notes of one block are few, and one of them says that hints were dropped.
    if (reserve === null || bytes === null || bytes.length <= BLOCK_BYTES) return write();
    return reserve.within("bookkeeping", bytes.length + BLOCK_BYTES, write);
  }

  noteNames(folder: string): Promise<DriveOutcome<readonly string[]>> {
    return this.notes.names(folder);
  }

  async seal(): Promise<DriveOutcome<void>> {
    await this.options.refusePuts();
    return await this.notes.write(SEAL_NOTE, new TextEncoder().encode(this.options.id), true);
  }

  quarantine(version: QuarantinedVersion): Promise<DriveOutcome<void>> {
    return this.quarantineStore.keep(version);
  }

  stageQuarantined(version: QuarantinedVersion, op: string): Promise<DriveOutcome<void>> {
    return this.quarantineStore.stage(version, op);
  }

  dropQuarantined(id: string): Promise<DriveOutcome<void>> {
    return this.quarantineStore.drop(id);
  }

  // ---- the key index

  isIndexing(): Promise<DriveOutcome<boolean>> {
    return Promise.resolve(good(this.options.index?.isAdvancing ?? false));
  }

  async indexRange(request: IndexRangeRequest, withRows: boolean): Promise<DriveOutcome<IndexRangeResponse | null>> {
    const { index } = this.options;
    if (index?.hasGapIn(request.bucket) === true) return good(null);
    return good((await index?.consult((keys) => hashRange(keys, request, withRows))) ?? null);
  }

  async verifyIndex(bucket: string, after: string, limit: number): Promise<DriveOutcome<IndexVerified | null>> {
    const { index } = this.options;
    const request = { bucket, from: after, inclusive: false, before: null, limit, withExtra: false };
    const slice = (await index?.consult((keys) => keys.range(request))) ?? null;
    if (index === null || slice === null) return good(null);

    const names = slice.rows.map(({ key }) => key);
    const range = { bucket, after, last: slice.resume };
    let vanished: readonly string[] = [];
    const repaired = await this.correctRows(index, bucket, names, (keys, rows) => {
      const checked = new Set(rows.map(({ key }) => key));
      const held = rows.flatMap(({ key, value }) => (value === null ? [] : [{ key, value }]));
      const wrong = new Set(verifyRange(keys, range, held).flatMap(({ key }) => (checked.has(key) ? [key] : [])));

      const differing = rows.filter(({ key }) => wrong.has(key));
      vanished = differing.filter(({ value }) => !isOfReadableFile(value)).map(({ key }) => key);
      return differing.filter(({ value }) => isOfReadableFile(value));
    });
    if (!repaired.ok) return repaired;

    return good({ keys: names.length, repaired: repaired.value, vanished, last: slice.resume });
  }

  async indexMissing(bucket: string, paths: readonly string[]): Promise<DriveOutcome<number>> {
    const { index } = this.options;
    if (index === null) return good(0);

    let found = 0;
    for (let at = 0; at < paths.length; at += IO_BATCH) {
      const names = paths.slice(at, at + IO_BATCH).map(decodeKey);
      const missing = await index.consult((keys) => names.filter((name) => keys.valueOf(bucket, name) === null));
      if (missing === null || missing.length === 0) continue;

      const added = await this.correctRows(index, bucket, missing, (keys, rows) =>
        rows.filter(({ key, value }) => value !== null && keys.valueOf(bucket, key) === null),
      );
      if (!added.ok) return added;
      found += added.value;
    }
    return good(found);
  }

  async recheckRow(bucket: string, key: string): Promise<DriveOutcome<boolean>> {
    const { index } = this.options;
    if (index === null) return good(false);
    const row = await index.consult((keys) => keys.valueOf(bucket, key));
    if (row === null) return good(false);

    const repaired = await this.correctRows(index, bucket, [key], (keys, rows) =>
      rows.filter(({ value }) => value !== keys.valueOf(bucket, key)),
    );
    return repaired.ok ? good(repaired.value > 0) : repaired;
  }

  async vanishedFile(key: ObjectPath): Promise<DriveOutcome<string | null>> {
    const { index, lock, read } = this.options;
    const rowOf = async () => (await index?.consult((keys) => keys.valueOf(key.bucket, decodeKey(key.path)))) ?? null;
    if ((await rowOf()) === null) return good(null);

    using _ = await lock(key); // a commit changes the file and the row one after the other
    const state = await read(key);
    if (!state.ok) return state;

    const row = await rowOf();
    const isVanished = !isInDoubt(state.value) && typeof readMeta(state.value.meta) === "string";
    return good(isVanished && row !== null ? fingerprintIn(row) : null);
  }

  async queues(range: QueueRange): Promise<DriveOutcome<readonly QueueSummary[] | null>> {
    return good((await this.options.index?.query((index) => index.queues(range))) ?? null);
  }

  async queueEntries(range: QueueRange): Promise<DriveOutcome<readonly QueueEntry[] | null>> {
    return good((await this.options.index?.query((index) => index.queueEntries(range))) ?? null);
  }

  async checkIndex(): Promise<DriveOutcome<boolean>> {
    return good((await this.options.index?.check()) ?? true);
  }

  private async correctRows(
    index: DriveIndex,
    bucket: string,
    names: readonly string[],
    wrongOf: Parameters<DriveIndex["correctRows"]>[1],
  ): Promise<DriveOutcome<number>> {
    let failed: DriveError | null = null;
    const find = async (): Promise<readonly TableChange[]> => {
      const rows: TableChange[] = [];
      for (let at = 0; at < names.length; at += IO_BATCH) {
        const some = names.slice(at, at + IO_BATCH);
        const read = await Promise.all(some.map((name) => this.readKey(bucket, name)));
        for (const { key, state } of read) {
          if (state.ok) rows.push(indexRow(key, readMeta(state.value.meta), state.value.stamp, index.rowCache));
          else failed = state.error;
        }
      }
      return rows;
    };

    const wrong = await index.correctRows(find, wrongOf);
    return failed === null ? good(wrong ?? 0) : bad(failed);
  }

  private async readKey(bucket: string, name: string): Promise<{ key: ObjectPath; state: DriveOutcome<KeyState> }> {
    const former = formerPath(name);
    if (former !== null) {
      const key = { bucket, path: former };
      const state = await this.options.read(key);
      if (!state.ok || state.value.meta !== null) return { key, state };
    }

    const key = { bucket, path: encodeKey(name) };
    return { key, state: await this.options.read(key) };
  }

  // ---- unreferenced data

  async dataDirectory(key: ObjectPath, name: string): Promise<DriveOutcome<DataDirectory | null>> {
    const path = `${this.files.objectDirectory(key)}/${name}`;
    const { error, modTimeNs } = await stat(this.disk, path, true);
    if (error === Errno.ENOENT || error === Errno.ENOTDIR) return await this.files.absent();
    if (error !== 0) return bad(this.files.error("stat a data directory", error));

    const some = await this.files.readSome(path, PARTS_BYTES);
    if (!some.ok) return some;
    const { entries, hasMore } = some.value;
    const onlyParts = !hasMore && entries.every((entry) => !entry.isDirectory && /^part\.\d{1,5}$/.test(entry.name));
    return good({ changedNs: modTimeNs, onlyParts });
  }

  async discardData(key: ObjectPath, name: string): Promise<DriveOutcome<void>> {
    const state = await this.options.read(key);
    if (!state.ok) return state;

    if (this.options.isHeld(key) || dataDirsIn(state.value).has(name)) {
      const explanation = `${this.files.endpoint}: ${nameOf(key)} is being read, or refers to ${name}`;
      return bad(new DriveError("NotEmpty", explanation));
    }
    return await this.files.discardDirectory(key, name);
  }

  async leftovers(key: ObjectPath, removes: boolean): Promise<DriveOutcome<number | null>> {
    // The lock excludes a rollback in progress: the key has no xl.meta while its parts move back to the upload.
    using _ = removes ? await this.options.lock(key) : null;
    const state = await this.options.read(key);
    if (!state.ok) return state;
    if (state.value.meta !== null || isInDoubt(state.value) || this.options.isHeld(key)) return good(null);

    const directory = this.files.objectDirectory(key);
    const some = await this.files.readSome(directory, OBJECT_ENTRIES_BYTES);
    if (!some.ok) return some.error.code === "NotFound" ? good(0) : some;

    const names = some.value.entries.filter(({ name, isDirectory }) => isDirectory && isUuidText(name));
    if (!removes) return good(names.length);

    for (const { name } of names) {
      const removed = await this.removeShards(key, `${directory}/${name}`);
      if (!removed.ok) return removed;
    }
    return good(names.length);
  }

  /** Unlinks shard files only, and never moves the directory: a key that is named by a UUID looks like one too. */
  private async removeShards(key: ObjectPath, directory: string): Promise<DriveOutcome<void>> {
    const some = await this.files.readSome(directory, OBJECT_ENTRIES_BYTES);
    if (!some.ok) return some.error.code === "NotFound" ? good(undefined) : some;

    const shards = some.value.entries.filter(
      ({ name, isDirectory }) => !isDirectory && /^(?:part|sent)\.\d/.test(name),
    );
    const steps = shards.map(({ name }) => step.unlink(`${directory}/${name}`, Ignore.enoent));
    if (steps.length > 0) steps.push(step.rmdirUp(directory, this.files.baseDirectory(key)));

    for (let at = 0; at < steps.length; at += IO_BATCH) {
      const { error } = await this.disk.run(steps.slice(at, at + IO_BATCH), true);
      if (error !== 0) return bad(this.files.error("remove leftover shards", error));
    }
    return good(undefined);
  }

  /**
   * Removes abandoned staged data, and returns the number of entries. Removes only names that sherd creates in tmp and
   * in the trash: `<op>.<data directory>`, and `<uuid>` for a small file. Other programs' files are left alone.
   */
  async sweepStaging(untouchedSinceNs: bigint): Promise<DriveOutcome<number>> {
    this.options.forgetUnwanted();

    const tmp = `${this.files.root}/${SYSTEM_BUCKET}/tmp`;
    let swept = 0;
    for (const folder of [tmp, `${tmp}/.trash`]) {
      const entries = await this.files.readDirectory(folder);
      if (!entries.ok && entries.error.code !== "NotFound") return entries;

      for (const { name } of entries.ok ? entries.value : []) {
        if (!isOurs(name) || this.options.isWanted(name.split(".")[0] as string)) continue;

        const { error, modTimeNs } = await stat(this.disk, `${folder}/${name}`, true);
        if (error !== 0 || modTimeNs > untouchedSinceNs) continue;

        const failed = await this.discard(`${folder}/${name}`);
        if (failed !== 0) return bad(this.files.error("sweep staged data", failed));
        swept++;
      }
    }
    return good(swept);
  }

  private async discard(path: string): Promise<number> {
    const trash = this.files.trash();
    const { error } = await this.disk.run([
      step.rename(path, trash, Ignore.enoent),
      step.removeTree(trash, Ignore.any),
    ]);
    return error;
  }
}

function isOurs(name: string): boolean {
  const parts = name.split(".");
  return parts.length <= 2 && parts.every(isUuidText);
}
