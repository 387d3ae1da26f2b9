/**
 * Drops the source of a copy that has just been committed, without another read or fence
 * (docs/internals/special-cases.md §7, rule 2). The copy has fenced the source at its stamp, and any later change in
 * another pool must fence it higher. So a source that still has exactly that promise proves that the copy still shadows
 * it.
 */
import { assert, present } from "#base/core/assert.ts";
import type { Change } from "#store/storage/drive/drive.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { basisOf } from "../protocol/basis.ts";
import { commitChange } from "../protocol/commit-version.ts";
import { headersIn } from "../protocol/other-pools.ts";
import type { PlacedVersion } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { quorumsOfRemoval } from "../set/quorum.ts";
import type { LockedKey } from "../write/change-version.ts";

/**
 * Removes the source of a version that was copied to another pool. The first argument is the reading on which `copy`
 * was committed. Throws WriteConflict if the source has changed or was fenced since, and another QuorumError if the
 * commit fails.
 */
export async function dropSource(
  { key, located, background }: LockedKey,
  { set, reading }: PlacedVersion,
  copy: { readonly set: ErasureSet; readonly header: XlHeader },
): Promise<void> {
  assert(copy.set !== set, "a source is dropped only for a copy in another pool");

  const { versionId, writeStamp: fence } = copy.header;
  const others = present(located, "the reading of a copy").pools.filter((pool) => pool.set !== set);
  const kept = others.flatMap((pool) =>
    headersIn([pool]).filter((header) => pool.set !== copy.set || header.versionId !== versionId),
  );

  const states = reading.states.map((state) => state && { ...state, promised: fence });
  const plan = {
    key,
    quorums: quorumsOfRemoval(set, reading),
    isPlainRemoval: true,
    changesAt: () => new Array<Change>(set.size).fill({ kind: "delete-version", versionId }),
    reading: { ...reading, states, highest: fence },
    basis: basisOf([...kept, copy.header]),
  };
  await commitChange(set, plan, background);
}
