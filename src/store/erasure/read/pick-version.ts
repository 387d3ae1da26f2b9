/** Picks the version that a request names, among those that the pools of a key have. Pure. */
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";

interface WithHeader {
  readonly merged: { readonly header: XlHeader };
}

interface Known<V> {
  /** Committed versions that clients may see, newest first. */
  readonly versions: readonly V[];
  /** The same versions, if they were indexed. */
  readonly byId?: ReadonlyMap<string, V>;
  /** For each pool, the versions for which too few drives responded to determine whether they are committed. */
  readonly pools: readonly { readonly reading: { readonly merged: { readonly undecided: readonly XlHeader[] } } }[];
}

/** "undecided": a newer version may be committed, so the result is unknown. */
export type Picked<V> =
  { readonly kind: "found"; readonly version: V } | { readonly kind: "absent" } | { readonly kind: "undecided" };

/** The version with this id, or the latest one without an id. */
export function pickVersion<V extends WithHeader>(known: Known<V>, versionId: string | undefined): Picked<V> {
  const version = versionId === undefined ? known.versions[0] : withId(known, versionId);

  for (const { reading } of known.pools) {
    for (const header of reading.merged.undecided) {
      if (versionId !== undefined && header.versionId !== versionId) continue;
      if (version === undefined || supersedes(header, version.merged.header)) return { kind: "undecided" };
    }
  }

  return version === undefined ? { kind: "absent" } : { kind: "found", version };
}

/** Whether `one` would be returned instead of `other` if it were committed. */
function supersedes(one: XlHeader, other: XlHeader): boolean {
  return one.versionId === other.versionId ? one.writeStamp > other.writeStamp : one.modTime > other.modTime;
}

function withId<V extends WithHeader>({ versions, byId }: Known<V>, versionId: string): V | undefined {
  if (byId !== undefined) return byId.get(versionId);
  return versions.find((version) => version.merged.header.hasId(versionId));
}
