/**
 * RPCs for drive formats: reading the format at a remote drive's position, and preparing an initial one. Drives are
 * identified by pool and position, since host names and paths may be spelled differently on each node.
 */
import { FormatError } from "#base/core/format-error.ts";
import { LentBytes, MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import type { RemoteSlot } from "#store/storage/slot/drive-root.ts";
import {
  type DriveFormat,
  type FormatReading,
  layoutKey,
  parseFormat,
  serializeFormat,
} from "#store/storage/slot/format.ts";
import type { PeerNode } from "./peer-node.ts";
import { bytes, count, flag, oneOf, record, type Shape, text } from "./wire/shape.ts";

export interface DrivePosition {
  /** Number of the pool, from 0. */
  readonly pool: number;
  readonly position: number;
}

interface ReadRequest extends DrivePosition {
  /** The `layoutKey` of a format that the caller has; "" = none. */
  readonly known: string;
}

interface ReadResponse {
  /** "known": the format is the caller's, but for `driveId`. A format lists all drives, so it grows with the pool. */
  readonly kind: FormatReading["kind"] | "known";
  /** The format.json; empty unless the drive is formatted. */
  readonly format: Uint8Array;
  /** Why it cannot be used; "" unless it is damaged. */
  readonly reason: string;
  /** "" unless the format is known. */
  readonly driveId: string;
  readonly isRebuilding: boolean;
}

interface PrepareRequest {
  readonly place: DrivePosition;
  readonly format: Uint8Array;
}

/** Reads of a drive that hangs never end. Beyond this many, drives are reported as offline. */
const READS_MAX = 64;

const NOTHING = new Uint8Array(0);
const place: Shape<DrivePosition> = record<DrivePosition>({ pool: count, position: count });
const prepareRequest: Shape<PrepareRequest> = record<PrepareRequest>({ place, format: bytes });
const readRequest: Shape<ReadRequest> = record<ReadRequest>({ pool: count, position: count, known: text });
const readResponse: Shape<ReadResponse> = record<ReadResponse>({
  kind: oneOf(["format", "unformatted", "offline", "corrupt", "known"], "offline"),
  format: bytes,
  reason: text,
  driveId: text,
  isRebuilding: flag,
});

function written<T>(shape: Shape<T>, value: T): Uint8Array {
  const to = new MsgpackWriter(1024);
  shape.write(to, value);
  return to.finish().slice();
}

function readFrom<T>(shape: Shape<T>, from: Uint8Array): T {
  return shape.read(new MsgpackReader(new LentBytes(from)));
}

/** The position of a remote drive. */
export class RemotePosition implements RemoteSlot {
  constructor(
    private readonly node: PeerNode,
    /** `known`: the format of another drive of the pool. */
    private readonly at: DrivePosition & { readonly endpoint: string; readonly known?: DriveFormat | undefined },
    /** The index of the pool in the other node's arguments; -1 = they do not name it. */
    private readonly poolThere: () => number = () => at.pool,
    private readonly shardReader?: Drive["shardReader"],
  ) {}

  get host(): string {
    return this.node.name;
  }

  drive(id: string): Drive {
    const drive = this.node.remote.drive(id, this.at.endpoint);
    drive.nameAs(this.at.endpoint);
    drive.shardReader = this.shardReader;
    return drive;
  }

  async readFormat(): Promise<FormatReading> {
    const pool = this.poolThere();
    if (pool < 0) return { kind: "offline" };

    const { position, known } = this.at;
    const request = written(readRequest, { pool, position, known: known === undefined ? "" : layoutKey(known) });
    const response = await this.node.request(PEER_TOPIC.readFormat, request);
    if (!response.ok) return { kind: "offline" };

    try {
      const { kind, format, reason, driveId, isRebuilding } = readFrom(readResponse, response.value);
      const formatted = isRebuilding ? ({ kind: "format", isRebuilding } as const) : ({ kind: "format" } as const);
      if (kind === "known") return known ? { ...formatted, format: { ...known, driveId } } : { kind: "offline" };
      if (kind === "format") return { ...formatted, format: parseFormat(format).format };
      return kind === "corrupt" ? { kind, reason } : { kind };
    } catch (error) {
      if (!(error instanceof FormatError)) throw error;
      return { kind: "corrupt", reason: error.message };
    }
  }

  async prepareFormat(format: DriveFormat): Promise<string | null> {
    const pool = this.poolThere();
    if (pool < 0) return "its node does not name this pool";

    const request = written(prepareRequest, { place: { ...this.at, pool }, format: serializeFormat(format) });
    const response = await this.node.request(PEER_TOPIC.prepareFormat, request, false);
    if (!response.ok) return response.error.message;

    const why = new TextDecoder().decode(response.value);
    return why === "" ? null : why;
  }
}

/** The format operations on this node's own drives. */
export interface OwnFormats {
  readFormat(at: DrivePosition): Promise<FormatReading>;
  prepareFormat(at: DrivePosition, format: DriveFormat): Promise<string | null>;
}

/** Registers the handlers through which peers read and prepare the formats of this node's drives. */
export function serveFormatRpcs(peers: Peers, own: OwnFormats, clock: Pick<Clock, "yieldNow">): void {
  const reads = new FormatReads(own, clock);
  peers.handle(PEER_TOPIC.readFormat, async (request) => {
    const { pool, position, known } = readFrom(readRequest, request);
    const reading = await reads.join({ pool, position });
    return written(readResponse, responseOf(reading, known));
  });

  peers.handle(PEER_TOPIC.prepareFormat, async (request) => {
    const { place: at, format } = readFrom(prepareRequest, request);
    const refusal = await own.prepareFormat(at, parseFormat(format).format);
    return new TextEncoder().encode(refusal ?? "");
  });
}

function responseOf(reading: FormatReading, known: string): ReadResponse {
  const isRebuilding = reading.kind === "format" && reading.isRebuilding === true;
  const empty = { kind: reading.kind, format: NOTHING, reason: "", driveId: "", isRebuilding };
  if (reading.kind === "corrupt") return { ...empty, reason: reading.reason };
  if (reading.kind !== "format") return empty;

  const { format } = reading;
  if (layoutKey(format) === known) return { ...empty, kind: "known", driveId: format.driveId };
  return { ...empty, format: serializeFormat(format) };
}

/** Nodes that start together all ask at once. The requests of a turn share a read, which begins after all of them. */
class FormatReads {
  private readonly planned = new Map<string, Promise<FormatReading>>();
  private open = 0;

  constructor(
    private readonly own: OwnFormats,
    private readonly clock: Pick<Clock, "yieldNow">,
  ) {}

  join(at: DrivePosition): Promise<FormatReading> {
    const name = `${at.pool} ${at.position}`;
    const reading = this.planned.get(name) ?? this.read(at, name);
    this.planned.set(name, reading);
    return reading;
  }

  private async read(at: DrivePosition, name: string): Promise<FormatReading> {
    await this.clock.yieldNow();
    this.planned.delete(name);
    if (this.open >= READS_MAX) return { kind: "offline" };

    this.open++;
    try {
      return await this.own.readFormat(at);
    } finally {
      this.open--;
    }
  }
}
