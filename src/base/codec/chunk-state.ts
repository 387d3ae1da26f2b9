/**
 * ChunkState: the place in a body in aws-chunked encoding, as the JavaScript thread and a flow hand it to each other.
 * It is `struct chunks` of native/flow/receive.h: change both together.
 */
import type { ChunkDecoding } from "#base/core/streams/byte-stream.ts";
import type { Digest } from "./checksum.ts";
import { NativeStruct } from "./struct.ts";

const FIELD = { digest: 0, left: 1, rawLeft: 2, headerBytes: 3, endedCount: 4 } as const;
const SHA256_BYTES = 32;
const SIGNATURE_BYTES = 64;
const HEADER_AT = 5 * 8;
const SIGNATURE_AT = HEADER_AT + 128;
const ENDED_AT = SIGNATURE_AT + SIGNATURE_BYTES;
const ENDED_BYTES = SHA256_BYTES + SIGNATURE_BYTES;
const ENDED_MAX = 64;

/** The chunk that is being read. */
export interface OpenChunk {
  /** 0: a line end and the next header follow. */
  readonly leftBytes: number;
  /** "" if chunks are not signed. */
  readonly signature: string;
}

export interface EndedChunk {
  /** In hex. */
  readonly sha256: string;
  readonly signature: string;
}

interface ChunkHashing {
  /** The SHA-256 of the open chunk, which the flow continues. */
  readonly digest: Digest;
  /** Resolves when no other thread updates `digest` any more. */
  catchUp(): Promise<void>;
}

export class ChunkState implements ChunkDecoding {
  private readonly struct = new NativeStruct(ENDED_AT + ENDED_MAX * ENDED_BYTES);
  readonly memory: Buffer = this.struct.bytes;

  /** Creates the decoding state of one body. `hashing` is null if chunks are not signed. */
  constructor(private readonly hashing: ChunkHashing | null) {}

  async prepare(): Promise<void> {
    await this.hashing?.catchUp();
  }

  get rawBytesLeft(): number {
    return this.struct.get(FIELD.rawLeft);
  }

  set rawBytesLeft(bytes: number) {
    this.struct.set(FIELD.rawLeft, bytes);
  }

  /** Passes the state of the open chunk to the native decoder. Call it before each flow. */
  handOver({ leftBytes, signature }: OpenChunk): void {
    this.struct.set(FIELD.digest, this.hashing?.digest.statePointer ?? 0);
    this.struct.set(FIELD.left, leftBytes);
    this.struct.set(FIELD.headerBytes, 0);
    this.struct.set(FIELD.endedCount, 0);
    this.memory.write(signature, SIGNATURE_AT, SIGNATURE_BYTES, "latin1");
  }

  // ---- the results of a flow

  get open(): OpenChunk {
    const signature = this.hashing === null ? "" : this.signatureAt(SIGNATURE_AT);
    return { leftBytes: this.struct.get(FIELD.left), signature };
  }

  /** The signed chunks that it has completed, in their order. Their signatures are not verified yet. */
  get ended(): readonly EndedChunk[] {
    const count = this.hashing === null ? 0 : this.struct.get(FIELD.endedCount);

    return Array.from({ length: count }, (_, index) => {
      const at = ENDED_AT + index * ENDED_BYTES;
      return {
        sha256: this.memory.toString("hex", at, at + SHA256_BYTES),
        signature: this.signatureAt(at + SHA256_BYTES),
      };
    });
  }

  /** A copy of the bytes between two chunks that it has received and not understood; null = there are none. */
  get unparsed(): Uint8Array | null {
    const bytes = this.struct.get(FIELD.headerBytes);
    return bytes === 0 ? null : new Uint8Array(this.memory.subarray(HEADER_AT, HEADER_AT + bytes));
  }

  private signatureAt(offset: number): string {
    return this.memory.toString("latin1", offset, offset + SIGNATURE_BYTES);
  }
}
