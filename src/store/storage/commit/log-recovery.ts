/**
 * LogRecovery: restores a drive's state from the records after the checkpoint, in two phases.
 *
 * 1. `replayRecord` rebuilds the overlay and the key memory, and lists the moves of data directories that each record
 *    implies. A commit without a settle or a rollback is in doubt again, and the erasure set resolves the commit later.
 * 2. `finish` repeats those moves in order, because the crash may have prevented or undone any move.
 *
 * If another program, such as MinIO, may have used the drive since the crash, `finish` first compares each key with the
 * directory tree. The newer state wins, with a warning.
 */
import { assert } from "#base/core/assert.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { DriveError, type NewDirectory, nameOf, type ObjectPath, UNKNOWN_BASIS } from "../drive/drive.ts";
import type { KeyMemory } from "../drive/key-memory.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { DriveSync } from "../files/drive-sync.ts";
import type { LogImages } from "../log/log-images.ts";
import type { CommitRecord, StoredImage, StoredPrev } from "../log/log-record.ts";
import type { FoundRecord } from "../log/log-replay.ts";
import type { Doubt, Image, Overlay, OverlayEntry } from "../log/overlay.ts";
import { isReadable, readMeta, stampOf } from "../xl-meta/xl-meta.ts";
import { cleanUpAfterRollBack, cleanUpAfterSettle } from "./commit-cleanup.ts";
import { pastAfterRollBack, type RollBackRequest } from "./commit-rules.ts";
import type { CommitSink } from "./commit-sink.ts";
import { unplacedDataError } from "./key-reads.ts";

const READS_AT_ONCE = 64;
/** Errors of a move that leave nothing to redo: the bucket is gone, or the target exists. */
const SUPERSEDED: readonly number[] = [Errno.ENOENT, Errno.EEXIST, Errno.ENOTEMPTY];
const ABSENT = 0n;
/** Placeholder for a state that is only in the directory tree or in a file of its own, and so has no fingerprint. */
const UNLOGGED = 2n;

interface MoveIn {
  readonly kind: "moveIn";
  readonly key: ObjectPath;
  readonly dirs: readonly NewDirectory[];
  readonly replaces: boolean;
}

type Move =
  | MoveIn
  | {
      readonly kind: "settle" | "rollBack";
      readonly key: ObjectPath;
      readonly doubt: Pick<Doubt, "newDirs" | "oldDirs">;
    };

export interface RecoveryParts {
  readonly files: DriveFiles;
  readonly driveSync: DriveSync;
  readonly overlay: Overlay;
  readonly memory: KeyMemory;
  readonly images: LogImages;
  readonly changes: CommitSink | null;
  readonly warn: (message: string) => void;
  /** Another program may have changed the directory tree since the checkpoint. */
  readonly mayTreeHaveChanged: boolean;
  /** The log and the directory tree were copied at different moments. It implies `mayTreeHaveChanged`. */
  readonly isCopy: boolean;
}

export class LogRecovery {
  /** The errno for each entry in doubt whose data are still staged, because the key's folder refuses them. */
  readonly unplaced = new Map<OverlayEntry, number>();
  private moves: Move[] = [];
  /** Entries in doubt, by the sequence of their record. */
  private readonly doubtful = new Map<number, { readonly name: string; readonly prev: StoredPrev | null }>();
  /**
   * For each key, the fingerprints of every state that the log knows. Filled only if the directory tree must be
   * checked.
   */
  private readonly known = new Map<string, Set<bigint>>();

  constructor(private readonly parts: RecoveryParts) {}

  /** Processes the next record. A returned promise must be awaited before the following record. */
  replayRecord(found: FoundRecord): Promise<void> | void {
    const { overlay, memory, changes } = this.parts;
    const { record } = found;
    switch (record.type) {
      case "commit":
        return this.commit(found, record);
      case "settle":
        for (const sequence of record.sequences) this.settle(sequence);
        return;
      case "fence":
        memory.fence(nameOf(record.key), record.stamp);
        return;
      case "promise":
        memory.promise(nameOf(record.key), record.stamp);
        return;
      case "rollBack":
        return this.rollBack(found, nameOf(record.key), record);
      case "remove": {
        const entry = overlay.get(nameOf(record.key));
        overlay.set(removalEntry(record.key, found, entry), true);
        return;
      }
      case "dropBucket":
        for (const entry of overlay.inBucket(record.bucket)) overlay.drop(entry);
        if (changes !== null && found.sequence > changes.after) changes.dropped(found.sequence, record.bucket);
    }
  }

