/**
 * DriveService: the RPC server on one connection, which serves a peer's calls to this node's drives. Calls that arrive
 * together reach the drives in one event-loop tick, so that their records share an fsync, and the responses of a tick
 * are sent together. A malformed frame closes the connection before it reaches a drive. A call that only
 * a later release knows is refused with Unsupported.
 */

import { assert } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { messageOf } from "#base/core/message-of.ts";
import { REQUEST_BYTES_MAX } from "#base/core/peers.ts";
import { untilNextTick } from "#base/sys/clock.ts";
import type { Connection } from "#base/sys/connection.ts";
import { CallerHolds } from "#store/storage/drive/caller-holds.ts";
import { type Change, type Drive, DriveError, type DriveOutcome, type ObjectPath } from "#store/storage/drive/drive.ts";
import { type AnyCalls, type CallName, DRIVE_CALLS } from "#store/storage/drive/drive-calls.ts";
import { ReceivedPuts } from "#store/storage/drive/put-template.ts";
import { isInRange } from "#store/storage/drive/stamp-range.ts";
import { MetaCopier } from "#store/storage/local/meta-copier.ts";
import { heartbeat, hello, type LinkOffer, NO_FACTS, type NodeFacts } from "./hello.ts";
import { isNodeCall, NODE_CALL_BYTES, type NodeDeps, serveNodeCall } from "./node-calls.ts";
import type { PeerHandlers } from "./peer-handlers.ts";
import { type Responder, refuseStamp, ServedCall } from "./served-call.ts";
import { ServedFiles } from "./served-files.ts";
import { PLAIN_CALLS, type PlainCallName } from "./wire/call-shapes.ts";
import { checkVersions, readChange, terms } from "./wire/commit-shapes.ts";
import { BULK_BYTES_MAX, DATA_CALL, WINDOW_BYTES } from "./wire/data-calls.ts";
import { errorNumber, writeError } from "./wire/drive-error-shape.ts";
import { FRAME, type Frame, type FrameHead } from "./wire/frame.ts";
import { FramedConnection, type FrameUser, type FramingOptions } from "./wire/framed-connection.ts";
import { changedKey, objectPath } from "./wire/name-shapes.ts";
import { bytes, nothing, type Shape, text, UnknownValueError } from "./wire/shape.ts";

/** Size limit for calls that carry a key's metadata or a small state file. */
const LARGE_CALL_BYTES = 257 * 1024 * 1024;
const CALL_BYTES = 8 * 1024 * 1024;
const LARGE_CALLS: ReadonlySet<PlainCallName> = new Set([
  "commit",
  "rollForward",
  "quarantine",
  "stageQuarantined",
  "writeNote",
]);
const REQUEST_BYTES = REQUEST_BYTES_MAX + 4096;
/**
 * Backpressure: bytes of calls and responses that a connection may hold, besides its drives' windows, before reading
 * pauses.
 */
const HELD_BYTES = 32 * 1024 * 1024;
const HELD_CALLS = 8_192;
/**
 * Calls accepted earlier may still produce large responses. Once this multiple of the limit is unsent, only small
 * responses are sent.
 */
const REFUSED_AT = 4;
const SMALL_RESPONSE_BYTES = 64 * 1024;
const NOT_READ = "the responses to earlier calls have not been read";

/** A field buffer larger than this is not reused. An xl.meta with the largest inline shard is smaller. */
const FIELDS_REUSED_MAX = 256 * 1024;
const HEARTBEAT_CHECK_MS = 4_000;
const MISSED_CHECKS_MAX = 5;

interface Row {
  readonly name: PlainCallName;
  readonly since: number;
  readonly isMaintenance: boolean;
  readonly args: readonly Shape<unknown>[];
  readonly response: Shape<unknown>;
  readonly bytesMax: number;
}

/** The plain calls, by their numbers. */
const ROWS: readonly (Row | undefined)[] = rowsByNumber();
const { read, commit } = PLAIN_CALLS;

function rowsByNumber(): (Row | undefined)[] {
  const rows: (Row | undefined)[] = [];
  for (const [key, { number, since = 0, args, response }] of Object.entries(PLAIN_CALLS)) {
    // Otherwise one call would silently run in place of the other.
    assert(rows[number] === undefined, "every drive call has a unique number");

    const name = key as PlainCallName;
    rows[number] = {
      name,
      since,
      isMaintenance: !(name in DRIVE_CALLS),
      args: args as readonly Shape<unknown>[],
      response: response as Shape<unknown>,
      bytesMax: LARGE_CALLS.has(name) ? LARGE_CALL_BYTES : CALL_BYTES,
    };
  }
  return rows;
}

