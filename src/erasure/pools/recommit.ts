/**
 * Replaces a version that was committed with too few spare shards by a re-encoding with more parity, before the client
 * gets its response (ADR 0057). Readers may have seen the first commit, so the second must change nothing visible but
 * the time: it applies only while the first is still the key's latest version and unchanged.
 */
import { NEVER_ABORTED } from "../../core/cancellation.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { later } from "../../storage/drive/key-memory.ts";
import { STAMP_KEY } from "../../storage/xl-meta/version-stamp.ts";
import type { CommitRequest, Committed } from "../store.ts";
import { Underreplicated } from "../write/change-version.ts";
import type { StagedShards } from "../write/staged-shards.ts";

/** The second attempt is for a further drive that fails during the first. */
const ATTEMPTS = 2;

/** `commit` runs a request under the key's lock, which the caller holds. Throws QuorumError "OutcomeUnknown". */
export async function recommit(
  { bucket, key }: Pick<CommitRequest, "bucket" | "key">,
  first: Underreplicated,
  commit: (request: CommitRequest) => Promise<Committed | null>,
  attempts = ATTEMPTS,
): Promise<Committed> {
  const { committed, put } = first;
  const decide: CommitRequest["decide"] = (latest, versionOf) => {
    const own = versionOf(committed.versionId);
    // Replaced or removed: nothing is left to protect.
    if (own?.writeStamp !== later(committed.stamp, committed.modTimeNs)) return null;

    // A put without a given time takes a new one, and must not supersede a later version with it.
    const wouldSupersede = put.modTimeNs === undefined && latest?.versionId !== own.versionId;
    if (wouldSupersede || patchStamp(own) !== patchStamp(put)) throw first;
    return put;
  };

  try {
    // The shards cannot be read if the version has been replaced since, which is no failure.
    const failure = await (put.staged as StagedShards).makeRedundant().then(() => null, asQuorumError);
    const decideNow: CommitRequest["decide"] = (latest, versionOf) => {
      const change = decide(latest, versionOf);
      if (change !== null && failure !== null) throw failure;
      return change;
    };
    return (await commit({ bucket, key, reads: "latest", decide: decideNow, signal: NEVER_ABORTED })) ?? committed;
  } catch (error) {
    if (error instanceof Underreplicated && error !== first && attempts > 1) {
      return await recommit({ bucket, key }, error, commit, attempts - 1);
    }
    if (!(error instanceof QuorumError) || error instanceof Underreplicated) throw error;
    throw new QuorumError("OutcomeUnknown", `${first.message}: ${error.message}`, error.detail);
  }
}

function asQuorumError(error: unknown): QuorumError {
  if (error instanceof QuorumError) return error;
  throw error;
}

/** The stamp of the last change of a version's metadata, as text; "" = there was none. */
function patchStamp({ metaSys }: { readonly metaSys: ReadonlyMap<string, Uint8Array> }): string {
  return Buffer.from(metaSys.get(STAMP_KEY) ?? []).toString();
}
