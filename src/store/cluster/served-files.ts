/**
 * ServedFiles: the object data that a peer writes to and reads from this node's drives. When the connection ends,
 * unfinished files are removed. Finished ones stay, because their commit may arrive over another connection.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import {
  type Drive,
  DriveError,
  type DriveOutcome,
  type ShardWriter,
  whenBuffersFreed,
} from "#store/storage/drive/drive.ts";
import type { ServedCall } from "./served-call.ts";
import { BULK_BYTES_MAX, DATA_CALL, framesRequest, HASH_BYTES, stagedFile } from "./wire/data-calls.ts";
import type { Frame } from "./wire/frame.ts";

/** More than a node's connections can write: a refusal takes the drive offline for all of that node's clients. */
const WRITERS_MAX = 16 * 65_536;
const NUMBERS: ReadonlySet<number> = new Set(Object.values(DATA_CALL));

interface ServedWriter {
  readonly drive: Drive;
  readonly op: string;
  /** Null while it is being opened. */
  file: ShardWriter | null;
}

function discard({ drive, op }: ServedWriter, file: ShardWriter, failed: (error: unknown) => void): void {
  file
    .abort()
    .then(() => drive.unstage(op))
    .catch(failed);
}

export class ServedFiles {
  private readonly writers = new Map<number, ServedWriter>();
  private isOver = false;

  /** Creates the file service of one connection. `failed` gets the errors that no call waits for. */
  constructor(
    private readonly spareBuffers: SpareBuffers,
    private readonly failed: (error: unknown) => void,
  ) {}

  has(number: number): boolean {
    return NUMBERS.has(number);
  }

  /** Serves a data call. `begin` is called once the call is fully decoded, before anything changes. */
  serve(drive: Drive, frame: Frame, call: ServedCall, begin: () => void): void {
    const { number } = frame;
    const isAsCalled = number === DATA_CALL.stageWhole || (number === DATA_CALL.write) === (frame.region !== null);
    if (!isAsCalled) throw new FormatError(`call ${number} has a missing or unexpected payload`);

    if (number === DATA_CALL.readFrames) this.readFrames(drive, frame, call, begin);
    else if (number === DATA_CALL.stageWhole) this.stageWhole(drive, frame, call, begin);
    else if (number === DATA_CALL.stage) this.stage(drive, frame, call, begin);
    else this.use(frame, call, begin);
  }

  /** Discards the files that are still being written, after the connection has ended. */
  end(): void {
    this.isOver = true;
    for (const writer of this.writers.values()) if (writer.file !== null) discard(writer, writer.file, this.failed);
    this.writers.clear();
  }

  // ---- writing

  private stage(drive: Drive, { fields }: Frame, call: ServedCall, begin: () => void): void {
    const id = fields.uint();
    const { op, dataDir, part } = stagedFile.read(fields);
    if (this.writers.has(id)) throw new FormatError(`writer ${id} already exists`);
    begin();

    if (this.writers.size >= WRITERS_MAX) {
      const why = `${drive.endpoint}: ${WRITERS_MAX} files are already open for writing`;
      call.onResponded(bad(new DriveError("Faulty", why)));
      return;
    }

    const writer: ServedWriter = { drive, op, file: null };
    this.writers.set(id, writer);
    const opened = drive.stage(op, dataDir, part).then((outcome): DriveOutcome<void> => {
      if (!outcome.ok) this.writers.delete(id);
      else if (this.isOver) discard(writer, outcome.value, this.failed);
      else writer.file = outcome.value;
      return outcome.ok ? good(undefined) : outcome;
    });
    call.follow(opened);
  }

  private use(frame: Frame, call: ServedCall, begin: () => void): void {
    const id = frame.fields.uint();
    const writer = this.writers.get(id);
    if (writer === undefined || writer.file === null) throw new FormatError(`unknown writer ${id}`);

    const { file } = writer;
    if (frame.number === DATA_CALL.write) {
      this.write(file, frame, call, begin);
      return;
    }

    begin();
    this.writers.delete(id);
    call.follow(frame.number === DATA_CALL.close ? file.close() : file.abort().then(() => good(undefined)));
  }

  private write(file: ShardWriter, frame: Frame, call: ServedCall, begin: () => void): void {
    const region = frame.region as Uint8Array;
    const offset = frame.fields.uint();
    if (frame.place !== 0 || offset % PAGE_BYTES !== 0) throw new FormatError("a write that does not begin at a page");
    begin();

    const written = file.write(region, offset).then((outcome) => {
      this.giveWhenFree(region, outcome);
      return outcome;
    });
    call.follow(written);
  }

  private stageWhole(drive: Drive, { fields, region }: Frame, call: ServedCall, begin: () => void): void {
    const { op, dataDir, part } = stagedFile.read(fields);
    const bytes = region ?? new Uint8Array(0);
    begin();

    const staged = drive.stageWhole(op, dataDir, part, bytes).then((outcome) => {
      this.giveWhenFree(bytes, outcome);
      return outcome;
    });
    call.follow(staged);
  }

  // ---- reading

  private readFrames(drive: Drive, { fields }: Frame, call: ServedCall, begin: () => void): void {
    const { file, lengths, offsets } = framesRequest.read(fields);
    const total = lengths.reduce((sum, length) => sum + length, 0);
    const isValid = lengths.length === offsets.length && lengths.every((length) => length > HASH_BYTES);
    if (!isValid || total === 0 || total > BULK_BYTES_MAX) throw new FormatError("invalid frame lengths or offsets");

    call.heldBytes += total;
    begin();

    const region = this.spareBuffers.take(total);
    let end = 0;
    const frames = lengths.map((length, i) => {
      end += length;
      return { slot: region.subarray(end - length, end), offset: offsets[i] as number };
    });
    this.respondWith(region, drive.readFrames(file, frames), call);
  }

  private respondWith(region: Uint8Array, reading: Promise<DriveOutcome<void>>, call: ServedCall): void {
    reading.then((outcome) => {
      if (outcome.ok && call.completeWithBulk(region)) return;
      this.giveWhenFree(region, outcome);
      if (!outcome.ok) call.onResponded(outcome);
    }, call.failed);
  }

  /** Recycles a region once the drive has let go of it. A hung drive may still read or write the region. */
  private giveWhenFree(region: Uint8Array, outcome: DriveOutcome<unknown>): void {
    const free = whenBuffersFreed(outcome);
    if (free === undefined) this.spareBuffers.give(region);
    else free.then(() => this.spareBuffers.give(region), this.failed);
  }
}