/** The state that this node advertises to its peers. When it changes, a new hello is sent. */
export interface ServedSelf {
  /** Their indices are their numbers in frames. More may be appended. */
  readonly drives: readonly Drive[];
  readonly facts?: NodeFacts;
  readonly handlers?: PeerHandlers;
}

export interface ServiceOptions extends FramingOptions {
  readonly self: ServedSelf;
  readonly linkOffer?: LinkOffer | undefined;
  readonly ended?: () => void;
}

export class DriveService implements FrameUser, Responder {
  private readonly connection: FramedConnection;
  private readonly files: ServedFiles;
  private readonly nodeDeps: NodeDeps;
  private readonly calls = new Map<number, ServedCall>();
  private readonly holds = new CallerHolds();
  private fields: MsgpackWriter;
  private readonly puts = new ReceivedPuts();
  private heldBytes = 0;
  private isPaused = false;
  private missedChecks = 0;
  private stopHeartbeatCheck: () => void = () => undefined;
  /** A failure while cleaning up after a peer must not crash this process. */
  private readonly failed = (error: unknown): void => this.options.badFrame?.(messageOf(error));

  constructor(
    connection: Connection,
    private readonly options: ServiceOptions,
  ) {
    this.connection = new FramedConnection(connection, this, options);
    this.fields = this.connection.newFields();
    this.files = new ServedFiles(options.spareBuffers, this.failed);

    const { clock, spareBuffers } = options;
    this.nodeDeps = { clock, spareBuffers, holds: this.holds, copier: new MetaCopier(spareBuffers, clock) };

    this.connection.start();
    this.greet();
    this.checkHeartbeats();
  }

  /** Sends a hello: what this node is, and which drives it has. */
  greet(): void {
    const { drives, facts = NO_FACTS } = this.options.self;
    const statuses = drives.map(({ id, endpoint, state }) => ({ id, endpoint, state }));
    hello.write(this.fields, { drives: statuses, facts, links: this.options.linkOffer });
    this.send(FRAME.hello, 0, 0);
  }

  get isOpen(): boolean {
    return this.connection.isOpen;
  }

  close(): void {
    this.connection.close("this node is shutting down");
  }

  // ---- FrameUser

  boundOf({ kind, number }: FrameHead): number {
    if (kind === FRAME.request) return REQUEST_BYTES;
    if (kind !== FRAME.call) return LARGE_CALL_BYTES;
    if (isNodeCall(number)) return NODE_CALL_BYTES;

    return ROWS[number]?.bytesMax ?? (this.files.has(number) ? BULK_BYTES_MAX : LARGE_CALL_BYTES);
  }

  onFrame(frame: Frame): void {
    if (frame.kind === FRAME.call) this.serve(frame);
    else if (frame.kind === FRAME.request) this.serveRequest(frame);
    else this.serveSignal(frame);
  }

  drained(): void {
    this.mayResume();
  }

  ended(): void {
    this.stopHeartbeatCheck();
    this.files.end();
    this.holds.end().catch(this.failed);
    this.calls.clear();
    this.options.ended?.();
  }

  // ---- calls

  /** Handles a frame that is not a call. A frame of an unknown kind is dropped. */
  private serveSignal({ kind, id, region }: Frame): void {
    if (kind === FRAME.ping) this.sendPong();
    else if (kind === FRAME.cancel) this.calls.get(id)?.cancel();

    if (region !== null) this.options.spareBuffers.give(region);
  }

