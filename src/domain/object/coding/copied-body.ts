/**
 * CopiedBody makes the content of a version the body of another write, which computes the digests again.
 */
import { checksumAlgorithmOf, checksumToBase64 } from "#base/codec/checksum.ts";
import type { Client } from "#base/core/client-queue.ts";
import { type PipedContent, pipeContent } from "#base/core/streams/pipe-content.ts";
import type { ChecksumName, Digests, ObjectBody } from "../context/types.ts";
import type { VersionContent } from "./content.ts";

export class CopiedBody implements ObjectBody, AsyncDisposable {
  readonly digests: number;
  private readonly content: PipedContent;
  private found: Digests | null = null;

  /**
   * Creates a body from a range of a stored version. `declares` is the checksum algorithm for the copy, or null for
   * none.
   */
  constructor(
    source: Pick<VersionContent, "stream">,
    offset: number,
    readonly sizeBytes: number,
    readonly declares: ChecksumName | null,
    client: Client | undefined,
  ) {
    this.digests = declares === null ? 0 : checksumAlgorithmOf(declares).flag;
    this.content = pipeContent(source, offset, sizeBytes, client);
  }

  next(): Promise<Uint8Array | null> {
    return this.content.next();
  }

  verify(digests: Digests): void {
    this.found = digests;
  }

  checksum(): ReturnType<ObjectBody["checksum"]> {
    const { declares, found } = this;
    if (declares === null || found === null) return null;
    return { algorithm: declares, value: checksumToBase64(found[checksumAlgorithmOf(declares).digest]) };
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.content[Symbol.asyncDispose]();
  }
}
