/**
 * Turns a corrupt commit log into one that can be replayed (`sherd drive repair`). The intact records are written to
 * new segments in order. The old segments, the checkpoint file and a report are moved to
 * `.minio.sys/sherd/damaged-log-<time>/`. Nothing is deleted, except the space reserve of a full drive.
 *
 * The drive is first flagged for rebuild, so that its missing keys do not count as evidence of absence. The new note
 * names a session without a marker, so the next start compares each key with the directory tree. An interrupted repair
 * can be rerun, because the log counts as corrupt until the new note is durable. Throws RepairError.
 */

import { OperatingError } from "#base/core/errors.ts";
import { LEVELS } from "#base/core/versions.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";
import type { Rng } from "#base/sys/rng.ts";
import { hadConcurrentOwners, MixedLog, TWO_OWNERS } from "../commit/mixed-log.ts";
import type { Stamp } from "../drive/drive.ts";
import { errnoText } from "../drive/errno-text.ts";
import { later } from "../drive/key-memory.ts";
import { DAMAGED_LOG_PREFIX, SYSTEM_BUCKET } from "../drive/paths.ts";
import { DriveSync } from "../files/drive-sync.ts";
import { driveLevelRefusal, readLevel } from "../local/drive-level.ts";
import { type CheckpointNote, type FoundNote, NoteFile } from "../log/checkpoint-note.ts";
import { endMarkPath, isStaleNote, type MarkedEnd, readEndMark } from "../log/end-mark.ts";
import { verifyImageFile } from "../log/log-images.ts";
import { decodeRecord, type LogRecord, paddedLength, RecordWriter, sealRecords, setSalt } from "../log/log-record.ts";
import { readLog } from "../log/log-replay.ts";
import { type LostRecords, readSegment, type Salvage, type SalvagedRecord, salvage } from "../log/log-salvage.ts";
import { type LogSegment, LogSegments, type LogSize } from "../log/log-segments.ts";
import { setLossFlag } from "../log/loss-flag.ts";
import { NEWER_LOG_ADVICE } from "../log/newer-log.ts";
import { reserveDirectory } from "../space/ballast.ts";
import { RebuildFlagError, setRebuildFlag } from "./rebuild-flag.ts";

const NO_SPACE: readonly number[] = [Errno.ENOSPC, Errno.EDQUOT];

export class RepairError extends OperatingError<"CannotRepair"> {}

export interface RepairOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly rng: Rng;
  /** Absolute path of the drive. */
  readonly root: string;
  readonly size: LogSize;
  /** Damage for which the caller has evidence outside the log, such as a key index that is ahead of it. */
  readonly knownDamage?: string;
  /** True: reports only, and changes nothing. */
  readonly dryRun: boolean;
  /** Called after each record that was read or written again. */
  readonly onProgress?: (done: number, total: number) => void;
}

export interface RepairReport {
  readonly drive: string;
  /** The corruption as startup would describe it; null = the log is intact. */
  readonly damage: string | null;
  /** The number of intact records after the checkpoint. */
  readonly kept: number;
  readonly lost: readonly LostRecords[];
  /** Keys with an intact record whose image file is damaged or missing. */
  readonly withoutImage: readonly string[];
  readonly unreadableBytes: number;
  /**
   * Two processes wrote the log concurrently. `lost` then lists corrupt ranges, and its record counts are meaningless.
   */
  readonly isMixed: boolean;
  /** The folder with the old log; null = nothing was changed. */
  readonly movedTo: string | null;
}

