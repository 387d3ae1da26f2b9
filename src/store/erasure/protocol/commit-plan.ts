/** CommitPlan: what a writer hands to `commitChange`. It says what to change, on which condition, and whom to tell. */
import type { Change, ObjectPath, Stamp } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { Quorums } from "../set/quorum.ts";
import type { PoolReading } from "./read-version.ts";
import type { KeyReading } from "./reconcile-key.ts";

/** The change for each drive, by position. The entry is null if the drive failed while the shards were staged. */
export type Changes = readonly (Change | null)[];

export interface CommitPlan {
  readonly key: ObjectPath;
  /** The kind of the change and its quorums, from `quorumsOf`. */
  readonly quorums: Quorums;
  changesAt(stamp: Stamp): Changes;

  /** The state read under the lock. A drive whose state has changed since refuses the change. Null = no condition. */
  readonly reading: KeyReading | null;
  /** The highest stamp that other pools have of the key. The commit's stamp must be above it. */
  readonly above?: Stamp;
  /** The state read from other pools, if the change depends on that too (other-pools.ts). */
  readonly elsewhere?: readonly PoolReading[] | undefined;
  /** The fingerprint of the other pools (basis.ts), for a change that does not fence them. */
  readonly basis?: number;

  /** The client gets the same response whether this removal or another one removed the version. */
  readonly isPlainRemoval?: boolean;
  /** The commit waits for every drive that is not hung, because the next step reads the result from every drive. */
  readonly wantsAll?: boolean;

  /**
   * Called after a rollback with the drives that did not accept the change. `mayPass` means that these drives have not
   * failed, and may accept the next attempt. Return true to plan the change again without these drives.
   */
  readonly giveUpOn?: (positions: readonly number[], mayPass: boolean) => boolean;
  /** Called before drives are told to replace an unreadable xl.meta. Resolves to false if they must keep the file. */
  readonly preserveDamaged?: ((set: ErasureSet, key: ObjectPath) => Promise<boolean>) | undefined;
  /** Called if the change was committed under a fence, with the drives that missed COMMIT and when it was sent. */
  readonly missedBy?: ((positions: readonly number[], sentMs: number) => void) | undefined;
  /**
   * Called if every drive accepted the first attempt, so that the caller can reuse the changes' buffers. After any
   * other outcome, a hung drive or a slow connection may still read the buffers.
   */
  readonly takenByAll?: (() => void) | undefined;
}

/** True if the change removes versions, so that a drive without them counts in its favour. */
export function isRemoval({ quorums }: CommitPlan): boolean {
  return quorums.kind === "removal";
}

/** Returns the ids of the versions that the changes remove. The list is empty for puts and patches. */
export function removedIn(changes: Changes): readonly string[] {
  const change = changes.find((found) => found !== null);
  if (change?.kind === "delete-versions") return change.versionIds;
  return change?.kind === "delete-version" ? [change.versionId] : [];
}

/** The ids of the versions that the change patches or removes. */
export function namedIn(changes: Changes): readonly string[] {
  const change = changes.find((found) => found !== null);
  if (change?.kind === "patch-versions") return change.patches.map(({ versionId }) => versionId);
  return change?.kind === "patch" ? [change.versionId] : removedIn(changes);
}
