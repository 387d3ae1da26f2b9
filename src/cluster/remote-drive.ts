/**
 * RemoteDrive: a drive of another node. Its calls are those in the tables of drive-calls.ts, sent over the node's two
 * connections: object data on one, everything else on the other, so that no small call waits behind a large one.
 */
import { bad, good } from "../core/fan-out.ts";
import { FormatError } from "../core/format-error.ts";
import { Semaphore } from "../core/semaphore.ts";
import type { DriveMaintenance } from "../storage/drive/drive.ts";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type Drive,
  type DriveCalls,
  DriveError,
  type DriveNode,
  type DriveOutcome,
  type DriveState,
  type ObjectPath,
  type ShardFile,
  type Frame as ShardFrame,
  type ShardWriter,
  whenBuffersFreed,
} from "../storage/drive/drive.ts";
import {
  type CallName,
  type CallPolicy,
  DRIVE_CALLS,
  forwarding,
  MAINTENANCE_CALLS,
} from "../storage/drive/drive-calls.ts";
import type { WriteProgress } from "../storage/drive/stall-detector.ts";
import type { CallClient, Request } from "./call-client.ts";
import type { Lanes } from "./node-calls.ts";
import { PLAIN_CALLS, type PlainCallName } from "./wire/call-shapes.ts";
import { change, commitResponse, terms } from "./wire/commit-shapes.ts";
import {
  BULK_BYTES_MAX,
  DATA_CALL,
  framesRequest,
  HASH_BYTES,
  RUN_FRAMES_MAX,
  runRequest,
  stagedFile,
  WINDOW_BYTES,
} from "./wire/data-calls.ts";
import type { Frame } from "./wire/frame.ts";
import { objectPath } from "./wire/name-shapes.ts";
import type { Shape } from "./wire/shape.ts";

type Result = Promise<DriveOutcome<unknown>>;
/** Exclusive upper bound of drive numbers. */
const DRIVES_END = 65_536;
const BULKY_FROM_BYTES = 16 * 1024;
const NO_BYTES = { kind: "inline", bytes: new Uint8Array(0) } as const;

export interface RemotePlace {
  readonly id: string;
  readonly endpoint: string;
}

/** A row of PLAIN_CALLS with its types erased, for generic forwarding. */
interface AnyRow {
  readonly number: number;
  readonly args: readonly Shape<unknown>[];
  readonly response: Shape<unknown>;
}

export class RemoteDrive extends forwarding<DriveCalls>(DRIVE_CALLS) implements Drive {
  readonly local = null;
  shardReader: Drive["shardReader"];
  readonly maintenance: DriveMaintenance = new RemoteMaintenance(this);
  private readonly window = new Semaphore(WINDOW_BYTES);
  private lastWriter = 0;

  constructor(
    private readonly place: RemotePlace,
    private lanes: Lanes,
    public node: DriveNode,
    readonly host?: string,
  ) {
    super();
  }

  /** Directs later calls to another process of the drive's node. */
  moveTo(lanes: Lanes, node: DriveNode): void {
    this.lanes = lanes;
    this.node = node;
  }

  get id(): string {
    return this.place.id;
  }
  get endpoint(): string {
    return this.place.endpoint;
  }
  private get number(): number {
    return this.lanes.numberOf(this.place.id);
  }
  /** As last reported by its node. */
  get state(): DriveState {
    return this.lanes.data?.isOpen === true ? (this.lanes.calls?.stateOf(this.number) ?? "faulty") : "faulty";
  }
  get isUnresponsive(): boolean {
    return this.lanes.calls?.isUnresponsive !== false || this.lanes.data?.isUnresponsive !== false;
  }
  get progress(): WriteProgress {
    return this.lanes.calls?.progressOf(this.number) ?? "ok";
  }

