/**
 * MoveRoom keeps the movers of a node from taking the last room of a drive, which is for clients (ADR 0085). Drives on
 * which a drain frees as much as it writes are exempt, because waiting would never bring them more. Sizes are in bytes.
 */
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { countSharers, LEFT_TO_CLIENTS, type Space, VERSION_BYTES } from "#base/core/shared-space.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { type Spaces, sharesOf, spacesOf } from "#store/erasure/pools/set-space.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { driveOf } from "#store/storage/drive/paths.ts";

/** How long a measurement is used: while it shows room, while it does not, and to learn where drives are. */
const FRESH_MS = { roomy: 2_000, short: 50, places: 60_000 } as const;
/** The source of a version is freed in the background, within about this time. */
const FREED_WITHIN_MS = 1_000;
const ROUNDING = 1e-9;

/** A version that is to leave `source` for one of `targets`. */
export interface WantedRoom {
  readonly source: ErasureSet;
  readonly targets: readonly ErasureSet[];
  readonly sizeBytes: number;
}

/**
 * Why a version finds no room.
 * - busy: other versions are being moved, and it may fit after them.
 * - large: it does not fit, but smaller ones may.
 * - full: nothing should move until space is freed.
 */
export interface Shortage {
  readonly kind: (typeof SHORTAGES)[number];
  readonly reason: string;
}
/** The most hopeful first. */
const SHORTAGES = ["busy", "large", "full"] as const;

/** The mover should wait, without the key's lock, until `shortageOf` finds room. */
export class NoRoom extends Error {
  constructor(readonly wanted: WantedRoom) {
    super("the mover waits for room");
  }
}

export interface RoomClaim extends Disposable {
  /** The targets that have room. */
  readonly sets: readonly ErasureSet[];
}

interface Measurement {
  readonly spaces: Promise<Spaces>;
  readonly atMs: number;
  /** `releasedBytes` when it began. It may have missed all later claims. */
  readonly seenBytes: number;
}

/** The claims on each drive of a set, as sums that only grow. */
interface Account {
  claimedBytes: number;
  releasedBytes: number;
  releasedMs: number;
  measurement: Measurement | null;
}

/** By file system: the bytes that become free for each byte that is moved. */
type Freed = ReadonlyMap<string, number>;

/** A measured drive of a target. `mayFill`: the drain frees as much on it as it writes. */
interface TargetDrive extends Space {
  readonly endpoint: string;
  readonly mayFill: boolean;
}

/** A target as it was measured. */
interface Target {
  readonly set: ErasureSet;
  readonly drives: readonly TargetDrive[];
  readonly seenBytes: number;
}

export class MoveRoom {
  private readonly accounts = new Map<ErasureSet, Account>();

  constructor(private readonly pools: Pools) {}

  /** Claims room in each target that has it. Throws NoRoom, or QuorumError if only smaller versions would fit. */
  async claim(wanted: WantedRoom): Promise<RoomClaim> {
    const { sizeBytes } = wanted;
    const targets = await this.measureTargets(wanted);

    // No await from here on: concurrent claims would spend the same bytes.
    const shortage = this.shortageInAll(targets, sizeBytes);
    if (shortage?.kind === "large") throw new QuorumError("StorageFull", shortage.reason);
    if (shortage !== null) throw new NoRoom(wanted);

    const sets = targets.filter((target) => this.shortageIn(target, sizeBytes) === null).map(({ set }) => set);
    for (const set of sets) this.accountOf(set).claimedBytes += bytesOnDrive(set, sizeBytes);

    const release = (): void => {
      for (const set of sets) {
        const account = this.accountOf(set);
        account.releasedBytes += bytesOnDrive(set, sizeBytes);
        account.releasedMs = set.clock.elapsedMs();
      }
    };
    return { sets, [Symbol.dispose]: release };
  }

  /** Returns the shortage that keeps a version from moving, or null if a target has room. */
  async shortageOf(wanted: WantedRoom): Promise<Shortage | null> {
    return this.shortageInAll(await this.measureTargets(wanted), wanted.sizeBytes);
  }

  private shortageInAll(targets: readonly Target[], sizeBytes: number): Shortage | null {
    const shortages = targets.flatMap((target) => this.shortageIn(target, sizeBytes) ?? []);
    if (shortages.length < targets.length) return null;
    return shortages.sort((a, b) => SHORTAGES.indexOf(a.kind) - SHORTAGES.indexOf(b.kind))[0] ?? null;
  }