/** Repairs the commit log of the drive at `options.root`. An intact log is left unchanged. Throws RepairError. */
export async function repairLog(options: RepairOptions): Promise<RepairReport> {
  const { disk, root, size } = options;
  const format = await disk.run([step.stat(`${root}/${SYSTEM_BUCKET}/format.json`)]);
  if (format.error !== 0) fail(root, "there is no format.json: this is not a formatted drive", format.error);

  const ofLevel = driveLevelRefusal(await readLevel(disk, root), LEVELS);
  if (ofLevel !== null) fail(root, ofLevel, 0);

  const intact = {
    drive: root,
    damage: null,
    kept: 0,
    lost: [],
    withoutImage: [],
    unreadableBytes: 0,
    isMixed: false,
    movedTo: null,
  };

  // The mark must be read first: see `readEndMark`.
  const mark = await readEndMark(disk, root);
  const directory = logDirectory(root);
  const opened = await LogSegments.open(disk, directory, size);
  if (opened.kind === "unreadable" && opened.errno === Errno.ENOENT) return intact;
  if (opened.kind === "unreadable") return fail(root, "the commit log cannot be opened", opened.errno);
  const { segments } = opened;

  try {
    const noteFile = new NoteFile(disk, `${directory}/checkpoint`);
    const found = await noteFile.read();
    if (found.kind === "newer") refuseNewer(root, found.what);
    if (found.kind === "older") fail(root, found.what, 0);

    const mixed = await MixedLog.read(disk, root, segments, noteFile.slots);
    const isMixed = mixed.isMixed || (await hadConcurrentOwners(disk, root, noteFile.slots));
    const damage = isMixed ? TWO_OWNERS : (options.knownDamage ?? (await damageOf(disk, segments, found, mark)));
    if (damage === null) return intact;

    const note = found.kind === "intact" && (isMixed || !isStaleNote(found.note, mark)) ? found.note : null;
    const salvaged = isMixed ? await mixed.salvage() : await salvage(disk, options.rng, segments, note);
    if (salvaged.unknown !== null) refuseNewer(root, salvaged.unknown);

    const driveSync = await DriveSync.open(options);
    const repair = new Repair({ ...options, disk: driveSync.disk }, driveSync, { segments, note, noteFile, damage });
    return await repair.run(salvaged);
  } finally {
    await segments.close();
  }
}

/** Refuses a later release's log with RepairError, because a repair would drop the records that it cannot decode. */
function refuseNewer(root: string, what: string): never {
  fail(root, `${what}. ${NEWER_LOG_ADVICE}`, 0);
}

/** Describes the damage of a log that had a single writer. Returns null if the log is intact. */
async function damageOf(
  disk: Disk,
  segments: LogSegments,
  found: Exclude<FoundNote, { kind: "newer" | "older" }>,
  mark: MarkedEnd | null,
): Promise<string | null> {
  if (found.kind === "absent") return segments.all.length > 0 ? "its checkpoint file is missing" : null;
  if (found.kind === "damaged") return "its checkpoint file cannot be read";
  if (found.kind === "unreadable") return `its checkpoint file cannot be read: ${errnoText(found.errno)}`;
  if (isStaleNote(found.note, mark)) return "its checkpoint file is stale";

  const read = await readLog(disk, segments, { note: found.note, mark }, () => undefined);
  return read.kind === "unreadable" ? `a part of it cannot be read: ${errnoText(read.errno)}` : read.end.damage;
}

interface DamagedLog {
  readonly segments: LogSegments;
  readonly note: CheckpointNote | null;
  readonly noteFile: NoteFile;
  readonly damage: string;
}

class Repair {
  private highestStamp: Stamp;
  /** Image files that intact records name. */
  private readonly named = new Set<string>();
  /** Records whose image file is damaged or missing, with their keys. */
  private readonly unusable = new Map<SalvagedRecord, string>();

  constructor(
    private readonly options: RepairOptions,
    private readonly driveSync: DriveSync,
    private readonly before: DamagedLog,
  ) {
    this.highestStamp = before.note?.floor ?? 0n;
  }

  async run(found: Salvage): Promise<RepairReport> {
    const { root, dryRun } = this.options;
    await this.eachRecord(found, (_, record, place) => this.inspect(record, place));

    const report: RepairReport = {
      drive: root,
      damage: this.before.damage,
      kept: found.kept - this.unusable.size,
      lost: found.lost,
      withoutImage: [...this.unusable.values()],
      unreadableBytes: found.unreadableBytes,
      isMixed: found.isMixed,
      movedTo: null,
    };
    return dryRun ? report : await this.rewrite(found, report);
  }

  private async eachRecord(
    found: Salvage,
    each: (bytes: Uint8Array, record: LogRecord, place: SalvagedRecord) => Promise<void>,
  ): Promise<void> {
    const segments = new Map<LogSegment, Uint8Array>();
    for (const [index, place] of found.records.entries()) {
      const { segment, offset, end, salt } = place;
      // The records of two processes alternate between segments, so all of these stay in memory. Otherwise one segment
      // is enough.
      if (!segments.has(segment) && !found.isMixed) segments.clear();
      const bytes = segments.get(segment) ?? (await readSegment(this.options.disk, segment)).bytes;
      segments.set(segment, bytes);

      const decoded = decodeRecord(bytes, offset, salt);
      if (decoded === null) fail(this.options.root, "the log changed during the repair: is a server running?", 0);
      await each(bytes.subarray(offset, end), decoded.record, place);
      this.options.onProgress?.(index + 1, found.records.length);
    }
  }

