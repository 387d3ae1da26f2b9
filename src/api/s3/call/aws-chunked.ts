/**
 * ChunkedReader decodes bodies in the aws-chunked encoding: `hexlen[;chunk-signature=…] CRLF data CRLF`, repeated, then
 * a chunk of length zero and trailers. It verifies the signatures of chunks and trailers. A chunk's data can be passed
 * on before its signature is verified, so the caller must commit nothing until `next` has returned null. Throws
 * WireError.
 *
 * `receive` lets a flow decode and hash the usual chunks (codec/native/flow/receive.h). Their signatures are still
 * verified here. Source: docs/reference/s3.md §2.7.
 */
import { ChunkState } from "#base/codec/chunk-state.ts";
import type { Codec } from "#base/codec/native.ts";
import type { ByteSource, Scatter } from "#base/core/streams/byte-stream.ts";
import type { ChunkDigests } from "#domain/object/context/transforms.ts";
import type { ChunkSigner } from "../auth/authenticate.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { ChunkVerifier } from "./chunk-verifier.ts";

const CR = 13;
const LF = 10;
const LINE_BYTES_MAX = 4096;
const TRAILER_BYTES_MAX = 16 * 1024;
const CHUNK_BYTES_MAX = 16 * 1024 * 1024;
const TRAILING_LINE_END_BYTES_MAX = 4;
/** A one-byte chunk costs as much as a large one, so yield to other requests after this many chunks. */
const CHUNKS_AT_ONCE = 64;

export interface ChunkedOptions {
  readonly source: ByteSource;
  readonly codec: Codec;
  readonly signer: ChunkSigner | null;
  /** Hashes the signed chunks that no flow receives. Default: the JavaScript thread does. */
  readonly batches?: ChunkDigests | undefined;
  readonly trailer: boolean;
  /** Names from the header `x-amz-trailer`, in lower case. */
  readonly announced: readonly string[];
  /** Called between chunks. */
  readonly pause: () => Promise<void>;
}

export class ChunkedReader implements ByteSource {
  /** Trailers by name, complete after the last byte of the body. */
  readonly trailers = new Map<string, string>();
  private pending: Uint8Array | null = null;
  private left = 0; // unread payload bytes of the current chunk
  /** Null if chunks are not signed. */
  private readonly verifier: ChunkVerifier | null;
  private handedOver: ChunkState | null = null;
  private signature = "";
  private state: "header" | "data" | "end" = "header";
  private chunks = 0;
  /** Whether the last line ended with CRLF. Chunks require it, trailers do not. */
  private isCrlf = true;

  constructor(private readonly options: ChunkedOptions) {
    const { signer, codec, batches } = options;
    this.verifier = signer === null ? null : new ChunkVerifier(signer, codec, batches);
  }

  /** Whether the last chunk and the trailers have been read, and all signatures are verified. */
  get isVerified(): boolean {
    return this.state === "end";
  }

  async next(): Promise<Uint8Array | null> {
    try {
      return await this.nextData();
    } catch (error) {
      // A wrong signature earlier in the body takes precedence, so that the error does not depend on timing.
      if (error instanceof WireError) await this.verifier?.catchUp();
      throw error;
    }
  }

  private async nextData(): Promise<Uint8Array | null> {
    const { batches } = this.options;

    for (;;) {
      if (this.state === "end") return null;
      if (this.state === "header") await this.header();
      if (this.state !== "data") continue;

      const chunk = this.pending ?? (await this.options.source.next());
      if (chunk === null) throw cutShort();

      while (batches?.roomBytes === 0) await batches.makeRoom();

      const take = Math.min(chunk.length, this.left, batches?.roomBytes ?? this.left);
      const bytes = take === chunk.length ? chunk : chunk.subarray(0, take);
      this.pending = take === chunk.length ? null : chunk.subarray(take);
      this.left -= take;
      this.verifier?.update(bytes);

      if (this.left === 0) {
        this.verifier?.endChunk(this.signature);
        this.state = "header";
      }
      return bytes;
    }
  }

  receive(into: Scatter, from: number): Promise<number> | null {
    const { source } = this.options;
    if (source.receive === undefined || this.pending !== null || this.chunks === 0 || this.state === "end") return null;

    this.handedOver ??= new ChunkState(this.verifier);
    const chunks = this.handedOver;
    chunks.handOver({ leftBytes: this.left, signature: this.signature });

    const receiving = source.receive(into, from, chunks);
    if (receiving === null) return null;
    return receiving.then((bytes) => {
      this.takeBack(chunks);
      return bytes;
    });
  }

  private takeBack({ ended, open, unparsed }: ChunkState): void {
    for (const chunk of ended) this.verifier?.verifyChunk(chunk);

    this.left = open.leftBytes;
    this.signature = open.signature;
    this.state = open.leftBytes > 0 ? "data" : "header";
    this.pending = unparsed;
  }