  private commit(found: FoundRecord, record: CommitRecord): Promise<void> | void {
    const { overlay, memory, images } = this.parts;
    const name = nameOf(record.key);
    const old = overlay.get(name);

    // A record with the same stamp is the same operation, relocated to a later segment.
    if (old !== undefined && old.doubt !== null && old.stamp !== record.stamp) this.markSettled(old, old.doubt);

    const { image: prev, needed } = images.ofPrev(record, found, found.images.prev, old);
    const doubt: Doubt = {
      sequence: found.sequence,
      // In a repaired log the previous state may be older than the one that the record referred to.
      prev: { image: prev, stamp: needed === undefined ? record.prevStamp : (old?.stamp ?? record.prevStamp) },
      newDirs: record.newDirs,
      oldDirs: record.oldDirs,
      replaces: record.heals,
      mayRemove: true,
      fastQuorum: record.fastQuorum,
      basis: record.basis,
    };

    const { sequence, segment, offset } = found;
    const entry: OverlayEntry = {
      name,
      key: record.key,
      stamp: record.stamp,
      image: images.of(record.image, found, found.images.image),
      location: needed ?? { sequence, segment, offset },
      doubt: record.heals ? null : doubt,
      isNew: false, // a part of the key may be in the directory tree
      arriving: null,
    };

    overlay.set(entry, needed === undefined);
    memory.accept(name, record.stamp, record.basis === UNKNOWN_BASIS);
    if (!record.heals) this.doubtful.set(found.sequence, { name, prev: record.prev });

    if (record.newDirs.length > 0) {
      this.moves.push({ kind: "moveIn", key: record.key, dirs: record.newDirs, replaces: record.heals });
    }
    if (record.heals && record.oldDirs.length > 0) this.moves.push({ kind: "settle", key: record.key, doubt });

    if (this.parts.mayTreeHaveChanged) this.addFingerprints(name, record, old !== undefined);
    return this.notifySink(found.sequence, record.key, record.image, record.stamp);
  }

  private notifySink(
    sequence: number,
    key: ObjectPath,
    image: StoredImage | null,
    stamp: bigint,
  ): Promise<void> | void {
    const { changes, files, images } = this.parts;
    if (changes === null || sequence <= changes.after) return;
    if (image?.kind !== "file") {
      changes.changed(sequence, key, readMeta(image?.kind === "bytes" ? image.bytes.slice() : null), stamp);
      return;
    }

    return files.readSmall(images.pathOf(image.name)).then((meta) => {
      const found = meta.ok && meta.value !== null ? readMeta(meta.value) : "unreadable";
      changes.changed(sequence, key, found, stamp);
    });
  }

  private async notifySinkOfImage(
    sequence: number,
    key: ObjectPath,
    image: Image | null,
    stamp: bigint,
  ): Promise<void> {
    const { changes, images } = this.parts;
    if (changes === null || sequence <= changes.after) return;
    const meta = await images.read(image);
    changes.changed(sequence, key, meta.ok ? readMeta(meta.value) : "unreadable", stamp);
  }

  private settle(sequence: number): void {
    const doubtful = this.doubtful.get(sequence);
    const entry = doubtful === undefined ? undefined : this.parts.overlay.get(doubtful.name);
    if (entry !== undefined && entry.doubt !== null && entry.doubt.sequence === sequence) {
      this.markSettled(entry, entry.doubt);
    }
  }

