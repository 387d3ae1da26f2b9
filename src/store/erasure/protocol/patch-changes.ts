/** The change that each drive applies to change the metadata of a version (docs/internals/special-cases.md §1). */
import type { PatchChange, Stamp } from "#store/storage/drive/drive.ts";
import { metaSysOf, metaUsrOf } from "#store/storage/xl-meta/version-metadata.ts";
import { STAMP_KEY, stampEntry } from "#store/storage/xl-meta/version-stamp.ts";
import type { XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { INLINE_DATA_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { VersionPatch } from "../store.ts";
import type { MergedVersion } from "./merge-versions.ts";
import type { KeyReading } from "./reconcile-key.ts";

/**
 * Plans a metadata change, and returns a function that builds each drive's patch for a stamp. The patch records its
 * stamp in the version, because the version's time does not change.
 *
 * Also send each drive the earlier changes that it has missed. Race:
 * 1. Drive 1 misses a patch that sets a tag.
 * 2. Drive 1 accepts a patch that sets a legal hold. The new stamp makes all of that drive's metadata authoritative.
 * Without the earlier change, a reader could use drive 1's metadata, and the tag would be lost.
 */
export function patchChanges(
  { versionId, metaUsr, metaSys }: VersionPatch,
  { header, holders, copies }: MergedVersion,
  { metas, states }: KeyReading,
): (stamp: Stamp) => readonly PatchChange[] {
  const counted = metas[holders[0] as number]?.find(versionId);
  const missed = states.map((_, position) => {
    const own = copies.includes(position) && !holders.includes(position) ? metas[position]?.find(versionId) : undefined;
    return own === undefined || counted === undefined ? null : patchBetween(own, counted);
  });

  return (stamp) => {
    const patch: PatchChange = {
      kind: "patch",
      versionId,
      writeStamp: header.writeStamp,
      metaUsr: metaUsr ?? new Map(),
      metaSys: new Map<string, Uint8Array | null>(metaSys ?? []).set(STAMP_KEY, stampEntry(stamp)),
    };
    return missed.map((first) => (first === null ? patch : joined(first, patch)));
  };
}

function joined(first: PatchChange, second: PatchChange): PatchChange {
  return {
    ...second,
    metaUsr: new Map([...first.metaUsr, ...second.metaUsr]),
    metaSys: new Map([...first.metaSys, ...second.metaSys]),
  };
}

/** The patch that turns one copy's metadata into another's. */
export function patchBetween(own: XlVersion, other: XlVersion): PatchChange {
  const from = decodeVersion(own.body);
  const to = decodeVersion(other.body);

  const metaSys = differences(metaSysOf(from), metaSysOf(to));
  metaSys.delete(INLINE_DATA_KEY); // it holds this drive's shard number

  const { versionId, writeStamp } = other.header;
  return { kind: "patch", versionId, writeStamp, metaUsr: differences(metaUsrOf(from), metaUsrOf(to)), metaSys };
}

/** Name → value for what is new or different in `to`, null for what it lacks. */
function differences<T extends string | Uint8Array>(
  from: ReadonlyMap<string, T>,
  to: ReadonlyMap<string, T>,
): Map<string, T | null> {
  const found = new Map<string, T | null>();
  for (const name of from.keys()) if (!to.has(name)) found.set(name, null);
  for (const [name, value] of to) {
    const old = from.get(name);
    if (old === undefined || !Buffer.from(old as string).equals(Buffer.from(value as string))) found.set(name, value);
  }
  return found;
}