  private serve(frame: Frame): void {
    if (this.calls.has(frame.id)) throw new FormatError(`call ${frame.id} is already in flight`);

    const row = ROWS[frame.number];
    const isKnown =
      row === undefined
        ? isNodeCall(frame.number) || this.files.has(frame.number)
        : row.since <= this.connection.wireVersion;
    if (!isKnown) {
      this.refuseUnknown(frame, "unknown call");
      return;
    }

    const drive = this.options.self.drives[frame.drive];
    if (drive === undefined) throw new FormatError(`unknown drive ${frame.drive}`);
    if (row !== undefined && row.name !== "commit" && frame.region !== null) {
      throw new FormatError(`unexpected payload in ${row.name}`);
    }

    const held = frame.fields.remaining + (frame.region?.length ?? 0);
    const call = new ServedCall(this, frame.id, row?.response ?? nothing, held);
    try {
      this.dispatch(drive, frame, call, row);
    } catch (error) {
      if (this.calls.has(call.id)) call.failed(error);
      else if (error instanceof UnknownValueError) this.refuseUnknown(frame, error.message);
      else throw error; // it could not be decoded, which closes the connection
    }
  }

  /**
   * Responds with "Unsupported" to a call that this build does not understand. No drive has seen the call, so it counts
   * against none.
   */
  private refuseUnknown({ id, number, region }: Frame, why: string): void {
    if (region !== null) this.options.spareBuffers.give(region);

    const call = new ServedCall(this, id, nothing, 0);
    this.begin(call); // the peer may not be reading its responses
    call.onResponded(
      bad(new DriveError("Unsupported", `call ${number} on wire version ${this.connection.wireVersion}: ${why}`)),
    );
  }

  private dispatch(drive: Drive, frame: Frame, call: ServedCall, row: Row | undefined): void {
    if (frame.number === read.number) {
      this.read(drive, frame, call);
    } else if (frame.number === commit.number) {
      this.commit(drive, frame, call);
    } else if (isNodeCall(frame.number)) {
      serveNodeCall(this.options.self.drives, frame, call, this.nodeDeps, () => this.beginDecoded(frame, call));
    } else if (row !== undefined) {
      this.servePlain(drive, frame, call, row);
    } else if (frame.number === DATA_CALL.readFrames && this.heldBytes > REFUSED_AT * this.heldMax) {
      // Pausing does not stop the calls that are already buffered, and each of them would allocate its memory at once.
      this.begin(call);
      call.onResponded(bad(new DriveError("Timeout", "the drives' flow-control windows are exceeded")));
    } else {
      this.files.serve(drive, frame, call, () => this.beginDecoded(frame, call));
    }
  }

  private servePlain(drive: Drive, frame: Frame, call: ServedCall, row: Row): void {
    const args = row.args.map((shape) => shape.read(frame.fields));
    this.beginDecoded(frame, call);

    const hasBadStamp = args.some((arg) => typeof arg === "bigint" && !isInRange(arg, this.options.clock));
    if (hasBadStamp) refuseStamp(call);
    else call.follow(this.pass(drive, row, args));
  }

  private pass(drive: Drive, { name, isMaintenance }: Row, args: readonly unknown[]): Promise<DriveOutcome<unknown>> {
    if (name === "hold") return this.holds.hold(drive, args[0] as ObjectPath, args[1] as string);
    if (name === "release") return this.holds.release(drive, args[0] as ObjectPath);
    if (name === "rollForward") checkVersions(args[3] as Change);

    const calls = (isMaintenance ? drive.maintenance : drive) as unknown as AnyCalls;
    return calls[name as CallName](args[0], args[1], args[2], args[3]);
  }

  private serveRequest(frame: Frame): void {
    if (this.calls.has(frame.id)) throw new FormatError(`call ${frame.id} is already in flight`);
    if (frame.region !== null) throw new FormatError("unexpected payload in a request");

    const call = new ServedCall(this, frame.id, bytes, frame.fields.remaining);
    const from = text.read(frame.fields);
    const request = bytes.read(frame.fields);
    this.begin(call);

    const { handlers } = this.options.self;
    if (handlers === undefined) call.onResponded(bad(new DriveError("Faulty", "this node has no request handlers")));
    else call.follow(handlers.handle(frame.number, request, from));
  }

  private read(drive: Drive, frame: Frame, call: ServedCall): void {
    const key = objectPath.read(frame.fields);
    this.beginDecoded(frame, call);

    const state = drive.local?.readNow(key) ?? null;
    if (state === null) call.follow(drive.read(key));
    else call.onResponded(good(state));
  }