  override forward(name: CallName, policy: CallPolicy, a: unknown, b: unknown, c: unknown, d: unknown): Result {
    const { number, args, response } = PLAIN_CALLS[name as PlainCallName] as unknown as AnyRow;
    const given = [a, b, c, d];
    return this.send(this.lanes.calls, {
      number,
      name,
      isTimed: policy === "timed",
      write: (to) => {
        for (let i = 0; i < args.length; i++) (args[i] as Shape<unknown>).write(to, given[i]);
      },
      read: ({ fields }) => response.read(fields),
    });
  }

  /** A large inline shard travels as bulk, so that neither side copies it into fields and out of them. */
  override commit(key: ObjectPath, changed: Change, at: CommitTerms): Promise<DriveOutcome<CommitResponse>> {
    let sent = changed;
    let bulk: Uint8Array | null = null;
    if (changed.kind === "put" && changed.data.kind === "inline" && isBulky(changed.data.bytes)) {
      const { kind, body, versionId, dataDir } = changed;
      sent = { kind, body, versionId, dataDir, data: NO_BYTES };
      bulk = changed.data.bytes;
    }
    return this.send(this.lanes.calls, {
      number: PLAIN_CALLS.commit.number,
      name: "commit",
      isTimed: true,
      bulk,
      write(to) {
        objectPath.write(to, key);
        change.write(to, sent);
        terms.write(to, at);
      },
      read: readCommitResponse,
    });
  }

  // ---- data

  override async stage(op: string, dataDir: string, part: number): Promise<DriveOutcome<ShardWriter>> {
    const id = ++this.lastWriter * DRIVES_END + Math.max(this.number, 0); // unique among all drives of the node
    const lane = this.lanes.data;
    const opened = await this.send(lane, {
      ...done("stage", DATA_CALL.stage),
      write: (to) => {
        to.uint(id);
        stagedFile.write(to, { op, dataDir, part });
      },
    });
    return opened.ok ? good(new RemoteWriter(this, lane, id)) : opened;
  }

  override async stageWhole(op: string, dataDir: string, part: number, bytes: Uint8Array): Promise<DriveOutcome<void>> {
    if (!this.window.tryAcquire(bytes.length)) await this.window.acquire(bytes.length);
    return await this.sendInWindow(this.lanes.data, bytes.length, {
      ...done("stageWhole", DATA_CALL.stageWhole),
      write: (to) => stagedFile.write(to, { op, dataDir, part }),
      bulk: bytes,
    });
  }

  /** The response is written straight to the slots. */
  override async readFrames(file: ShardFile, frames: readonly ShardFrame[]): Promise<DriveOutcome<void>> {
    const total = frames.reduce((sum, { slot }) => sum + slot.length, 0);
    if (!this.window.tryAcquire(total)) await this.window.acquire(total);
    return await this.sendInWindow(
      this.lanes.data,
      total,
      isRun(frames) ? readRun(file, frames) : readEach(file, frames),
    );
  }

  // ---- for RemoteWriter and RemoteMaintenance

  send<T>(lane: CallClient | null, request: Request<T>): Promise<DriveOutcome<T>> {
    const { id, endpoint } = this.place;
    const { number } = this;
    if (lane === null || number < 0) {
      const why = lane === null ? "no connection to its node" : `its node does not have the drive ${id}`;
      return Promise.resolve(bad(new DriveError("Faulty", `${endpoint}: ${request.name}: ${why}`)));
    }
    return lane.call(request, number, endpoint);
  }

  /** The drive's flow-control window, in bytes. `sendInWindow` releases what was acquired. */
  get sendWindow(): Semaphore {
    return this.window;
  }

  async sendInWindow<T>(lane: CallClient | null, bytes: number, request: Request<T>): Promise<DriveOutcome<T>> {
    const outcome = await this.send(lane, request);
    const free = whenBuffersFreed(outcome);
    if (free === undefined) this.window.release(bytes);
    else free.then(() => this.window.release(bytes), broken);
    return outcome;
  }
}

class RemoteMaintenance extends forwarding<DriveMaintenance>(MAINTENANCE_CALLS) {
  constructor(private readonly drive: RemoteDrive) {
    super();
  }
  override forward(name: CallName, policy: CallPolicy, a: unknown, b: unknown, c: unknown, d: unknown): Result {
    return this.drive.forward(name, policy, a, b, c, d);
  }
}