  private markSettled(entry: OverlayEntry, doubt: Doubt): void {
    this.doubtful.delete(doubt.sequence);
    this.parts.overlay.settle(entry);
    if (doubt.newDirs.some((dir) => dir.keepParts !== null) || doubt.oldDirs.length > 0) {
      this.moves.push({ kind: "settle", key: entry.key, doubt });
    }
  }

  private rollBack(found: FoundRecord, name: string, request: RollBackRequest): Promise<void> | void {
    const { overlay, memory } = this.parts;
    const { expect } = request;
    const entry = overlay.get(name);
    if (entry === undefined || entry.doubt === null || entry.stamp !== expect) {
      memory.promise(name, expect);
      return;
    }

    const { prev, newDirs, sequence } = entry.doubt;
    const stored = this.doubtful.get(sequence)?.prev ?? null;
    this.doubtful.delete(sequence);

    overlay.set({ ...entry, stamp: prev.stamp, image: prev.image, doubt: null }, false);
    memory.rollBack(name, expect, prev.stamp, pastAfterRollBack(request, entry.doubt));
    if (newDirs.length > 0) this.moves.push({ kind: "rollBack", key: entry.key, doubt: entry.doubt });

    return stored?.kind === "before"
      ? this.notifySinkOfImage(found.sequence, entry.key, prev.image, prev.stamp)
      : this.notifySink(found.sequence, entry.key, stored, prev.stamp);
  }

  private addFingerprints(name: string, { image, prev }: CommitRecord, isLogged: boolean): void {
    const known = this.known.get(name) ?? new Set<bigint>();
    this.known.set(name, known);

    for (const state of [image, prev]) {
      if (state === null) known.add(ABSENT);
      else if (state.kind === "bytes") known.add(fingerprint(state.bytes));
      else if (state.kind === "file" || !isLogged) known.add(UNLOGGED);
    }
  }

  /**
   * Completes the recovery after the last record: resolves conflicts with the directory tree, and repeats the moves
   * unless the drive is read-only. Returns an error if committed data cannot be moved into place, or else null.
   */
  async finish(isReadOnly: boolean): Promise<DriveError | null> {
    if (this.parts.isCopy) await this.dropWithoutData();
    await this.dropApplied();

    const entries = this.parts.mayTreeHaveChanged ? this.parts.overlay.all() : [];
    for (let at = 0; at < entries.length; at += READS_AT_ONCE) {
      await Promise.all(entries.slice(at, at + READS_AT_ONCE).map((entry) => this.reconcileWithTree(entry)));
    }

    return isReadOnly ? null : await this.redoMoves();
  }

  /**
   * Drops the in-doubt entries whose change is already in the directory tree.
   *
   * Crash: (1) a change is settled and applied; (2) a checkpoint releases the record of the key's previous state; (3) a
   * crash loses the settle; (4) the replay takes the previous state from the directory tree, which has the new state.
   * Without this step, the change would seem to change nothing, so no drive could confirm the change, and a rollback
   * would remove the data.
   *
   * The key memory forgets the key, as after a later checkpoint, because in a repaired log an equal file does not prove
   * that the change was settled.
   */
  private async dropApplied(): Promise<void> {
    const { files, driveSync, overlay, memory, images } = this.parts;
    for (const entry of [...overlay.doubts()]) {
      if (entry.doubt?.prev.image?.kind !== "tree") continue;

      const inTree = await images.read(entry.doubt.prev.image);
      const logged = await images.read(entry.image);
      if (!inTree.ok || !logged.ok || fingerprint(inTree.value) !== fingerprint(logged.value)) continue;

      // A process that was killed may have left the file in the page cache.
      await driveSync.includeKey(files.objectDirectory(entry.key));
      this.markSettled(entry, entry.doubt);
      overlay.drop(entry);
      memory.forget(entry.name);
    }
  }

