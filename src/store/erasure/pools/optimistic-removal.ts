/**
 * Removes a version without a read round. One local drive's state of the key serves as a guess for all
 * drives. The commit names the guessed stamp as `prior`, so a drive with any other state refuses it. If the guess is
 * wrong, the key is read (docs/internals/special-cases.md §5, ADR 0020).
 */
import { OperatingError } from "#base/core/errors.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type KeyState, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { isWhole } from "../protocol/read-version.ts";
import { agreeing, type KeyReading } from "../protocol/reconcile-key.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { CommitRequest, Committed, StoredVersion } from "../store.ts";

/** The two ways to commit a request. The caller holds the key's lock. */
export interface RemovalPaths {
  onGuess(request: CommitRequest, guess: KeyReading): Promise<Committed | null>;
  onReading(request: CommitRequest): Promise<Committed | null>;
}

/**
 * Removes a version based on the local drive's cached state, and falls back to a quorum read. `set` is the key's set in
 * the only pool. Returns and throws as Store.commit.
 */
export async function removeWithoutRead(
  set: ErasureSet,
  key: ObjectPath,
  request: CommitRequest,
  paths: RemovalPaths,
): Promise<Committed | null> {
  const guess = guessKey(set, key);
  const [only, other] = guess?.merged.versions ?? [];
  const named = typeof request.reads === "string" ? null : request.reads.versionId;
  if (guess === null || only?.header.versionId !== named || other !== undefined) return await paths.onReading(request);

  try {
    const removed = await paths.onGuess(request, guess);
    if (removed !== null) return removed;
  } catch (error) {
    if (!(error instanceof OperatingError)) throw error;
    if (error instanceof QuorumError && error.code === "OutcomeUnknown") {
      const { versionId, modTime, writeStamp } = only.header;
      return await finish(request, { versionId, modTimeNs: modTime, writeStamp }, error, paths);
    }
  }

  return await paths.onReading(request);
}

/**
 * Guesses a key's reading from the state that a local drive has in memory. Null if the key is contended or being
 * settled, a drive is impaired, or the local drive has no cached state.
 */
function guessKey(set: ErasureSet, key: ObjectPath): KeyReading | null {
  const name = nameOf(key);
  if (set.contended?.wantsLock(name) === true || set.unsettled.has(name) || !isWhole(set, key)) return null;

  const state = set.drives[set.byNode[0] as number]?.local?.readNow(key) ?? null;
  const reading = state === null ? null : agreeing(set, key, new Array<KeyState>(set.size).fill(state), set.size);
  return reading === null ? null : { ...reading, isGuess: true };
}

/**
 * Continues after an attempt with an unknown outcome. Only the guessed version may be removed now: the first attempt
 * may have taken effect, and one request must not remove two versions. Throws `unknown` if that fails.
 */
async function finish(
  request: CommitRequest,
  { writeStamp, ...version }: Pick<StoredVersion, "versionId" | "modTimeNs" | "writeStamp">,
  unknown: QuorumError,
  paths: RemovalPaths,
): Promise<Committed> {
  const decide: CommitRequest["decide"] = (current, versionOf) => {
    if (current !== null && current.writeStamp !== writeStamp) throw unknown;
    return request.decide(current, versionOf);
  };

  try {
    return (await paths.onReading({ ...request, decide })) ?? { ...version, stamp: writeStamp + 1n };
  } catch (error) {
    throw error instanceof OperatingError ? unknown : error;
  }
}