/** A file that is open on the remote node. It lives as long as the connection on which it was opened. */
class RemoteWriter implements ShardWriter {
  /** Appends that are waiting for the window. They must reach the file in order. */
  private waiting = 0;
  private queue: Promise<void> = Promise.resolve();

  constructor(
    private readonly drive: RemoteDrive,
    private readonly lane: CallClient | null,
    private readonly id: number,
  ) {}

  async append(region: Uint8Array, lead: number): Promise<DriveOutcome<void>> {
    const bytes = region.length - lead;
    const hasToWait = this.waiting > 0 || !this.drive.sendWindow.tryAcquire(bytes);
    if (hasToWait) {
      this.waiting++;
      this.queue = this.queue.then(() => this.drive.sendWindow.acquire(bytes));
      await this.queue;
    }
    const appended = this.drive.sendInWindow(this.lane, bytes, {
      ...done("append", DATA_CALL.append),
      write: (to) => to.uint(this.id),
      place: lead,
      bulk: region.subarray(lead),
    });
    if (hasToWait) this.waiting--; // only after it was sent, so that no append overtakes it
    return await appended;
  }

  close(): Promise<DriveOutcome<void>> {
    return this.finish("close");
  }
  async abort(): Promise<void> {
    await this.finish("abort");
  }

  /** Runs after the appends that are waiting for the window. */
  private async finish(name: "close" | "abort"): Promise<DriveOutcome<void>> {
    if (this.waiting > 0) await this.queue;
    return await this.drive.send(this.lane, { ...done(name, DATA_CALL[name]), write: (to) => to.uint(this.id) });
  }
}

/** The common fields of calls whose response is empty. */
function done(
  name: string,
  number: number,
): { readonly name: string; readonly number: number; readonly isTimed: true; readonly read: () => undefined } {
  return { name, number, isTimed: true, read: () => undefined };
}

function isBulky({ length }: Uint8Array): boolean {
  return length > BULKY_FROM_BYTES && length <= BULK_BYTES_MAX;
}

function readCommitResponse({ fields }: Frame): CommitResponse {
  return commitResponse.read(fields);
}

/** True if the frames are consecutive, of one size, and wanted without their hashes. */
function isRun(frames: readonly ShardFrame[]): boolean {
  const [first] = frames;
  if (first === undefined || frames.length > RUN_FRAMES_MAX) return false;
  const { length } = first.slot;
  return frames.every(
    ({ slot, offset, withoutHash }, n) =>
      withoutHash === true && slot.length === length && offset === first.offset + n * (HASH_BYTES + length),
  );
}

function readRun(file: ShardFile, frames: readonly ShardFrame[]): Request<void> {
  const [{ offset, slot }] = frames as readonly [ShardFrame];
  return {
    name: "readFrames",
    number: DATA_CALL.readRun,
    isTimed: true,
    into: frames.map((frame) => frame.slot),
    write: (to) => runRequest.write(to, { file, offset, count: frames.length, shardBytes: slot.length }),
    read: checkScattered,
  };
}

function readEach(file: ShardFile, frames: readonly ShardFrame[]): Request<void> {
  const lengths = frames.map(({ slot, withoutHash }) => slot.length + (withoutHash === true ? HASH_BYTES : 0));
  const offsets = frames.map(({ offset }) => offset);
  return {
    name: "readFrames",
    number: DATA_CALL.readFrames,
    isTimed: true,
    into: frames.flatMap(({ slot, withoutHash }) =>
      withoutHash === true ? [new Uint8Array(HASH_BYTES), slot] : [slot],
    ),
    write: (to) => framesRequest.write(to, { file, lengths, offsets }),
    read: checkScattered,
  };
}

function checkScattered({ isScattered }: Frame): void {
  if (!isScattered) throw new FormatError("the response does not match the requested frames");
}

function broken(error: unknown): never {
  throw error;
}
