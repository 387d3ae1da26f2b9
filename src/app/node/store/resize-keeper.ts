/**
 * ResizeKeeper keeps the note of a resize on this process's slots, notes its end, and has the drives made plain when
 * they are closed (ADR 0145). A store that was never resized has none.
 */
import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type Loop, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { WantedResize } from "#store/erasure/layout/layout.ts";
import type { LayoutStore } from "#store/erasure/membership/layout-store.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import { driveOf, innerSlotOf } from "#store/storage/drive/paths.ts";
import { boxed } from "#store/storage/files/group-syncs.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { PlainDrive } from "#store/storage/slot/plain-drive.ts";
import { type ResizeNote, saveResizeNote } from "#store/storage/slot/resize-note.ts";
import type { StoreDeps } from "./store-deps.ts";
import type { StoreShape } from "./store-shape.ts";

const RETRY_MS = 5_000;
/** How long a stop deletes what the old pool has left. The next start deletes the rest. */
const DELETE_AT_STOP_MS = 5_000;

type DriveWork = Pick<StoreDeps, "disk" | "clock" | "rng" | "log" | "owners">;

export interface KeeperDeps {
  readonly note: ResizeNote;
  /** Null if it had ended before this start. */
  readonly wanted: WantedResize | null;
  readonly pools: Pools;
  readonly sets: readonly ManagedSet[];
  readonly layoutStore: LayoutStore;
  readonly store: DriveWork & Pick<StoreDeps, "loops">;
}

export class ResizeKeeper {
  private note: ResizeNote;
  /** Whether the last round has left work. */
  private isBehind = false;
  private readonly slots: readonly DriveSlot[];
  private readonly loop: Loop;
  private readonly stopping = new AbortController();
  private deleting: Promise<void> = Promise.resolve();

  constructor(private readonly deps: KeeperDeps) {
    this.note = deps.note;
    this.slots = deps.sets.flatMap(({ slots }) => slots).filter(({ remote }) => remote === null);
    this.loop = deps.store.loops.add({
      name: "resize-note",
      everyMs: () => (this.isBehind ? RETRY_MS : UNTIL_WOKEN),
      round: () => this.round(),
    });

    deps.pools.layout.changes.listen(() => this.loop.wake());
    for (const { arrivals } of deps.sets) arrivals.listen(() => this.loop.wake());
  }

  start(): void {
    this.loop.start();
    this.deleting = deleteOld(drivesOf(this.slots), this.deps.store, this.stopping.signal);
  }

  /** Stops the loop, and checks once more whether the resize has ended. Call it while the drives are open. */
  async stop(): Promise<void> {
    this.stopping.abort();
    await this.loop.stop();
    if (!this.note.hasEnded) await this.round();
    await this.deleting;
  }

  /**
   * Gives the drives their plain layout, and deletes old data for a limited time. Call it when the drives are closed,
   * but for the `unresponsive` slots. Does nothing unless the resize has ended.
   */
  async makePlain(unresponsive: readonly string[]): Promise<void> {
    const { store } = this.deps;
    if (!this.note.hasEnded) return;

    const hung = drivesOf(this.slots.filter(({ endpoint }) => unresponsive.includes(endpoint)));
    const roots = drivesOf(this.slots).filter((root) => !hung.includes(root));
    await makeDrivesPlain(roots, this.note, store);

    const late = new AbortController();
    const cancel = store.clock.after(DELETE_AT_STOP_MS, () => late.abort());
    await deleteOld(roots, store, late.signal);
    cancel();
  }

  private async round(): Promise<void> {
    const ended = this.note.hasEnded ? null : this.endedNote();
    const isReported = ended === null || (await this.publish());
    const note = isReported ? (ended ?? this.note) : this.note;

    // The renames begin only if a drive remembers why, since after a crash the next start must finish them.
    const saved = await saveNotes(this.slots, note);
    if (saved.includes(true)) this.note = note;
    this.isBehind = !isReported || saved.includes(false);
  }

