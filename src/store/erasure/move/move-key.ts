/**
 * moveKey takes every version of a key out of one pool (docs/internals/special-cases.md §7). It repeats two steps, each
 * a commit under the fence of all other pools: copy a version that the pool shows, and drop a copy that another pool
 * shadows. Neither changes what clients see. So a mover may die at any point, run twice, or act on a command that was
 * canceled.
 */

import { assert, present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { isUuidText } from "#store/storage/xl-meta/uuid.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { Pools } from "../pools/pools.ts";
import { countShards, requireSpareShards } from "../pools/spare-shards.ts";
import type { PoolReading } from "../protocol/read-version.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import { writeOnRead } from "../protocol/write-on-read.ts";
import { highestOf, type LocatedKey, type PlacedVersion, placedEntries, readPools } from "../read/locate.ts";
import { openData } from "../read/open-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { ReadPin } from "../set/read-pin.ts";
import { type LockedKey, removeIn } from "../write/change-version.ts";
import { bodyOf, bytesToCopy, commitCopy, commitMetadataCopy, stageCopy } from "../write/copy-version.ts";
import { isCodingOf, type StagedShards } from "../write/staged-shards.ts";
import { dropSource } from "./drop-source.ts";

/**
 * How often one version is tried before the key is left for later. Clients may keep replacing it, and a mover with a
 * stale command may keep bringing it back.
 */
const ATTEMPTS_MAX = 4;

export interface MoveControl {
  /**
   * Waits until this many bytes may be copied, and is never called under the key's lock. It may throw to end the move.
   */
  pace(bytes: number): Promise<void>;
  /** Waits until data may be streamed from files. The result is disposed when they are staged. */
  admit?(sizeBytes: number): Promise<Disposable | null>;
  /** Called after a version was copied, with its stored size. */
  copied?(sizeBytes: number): void;
  /** Open sets that are not to receive the key. */
  avoids?(set: ErasureSet): boolean;
  /** Returns those of `targets` that have room. It may throw, and must not wait: the key may be locked. */
  claimRoom?(targets: readonly ErasureSet[], sizeBytes: number): Promise<readonly ErasureSet[]>;
}

/**
 * Returns the number of commits; 0 = `source` had nothing of the key. Throws QuorumError if a version cannot be read,
 * finds no free space, or needs a drive that is offline. What was done until then stays done.
 */
export async function moveKey(
  pools: Pools,
  key: ObjectPath,
  source: ErasureSet,
  control: MoveControl,
): Promise<number> {
  await using move = new KeyMove(pools, key, source, control);
  return await move.run();
}

/** The action after a step: nothing, another step, or the staging of a version's files. */
type Next = "done" | "step" | { readonly located: LocatedKey; readonly version: PlacedVersion };

class KeyMove implements AsyncDisposable {
  private commits = 0;
  /** By version id. */
  private readonly attempts = new Map<string, number>();
  /** The staged data, and the write of a version that they belong to. */
  private copy: { readonly staged: StagedShards; readonly of: PlacedVersion } | null = null;
  /** Bytes that were copied under the lock and are paced after it. */
  private unpacedBytes = 0;
  /** The copy that this move has just committed with more shards than a read needs. */
  private acknowledged: { readonly set: ErasureSet; readonly versionId: string } | null = null;

  constructor(
    private readonly pools: Pools,
    private readonly key: ObjectPath,
    private readonly source: ErasureSet,
    private readonly control: MoveControl,
  ) {}

  async run(): Promise<number> {
    for (;;) {
      // Pinned before the read, so that the files which it names are not deleted.
      using pin = new ReadPin([this.source], this.key);
      const next = await this.lockedStep();

      await this.control.pace(this.unpacedBytes);
      this.unpacedBytes = 0;
      if (next === "done") return this.commits;
      if (next !== "step") await this.stageFiles(next.located, next.version, pin);
    }
  }

  private async lockedStep(): Promise<Next> {
    const { pools, key } = this;
    const name = nameOf(key);
    using _ = await pools.locks.acquire(name);

    const sets = pools.setsOf(key);
    const read = (): Promise<LocatedKey> => whenDecided(pools, name, () => readPools(sets, key, true));
    return await writeOnRead(sets, name, async () => await this.step(await read()));
  }

  private async step(located: LocatedKey): Promise<Next> {
    const { key, source, pools } = this;
    const own = located.pools.find(({ set }) => set === source);
    if (own === undefined) return "done";
    const { versions, undecided } = own.reading.merged;
    if (versions.length + undecided.length === 0) return "done";

    // An in-doubt copy may be an acknowledged write, which a copy with a new stamp would shadow.
    if (located.pools.some(({ reading }) => reading.merged.undecided.length > 0)) {
      throw new QuorumError("ReadQuorum", `too few drives are online with a version of ${nameOf(key)}`);
    }

    const held = versions.map((merged): PlacedVersion => ({ set: source, reading: own.reading, merged }));
    const shown = shownCopies(located, source);
    // A time that another server's clock has put in the future must not outrank the copy.
    const above = held.reduce((most, { merged }) => later(most, merged.header.writeStamp), highestOf(located));
    const at: LockedKey = { key, located, above, background: pools.background };

    const shadowed: PlacedVersion[] = [];
    for (const version of held) {
      const other = present(shown.get(version.merged.header.versionId), "the shown copy of a version");
      if (other.set !== source && !(await isLostCopy(other, version))) shadowed.push(version);
    }
    if (shadowed.length > 0) return await this.drop(at, own, shadowed, shown);

    const { copy } = this;
    const current = held.find(({ merged }) => isSameWrite(merged.header, copy?.of.merged.header));
    if (copy === null || current === undefined) return await this.copyNow(at, located, held[0] as PlacedVersion);
    return await this.commitStaged(at, current, copy.staged);
  }

  private async drop(
    at: LockedKey,
    own: PoolReading,
    shadowed: readonly PlacedVersion[],
    shown: ReadonlyMap<string, PlacedVersion>,
  ): Promise<Next> {
    // One commit removes versions only if the same drives hold them (ADR 0063).
    const holders = shadowed[0]?.merged.copies.join();
    const sameCopies = shadowed
      .filter(({ merged }) => merged.copies.join() === holders)
      .map(({ merged }) => merged.header);

    for (const { versionId, modTime } of sameCopies) {
      const copy = present(shown.get(versionId), "the copy that shadows a version");
      assert(copy.set !== own.set, "a version is dropped only for a copy in another pool");

      const isChecked = this.acknowledged?.set === copy.set && this.acknowledged.versionId === versionId;
      if (copy.merged.header.modTime === modTime && !isChecked) await requireSpareShards(copy);
    }

    const versionIds = sameCopies.map(({ versionId }) => versionId);
    await removeIn(at, own, versionIds, true);
    this.commits++;
    return sameCopies.length === own.reading.merged.versions.length ? "done" : "step";
  }

  /** Copies a version whose data are in xl.meta, or that has none. Files are staged without the lock. */
  private async copyNow(at: LockedKey, located: LocatedKey, version: PlacedVersion): Promise<Next> {
    const { versionId } = version.merged.header;
    const attempts = this.attempts.get(versionId) ?? 0;
    if (attempts === ATTEMPTS_MAX) throw new QuorumError("WriteQuorum", `${nameOf(at.key)} changes while it is copied`);
    this.attempts.set(versionId, attempts + 1);

    await this.discardCopy();
    const sizeBytes = bytesToCopy(version);
    if (sizeBytes === null) {
      await commitMetadataCopy(at, version, await this.targetFor(located, 0));
      return this.copied(0);
    }

    const data = await openData(version.set, version.reading, version.merged);
    if (data === null || data.inline === null) return { located, version };
    const staged = await stageCopy(version, data, await this.targetFor(located, sizeBytes), () => Promise.resolve());
    this.copy = { staged, of: version };
    this.unpacedBytes += sizeBytes;
    return await this.commitStaged(at, version, staged);
  }

  private async stageFiles(located: LocatedKey, version: PlacedVersion, pin: ReadPin): Promise<void> {
    const { set, reading, merged } = version;
    const sizeBytes = bytesToCopy(version) ?? 0;
    using _ = (await this.control.admit?.(sizeBytes)) ?? null;
    const data = await openData(set, reading, merged);
    if (data === null || (data.files !== null && !(await pin.reach(set, data.files)))) return;

    const target = await this.targetFor(located, sizeBytes);
    const staging = stageCopy(version, data, target, (bytes) => this.control.pace(bytes));
    this.copy = { staged: await this.pools.chooser.watch(target, staging), of: version };
  }

  private async commitStaged(at: LockedKey, version: PlacedVersion, staged: StagedShards): Promise<Next> {
    const { set, sizeBytes } = staged;
    // The target may have been drained while the data were staged. Then this node has not read it.
    if (at.located?.pools.some((pool) => pool.set === set) !== true) {
      await this.discardCopy();
      return "step";
    }

    // A lost copy that shadows the version may have got tags or a lock.
    const shown = shownCopies(at.located, this.source).get(version.merged.header.versionId) ?? version;
    const header = await this.pools.chooser.watch(set, commitCopy(at, shown, staged));
    this.acknowledged = { set, versionId: header.versionId };
    await this.discardCopy();
    this.copied(sizeBytes);

    const { versions, differing } = version.reading.merged;
    // Drives that differ must be leveled by a fence of their own first.
    if (differing.length > 0) return "step";
    await dropSource(at, version, { set, header });
    this.commits++;
    return versions.length === 1 ? "done" : "step";
  }

  private copied(sizeBytes: number): Next {
    this.commits++;
    this.control.copied?.(sizeBytes);
    return "step";
  }

  /** Chooses the set that receives a version. The versions of a key stay together where they can. */
  private async targetFor(located: LocatedKey, sizeBytes: number): Promise<ErasureSet> {
    const { pools, key, source, control } = this;
    const sets = located.pools.map(({ set }) => set);
    const open = sets.filter(
      (set) => set !== source && pools.stateOf(set) === "open" && control.avoids?.(set) !== true,
    );
    const targets = (await control.claimRoom?.(open, sizeBytes)) ?? open;

    const excludes = (set: ErasureSet): boolean => !targets.includes(set);
    const home = located.pools.find(({ set, reading }) => reading.merged.versions.length > 0 && !excludes(set))?.set;
    return await pools.chooser.choose(sets, key, {
      sizeBytes,
      home,
      excludes,
      hasRoom: control.claimRoom !== undefined,
    });
  }

  private async discardCopy(): Promise<void> {
    const { copy } = this;
    this.copy = null;
    await copy?.staged[Symbol.asyncDispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.discardCopy();
  }
}

function isSameWrite(one: XlHeader, other: XlHeader | undefined): boolean {
  return one.versionId === other?.versionId && one.writeStamp === other.writeStamp;
}

/**
 * By version id, the authoritative copy. Readers ignore free versions (MinIO's records of tiered data to delete), so
 * among these the newest write wins.
 */
function shownCopies(located: LocatedKey, source: ErasureSet): ReadonlyMap<string, PlacedVersion> {
  const shown = new Map<string, PlacedVersion>();
  for (const { set, reading } of located.pools) {
    for (const merged of reading.merged.versions) {
      const { versionId, writeStamp } = merged.header;
      const other = shown.get(versionId)?.merged.header.writeStamp ?? -1n;
      const isShown = writeStamp > other || (writeStamp === other && set !== source);
      if (isShown) shown.set(versionId, { set, reading, merged });
    }
  }

  for (const entry of placedEntries(located)) shown.set(entry.merged.header.versionId, entry);
  return shown;
}

/** True if `copy` was made of the data of `source`, and has too few shards to be read. */
async function isLostCopy(copy: PlacedVersion, source: PlacedVersion): Promise<boolean> {
  const body = bodyOf(copy);
  const original = bodyOf(source);
  if (body.type !== VERSION_TYPE.object || original.type !== VERSION_TYPE.object || body.modTime !== original.modTime)
    return false;
  if (bytesToCopy(copy) === null || bytesToCopy(source) === null) return false;
  if (!isUuidText(original.dataDir) || !isCodingOf(body.dataDir, original.dataDir)) return false;

  const { found, needed } = await countShards(copy);
  return found < needed;
}