  private async header(): Promise<void> {
    if (this.chunks > 0) {
      // The data of the previous chunk ends with CRLF.
      const rest = await this.line(2);
      if (rest !== "" || !this.isCrlf) throw cutShort();
    }

    this.chunks++;
    if (this.chunks % CHUNKS_AT_ONCE === 0) await this.options.pause();

    const line = await this.line(LINE_BYTES_MAX);
    if (!this.isCrlf) throw cutShort();
    const match = /^([0-9a-fA-F]{1,16})(?:;chunk-signature=([0-9a-f]{64}))?(?:;.*)?$/.exec(line);
    if (match === null) throw cutShort();

    const bytes = Number.parseInt(match[1] as string, 16);
    if (bytes > CHUNK_BYTES_MAX) throw new WireError("BadRequest", "A chunk is larger than 16 MiB.");
    const { signer } = this.options;
    if (signer !== null && match[2] === undefined) throw cutShort();

    this.signature = match[2] ?? "";
    this.verifier?.beginChunk();
    if (bytes > 0) {
      this.left = bytes;
      this.state = "data";
      return;
    }

    this.verifier?.endChunk(this.signature);
    await this.verifier?.catchUp();
    await this.trailer();
    this.state = "end";
    await this.requireEnd();
  }

  /**
   * Reads the rest of the body. Throws ExcessData if anything follows the last chunk, except for a few line ends:
   * minio-go sends one too many.
   */
  private async requireEnd(): Promise<void> {
    let bytes = 0;
    let rest = this.pending ?? (await this.options.source.next());
    this.pending = null;

    for (; rest !== null; rest = await this.options.source.next()) {
      bytes += rest.length;
      if (bytes > TRAILING_LINE_END_BYTES_MAX || rest.some((byte) => byte !== CR && byte !== LF)) {
        throw new WireError("ExcessData", "More data provided than indicated content length.");
      }
    }
  }

  private async trailer(): Promise<void> {
    const { signer, announced } = this.options;
    if (!this.options.trailer) {
      const end = await this.line(2, true);
      if (end !== "" && end !== null) throw cutShort();
      return;
    }

    let canonical = "";
    let signature: string | null = null;
    let hadEmptyLine = false;
    let bytes = 0;
    for (;;) {
      const line = await this.line(LINE_BYTES_MAX, true);
      if (line === null) throw cutShort();

      if (line === "") {
        // minio-go sends an empty line between the trailers and their signature.
        if (signer === null || signature !== null || hadEmptyLine) break;
        hadEmptyLine = true;
        continue;
      }

      bytes += line.length;
      const colon = line.indexOf(":");
      if (colon < 0 || bytes > TRAILER_BYTES_MAX) throw malformedTrailer();

      const name = line.slice(0, colon).trim().toLowerCase();
      const value = line.slice(colon + 1).trim();
      if (name === "x-amz-trailer-signature") {
        signature = value;
        continue;
      }

      if (!announced.includes(name)) throw malformedTrailer();
      this.trailers.set(name, value);
      canonical += `${name}:${value}\n`;
    }

    if (announced.some((name) => !this.trailers.has(name))) throw malformedTrailer();
    this.verifier?.verifyTrailer(canonical, signature);
  }

  /** Reads a line and returns it without its CRLF or LF. With `atEnd`, returns null if the body ends here. */
  private async line(max: number): Promise<string>;
  private async line(max: number, atEnd: true): Promise<string | null>;
  private async line(max: number, atEnd = false): Promise<string | null> {
    const pieces: Uint8Array[] = [];
    let length = 0;

    for (;;) {
      const chunk = this.pending ?? (await this.options.source.next());
      this.pending = null;
      if (chunk === null) {
        if (atEnd && length === 0) return null;
        throw cutShort();
      }

      const end = chunk.indexOf(LF);
      const piece = end < 0 ? chunk : chunk.subarray(0, end);
      length += piece.length;
      if (length > max) throw cutShort();
      pieces.push(new Uint8Array(piece)); // a copy, unlike slice() of a Buffer: the source reuses it
      if (end < 0) continue;

      this.pending = end + 1 < chunk.length ? chunk.subarray(end + 1) : null;
      const text = Buffer.concat(pieces).toString("latin1");
      this.isCrlf = text.endsWith("\r");
      return this.isCrlf ? text.slice(0, -1) : text;
    }
  }
}

/** Returns the error for a body that ends too early, or whose chunks are not where they should be. */
function cutShort(): WireError {
  return new WireError("IncompleteBody", "The request body terminated unexpectedly");
}

function malformedTrailer(): WireError {
  return new WireError("MalformedTrailerError", S3_ERRORS.MalformedTrailerError.message);
}