  private async inspect(record: LogRecord, place: SalvagedRecord): Promise<void> {
    if ("stamp" in record) this.highestStamp = later(this.highestStamp, record.stamp);
    if (record.type !== "commit") return;

    for (const image of [record.image, record.prev]) {
      if (image?.kind !== "file") continue;
      this.named.add(image.name);
      const error = await verifyImageFile(this.options.disk, `${logDirectory(this.options.root)}/${image.name}`);
      if (error !== 0) this.unusable.set(place, `${record.key.bucket}/${record.key.path}`);
    }
  }

  private async rewrite(found: Salvage, report: RepairReport): Promise<RepairReport> {
    const { root, clock, rng } = this.options;
    const time = new Date(clock.nowMs()).toISOString();
    const movedTo = `${root}/${SYSTEM_BUCKET}/sherd/${DAMAGED_LOG_PREFIX}${time.replaceAll(/[:.]/g, "-")}`;
    const done = { ...report, movedTo };

    await this.flagForRebuild();
    await this.refuseStarts(found);

    const text = new TextEncoder().encode(`${JSON.stringify({ time, ...done }, null, 2)}\n`);
    await this.runOrFail("write the report", [
      step.mkdirPath(movedTo, root),
      step.writeFile(`${movedTo}/report.json`, text),
      setLossFlag(root),
    ]);
    await this.sync();

    const first = await this.writeSegments(found);
    await this.moveAside(movedTo);

    // The key index and the end mark may have seen more or fewer changes than the log now has.
    await this.runOrFail("remove the marks of the key index and of the log's end", [
      step.unlink(`${root}/${SYSTEM_BUCKET}/tmp/sherd-index`, Ignore.any),
      step.unlink(endMarkPath(root), Ignore.enoent),
    ]);
    await this.sync();

    const noted = await this.before.noteFile.writeTwice({
      sequence: found.highest,
      floor: later(this.highestStamp, clock.nowNs()), // lost records may have promised any stamp up to now
      isClean: false,
      session: rng.uuid(),
      segment: first,
      offset: 0,
      salt: found.salt,
    });
    if (noted !== 0) fail(root, "the checkpoint file cannot be written", noted);
    await this.sync();
    return done;
  }

  private async flagForRebuild(): Promise<void> {
    const { disk, root } = this.options;
    try {
      await setRebuildFlag(disk, root);
    } catch (error) {
      if (!(error instanceof RebuildFlagError)) throw error;
      fail(root, "mark the drive for a rebuild", Number(error.detail["error"]));
    }
  }

  /**
   * Makes a mixed log with a clean checkpoint count as damaged, by giving the two slots different sessions.
   *
   * Crash: (1) the repair is interrupted; (2) a server starts, and finds the clean checkpoint. Without this step, the
   * server would treat the log as empty, and overwrite the salvaged records.
   */
  private async refuseStarts({ isMixed }: Salvage): Promise<void> {
    const { disk, root, rng } = this.options;
    const { note, noteFile } = this.before;
    if (!isMixed || note?.isClean !== true || (await hadConcurrentOwners(disk, root, noteFile.slots))) return;

    const noted = await noteFile.write({ ...note, session: rng.uuid() });
    if (noted !== 0) fail(root, "the checkpoint file cannot be written", noted);
  }

