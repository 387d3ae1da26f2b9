/**
 * RemoteDrive: a drive of another node. Its calls are those in the tables of drive-calls.ts, sent over the node's two
 * connections: object data on one, everything else on the other, so that no small call waits behind a large one. Large
 * writes go over links where they can (flows/link-writer.ts).
 */
import { crash } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import type { DriveMaintenance } from "#store/storage/drive/drive.ts";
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
  type ShardFrame,
  type ShardWriter,
  whenBuffersFreed,
} from "#store/storage/drive/drive.ts";
import {
  type CallName,
  type CallPolicy,
  DRIVE_CALLS,
  forwarding,
  MAINTENANCE_CALLS,
} from "#store/storage/drive/drive-calls.ts";
import type { ShardAccess } from "#store/storage/drive/shard-access.ts";
import type { WriteProgress } from "#store/storage/drive/stall-detector.ts";
import type { CallClient, CallRequest } from "./call-client.ts";
import { LINK_WRITES_MAX, LinkWriter } from "./flows/link-writer.ts";
import type { PeerLanes } from "./node-calls.ts";
import { PLAIN_CALLS, type PlainCallName } from "./wire/call-shapes.ts";
import { change, commitResponse, terms } from "./wire/commit-shapes.ts";
import {
  BULK_BYTES_MAX,
  DATA_CALL,
  framesRequest,
  HASH_BYTES,
  type StagedFile,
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

export interface RemoteDriveName {
  readonly id: string;
  readonly endpoint: string;
}

/** A row of PLAIN_CALLS with its types erased, for generic forwarding. */
interface AnyRow {
  readonly number: number;
  readonly since?: number;
  readonly args: readonly Shape<unknown>[];
  readonly response: Shape<unknown>;
}

export class RemoteDrive extends forwarding<DriveCalls>(DRIVE_CALLS) implements Drive {
  readonly local = null;
  shardReader: Drive["shardReader"];
  readonly maintenance: DriveMaintenance = new RemoteMaintenance(this);
  private readonly window = new Semaphore(WINDOW_BYTES);
  private readonly linkSlots = new Semaphore(LINK_WRITES_MAX);
  private lastWriter = 0;

  constructor(
    private place: RemoteDriveName,
    private lanes: PeerLanes,
    public node: DriveNode,
    readonly host?: string,
  ) {
    super();
  }

  /** Directs later calls to another process of the drive's node. */
  moveTo(lanes: PeerLanes, node: DriveNode): void {
    this.lanes = lanes;
    this.node = node;
  }

  /** Gives it the endpoint of this node's arguments. Its own node, which may have reported it first, may differ. */
  nameAs(endpoint: string): void {
    this.place = { id: this.place.id, endpoint };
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

  /** The drive's state as its node last reported it, or "faulty" without a connection. */
  get state(): DriveState {
    if (this.lanes.data?.isOpen !== true) return "faulty";
    return this.lanes.calls?.stateOf(this.number) ?? "faulty";
  }

  get isUnresponsive(): boolean {
    return this.lanes.calls?.isUnresponsive !== false || this.lanes.data?.isUnresponsive !== false;
  }

  get progress(): WriteProgress {
    return this.lanes.calls?.progressOf(this.number) ?? "ok";
  }

  get shardAccess(): ShardAccess | undefined {
    if (this.shardReader !== undefined) return this.shardReader.access;

    const { links } = this.lanes;
    const drive = this.number;
    return links === undefined || drive < 0 ? undefined : { kind: "link", links, drive };
  }

  override forward(name: CallName, policy: CallPolicy, a: unknown, b: unknown, c: unknown, d: unknown): Result {
    const { number, since, args, response } = PLAIN_CALLS[name as PlainCallName] as unknown as AnyRow;
    const given = [a, b, c, d];

    return this.send(this.lanes.calls, {
      number,
      since,
      name,
      isTimed: policy === "timed",
      write: (to) => {
        for (let i = 0; i < args.length; i++) (args[i] as Shape<unknown>).write(to, given[i]);
      },
      read: ({ fields }) => response.read(fields),
    });
  }

  /**
   * Sends a commit to the drive. A large inline shard travels as bulk, so that neither side copies it into fields and
   * out of them.
   */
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
    this.lastWriter++;
    const id = this.lastWriter * DRIVES_END + Math.max(this.number, 0); // unique among all drives of the node
    const lane = this.lanes.data;
    const linked = this.linkWriter({ op, dataDir, part }, "append");

    const opened = await this.send(lane, {
      ...done("stage", DATA_CALL.stage),
      write: (to) => {
        to.uint(id);
        stagedFile.write(to, { op, dataDir, part });
      },
    });
    return opened.ok ? good(new RemoteWriter(this, lane, id, linked)) : opened;
  }

  override async stageWhole(op: string, dataDir: string, part: number, bytes: Uint8Array): Promise<DriveOutcome<void>> {
    const written = (await this.linkWriter({ op, dataDir, part }, "whole")?.write(bytes, 0)) ?? null;
    if (written !== null) return written;

    return await this.sendInWindow(this.lanes.data, bytes.length, {
      ...done("stageWhole", DATA_CALL.stageWhole),
      write: (to) => stagedFile.write(to, { op, dataDir, part }),
      bulk: bytes,
    });
  }

  private linkWriter(file: StagedFile, kind: "whole" | "append"): LinkWriter | null {
    const { links } = this.lanes;
    const { number } = this;
    if (links === undefined || number < 0) return null;
    return new LinkWriter({ drive: this, number, links, slots: this.linkSlots }, file, kind);
  }

  /** Reads frames of a shard file. The response is written straight to the slots. */
  override readFrames(file: ShardFile, frames: readonly ShardFrame[]): Promise<DriveOutcome<void>> {
    const total = frames.reduce((sum, { slot }) => sum + slot.length, 0);
    return this.sendInWindow(this.lanes.data, total, readRequest(file, frames));
  }

  // ---- for RemoteWriter and RemoteMaintenance

  send<T>(lane: CallClient | null, request: CallRequest<T>): Promise<DriveOutcome<T>> {
    const { id, endpoint } = this.place;
    const { number } = this;
    if (lane === null || number < 0) {
      const why = lane === null ? "no connection to its node" : `its node does not have the drive ${id}`;
      return Promise.resolve(bad(new DriveError("Faulty", `${endpoint}: ${request.name}: ${why}`)));
    }
    return lane.call(request, number, endpoint);
  }

  /** Sends a call with `bytes` of object data, once the drive's flow-control window has room for them. */
  async sendInWindow<T>(lane: CallClient | null, bytes: number, request: CallRequest<T>): Promise<DriveOutcome<T>> {
    if (!this.window.tryAcquire(bytes)) await this.window.acquire(bytes);

    const outcome = await this.send(lane, request);
    const free = whenBuffersFreed(outcome);
    if (free === undefined) this.window.release(bytes);
    else free.then(() => this.window.release(bytes), crash);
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
  /** Resolves when all writes so far have ended. The file is closed after that. */
  private ended: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly drive: RemoteDrive,
    private readonly lane: CallClient | null,
    private readonly id: number,
    private readonly linked: LinkWriter | null,
  ) {}

  write(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void>> {
    // The part of a page at the end of a file goes through the page cache. A cached page may be larger, and would be
    // written back over what a direct write beside it has stored meanwhile.
    const { ended } = this;
    const isDirect = bytes.length % PAGE_BYTES === 0;
    const written = isDirect ? this.writeNow(bytes, offset) : ended.then(() => this.writeNow(bytes, offset));

    this.ended = written.then(() => ended);
    return written;
  }

  private async writeNow(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void>> {
    // Once the connection is lost, the peer removes the file, and may have other numbers for its drives.
    const linked = this.lane?.isOpen === true ? this.linked : null;
    const written = (await linked?.write(bytes, offset)) ?? null;
    if (written !== null) return written;

    return await this.drive.sendInWindow(this.lane, bytes.length, {
      ...done("write", DATA_CALL.write),
      write: (to) => {
        to.uint(this.id);
        to.uint(offset);
      },
      bulk: bytes,
    });
  }

  close(): Promise<DriveOutcome<void>> {
    return this.finish("close");
  }

  async abort(): Promise<void> {
    await this.finish("abort");
  }

  private async finish(name: "close" | "abort"): Promise<DriveOutcome<void>> {
    await this.ended;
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

function readRequest(file: ShardFile, frames: readonly ShardFrame[]): CallRequest<void> {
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