  /**
   * Drops the entries of a copied drive whose data were not copied. Such keys keep the state in the directory tree.
   *
   * Race: (1) a backup copies a bucket; (2) a client overwrites a key; (3) the backup copies the log. Without this
   * step, the key would refer to missing data, and the record's cleanup would remove the older data that the backup
   * has.
   */
  private async dropWithoutData(): Promise<void> {
    const { files, overlay, images } = this.parts;
    const isAbsent = async (path: string): Promise<boolean> =>
      (await files.disk.run([step.stat(path)], true)).error === Errno.ENOENT;
    const dropped = new Set<string>();

    for (const move of this.moves) {
      const entry = overlay.get(nameOf(move.key));
      if (move.kind !== "moveIn" || entry === undefined) continue;

      const image = await images.read(entry.image);
      const meta = image.ok ? readMeta(image.value) : "unreadable";
      const named = typeof meta === "string" ? [] : [...meta.dataDirs()];

      for (const { name, from } of move.dirs.filter((dir) => named.includes(dir.name))) {
        const isPlaced = !(await isAbsent(`${files.objectDirectory(move.key)}/${name}`));
        if (isPlaced || !(await isAbsent(`${files.root}/${from}`))) continue;
        overlay.drop(entry);
        dropped.add(entry.name);
      }
    }
    this.moves = this.moves.filter(({ key }) => !dropped.has(nameOf(key)));
  }

  /** Repeats the moves and cleanups of data directories in log order. The result is the same as for `finish`. */
  private async redoMoves(): Promise<DriveError | null> {
    const { files, driveSync, warn } = this.parts;
    const staged = await files.readDirectory(`${files.root}/${SYSTEM_BUCKET}/tmp`);
    // The listing saves one stat for each record. If the listing fails, every directory is checked individually.
    const stagedNames = staged.ok ? new Set(staged.value.map((entry) => entry.name)) : null;
    const lastMoveIn = this.lastMovesIn();
    const rolledBack = new Set(this.moves.flatMap((move) => (move.kind === "rollBack" ? move.doubt.newDirs : [])));

    for (const [at, move] of this.moves.entries()) {
      // Skip a move if a later record moves in a directory of the same name. The earlier move was made durable before
      // that record. Crash: (1) a commit is rolled back; (2) a retry, a roll-forward or a heal reuses the directory's
      // name; (3) the process dies. Without this check, repeating the rollback would remove the new data.
      const isDue = (name: string): boolean => (lastMoveIn.get(`${nameOf(move.key)}/${name}`) ?? -1) <= at;

      if (move.kind === "moveIn") {
        // A move that a killed process has made must be durable too, before tmp is cleared.
        driveSync.includeRenameInto(files.objectDirectory(move.key));

        for (const dir of move.dirs.filter(({ name }) => isDue(name))) {
          if (dir.keepParts === null && stagedNames?.has(stagedName(dir.from)) === false) continue;
          const { error } = await files.disk.run([step.stat(`${files.root}/${dir.from}`)], true);
          if (error === Errno.ENOENT) continue; // it has been moved already

          const moveErrno = error === 0 ? await files.moveDirectories(move.key, [dir], move.replaces) : error;
          const failed = moveErrno === 0 || rolledBack.has(dir) ? null : this.leaveUnplaced(move, dir, moveErrno);
          if (failed !== null) return failed;
        }
        continue;
      }

      const { doubt } = move;
      const needed = this.parts.mayTreeHaveChanged ? await this.dataDirsOf(move.key) : [];
      const newDirs = doubt.newDirs.filter(({ name }) => isDue(name));
      const oldDirs = doubt.oldDirs.filter((name) => isDue(name) && !needed.includes(name));
      const done = await (move.kind === "settle"
        ? cleanUpAfterSettle(files, move.key, { newDirs, oldDirs })
        : cleanUpAfterRollBack(files, move.key, { newDirs: newDirs.filter(({ name }) => !needed.includes(name)) }));
      // A failed cleanup only wastes space, so the drive opens anyway.
      if (!done.ok && done.error.code !== "NotFound")
        warn(`${done.error.message}: unused data of ${nameOf(move.key)} stay`);
    }
    return null;
  }

