/**
 * Replaces a version that was committed with too few spare shards by a re-encoding with more parity, before the client
 * gets its response (ADR 0057). Readers may have seen the first commit, so the second must change nothing visible:
 * the second commit keeps the version's time, and applies only while the version is the latest and is unchanged.
 */
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { STAMP_KEY } from "#store/storage/xl-meta/version-stamp.ts";
import { isOutdated } from "../protocol/evidence-age.ts";
import type { CommitRequest } from "../store.ts";
import type { Underreplicated } from "./change-version.ts";
import type { StagedShards } from "./staged-shards.ts";

/** Re-encodes the version, and returns the request that commits it. Its `decide` throws `first` if that must not be. */
export async function recommitOf(
  { bucket, key }: Pick<CommitRequest, "bucket" | "key">,
  first: Underreplicated,
): Promise<CommitRequest> {
  const { committed, put } = first;
  const staged = put.staged as StagedShards;
  const failure = await staged.makeRedundant().then(() => null, asQuorumError);

  const decide: CommitRequest["decide"] = (latest, versionOf) => {
    const own = versionOf(committed.versionId);
    if (own?.writeStamp !== later(committed.stamp, committed.modTimeNs)) {
      // One of its k drives is exchanged meanwhile, and a resolver rolls back the rest. That looks like a removal.
      if (isOutdated(staged.set, first.sentMs)) throw first;

      // Replaced or removed: nothing is left to protect, and it is no failure that the shards could not be read.
      return null;
    }

    // Events are ordered by their commits' stamps, so a client's write must not commit after a later version.
    const wouldSupersede = put.modTimeNs === undefined && latest?.versionId !== own.versionId;
    if (wouldSupersede || patchStamp(own) !== patchStamp(put)) throw first;
    if (failure !== null) throw failure;

    // Replication may have sent the first commit. With a new time, two sites could disagree on the latest version.
    return { ...put, modTimeNs: committed.modTimeNs };
  };
  return { bucket, key, reads: "latest", decide, signal: NEVER_ABORTED };
}

function asQuorumError(error: unknown): QuorumError {
  if (error instanceof QuorumError) return error;
  throw error;
}

/** The stamp of the last change of a version's metadata, as text; "" = there was none. */
function patchStamp({ metaSys }: { readonly metaSys: ReadonlyMap<string, Uint8Array> }): string {
  return Buffer.from(metaSys.get(STAMP_KEY) ?? []).toString();
}
