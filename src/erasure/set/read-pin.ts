/**
 * ReadPin keeps the data of a key while somebody reads them, also if they are replaced or removed meanwhile. Drives of
 * this process are told before the key is read. Those of other nodes are told when it is known that there are data in
 * files, which small objects do not have.
 */
import { isAnswered } from "../../core/fan-out.ts";
import type { Drive, DriveOutcome, KeyHold, ObjectPath } from "../../storage/drive/drive.ts";
import type { ErasureSet } from "./erasure-set.ts";

/** Where the data of a version lie, by shard. */
export interface HeldData {
  readonly places: readonly ({ readonly position: number; readonly dataDir: string } | null)[];
  /** How many shards are needed. */
  readonly k: number;
  /** True if the reader also turns to drives that `places` does not name. */
  readonly hasMore: boolean;
}

export class ReadPin implements Disposable {
  private readonly holds: KeyHold[] = [];
  private readonly remote: Drive[] = [];

  constructor(
    private readonly sets: readonly ErasureSet[],
    private readonly key: ObjectPath,
  ) {
    for (const set of sets)
      for (const drive of set.drives) if (drive?.local != null) this.holds.push(drive.local.holdNow(key));
  }

  /**
   * Holds the data on the drives of other nodes, too. False: too few drives have them still, because the version was
   * replaced. The answer is a promise only if there are such drives.
   */
  reach(set: ErasureSet, { places, k, hasMore }: HeldData): boolean | Promise<boolean> {
    const dataDir = places.find((place) => place !== null)?.dataDir;
    const isOfUse = (position: number): boolean => hasMore || places.some((place) => place?.position === position);
    const remote = set.present().filter((position) => set.drives[position]?.local === null && isOfUse(position));
    if (remote.length === 0 || dataDir === undefined) return true;
    const local = places.filter((place) => place !== null && set.drives[place.position]?.local != null).length;
    return this.holdRemote(set, remote, dataDir, k - local);
  }

  /** True if `needed` drives hold the data. A drive that hangs is waited for only if the others are too few. */
  private async holdRemote(
    set: ErasureSet,
    positions: readonly number[],
    dataDir: string,
    needed: number,
  ): Promise<boolean> {
    const driveAt = (position: number): Drive => set.drives[position] as Drive;
    const take = (position: number, answer: DriveOutcome<boolean>): void => {
      if (answer.ok && answer.value) this.remote.push(driveAt(position));
    };
    const asked = positions.map((position) => ({ position, answer: driveAt(position).hold(this.key, dataDir) }));
    const slow = await set.readTimeout.hear(asked, take);
    if (this.remote.length < needed) for (const { position, answer } of slow) take(position, await answer);
    else for (const { position, answer } of slow) this.releaseLate(set, driveAt(position), answer);
    return this.remote.length >= needed;
  }

  /** Releases what a drive holds only after it was given up. */
  private releaseLate(set: ErasureSet, drive: Drive, answer: Promise<DriveOutcome<boolean>>): void {
    const released = answer.then(async (late) => {
      if (late.ok && late.value) await drive.release(this.key);
    });
    set.resources.background.track(released, this.key.bucket);
  }

  [Symbol.dispose](): void {
    const { background } = (this.sets[0] as ErasureSet).resources;
    const released: Promise<unknown>[] = [];
    for (const hold of this.holds.splice(0)) released.push(hold.release());
    for (const drive of this.remote.splice(0)) released.push(drive.release(this.key));
    if (!released.every(isAnswered))
      background.track(
        Promise.all(released).then(() => undefined),
        this.key.bucket,
      );
  }
}
