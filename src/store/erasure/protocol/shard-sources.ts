/** Locates the shards of a version from the metadata of the drives that have it. */

import { present } from "#base/core/assert.ts";
import { encodedKey } from "#base/core/formats/msgpack.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import type { AnyVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { ShardLocation, ShardSources } from "../shards/shard-layout.ts";
import type { StoredPart } from "../store.ts";
import type { MergedVersion } from "./merge-versions.ts";
import type { KeyReading } from "./reconcile-key.ts";

/**
 * Locates the shards of a version. Each copy's own shard number decides, unless too many copies contradict the
 * version's distribution; then the distribution decides. Throws QuorumError ("ReadQuorum") for a delete marker.
 */
export function shardSources(reading: KeyReading, merged: MergedVersion): ShardSources {
  const sample = versionOn(reading, merged, merged.holders[0] as number);
  const copies: (Copy | null)[] = [];
  let asDistributed = 0;
  for (const position of merged.copies) {
    const copy = copyLike(versionOn(reading, merged, position), sample);
    copies.push(copy);
    if (copy !== null && copy.version.distribution[position] === copy.erasureIndex) asDistributed++;
  }

  const first = decodedVersion(sample);
  if (first.type === VERSION_TYPE.deleteMarker) throw new QuorumError("ReadQuorum", "a delete marker has no data");

  const total = first.dataShards + first.parityShards;
  const places = new Array<ShardLocation | null>(total).fill(null);
  const inline = new Array<Uint8Array | undefined>(total).fill(undefined);
  const consistent = asDistributed > copies.length - Math.max(1, first.parityShards);
  for (let i = 0; i < copies.length; i++) {
    const copy = copies[i] ?? null;
    // A drive may hold another write that was given the same time.
    if (copy === null || copy.version.dataDir !== first.dataDir) continue;

    const { version, erasureIndex } = copy;
    const position = merged.copies[i] as number;
    const index = (consistent ? erasureIndex : (version.distribution[position] ?? erasureIndex)) - 1;
    if (index < 0 || index >= total || places[index] !== null) continue;

    places[index] = { position, dataDir: version.dataDir };
    const data = (reading.metas[position] as XlMeta).inlineData(merged.header.versionId);
    if (data !== undefined && (data.length > 0 || first.sizeBytes === 0)) inline[index] = data;
  }

  return {
    layout: {
      key: reading.key,
      k: first.dataShards,
      m: first.parityShards,
      blockBytes: first.blockSizeBytes,
      places,
      parts: storedParts(first),
      lacking: merged.copies.length === total ? NO_POSITIONS : positionsWithout(reading, merged),
    },
    inline,
    sizeBytes: first.sizeBytes,
  };
}

const NO_POSITIONS: readonly number[] = [];

/** The drives that responded, or were replaced, and have no copy of the version. */
function positionsWithout({ states, replaced = NO_POSITIONS }: KeyReading, { copies }: MergedVersion): number[] {
  return [...states.keys()].filter((i) => (states[i] !== undefined || replaced.includes(i)) && !copies.includes(i));
}

const INDEX_KEY = encodedKey("EcIndex");
const SHARDS_MAX = 16;

/** A version as one drive has it, with the number of that drive's shard. */
interface Copy {
  readonly version: Exclude<AnyVersion, { type: typeof VERSION_TYPE.deleteMarker }>;
  readonly erasureIndex: number;
}

/**
 * The copy in `found`. If it differs from the decoded copy `other` only in the shard's number, it is not decoded again.
 * Null = a delete marker.
 */
function copyLike(found: XlVersion, other: XlVersion): Copy | null {
  const known = decodedVersion(other);
  if (found !== other && known.type === VERSION_TYPE.object && found.body.length === other.body.length) {
    const index = indexOfCopy(found.body, other.body, known.erasureIndex);
    if (index > 0) return { version: known, erasureIndex: index };
  }

  const version = decodedVersion(found);
  return version.type === VERSION_TYPE.deleteMarker ? null : { version, erasureIndex: version.erasureIndex };
}

/**
 * The shard's number in `body`, if `body` differs from `other` in nothing else; 0 if it does. `otherIndex`: the shard's
 * number in `other`.
 */
function indexOfCopy(body: Uint8Array, other: Uint8Array, otherIndex: number): number {
  let at = 0;
  while (at < body.length && body[at] === other[at]) at++;

  const index = body[at] ?? 0;
  if (index < 1 || index > SHARDS_MAX || other[at] !== otherIndex || at < INDEX_KEY.length) return 0;
  for (let i = 0; i < INDEX_KEY.length; i++) if (body[at - INDEX_KEY.length + i] !== INDEX_KEY[i]) return 0;
  for (let i = at + 1; i < body.length; i++) if (body[i] !== other[i]) return 0;
  return index;
}

/** Returns the numbers and sizes of a version's parts. A delete marker has no parts. */
export function storedParts(body: AnyVersion): StoredPart[] {
  const parts: StoredPart[] = [];
  if (body.type === VERSION_TYPE.object) {
    for (let i = 0; i < body.partNumbers.length; i++) {
      const sizeBytes = body.partSizes[i] ?? 0;
      const actualBytes = body.partActualSizes[i] ?? sizeBytes;
      parts.push({
        number: body.partNumbers[i] as number,
        sizeBytes,
        actualBytes,
        index: body.partIndices?.[i] ?? null,
      });
    }
  } else if (body.type === VERSION_TYPE.legacy) {
    for (const { number, sizeBytes, actualBytes } of body.parts) parts.push({ number, sizeBytes, actualBytes });
  }
  return parts;
}

/** Returns the version as the drive at `position` has it. The position must be one of `merged.copies`. */
export function versionOn(reading: KeyReading, merged: MergedVersion, position: number): XlVersion {
  const meta = present(reading.metas[position], "the xl.meta of a holder");
  return present(meta.find(merged.header.versionId), "the version of a holder");
}
