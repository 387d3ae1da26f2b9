/** Verifies a version that MinIO has moved to a tier. It has no block hashes, but may have a usable ETag. */
import { assert } from "#base/core/assert.ts";
import { encryptionKind } from "#domain/object/context/object-key.ts";
import { REPLICA_KEY } from "#domain/object/context/replication-meta.ts";
import { COMPRESSION_KEY } from "#domain/object/context/version-info.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { BlockCheck } from "./block-hashes.ts";

/** With `--no-compat`, MinIO's ETags are random UUIDs. One real MD5 in 64 looks like that, and stays unused. */
const RANDOM_UUID = /^.{12}4.{3}[89ab]/;

type Version = Pick<StoredVersion, "metaSys" | "metaUsr" | "parts" | "sizeBytes">;

/** Whether the stored bytes are encrypted or compressed. */
export function isCoded({ metaSys }: Pick<StoredVersion, "metaSys">): boolean {
  return encryptionKind(metaSys) !== null || metaSys.has(COMPRESSION_KEY);
}

/**
 * Returns a check that must see all bytes in order, and that refuses the last block if the ETag differs. Null if the
 * ETag is not an MD5 of the stored bytes, or of their parts.
 */
export function etagCheck(version: Version): BlockCheck | null {
  // A replica has the ETag of its source, which may have encrypted it.
  if (isCoded(version) || version.metaSys.has(REPLICA_KEY)) return null;

  const [, expected, count] = /^([0-9a-f]{32})(?:-(\d+))?$/.exec(version.metaUsr.get("etag") ?? "") ?? [];
  if (expected === undefined) return null;

  if (count === undefined) {
    const isMd5 = version.parts.length === 1 && !RANDOM_UUID.test(expected);
    return isMd5 ? md5Check([version.sizeBytes], ([whole]) => whole?.toHex() === expected) : null;
  }

  // Older MinIO releases end a random ETag with "-1".
  if (Number(count) !== version.parts.length || version.parts.length < 2) return null;
  const sizes = version.parts.map(({ sizeBytes }) => sizeBytes);
  return md5Check(sizes, (digests) => Bun.CryptoHasher.hash("md5", Buffer.concat(digests), "hex") === expected);
}

/** Returns a check that hashes the blocks in order, and passes the MD5 of each part to `isRight`. */
function md5Check(partSizes: readonly number[], isRight: (digests: readonly Uint8Array[]) => boolean): BlockCheck {
  const digests: Uint8Array[] = [];
  let hasher = new Bun.CryptoHasher("md5");
  let leftInPart = partSizes[0] ?? 0;
  let position = 0;

  return (offset, block) => {
    assert(offset === position, "an ETag is checked in order");
    position += block.length;

    for (let at = 0; digests.length < partSizes.length; ) {
      const piece = block.subarray(at, at + leftInPart);
      hasher.update(piece);
      at += piece.length;
      leftInPart -= piece.length;
      if (leftInPart > 0) return Promise.resolve(true);

      digests.push(hasher.digest());
      hasher = new Bun.CryptoHasher("md5");
      leftInPart = partSizes[digests.length] ?? 0;
    }
    return Promise.resolve(isRight(digests));
  };
}