  private shortageIn({ set, drives, seenBytes }: Target, sizeBytes: number): Shortage | null {
    const neededBytes = bytesOnDrive(set, sizeBytes);
    const { claimedBytes, releasedMs } = this.accountOf(set);
    const pendingBytes = claimedBytes - seenBytes;
    const isAlone = pendingBytes === 0 && set.clock.elapsedMs() - releasedMs >= FREED_WITHIN_MS;

    const short = drives.find((drive) => pendingBytes + neededBytes > roomOn(drive, isAlone));
    if (short === undefined) return null;

    const { endpoint, freeBytes, totalBytes, mayFill } = short;
    const has = `${endpoint} has ${bytesText(freeBytes)} free`;
    if (!isAlone) return { kind: "busy", reason: has };

    const isLarge = mayFill ? freeBytes > 0 : neededBytes > LEFT_TO_CLIENTS * totalBytes;
    if (isLarge) {
      const spare = bytesText(Math.max(0, roomOn(short, true)));
      const reason = `it needs ${bytesText(neededBytes)} on each drive, and ${endpoint} can spare ${spare}`;
      return { kind: "large", reason };
    }
    return {
      kind: "full",
      reason: `${has}, and the remaining space is reserved for clients. Delete objects to make room`,
    };
  }

  // ---- measurements

  /**
   * Returns the space of each target. Only a target that seems short is worth a new measurement, and the search for
   * drives that the drain frees.
   */
  private measureTargets({ source, targets, sizeBytes }: WantedRoom): Promise<Target[]> {
    const measure = async (set: ErasureSet): Promise<Target> => {
      const cached = await this.targetOf(set, FRESH_MS.roomy, []);
      if (this.shortageIn(cached, sizeBytes) === null) return cached;
      return await this.targetOf(set, FRESH_MS.short, await this.freedWith(source));
    };
    return Promise.all(targets.map(measure));
  }

  /**
   * Returns the space on a target's drives, measured at most `ageMsMax` ago. Drives that do not respond are left out.
   * Without enough of the others, the write fails by itself.
   */
  private async targetOf(set: ErasureSet, ageMsMax: number, freed: readonly Freed[]): Promise<Target> {
    const { spaces, seenBytes } = this.measurementOf(set, ageMsMax);
    const measured = await spaces;
    const sharers = countSharers([measured]);

    const shards = set.dataShards * this.pools.poolOf(set).sets.length;
    const isFreed = (fileSystem: string): boolean => {
      const written = (sharers.get(fileSystem) ?? 1) / shards;
      return freed.some((one) => (one.get(fileSystem) ?? 0) >= written * (1 - ROUNDING));
    };

    const drives = sharesOf(measured, sharers).flatMap((space, position): TargetDrive[] => {
      if (space === null || space.totalBytes === 0) return [];
      const { totalBytes, freeBytes, fileSystem } = space;
      const mayFill = fileSystem !== undefined && isFreed(fileSystem);
      return [{ endpoint: driveOf(set.drives[position]?.endpoint ?? ""), totalBytes, freeBytes, mayFill }];
    });
    return { set, drives, seenBytes };
  }

  /**
   * What the mover of `source` frees, and what all movers free together. The first keeps a set that lags from waiting
   * for its own drives, and the second keeps two sets from waiting for each other's.
   */
  private freedWith(source: ErasureSet): Promise<Freed[]> {
    const { pools } = this;
    const draining = pools.activeSets.filter((set) => ["draining", "sealed"].includes(pools.stateOf(set)));
    return Promise.all([this.freedBy([source]), this.freedBy(draining)]);
  }

  private async freedBy(sources: readonly ErasureSet[]): Promise<Freed> {
    const measured = await Promise.all(sources.map((set) => this.measurementOf(set, FRESH_MS.places).spaces));

    const freed = new Map<string, number>();
    for (const [i, { dataShards }] of sources.entries()) {
      for (const [fileSystem, drives] of countSharers([measured[i] ?? []])) {
        freed.set(fileSystem, (freed.get(fileSystem) ?? 0) + drives / (dataShards * sources.length));
      }
    }
    return freed;
  }

  private measurementOf(set: ErasureSet, ageMsMax: number): Measurement {
    const account = this.accountOf(set);
    const nowMs = set.clock.elapsedMs();
    if (account.measurement === null || nowMs - account.measurement.atMs > ageMsMax) {
      account.measurement = { spaces: spacesOf(set), atMs: nowMs, seenBytes: account.releasedBytes };
    }
    return account.measurement;
  }

  private accountOf(set: ErasureSet): Account {
    const account = this.accounts.get(set) ?? {
      claimedBytes: 0,
      releasedBytes: 0,
      releasedMs: Number.NEGATIVE_INFINITY,
      measurement: null,
    };
    this.accounts.set(set, account);
    return account;
  }
}

function bytesOnDrive(set: ErasureSet, sizeBytes: number): number {
  return Math.ceil(sizeBytes / set.dataShards) + VERSION_BYTES;
}

/** What the movers may take. Where they free it again, that is half of the rest, or all of it for a single version. */
function roomOn({ freeBytes, totalBytes, mayFill }: TargetDrive, isAlone: boolean): number {
  const spareBytes = freeBytes - LEFT_TO_CLIENTS * totalBytes;
  if (!mayFill) return spareBytes;
  return isAlone ? freeBytes : Math.max(spareBytes, freeBytes / 2);
}