  /**
   * The data directories that a key refers to after the replay. A repaired log may lack the rollback or the retry of a
   * commit, and the cleanup of that commit would then remove the shards of a version that still exists.
   */
  private async dataDirsOf(key: ObjectPath): Promise<readonly string[]> {
    const { overlay, images } = this.parts;
    const entry = overlay.get(nameOf(key));
    const image = await images.read(entry === undefined ? { kind: "tree", key } : entry.image);

    const meta = image.ok ? readMeta(image.value) : "unreadable";
    return typeof meta === "string" ? [] : [...meta.dataDirs()];
  }

  /** Handles data that cannot be moved into place. Returns an error if the drive must not open, or else null. */
  private leaveUnplaced({ key, replaces }: MoveIn, dir: NewDirectory, errno: number): DriveError | null {
    const { files, overlay, warn } = this.parts;
    const entry = overlay.get(nameOf(key));

    // Keep the commit in doubt, and fail requests for the key until the data can be moved. Crash: (1) the data are
    // moved, and the commit is acknowledged; (2) a power failure undoes the move; (3) the repeated move fails. A
    // rollback here would discard this drive's part of an acknowledged write.
    if (entry?.doubt?.newDirs.includes(dir) === true && !SUPERSEDED.includes(errno)) {
      const { message, detail } = unplacedDataError(files, key, errno);
      entry.arriving = Promise.resolve(new DriveError("Denied", message, detail)); // "Io" would take the drive offline
      this.unplaced.set(entry, errno);
      warn(`${message}: the key is retried, and others are not affected`);
      return null;
    }
    if (SUPERSEDED.includes(errno) || errno === Errno.ENOTDIR) return null;

    // A heal's data can be reconstructed from the other drives again.
    const failure = files.error(`move data of ${nameOf(key)}`, errno);
    if (replaces) warn(`${failure.message}: the key is healed later`);
    return replaces ? null : failure;
  }

  /** Key and data directory -> index of the last move that renames it into place. */
  private lastMovesIn(): ReadonlyMap<string, number> {
    const last = new Map<string, number>();
    for (const [at, move] of this.moves.entries()) {
      if (move.kind !== "moveIn") continue;
      for (const dir of move.dirs) last.set(`${nameOf(move.key)}/${dir.name}`, at);
    }
    return last;
  }

  /** Drops the entry if another program has written a newer state of the key. Warns about every conflict. */
  private async reconcileWithTree(entry: OverlayEntry): Promise<void> {
    const { files, overlay, warn } = this.parts;
    const tree = await files.readMeta(entry.key);
    if (!tree.ok) return;

    const known = this.known.get(entry.name);
    if (known === undefined || known.has(fingerprint(tree.value))) return;
    if (known.has(UNLOGGED) && tree.value !== null && isReadable(tree.value) && stampOf(tree.value) <= entry.stamp) {
      return;
    }

    const where = `${files.endpoint}: ${entry.name} was changed by another program since sherd stopped`;
    const image = await this.parts.images.read(entry.image);
    const own = image.ok && image.value !== null ? stampOf(image.value) : entry.stamp;

    // A file that cannot be decoded has no time. It may be a torn write from applying the log.
    if (tree.value === null || !isReadable(tree.value) || stampOf(tree.value) <= own) {
      warn(`${where}: the version that sherd acknowledged is newer and overwrites it`);
      return;
    }

    warn(`${where}: it is newer than the version that sherd acknowledged and is kept`);
    overlay.drop(entry);
  }
}

function removalEntry(key: ObjectPath, found: FoundRecord, old: OverlayEntry | undefined): OverlayEntry {
  const { sequence, segment, offset } = found;
  return {
    name: nameOf(key),
    key,
    stamp: old?.stamp ?? 0n,
    image: null,
    location: { sequence, segment, offset },
    doubt: null,
    isNew: false,
    arriving: null,
  };
}

/** The name of a staged directory in `.minio.sys/tmp`. */
function stagedName(from: string): string {
  const parts = from.split("/");
  assert(parts.length >= 3, "a staged directory");
  return parts[2] as string;
}

function fingerprint(meta: Uint8Array | null): bigint {
  return meta === null ? ABSENT : (Bun.hash.xxHash64(meta) as bigint) | 1n;
}
