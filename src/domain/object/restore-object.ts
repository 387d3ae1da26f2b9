/**
 * RestoreObject requests a temporary copy on the drives of a version whose data are in a tier (docs/features/tiers.md).
 */

import { dueAfter } from "#domain/bucket/lifecycle.ts";
import type { ObjectContext } from "./context/context.ts";
import { notFound, ObjectError } from "./context/errors.ts";
import {
  RESTORE_DAYS_KEY,
  RESTORE_KEY,
  RESTORING,
  remoteDataOf,
  restoredUntil,
  restoredUntilMs,
} from "./context/remote-data.ts";
import type { TaggingRequest } from "./context/types.ts";
import { readChecked, requireVisible } from "./get-object.ts";
import { patchVersion } from "./patch-version.ts";

/**
 * Requests a local copy of a version in a tier, for `days` days. Returns true if a copy was there already, and only its
 * expiry has changed. Throws ObjectError if the version is missing, is not in a tier, or is being restored already.
 */
export async function requestRestore(ctx: ObjectContext, request: TaggingRequest, days: number): Promise<boolean> {
  const found = await readChecked(ctx, request);
  if (found === null) throw notFound(request.versionId);
  requireVisible(found, request.versionId);

  const notInTier = new ObjectError(
    "InvalidObjectState",
    "The operation is not valid for the current state of the object.",
  );
  if (remoteDataOf(found) === null) throw notInTier;
  const start = await ctx.hooks.tiers.journalRestore(request, found.versionId);
  let isThere = false;
  try {
    await patchVersion(ctx, { ...request, versionId: found.versionId }, (current) => {
      if (remoteDataOf(current) === null) throw notInTier;
      if (current.metaUsr.get(RESTORE_KEY) === RESTORING) {
        throw new ObjectError("RestoreAlreadyInProgress", "Object restore is already in progress.");
      }

      const nowMs = ctx.time.nowMs();
      isThere = (restoredUntilMs(current) ?? 0) > nowMs;
      const state = isThere ? restoredUntil(dueAfter(nowMs, days)) : RESTORING;
      return {
        metaUsr: new Map([
          [RESTORE_KEY, state],
          [RESTORE_DAYS_KEY, String(days)],
        ]),
      };
    });
  } finally {
    start();
  }
  return isThere;
}
