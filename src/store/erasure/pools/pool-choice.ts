/**
 * PoolChooser: chooses the pool for a new version (docs/internals/special-cases.md §6). Safety does not depend on the
 * choice. A key stays in the pool of its newest version while that has space. Otherwise pools are weighted by free
 * space (docs/internals/format.md §2.5) and a hash of the key picks one, so that two concurrent first writers usually
 * agree.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { countSharers, type Sharers } from "#base/core/shared-space.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { PoolState } from "../layout/layout.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { drawPool, hasRoomFor, isMeasured, type PoolSpace, poolWeights } from "../set/placement.ts";
import { type Spaces, sharesOf, spacesOf } from "./set-space.ts";

const FRESH_MS = 5_000;
const HASH_RANGE = 2 ** 32;
const EXCLUDED: PoolSpace = { drives: [], setCount: 1, isExcluded: true };

interface Measurement {
  /** Shares of the file systems among the drives of the set. */
  readonly drives: Promise<Spaces>;
  readonly atMs: number;
  /** Bytes of the objects that this node has sent to the set since. */
  placedBytes: number;
}

export interface NewData {
  /** 0 for a delete marker, or if the size is not known. */
  readonly sizeBytes: number;
  /** The set of the key's newest version; undefined = the key has none. */
  readonly home: ErasureSet | undefined;
  /** Sets that must not be chosen, although their pools are open. */
  readonly excludes?: (set: ErasureSet) => boolean;
  /** The caller has made sure that the other sets can take the data. */
  readonly hasRoom?: boolean;
}

export class PoolChooser {
  private readonly measured = new Map<ErasureSet, Measurement>();
  /** The last result for each set, and what follows from all of them together. */
  private readonly fileSystems = new Map<ErasureSet, Spaces>();
  private readonly ownFractions = new Map<ErasureSet, number>();
  private sharers: Sharers | null = null;

  constructor(private readonly poolOf: (set: ErasureSet) => { readonly state: PoolState; readonly setCount: number }) {}

  /**
   * Returns one of `sets`, the key's set in each pool. Throws QuorumError if a new key with data finds no free space.
   */
  async choose(sets: readonly ErasureSet[], key: ObjectPath, wanted: NewData): Promise<ErasureSet> {
    const set = await this.draw(sets, key, wanted);
    const measurement = this.measured.get(set);
    if (measurement !== undefined) measurement.placedBytes += wanted.sizeBytes;
    return set;
  }

  /** Passes on the result of a write to `set`. If the set was full, it is measured again for the client's retry. */
  async watch<T>(set: ErasureSet, write: Promise<T>): Promise<T> {
    try {
      return await write;
    } catch (error) {
      if (error instanceof QuorumError && error.code === "StorageFull") this.measured.delete(set);
      throw error;
    }
  }

  private async draw(sets: readonly ErasureSet[], key: ObjectPath, wanted: NewData): Promise<ErasureSet> {
    const { sizeBytes, home, excludes } = wanted;
    const isOpen = (set: ErasureSet): boolean => this.poolOf(set).state === "open" && excludes?.(set) !== true;
    const openHome = home !== undefined && (isOpen(home) || this.poolOf(home).state === "giving") ? home : undefined;
    if (openHome !== undefined && hasRoomFor(await this.spaceOf(openHome), sizeBytes)) return openHome;

    const measured = await Promise.all(sets.map(async (set) => (isOpen(set) ? await this.spaceOf(set) : EXCLUDED)));
    const spaces = measured.map((space, i) => ({ ...space, ownFraction: this.ownFractionOf(sets[i] as ErasureSet) }));
    const chance = Bun.hash.xxHash32(nameOf(key)) / HASH_RANGE;
    const drawn = (ignoresRoom: boolean): ErasureSet | undefined =>
      sets[drawPool(poolWeights(spaces, sizeBytes, ignoresRoom), chance)];

    // If no pool has space to spare, the drives still decide on overwrites, documents and delete markers.
    const mayTry = wanted.hasRoom === true || sizeBytes === 0 || key.bucket === SYSTEM_BUCKET;
    const set = drawn(false) ?? openHome ?? (mayTry ? (drawn(true) ?? sets.find(isOpen)) : undefined);
    if (set !== undefined) return set;

    // Clients retry a 503, but not a 507.
    const offline = sets.find((_, i) => spaces[i]?.isExcluded === false && !isMeasured(spaces[i]));
    if (offline !== undefined) {
      throw new QuorumError("WriteQuorum", `waiting for pool ${offline.poolIndex + 1}: too few drives are online`);
    }
    throw new QuorumError("StorageFull", "no pool has room for a new object");
  }

  private async spaceOf(set: ErasureSet): Promise<PoolSpace> {
    let known = this.measured.get(set);
    if (known === undefined || set.clock.elapsedMs() - known.atMs > FRESH_MS) known = this.measure(set);
    let drives = await known.drives;

    // A set that is nearly full fills within FRESH_MS.
    const { placedBytes } = known;
    const mayBeFull = placedBytes > 0 && drives.some((drive) => drive !== null && drive.freeBytes < 4 * placedBytes);
    if (mayBeFull) drives = await this.measure(set).drives;

    const space = { drives, setCount: this.poolOf(set).setCount, isExcluded: false };
    // A measurement from a partition or from startup must not exclude the set after its drives have returned.
    if (!isMeasured(space) && this.measured.get(set) === known) this.measured.delete(set);
    return space;
  }

  private measure(set: ErasureSet): Measurement {
    const measurement = { drives: this.sharesIn(set), atMs: set.clock.elapsedMs(), placedBytes: 0 };
    this.measured.set(set, measurement);
    return measurement;
  }

  private async sharesIn(set: ErasureSet): Promise<Spaces> {
    const spaces = await spacesOf(set);
    this.fileSystems.set(set, spaces);
    this.sharers = null;
    this.ownFractions.clear();

    return sharesOf(spaces, countSharers([spaces]));
  }

  /**
   * Returns the fraction of its file systems that a set gets when all open sets share them. A set counts from its first
   * measurement on, so that no write waits for a set that it does not use.
   */
  private ownFractionOf(set: ErasureSet): number {
    const known = this.ownFractions.get(set);
    if (known !== undefined) return known;

    const open = [...this.fileSystems].filter(([other]) => this.poolOf(other).state === "open");
    this.sharers ??= countSharers(open.map(([, spaces]) => spaces));

    const spaces = this.fileSystems.get(set) ?? [];
    const alone = totalBytesOf(sharesOf(spaces, countSharers([spaces])));
    const fraction = alone === 0 ? 1 : totalBytesOf(sharesOf(spaces, this.sharers)) / alone;
    this.ownFractions.set(set, fraction);
    return fraction;
  }
}

function totalBytesOf(spaces: Spaces): number {
  return spaces.reduce((sum, space) => sum + (space?.totalBytes ?? 0), 0);
}
