/**
 * RPCs for drive formats: reading the format at a remote drive's position, and preparing an initial one. Drives are
 * identified by pool and position, since host names and paths may be spelled differently on each node.
 */
import { FormatError } from "../core/format-error.ts";
import { LentBytes, MsgpackReader, MsgpackWriter } from "../core/formats/msgpack.ts";
import { PEER_TOPIC, type Peers } from "../core/peers.ts";
import type { Drive } from "../storage/drive/drive.ts";
import type { RemoteSlot } from "../storage/slot/drive-root.ts";
import { type DriveFormat, type FormatReading, parseFormat, serializeFormat } from "../storage/slot/format.ts";
import type { PeerNode } from "./peer-node.ts";
import { bytes, count, oneOf, record, type Shape, text } from "./wire/shape.ts";

export interface DrivePlace {
  /** Number of the pool, from 0. */
  readonly pool: number;
  readonly position: number;
}

interface ReadResponse {
  readonly kind: FormatReading["kind"];
  /** The format.json; empty unless the drive is formatted. */
  readonly format: Uint8Array;
  /** Why it cannot be used; "" unless it is damaged. */
  readonly reason: string;
}

interface PrepareRequest {
  readonly place: DrivePlace;
  readonly format: Uint8Array;
}

const NOTHING = new Uint8Array(0);
const place: Shape<DrivePlace> = record<DrivePlace>({ pool: count, position: count });
const prepareRequest: Shape<PrepareRequest> = record<PrepareRequest>({ place, format: bytes });
const readResponse: Shape<ReadResponse> = record<ReadResponse>({
  kind: oneOf(["format", "unformatted", "offline", "corrupt"]),
  format: bytes,
  reason: text,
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
    private readonly at: DrivePlace & { readonly endpoint: string },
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

    const response = await this.node.request(PEER_TOPIC.readFormat, written(place, { ...this.at, pool }));
    if (!response.ok) return { kind: "offline" };

    try {
      const { kind, format, reason } = readFrom(readResponse, response.value);
      if (kind === "format") return { kind, format: parseFormat(format).format };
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
export interface OwnPlaces {
  readFormat(at: DrivePlace): Promise<FormatReading>;
  prepareFormat(at: DrivePlace, format: DriveFormat): Promise<string | null>;
}

/** Registers the handlers through which peers read and prepare the formats of this node's drives. */
export function serveFormatRpcs(peers: Peers, own: OwnPlaces): void {
  peers.handle(PEER_TOPIC.readFormat, async (request) => {
    const reading = await own.readFormat(readFrom(place, request));
    return written(readResponse, {
      kind: reading.kind,
      format: reading.kind === "format" ? serializeFormat(reading.format) : NOTHING,
      reason: reading.kind === "corrupt" ? reading.reason : "",
    });
  });

  peers.handle(PEER_TOPIC.prepareFormat, async (request) => {
    const { place: at, format } = readFrom(prepareRequest, request);
    const refusal = await own.prepareFormat(at, parseFormat(format).format);
    return new TextEncoder().encode(refusal ?? "");
  });
}
