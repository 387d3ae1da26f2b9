/**
 * ChunkVerifier hashes the chunks of one aws-chunked body, and verifies the chain of their signatures in order. With
 * ChunkDigests, verification lags behind reading by at most two batches, until `catchUp` is called. A wrong signature
 * throws WireError SignatureDoesNotMatch. Source: docs/reference/s3.md §2.7.
 */
import { DIGEST, Digest } from "#base/codec/checksum.ts";
import type { EndedChunk } from "#base/codec/chunk-state.ts";
import type { Codec } from "#base/codec/native.ts";
import { assert } from "#base/core/assert.ts";
import { EMPTY_SHA256, hmacHex, sha256Hex } from "#base/core/sigv4.ts";
import type { ChunkDigests } from "#domain/object/context/transforms.ts";
import type { ChunkSigner } from "../auth/authenticate.ts";
import { sameSignature } from "../auth/sigv4.ts";
import { WireError } from "../wire/wire-error.ts";

interface UnverifiedChunk {
  readonly digest: Digest;
  readonly signature: string;
  /** The batch that has the chunk's last piece. */
  readonly batch: number;
}

export class ChunkVerifier {
  /** The SHA-256 of the current chunk. A flow may update it after `catchUp`. */
  digest: Digest;
  private readonly unverified: UnverifiedChunk[] = [];
  private lastBatch = 0;
  private previous: string;

  /**
   * Creates a verifier for the chunk signatures of one body. Without `batches`, the JavaScript thread hashes the
   * chunks.
   */
  constructor(
    private readonly signer: ChunkSigner,
    private readonly codec: Codec,
    private readonly batches: ChunkDigests | undefined,
  ) {
    this.previous = signer.seed;
    this.digest = new Digest(codec, DIGEST.sha256);
  }

  beginChunk(): void {
    if (this.unverified.length === 0) this.digest.reset();
    else this.digest = new Digest(this.codec, DIGEST.sha256);
  }

  /** Adds bytes to the current chunk. The bytes must fit into `ChunkDigests.roomBytes`. */
  update(bytes: Uint8Array): void {
    if (this.batches === undefined) this.digest.update(bytes);
    else this.lastBatch = this.batches.add(this.digest, bytes);
  }

  endChunk(signature: string): void {
    this.unverified.push({ digest: this.digest, signature, batch: this.lastBatch });
    this.verifyHashed();
  }

  /** Waits until all bytes so far are hashed, and verifies every chunk that has ended. */
  async catchUp(): Promise<void> {
    await this.batches?.finish(this.lastBatch);
    this.verifyHashed();
    assert(this.unverified.length === 0, "every chunk that has ended is verified");
  }

  /**
   * Verifies the chunks whose hashes are ready. A chunk with a wrong signature stays in the queue, so every later call
   * throws too.
   */
  private verifyHashed(): void {
    const { unverified, batches } = this;

    for (let chunk = unverified[0]; chunk !== undefined; chunk = unverified[0]) {
      if (batches?.hasFinished(chunk.batch) === false) return;

      this.verifyChunk({ sha256: chunk.digest.final().sha256.toHex(), signature: chunk.signature });
      unverified.shift();
    }
  }

  /** Verifies the next chunk of the chain, given its hash. */
  verifyChunk({ sha256, signature }: EndedChunk): void {
    const wanted = this.sign("PAYLOAD", `${EMPTY_SHA256}\n${sha256}`);
    if (!sameSignature(wanted, signature)) {
      throw new WireError("SignatureDoesNotMatch", "A chunk's signature does not match.");
    }
    this.previous = wanted;
  }

  /** Verifies the trailers, which `canonical` has as lines of `name:value`. */
  verifyTrailer(canonical: string, signature: string | null): void {
    if (signature === null || !sameSignature(this.sign("TRAILER", sha256Hex(canonical)), signature)) {
      throw new WireError("SignatureDoesNotMatch", "The trailer's signature does not match.");
    }
  }

  private sign(kind: "PAYLOAD" | "TRAILER", hashes: string): string {
    const { key, date, scope } = this.signer;
    return hmacHex(key, `AWS4-HMAC-SHA256-${kind}\n${date}\n${scope}\n${this.previous}\n${hashes}`);
  }
}