  private commit(drive: Drive, frame: Frame, call: ServedCall): void {
    const key = changedKey.read(frame.fields);
    const { region } = frame;
    const changed = readChange(frame.fields, this.puts, region);
    const isInline = changed.kind === "put" && changed.data.kind === "inline";
    if (region !== null && (!isInline || frame.place !== 0)) throw new FormatError("unexpected payload in a commit");

    const at = terms.read(frame.fields);
    this.beginDecoded(frame, call);

    checkVersions(changed);
    if (!isInRange(at.stamp, this.options.clock)) {
      refuseStamp(call);
      return;
    }

    const isTaken = drive.local?.commitNow(key, changed, at, call) === true;
    if (!isTaken) call.follow(drive.commit(key, changed, at));
    else if (region !== null) this.options.spareBuffers.give(region);
  }

  private get heldMax(): number {
    return HELD_BYTES + this.options.self.drives.length * WINDOW_BYTES;
  }

  /**
   * Begins a call, unless its frame has arguments left over. A further argument could be a condition, so the call must
   * not run without it.
   */
  private beginDecoded({ fields }: Frame, call: ServedCall): void {
    if (fields.remaining > 0) throw new UnknownValueError("unknown argument");
    this.begin(call);
  }

  private begin(call: ServedCall): void {
    this.calls.set(call.id, call);
    this.heldBytes += call.heldBytes;
    if (this.isPaused) return;
    if (this.heldBytes <= this.heldMax && this.calls.size <= HELD_CALLS && !this.isBehind()) return;

    this.isPaused = true;
    this.connection.pause();
  }

  /** True if the peer is not reading its responses. */
  private isBehind(): boolean {
    return this.connection.writer.waitingBytes > this.heldMax;
  }

  private isFarBehind(): boolean {
    return this.connection.writer.waitingBytes > REFUSED_AT * this.heldMax;
  }

  private mayResume(): void {
    if (!this.isPaused) return;
    if (this.heldBytes > this.heldMax / 2 || this.calls.size > HELD_CALLS / 2 || this.isBehind()) return;

    this.isPaused = false;
    this.connection.resume();
  }

  // ---- Responder

  finish(call: ServedCall): boolean {
    if (!this.connection.isOpen || !this.calls.delete(call.id)) return false;
    this.heldBytes -= call.heldBytes;
    return true;
  }

  respond<T>(call: ServedCall, shape: Shape<T>, value: T): void {
    shape.write(this.fields, value);
    if (this.fields.length > SMALL_RESPONSE_BYTES && this.isFarBehind()) {
      this.fields = this.connection.newFields();
      this.refuse(call, new DriveError("Timeout", NOT_READ));
      return;
    }

    this.send(FRAME.response, call.id, 0);
    this.mayResume();
  }

  refuse(call: ServedCall, error: DriveError): void {
    writeError(this.fields, error);
    this.send(FRAME.refusal, call.id, errorNumber(error));
    this.mayResume();
  }

  respondWithBulk(call: ServedCall, bulk: Uint8Array): void {
    if (this.isFarBehind()) {
      this.options.spareBuffers.give(bulk);
      this.refuse(call, new DriveError("Timeout", NOT_READ));
      return;
    }

    const head = { kind: FRAME.response, id: call.id, number: 0, drive: 0, place: 0 };
    this.connection.writer.send(head, null, bulk, () => this.options.spareBuffers.give(bulk));
    this.mayResume();
  }

  private send(kind: number, id: number, number: number): void {
    this.connection.writer.send({ kind, id, number, drive: 0, place: 0 }, this.fields);
    if (this.fields.length > FIELDS_REUSED_MAX) this.fields = this.connection.newFields();
    else this.fields.clear();
  }

  private sendPong(): void {
    const { drives } = this.options.self;
    const states = drives.map(({ state }) => state);
    const progress = drives.map((drive) => drive.progress ?? "ok");

    heartbeat.write(this.fields, { states, nowMs: this.options.clock.nowMs(), progress });
    this.send(FRAME.pong, 0, 0);
  }

  /** Closes the connection if the peer, which pings every few seconds, misses too many heartbeats. */
  private checkHeartbeats(): void {
    const { clock } = this.options;
    this.stopHeartbeatCheck = clock.after(untilNextTick(clock, HEARTBEAT_CHECK_MS), () => {
      this.missedChecks = this.connection.takeTraffic() ? 0 : this.missedChecks + 1;
      if (this.missedChecks >= MISSED_CHECKS_MAX) this.connection.close("heartbeat timeout");
      else this.checkHeartbeats();
    });
  }
}
