/** Connects the standby snapshot (erasure/membership/standby.ts) to the documents of identities and buckets. */

import { rankOf } from "#base/core/peers.ts";
import { ownDocumentsPath } from "#domain/bucket/own-documents.ts";
import { documentName, FORMAT_PATH, IAM_FOLDER, isLeafPath } from "#domain/iam/iam-state.ts";
import { Standby, type StandbyDeps, type StandbyScope } from "#store/erasure/membership/standby.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { bucketDocumentPath } from "#store/erasure/store.ts";
import type { AssembledStore } from "./assemble-store.ts";

/**
 * Creates the standby as the pools' fallback, and starts it unless the server is read-only. Call it before the first
 * read of an identity or a bucket.
 */
export function startStandby(
  { pools, register, sets, loops, peers }: Pick<AssembledStore, "pools" | "register" | "sets" | "loops" | "peers">,
  { clock, log }: Pick<StandbyDeps, "clock" | "log">,
  isReadOnly = false,
): Standby {
  const isForeign = sets.some(({ hintStore }) => hintStore.hasForeignWrites);
  const rank = rankOf(peers);

  const standby = new Standby({ clock, log, pools, register, loops, scope: scopeOf(pools), isForeign, rank });
  pools.useFallback(standby);
  if (!isReadOnly) standby.start();
  return standby;
}

function scopeOf(pools: Pools): StandbyScope {
  const ofBucket = (name: string): readonly string[] => [bucketDocumentPath(name), ownDocumentsPath(name)];
  const bucketDocuments = (path: string): readonly string[] => ofBucket(path.split("/")[1] ?? "");
  const isOfIam = (path: string): boolean => path === FORMAT_PATH || documentName(path) !== null;
  return {
    covers: (path) => isOfIam(path) || bucketDocuments(path).includes(path),
    coversFolder: (prefix) => prefix === IAM_FOLDER,
    changedWith: (path) => (isOfIam(path) ? [path] : bucketDocuments(path)),
    list: async () => [
      ...(await pools.listDocuments(IAM_FOLDER, isLeafPath)).filter(isOfIam),
      ...(await pools.listBuckets()).flatMap(({ name }) => ofBucket(name)),
    ],
  };
}
