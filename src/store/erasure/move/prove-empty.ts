/**
 * The proof that a set is drained (docs/internals/special-cases.md §7). A majority of its drives is sealed, so no new
 * version can reach a quorum. Then a majority of the sealed drives shows no upload, so none can be completed. Then, for
 * every key, such a majority shows nothing, committed or in doubt. What is left on the other drives can never reach a
 * quorum again.
 */
import { assert } from "#base/core/assert.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type Drive, type DriveOutcome, isInDoubt, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { isPoolLocal, SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { mergedPages } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { majorityOf } from "../set/quorum.ts";

const BUCKETS_AT_ONCE = 8;

/**
 * Seals the drives of the set, and returns the name of a key or an upload that may still exist; null = the set is
 * permanently empty. Throws QuorumError if too few drives take part.
 */
export async function sealAndProve(set: ErasureSet): Promise<string | null> {
  // A drive that is being rebuilt lacks keys that exist.
  const complete = set.present().filter((position) => !set.rebuilding.has(position));
  const drives = complete.map((position) => set.drives[position] as Drive);
  const seals = await Promise.all(drives.map((drive) => drive.maintenance.seal()));
  const sealed = drives.filter((_, i) => seals[i]?.ok === true);
  const proof = new Proof(set, sealed);

  // Uploads come first: a Complete that ran between the two searches would otherwise escape both.
  for (const path of [SYSTEM_PATHS.multipart, SYSTEM_PATHS.config, SYSTEM_PATHS.buckets]) {
    await proof.search({ bucket: SYSTEM_BUCKET, path });
  }
  await forEachLimit(await proof.buckets(), BUCKETS_AT_ONCE, (bucket) => proof.search({ bucket, path: "" }));

  assert(sealed.length >= majorityOf(set.size), "a proof rests on a majority of sealed drives");
  return proof.found;
}

class Proof {
  found: string | null = null;
  private readonly majority: number;

  constructor(
    private readonly set: ErasureSet,
    private readonly sealed: readonly Drive[],
  ) {
    this.majority = majorityOf(set.size);
  }

  async buckets(): Promise<readonly string[]> {
    const listed = await this.queryAll((drive) => drive.listBuckets());
    return this.unrefuted(listed.map((buckets) => buckets.map(({ name }) => name)));
  }

  /** Searches a directory and everything below it, until something is found. */
  async search(directory: ObjectPath): Promise<void> {
    if (this.found !== null || isPoolLocal(directory)) return;

    const listed = directory.path === "" ? null : await this.namesBelowKey(directory);
    if (listed !== null) return await this.searchBelow(directory, listed);
    if (this.found !== null) return;

    for await (const { byDrive } of mergedPages(directory, (call) => this.queryAll(call))) {
      await this.searchBelow(directory, byDrive);
      if (this.found !== null) return;
    }
  }

  private async searchBelow({ bucket, path }: ObjectPath, listed: readonly (readonly string[])[]): Promise<void> {
    for (const name of this.unrefuted(listed)) {
      await this.search({ bucket, path: path === "" ? name : `${path}/${name}` });
    }
  }

  /**
   * Returns each drive's directories below a key, and records the key as found unless a majority lacks it. Returns null
   * if a drive has too many directories for one listing.
   */
  private async namesBelowKey(key: ObjectPath): Promise<(readonly string[])[] | null> {
    const readings = await this.queryAll((drive) => drive.readWithChildren(key));
    const without = readings.filter(
      ({ state }) => state.meta === null && !isInDoubt(state) && state.isRebuilding !== true,
    );
    if (without.length < this.majority) this.found ??= nameOf(key);
    return readings.some(({ hasMore }) => hasMore) ? null : readings.map(({ directories }) => directories);
  }

  /** The names that no majority is known to lack. */
  private unrefuted(listed: readonly (readonly string[])[]): string[] {
    const listers = Map.groupBy(listed.flat(), (name) => name);
    return [...listers].filter(([, by]) => listed.length - by.length < this.majority).map(([name]) => name);
  }

  private async queryAll<T>(call: (drive: Drive) => Promise<DriveOutcome<T>>): Promise<T[]> {
    const outcomes = await Promise.all(this.sealed.map(call));
    const responses = outcomes.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
    if (responses.length >= this.majority) return responses;

    const { poolIndex, setIndex } = this.set;
    const count = `${responses.length} of ${this.majority} needed drives`;
    throw new QuorumError(
      "ReadQuorum",
      `${count} of pool ${poolIndex + 1}, set ${setIndex + 1} are online and closed to writes`,
    );
  }
}
