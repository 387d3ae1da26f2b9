/**
 * ManagedSet ties an erasure set to its drive slots and its HintStore. When a drive appears while the server runs,
 * ManagedSet decides how far to trust it. A drive that was offline gets its hints replayed. An empty drive does not
 * vote until it is rebuilt.
 */
import { Emitter } from "#base/core/emitter.ts";
import type { Log } from "#base/observe/log.ts";
import { spacesOf } from "#store/erasure/pools/set-space.ts";
import { HintStore } from "#store/erasure/repair/hint-store.ts";
import type { BackgroundWork } from "#store/erasure/set/background-work.ts";
import { ErasureSet, type SetHooks, type SetResources } from "#store/erasure/set/erasure-set.ts";
import { takeUntil } from "#store/erasure/set/overdue-calls.ts";
import { pollDrives } from "#store/erasure/set/query-drives.ts";
import { majorityOf, spareQuorumFor } from "#store/erasure/set/quorum.ts";
import type { Drive, DriveOutcome, NamePage, NameRequest } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { clearRebuildFlag } from "#store/storage/repair/rebuild-flag.ts";
import type { DriveRecord } from "#store/storage/slot/drive-identity.ts";
import { type Arrival, DriveSlot, type DriveSlotOptions, type SetOfSlot } from "#store/storage/slot/drive-slot.ts";
import { canRebuild } from "#store/storage/slot/use-drive.ts";
import { DriveRecords } from "./drive-records.ts";

/** Lists a directory that never exists. A drive reports an absence only after checking its mount. */
const PROBE: NameRequest = { bucket: SYSTEM_BUCKET, path: "absent", after: "", limit: 0, token: 0 };

export interface ManagedSetOptions {
  readonly poolIndex: number;
  readonly setIndex: number;
  /** One entry for each position of the set. */
  readonly slots: readonly Omit<DriveSlotOptions, "set">[];
  readonly standardParity: number;
  readonly reducedParity: number;
  readonly resources: SetResources;
  readonly hooks: Omit<SetHooks, "hintsOf" | "learned">;
  readonly background: BackgroundWork;
  readonly log: Log;
  /** True if this start has `--accept-loss`. */
  readonly acceptLoss?: boolean | undefined;
  /** Size limit for each drive's hints. */
  readonly hintBytesMax?: number | undefined;
  /** Wraps the drive at a position. Simulations inject faults here. */
  readonly seenAs?: ((drive: Drive, position: number, setSize: number) => Drive | null) | undefined;
}

export class ManagedSet implements SetOfSlot {
  readonly slots: readonly DriveSlot[];
  readonly set: ErasureSet;
  readonly hintStore: HintStore;
  readonly records: DriveRecords;
  /** Emits when a drive has joined the set. */
  readonly arrivals = new Emitter<Arrival>();
  /**
   * Positions whose loss the operator has accepted with `--accept-loss`. A position is removed as soon as its drive is
   * known to be complete, so that the override does not cover a later loss.
   */
  private readonly givenUp = new Set<number>();
  /** Slots whose drives are open, and will serve once the other drives have recorded the arrival. */
  private readonly arriving = new Set<DriveSlot>();
  private readonly log: Log;
  private readonly acceptsLaterLoss: boolean;

  constructor({ slots, resources, background, log, ...shape }: ManagedSetOptions) {
    this.log = log;
    this.acceptsLaterLoss = slots.some(({ deps }) => deps.acceptLaterLoss === true);
    this.slots = slots.map((one) => new DriveSlot({ ...one, set: this }));
    const drives = this.slots.map(({ guard, remote }) => remote ?? guard);
    const seen = drives.map((drive, i) => (shape.seenAs === undefined ? drive : shape.seenAs(drive, i, slots.length)));

    const { poolIndex, setIndex, standardParity, reducedParity } = shape;
    const hintsOf = (set: ErasureSet): HintStore => new HintStore(set, background, shape.hintBytesMax);
    this.set = new ErasureSet(poolIndex, setIndex, seen, standardParity, reducedParity, resources, {
      ...shape.hooks,
      hintsOf,
      learned: (position) => this.learned(position),
    });
    this.hintStore = this.set.hints as HintStore;
    this.records = new DriveRecords(this.set, this.slots);

    // Before any operation is resolved: a drive that lacks keys must not vote on them.
    for (const [position, slot] of this.slots.entries()) if (slot.isRebuilding) this.set.rebuilding.add(position);

    for (const [position, slot] of this.slots.entries()) {
      const mayBeLost = slot.isReplaced || slot.remote !== null;
      if (mayBeLost && shape.acceptLoss === true) this.givenUp.add(position);
    }
  }

  /**
   * Counts the intact drives by asking each drive, because other processes may be losing their drives at the same time.
   *
   * Failure: (1) most drives of a set are unmounted; (2) each process assumes that the remote drives are intact, and
   * formats its own empty mount point; (3) the drives return. The real drives would then be refused as stale.
   */
  async canRebuild(): Promise<boolean> {
    let intact = 0;
    const count = (_: number, page: DriveOutcome<NamePage>): void => {
      if (page.ok && page.value.isRebuilding !== true) intact++;
    };
    const isEnough = (): boolean => canRebuild(intact, this.set.size);

    const slow = await pollDrives(this.set, (drive) => drive.readNames(PROBE), count);
    await takeUntil(slow, count, isEnough);
    return isEnough();
  }

