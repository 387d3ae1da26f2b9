/** What the nodes of a run share: the drives, the time, and the first problem that was found. */
import { settledOf } from "#store/erasure/protocol/doubts.ts";
import { EVIDENCE_MS } from "#store/erasure/protocol/evidence-age.ts";
import { majorityOf, versionReadQuorum } from "#store/erasure/set/quorum.ts";
import type { Stamp } from "#store/storage/drive/drive.ts";
import { versionsIn } from "#store/storage/xl-meta/xl-meta.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { MemoryDrive } from "./memory-drive.ts";
import { type Shape, sizeOf, type Upset } from "./script.ts";
import { type Copy, decode } from "./views.ts";

export const START_MS = 1_700_000_000_000;

export class World {
  /** Of all pools, one after the other. */
  readonly drives: MemoryDrive[];
  /** The number of drives in a set. */
  readonly size: number;

  nowMs = START_MS;
  /** The time that has passed on every node, even on one that is frozen. */
  skippedMs = 0;
  problem: string | null = null;
  hasLostDrive = false;
  /** No drive or machine is lost that has an indispensable copy. */
  sparesLastCopies = true;
  /** The rebuild of the replaced drive has passed the key, and will not look at it again. */
  isPassed = false;

  /** For each stamp, the most drives that have held it at once. */
  readonly mostHolders = new Map<Stamp, number>();
  readonly acknowledged = new Set<Stamp>();
  /** The stamps of which their writers have concluded that they never take effect. */
  readonly aborted = new Set<Stamp>();

  private uuids = 0;

  constructor(readonly shape: Shape) {
    this.size = sizeOf(shape);
    this.drives = Array.from({ length: shape.pools * this.size }, () => this.newDrive());
  }

  private newDrive(): MemoryDrive {
    return new MemoryDrive((stamp) => {
      const holders = this.drives.filter(({ held }) => held.has(stamp)).length;
      this.mostHolders.set(stamp, Math.max(holders, this.mostHolders.get(stamp) ?? 0));
    });
  }

  drive(index: number): MemoryDrive {
    const drive = this.drives[index];
    if (drive === undefined) throw new Error(`there is no drive ${index}`);
    return drive;
  }

  poolOf(drive: number): number {
    return Math.floor(drive / this.size);
  }

  /** The part of a list over all drives that belongs to one pool. */
  inPool<T>(pool: number, all: readonly T[]): T[] {
    return all.slice(pool * this.size, (pool + 1) * this.size);
  }

  /** What a client may have seen: the versions on the drives at this position of each pool, newest first. */
  versionsAt(index: number): Copy[] {
    const drives = this.drives.filter((_, other) => other % this.size === index % this.size);
    const copies = drives.flatMap(({ state }) => decode(state.meta).copies);
    if (drives.length > 1) copies.sort((a, b) => Number(b.written - a.written));
    return copies.filter((copy) => copies.find(({ id }) => id === copy.id) === copy);
  }

  fail(problem: string): void {
    this.problem ??= problem;
  }

  uuid(): string {
    this.uuids++;
    return `00000000-0000-4000-9000-${String(this.uuids).padStart(12, "0")}`;
  }

  /** `isSevere`: the drive's whole machine is replaced, or other keys of the drive have been written just now. */
  upset(how: Upset, index: number, isSevere: boolean): void {
    if (how === "replace") this.replace(isSevere && this.coversHost(index) ? this.onHostOf(index) : [index]);
    else if (how === "rebuilt") this.endRebuild();
    else this.drive(index)[how](isSevere ? BigInt(this.nowMs + 1) * 1_000_000n - 1n : 0n);
  }

  endRebuild(): void {
    if (this.isPassed) for (const drive of this.drives) drive.isRebuilding = false;
  }

  /** An acknowledged write survives the loss of one drive, if the set has room for a spare shard (ADR 0057). */
  private replace(lost: readonly number[]): void {
    if (this.hasLostDrive || this.size < 4) return;
    if (this.sparesLastCopies && lost.some((index) => this.hasIndispensableCopy(index))) return;
    this.hasLostDrive = true;

    // The protocol assumes that an exchange takes so long.
    this.nowMs += EVIDENCE_MS;
    this.skippedMs += EVIDENCE_MS;

    for (const index of lost) {
      const drive = this.newDrive();
      drive.isRebuilding = true;
      this.drives[index] = drive;
    }
  }

  /** The drives of the same set and machine. */
  private onHostOf(index: number): number[] {
    const { hosts } = this.shape;
    return this.inPool(this.poolOf(index), [...this.drives.keys()]).filter((other) => other % hosts === index % hosts);
  }

  /** True if all that may be chosen in the drive's set has spare copies for the loss of a machine. */
  private coversHost(index: number): boolean {
    if (!this.sparesLastCopies) return true;

    const states = this.inPool(this.poolOf(index), this.drives).map(({ state }) => state);
    const needed = this.shape.data + this.onHostOf(index).length;

    const bySettled = Map.groupBy(states, (state) => decode(settledOf(state)).text);
    const alike = Math.max(...bySettled.values().map(({ length }) => length));
    const inDoubt = states.filter(({ prev }) => prev !== null);
    const holders = [...Map.groupBy(inDoubt, ({ stamp }) => stamp).values()].map(({ length }) => length);

    // Drives that differ may have settled the change, or lack what it removes.
    const mayBeChosen = (count: number): boolean => count + this.size - alike >= majorityOf(this.size);
    return alike >= needed && holders.every((count) => count >= needed || !mayBeChosen(count));
  }

  /** A write that was not acknowledged may have taken effect without a spare copy. No protocol can save it then. */
  private hasIndispensableCopy(index: number): boolean {
    const headersOn = ({ state }: MemoryDrive): XlHeader[] =>
      [state.meta, state.prev?.meta ?? null].flatMap(
        (meta) => versionsIn(meta)?.versions.map(({ header }) => header) ?? [],
      );

    return headersOn(this.drive(index)).some((header) => {
      const isCopy = ({ writeStamp }: XlHeader): boolean => writeStamp === header.writeStamp;
      const copies = this.drives.filter((drive) => headersOn(drive).some(isCopy)).length;
      const needed = versionReadQuorum(header, this.size, this.shape.data);
      return copies === needed && copies >= majorityOf(this.size) && !this.acknowledged.has(header.writeStamp);
    });
  }
}
