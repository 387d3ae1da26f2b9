/**
 * A verdict counts only for the version that it has seen. These functions repeat a request's verdicts on the version
 * that it really reads or changes. `make check` keeps operations from getting a version in another way.
 */
import type { StoredVersion, VersionLookup, VersionReader } from "../../erasure/store.ts";
import type { ObjectContext } from "./context.ts";
import type { ObjectTarget, Permit } from "./types.ts";

type Place = Pick<ObjectTarget, "bucket" | "key"> & { readonly versionId?: string | undefined };

/** Like `Store.readVersion`. Throws if the request of this context may not use the version. */
export function readChecked(ctx: ObjectContext, place: Place): Promise<StoredVersion | null> {
  const reading = ctx.store.readVersion(place.bucket, place.key, place.versionId);
  return ctx.versionChecks === undefined ? reading : checkedVersion(ctx, place, reading);
}

/** Like `Store.openVersion`. Throws if the request of this context may not use the version. */
export function openChecked(ctx: ObjectContext, place: Place): Promise<VersionReader | null> {
  const opening = ctx.store.openVersion(place.bucket, place.key, place.versionId);
  return ctx.versionChecks === undefined ? opening : checkedReader(ctx, place, opening);
}

async function checkedVersion(
  ctx: ObjectContext,
  place: Place,
  reading: Promise<StoredVersion | null>,
): Promise<StoredVersion | null> {
  const version = await reading;
  if (version !== null) requireReadable(ctx, place, version);
  return version;
}

async function checkedReader(
  ctx: ObjectContext,
  place: Place,
  opening: Promise<VersionReader | null>,
): Promise<VersionReader | null> {
  const reader = await opening;
  try {
    if (reader !== null) requireReadable(ctx, place, reader.version);
    return reader;
  } catch (error) {
    await reader?.[Symbol.asyncDispose]();
    throw error;
  }
}

function requireReadable({ versionChecks = [] }: ObjectContext, place: Place, version: StoredVersion): void {
  if (version.isDeleteMarker) return; // the request fails as for a missing key

  // A copy onto itself has verdicts on two versions. If none is on this one, all count: it may not be used unjudged.
  const onKey = versionChecks.filter(({ bucket, key }) => bucket === place.bucket && key === place.key);
  const onVersion = onKey.filter(({ versionId }) => versionId === place.versionId);
  for (const check of onVersion.length > 0 ? onVersion : onKey) check.require(version);
}

/** Whether a change must read the key under its lock, for `requireChangeable`. */
export function hasVersionChecks(permit: Permit | undefined): boolean {
  return (permit?.versionChecks?.length ?? 0) > 0;
}

/** Throws if the caller may not change the key as it is now. Call it under the key's lock. */
export function requireChangeable({ bucket, key, by }: ObjectTarget, versionOf: VersionLookup): void {
  for (const check of by.permit?.versionChecks ?? []) {
    if (check.bucket !== bucket || check.key !== key) continue;

    const version = check.versionId === undefined ? versionOf.all().find(isShown) : versionOf(check.versionId);
    check.require(version?.isDeleteMarker === false ? version : null);
  }
}

function isShown(version: StoredVersion): boolean {
  return !version.isPurged;
}
