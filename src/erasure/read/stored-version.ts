/** Turns a version on which drives agree into what the layers above see: a StoredVersion, or a listed summary. */
import { present } from "../../core/assert.ts";
import { summarize, type VersionSummary } from "../../storage/xl-meta/version-summary.ts";
import { decodedVersion, type XlVersion } from "../../storage/xl-meta/xl-meta-container.ts";
import type { XlHeader } from "../../storage/xl-meta/xl-meta-header.ts";
import type { AnyVersion } from "../../storage/xl-meta/xl-meta-version.ts";
import { type MergedVersion, versionQuorum } from "../set/quorum.ts";
import type { KeyReading } from "./judge-key.ts";
import { findVersion, type LocatedKey, type PoolReading } from "./locate.ts";
import type { StoredPart, StoredVersion } from "./store.ts";

const NO_BYTES: ReadonlyMap<string, Uint8Array> = new Map();
const NO_TEXTS: ReadonlyMap<string, string> = new Map();
const INLINE_FLAG = 4;

export interface VersionPlace {
  readonly isLatest: boolean;
  readonly versionCount: number;
}

export function storedVersion(reading: KeyReading, merged: MergedVersion, place: VersionPlace): StoredVersion {
  return asStored(merged.header, decodedOn(reading, merged, merged.holders[0] as number), place);
}

/** Makes a StoredVersion of a decoded header and body. */
export function asStored(header: XlHeader, body: AnyVersion, place: VersionPlace): StoredVersion {
  const hasData = body.type !== 2;
  return {
    versionId: header.versionId,
    modTimeNs: header.modTime,
    isLatest: place.isLatest,
    versionCount: place.versionCount,
    isDeleteMarker: !hasData,
    sizeBytes: hasData ? body.sizeBytes : 0,
    parts: storedParts(body),
    metaUsr: body.type === 1 ? body.metaUsr : body.type === 3 ? body.meta : NO_TEXTS,
    metaSys: body.type === 3 ? NO_BYTES : body.metaSys,
    dataDir: hasData ? body.dataDir : "",
    dataShards: hasData ? body.dataShards : 0,
    parityShards: hasData ? body.parityShards : 0,
    isInline: body.type === 1 && (header.flags & INLINE_FLAG) !== 0,
  };
}

export function storedParts(body: AnyVersion): StoredPart[] {
  const parts: StoredPart[] = [];
  if (body.type === 1)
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
  else if (body.type === 3)
    for (const { number, sizeBytes, actualBytes } of body.parts) parts.push({ number, sizeBytes, actualBytes });
  return parts;
}

/** False if all drives answer, and too few of them have the version. */
function mayBeReadable({ set, reading }: PoolReading, header: XlHeader): boolean {
  const copies = reading.metas.filter((meta) => meta?.find(header.versionId)?.header.modTime === header.modTime);
  return reading.states.includes(undefined) || copies.length >= versionQuorum(header, set.size, set.dataShards);
}

/** Summaries of the versions of a key for a listing, newest first. */
export function listedVersions(located: LocatedKey, allVersions: boolean): readonly VersionSummary[] {
  // Throws if an undecided version may yet be read: a client takes what a listing leaves out for deleted.
  for (const pool of located.pools)
    for (const header of pool.reading.merged.undecided)
      if (mayBeReadable(pool, header)) findVersion(located, allVersions ? header.versionId : undefined);
  return located.versions.map(({ reading, merged }) =>
    summarize(decodedOn(reading, merged, merged.holders[0] as number)),
  );
}

/** The version as the drive at this position has it. */
export function versionOn(reading: KeyReading, merged: MergedVersion, position: number): XlVersion {
  const meta = present(reading.metas[position], "the xl.meta of a holder");
  return present(meta.find(merged.header.versionId), "the version of a holder");
}

function decodedOn(reading: KeyReading, merged: MergedVersion, position: number): AnyVersion {
  return decodedVersion(versionOn(reading, merged, position));
}