  /**
   * Writes the intact records to new segments with new, gapless sequences, each as its own batch. Returns the index of
   * the first segment.
   */
  private async writeSegments(found: Salvage): Promise<number> {
    const { root, size } = this.options;
    const first = Math.max(-1, ...this.before.segments.all.map((segment) => segment.index)) + 1;
    const places = new Map(found.records.map(({ sequence }, i) => [sequence, found.highest + 1 + i]));

    let next = found.highest + 1;
    let bytes = new Uint8Array(new ArrayBuffer(size.segmentBytes));
    let fill = 0;
    let index = first;

    const write = async (): Promise<void> => {
      // Create the segment by a rename. Crash: (1) a part of the segment is written; (2) the repair is interrupted, and
      // run again. Without the rename, the partial segment would hide records that the old segments still have.
      const aside = partialSegment(root);
      const path = `${logDirectory(root)}/segment-${index}`;
      await this.runOrFail("write a segment", [step.writeFile(aside, bytes, { sync: true }), step.rename(aside, path)]);

      index++;
      bytes = new Uint8Array(new ArrayBuffer(size.segmentBytes));
      fill = 0;
    };

    const put = async (raw: Uint8Array): Promise<void> => {
      if (fill + raw.length > bytes.length) await write();
      bytes.set(raw, fill);
      const record = bytes.subarray(fill, fill + raw.length);
      setSalt(record, found.salt);
      sealRecords(record, next);
      next++;
      // The last record of a truncated segment may lack its padding, but the next record must still be aligned.
      fill += paddedLength(raw.length);
    };

    // Write at least one record. Crash: (1) the old segments are moved aside; (2) the repair is interrupted before the
    // new checkpoint. Without a record in the new segment, the next start could mistake the log for intact.
    if (found.records.length === 0) await put(settleRecord([], found.salt));
    await this.eachRecord(found, async (raw, record, place) => {
      if (record.type === "settle") {
        const sequences = record.sequences.flatMap((sequence) => places.get(sequence) ?? []);
        await put(settleRecord(sequences, found.salt));
      } else {
        await put(this.unusable.has(place) ? settleRecord([], found.salt) : raw);
      }
    });

    await write();
    await this.sync();
    return first;
  }

  /** Moves the old segments and unnamed images aside, and copies the note. */
  private async moveAside(movedTo: string): Promise<void> {
    const { disk, root } = this.options;
    const directory = logDirectory(root);

    const note = new Uint8Array(new ArrayBuffer(16 * 1024));
    const read = await disk.run([step.readFile(`${directory}/checkpoint`, note)]);
    if (read.error === 0) {
      await this.runOrFail("copy the checkpoint file", [
        step.writeFile(`${movedTo}/checkpoint`, note.subarray(0, read.results[0]), { sync: true }),
      ]);
    }

    const names = this.before.segments.all.map(({ index }) => `segment-${index}`);
    for (const image of await this.images()) {
      if (!this.named.has(image)) names.push(image);
    }
    for (const name of names) {
      await this.runOrFail(`move ${name}`, [step.rename(`${directory}/${name}`, `${movedTo}/${name}`)]);
    }
    await this.sync();
  }

  private async images(): Promise<string[]> {
    const { disk, root } = this.options;
    const { error, names } = await readdir(disk, logDirectory(root), 1024 * 1024);
    if (error !== 0) fail(root, "list the commit log", error);

    return names.filter((name) => /^image-[0-9a-f-]+$/.test(name));
  }

  private async sync(): Promise<void> {
    const error = await this.driveSync.run();
    if (error !== 0) fail(this.options.root, "sync", error);
  }

  /** Runs disk steps, and throws RepairError on failure. The steps must be safe to repeat after ENOSPC. */
  private async runOrFail(what: string, steps: Parameters<Disk["run"]>[0]): Promise<void> {
    const { disk, root } = this.options;
    let { error } = await disk.run(steps);

    // The drive rejects deletes until it is repaired, so only its reserve can make room.
    if (NO_SPACE.includes(error)) {
      ({ error } = await disk.run([step.removeTree(reserveDirectory(root), Ignore.any), ...steps]));
    }
    if (error === 0) return;

    // A partial segment would take the space that the next start needs.
    await disk.run([step.unlink(partialSegment(root), Ignore.any)]);
    fail(root, what, error);
  }
}

function settleRecord(sequences: readonly number[], salt: number): Uint8Array {
  const bytes = new Uint8Array(new ArrayBuffer(paddedLength(64 + 8 * sequences.length)));
  const { padded } = new RecordWriter(bytes, salt).write({ type: "settle", sequences }, 0);
  return bytes.subarray(0, padded);
}

function logDirectory(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/log`;
}

function partialSegment(root: string): string {
  return `${logDirectory(root)}/repaired`;
}

function fail(root: string, what: string, errno: number): never {
  const why = errno === 0 ? "" : `: ${errnoText(errno)}`;
  const advice = NO_SPACE.includes(errno)
    ? `. Free as much space as ${logDirectory(root)} takes, without deleting the drive's files. Then run: sherd drive repair ${root}`
    : "";
  throw new RepairError("CannotRepair", `${root} is not repaired: ${what}${why}${advice}`, { root, errno });
}
