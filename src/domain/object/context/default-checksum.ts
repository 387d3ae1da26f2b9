/**
 * Adds a checksum to uploads whose client sends none: CRC64NVME, which is S3's default, unless the operator turned it
 * off. Source: docs/reference/s3.md §3.2.
 */
import { type ChecksumAlgorithm, checksumAlgorithmOf, checksumToBase64 } from "#base/codec/checksum.ts";
import type { Scatter } from "#base/core/streams/byte-stream.ts";
import type { StagedDigests, UploadPart } from "#store/erasure/store.ts";
import type { ObjectContext } from "./context.ts";
import type { ChecksumName, ChecksumType, Digests, ObjectBody } from "./types.ts";

/** Returns the body with the default checksum, unless it has a checksum or there is no default. */
export function withDefaultChecksum(ctx: ObjectContext, body: ObjectBody): ObjectBody {
  const name = ctx.defaultChecksum;
  return name === null ? body : withChecksum(body, name);
}

/** Returns the body with a checksum of this algorithm, unless it has one already. */
export function withChecksum(body: ObjectBody, name: ChecksumName): ObjectBody {
  return body.declares === null ? new BodyWithChecksum(body, checksumAlgorithmOf(name)) : body;
}

class BodyWithChecksum implements ObjectBody {
  readonly declares: ChecksumName;
  readonly digests: number;
  private found: Digests | null = null;

  constructor(
    private readonly body: ObjectBody,
    private readonly algorithm: ChecksumAlgorithm,
  ) {
    this.declares = algorithm.name;
    this.digests = body.digests | algorithm.flag;
  }

  get sizeBytes(): number {
    return this.body.sizeBytes;
  }

  get sizeIsMax(): boolean {
    return this.body.sizeIsMax === true;
  }

  next(): Promise<Uint8Array | null> {
    return this.body.next();
  }

  receive(into: Scatter, from: number): Promise<number> | null {
    return this.body.receive?.(into, from) ?? null;
  }

  verify(digests: Digests): void {
    this.body.verify(digests);
    this.found = digests;
  }

  checksum(): { readonly algorithm: ChecksumName; readonly value: string } | null {
    const { found, algorithm } = this;
    return found === null ? null : { algorithm: algorithm.name, value: checksumToBase64(found[algorithm.digest]) };
  }
}

/**
 * Returns the checksums to store for a part if the upload declares no algorithm: the one that the client sent, and the
 * default. The object's checksum is computed from the latter.
 */
export function partChecksums(
  ctx: ObjectContext,
  digests: StagedDigests,
  given: { readonly algorithm: ChecksumName; readonly value: string } | null,
): ReadonlyMap<string, string> {
  const { defaultChecksum: name } = ctx;
  const checksums = new Map<string, string>();
  if (given !== null) checksums.set(given.algorithm, given.value);
  if (name !== null && given?.algorithm !== name) {
    checksums.set(name, checksumToBase64(digests[checksumAlgorithmOf(name).digest]));
  }
  return checksums;
}

/**
 * Returns the checksum that an object gets if its upload declares no algorithm. null if a part lacks the default
 * checksum.
 */
export function checksumOfParts(
  ctx: ObjectContext,
  parts: readonly Pick<UploadPart, "checksums">[],
): { readonly algorithm: ChecksumName; readonly type: ChecksumType } | null {
  const algorithm = ctx.defaultChecksum;
  if (algorithm === null || !parts.every((part) => part.checksums.has(algorithm))) return null;
  return { algorithm, type: "FULL_OBJECT" };
}
