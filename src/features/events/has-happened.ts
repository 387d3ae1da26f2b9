/** Finds out whether the change that an event announced in advance was made. */

import { remoteDataOf, restoredUntilMs } from "#domain/object/context/remote-data.ts";
import type { Store } from "#store/erasure/store.ts";
import type { BucketEvent } from "./event.ts";

export async function hasHappened(store: Store, { bucket, key, outcome }: BucketEvent): Promise<boolean> {
  if (outcome === undefined) return true;

  const found = await store.readVersion(bucket, key, outcome.versionId);
  const version = String(found?.modTimeNs) === outcome.modTimeNs ? found : null;
  if (version === null) return outcome.state === "removed" || outcome.state === "superseded";

  if (outcome.state === "transitioned") return remoteDataOf(version) !== null;
  if (outcome.state === "restored") return restoredUntilMs(version) !== null;
  return outcome.state === "superseded" && !version.isLatest;
}