  /**
   * Returns the note that marks the resize as ended, or null while both shapes may still have objects. If the resize
   * was turned back too late, the wanted pools are the drained pools.
   */
  private endedNote(): ResizeNote | null {
    const { note } = this;
    const { sources, targets } = present(this.deps.wanted, "the pools of a resize that has not ended");
    const isDrained = (id: string): boolean => this.deps.pools.layout.stateOf({ id }) === "drained";
    const ended = (drained: readonly string[], filled: readonly string[]): ResizeNote => ({
      ...note,
      serial: note.serial + 1,
      hasEnded: true,
      drained: [...note.drained, ...drained],
      filled: [...note.filled, ...filled],
    });

    if (sources.every(isDrained)) return ended(sources, targets);
    if (!targets.every(isDrained)) return null;
    return { ...ended(targets, sources), from: note.to, to: note.from, isTurnedBack: !note.isTurnedBack };
  }

  /**
   * Writes pool.bin, and returns false if that lacks a quorum. A start without the drained pools is refused unless
   * pool.bin says that they are drained.
   */
  private async publish(): Promise<boolean> {
    try {
      await this.deps.layoutStore.publish();
      return true;
    } catch (error) {
      if (error instanceof QuorumError) return false;
      throw error;
    }
  }
}

/** The pools between which this start moves objects; null = it is no resize. */
export function wantedResizeOf({ layouts, note }: StoreShape, pools: Pools): WantedResize | null {
  if (note === null || note.hasEnded) return null;

  const idsOf = (isSource: boolean): string[] => {
    const names = layouts.filter(({ resize }) => resize?.isSource === isSource).map(({ argument }) => argument);
    return pools.options.pools.filter(({ argument }) => names.includes(argument)).map(({ id }) => id);
  };
  const { from, to, isTurnedBack } = note;
  return { from, to, isTurnedBack, sources: idsOf(true), targets: idsOf(false) };
}

/** Saves the note on each slot that is open here, and returns for each of these slots whether that succeeded. */
export function saveNotes(slots: readonly DriveSlot[], note: ResizeNote): Promise<boolean[]> {
  const open = slots.filter(({ drive }) => drive !== null);
  return Promise.all(open.map(({ guard }) => saveResizeNote(guard, note)));
}

/** Does the last renames of the resizes that have ended. `roots`: paths of this process's drives, none of them open. */
export async function makeDrivesPlain(roots: readonly string[], note: ResizeNote, deps: DriveWork): Promise<void> {
  const { disk, clock, rng, log, owners } = deps;
  const restore = async (root: string): Promise<void> => {
    if (note.drained.length === 0 || owners?.isUnresponsive(root) === true) return;

    const lane = disk.lane();
    const renames = async (): Promise<string | null> => {
      await owners?.release(innerSlotOf(root));
      if (((await owners?.take(root)) ?? "ours") !== "ours") return null;
      return await new PlainDrive(lane, root, rng, clock).restore(note);
    };

    const { value: why } = (await whileResponsive(lane, clock, renames().then(boxed))) ?? boxed("it is not responding");
    if (why !== null) log.warn("resize cleanup failed on a drive", { drive: root, message: why });
  };
  await Promise.all(roots.map(restore));
}

async function deleteOld(roots: readonly string[], deps: DriveWork, stop: AbortSignal): Promise<void> {
  const { disk, clock, rng, log, owners } = deps;
  const each = roots.map(async (root) => {
    if (owners?.isOurs(root) === false) return;

    const lane = disk.lane();
    const kept = await whileResponsive(lane, clock, new PlainDrive(lane, root, rng, clock).deleteOld(stop));
    for (const folder of kept ?? []) log.warn("resize left files in the old pool", { folder });
  });
  await Promise.all(each);
}

function drivesOf(slots: readonly DriveSlot[]): string[] {
  return [...new Set(slots.map(({ path }) => driveOf(path)))];
}