  canSpare(place: DriveSlot): boolean {
    const { dataShards, standardParity } = this.set;
    const needed = spareQuorumFor(this.set, dataShards, standardParity);

    // Drives on one busy disk stall together. None of them can stand in for another.
    const others = this.slots.filter((slot) => slot !== place).map(({ remote, guard }) => remote ?? guard);
    const working = others.filter(({ state, progress }) => state !== "faulty" && progress !== "stalled");

    // Arriving drives count too. Otherwise a hung drive would stay online, and delay each step of their arrival.
    return working.length + this.arriving.size >= needed;
  }

  /** The local drives that have lost records of their commit logs, which the other drives cannot restore. */
  get withLostWrites(): readonly DriveSlot[] {
    return this.slots.filter((slot) => slot.drive?.hasLostWrites === true && !this.isCoveredByParity(slot));
  }

  private isCoveredByParity(slot: DriveSlot): boolean {
    const { rebuilding, standardParity } = this.set;
    return rebuilding.has(this.slots.indexOf(slot)) && rebuilding.size <= standardParity;
  }

  recall(slot: DriveSlot): Promise<DriveRecord | null> {
    return this.records.recall(this.slots.indexOf(slot));
  }

  async isOnRoot(): Promise<boolean> {
    const spaces = (await spacesOf(this.set)).filter((space) => space !== null);
    return spaces.length > 0 && spaces.every(({ isOnRoot }) => isOnRoot === true);
  }

  async arrives(place: DriveSlot, { drive, isReplaced }: Arrival): Promise<boolean> {
    const position = this.slots.indexOf(place);
    const isRebuilding = isReplaced || drive.hasDamagedLog;
    if (isRebuilding) this.set.rebuilding.add(position);
    this.forgetLoss(position);
    if (isReplaced && this.acceptsLaterLoss) this.givenUp.add(position);

    this.arriving.add(place);
    try {
      if (!(await this.hintStore.joins(position, drive, isReplaced))) return false;
    } finally {
      this.arriving.delete(place);
    }

    if (!isRebuilding) this.set.rebuilding.delete(position); // the original drive is back in place of its replacement
    return true;
  }

  async arrived(place: DriveSlot, arrival: Arrival): Promise<void> {
    await this.hintStore.joined(this.slots.indexOf(place));
    this.arrivals.emit(arrival);
    if (arrival.isReplaced) this.trustReplacedDrives();
  }

  /**
   * Marks drives as complete. From now on, and after a restart, they vote like the others. Throws RebuildFlagError if a
   * drive's flag cannot be removed.
   */
  async markRebuilt(whole: readonly DriveSlot[] = this.slots): Promise<void> {
    const restored = whole.filter((slot) => this.isCoveredByParity(slot));

    for (const slot of whole) {
      if (!slot.isReplaced || slot.drive === null || (await slot.drive.missing()) !== null) continue;

      if (restored.includes(slot)) await slot.drive.forgetLostWrites();
      await clearRebuildFlag(slot.disk, slot.path);
      slot.isReplaced = false;

      const position = this.slots.indexOf(slot);
      if (!slot.isRebuilding) this.set.rebuilding.delete(position);
      this.forgetLoss(position);
    }
  }

  /**
   * Lets replaced drives vote before their rebuild, if more than half of the set needs one. The other drives are too
   * few to decide what exists, and what is lost cannot be recovered, so whatever the drives hold together becomes the
   * set's state. Otherwise the set would serve no request, and its rebuild could not begin.
   *
   * A drive that was empty gets a vote only with `--accept-loss`, because the old drive may merely be unmounted. A
   * local drive whose commit log was repaired needs no override: it still has its objects, and reports its own loss.
   */
  trustReplacedDrives(): void {
    const { set, slots, givenUp } = this;
    const isGivenUp = (i: number): boolean => givenUp.has(i) && (set.rebuilding.has(i) || set.trusted.has(i));
    const marked = [...slots.keys()].filter((i) => slots[i]?.isReplaced === true || isGivenUp(i));
    if (marked.length < majorityOf(set.size)) return;

    const added = marked.filter((position) => set.rebuilding.has(position) && this.mayTrust(position));
    if (added.length === 0) return;

    const message = `${marked.length} of ${set.size} drives of a set need a rebuild: objects that no drive has count as deleted`;
    this.log.warn("drives counted in quorum before rebuild", { message });
    for (const position of added) {
      set.rebuilding.delete(position);
      set.trusted.add(position);
    }
  }

  private mayTrust(position: number): boolean {
    const drive = this.slots[position]?.drive;
    if (drive?.hasDamagedLog === true) return false;

    const isRepaired = drive?.hasRepairedLog === true || drive?.hasLostWrites === true;
    return isRepaired || this.givenUp.has(position);
  }

  /** Applies `--accept-loss` to a remote drive that has responded. The drive's node may start long after this node. */
  private learned(position: number): void {
    if (!this.givenUp.has(position)) return;

    const { rebuilding, trusted } = this.set;
    if (!rebuilding.has(position)) this.forgetLoss(position);
    else if (trusted.has(position)) rebuilding.delete(position);
    else this.trustReplacedDrives();
  }

  private forgetLoss(position: number): void {
    this.givenUp.delete(position);
    this.set.trusted.delete(position);
  }
}
