/**
 * ReadPin keeps a key's data on the drives while it is read, even if it is replaced or deleted meanwhile. Local drives
 * are pinned before the key is read. Remote drives are pinned only once the data is known to be in files, which spares
 * small objects the RPC: by `holdNodes` if a local drive shows that before the others are read, else by `reach`.
 */
import { isFulfilled } from "#base/core/fan-out.ts";
import type { Drive, DriveNode, DriveOutcome, KeyHold, ObjectPath } from "#store/storage/drive/drive.ts";
import { type ErasureSet, groupByNode } from "./erasure-set.ts";
import { takeUntil } from "./overdue-calls.ts";

/** The location of a version's data, by shard. */
export interface HeldData {
  readonly places: readonly ({ readonly position: number; readonly dataDir: string } | null)[];
  /** How many shards are needed. */
  readonly k: number;
  /** True if the reader may also use drives that `places` does not name. */
  readonly hasMore: boolean;
}

export class ReadPin implements Disposable {
  private readonly holds: KeyHold[] = [];
  private readonly remote: Drive[] = [];
  private readonly grants: { readonly node: DriveNode; readonly granted: Promise<DriveOutcome<void>> }[] = [];

  constructor(
    private readonly sets: readonly ErasureSet[],
    private readonly key: ObjectPath,
  ) {
    for (const set of sets) {
      for (const drive of set.drives) if (drive?.local != null) this.holds.push(drive.local.holdNow(key));
    }
  }

  /** Pins the key on the set's remote drives, with one RPC for each node. Call it before the key is read there. */
  holdNodes(set: ErasureSet): void {
    for (const { node, drives } of groupByNode(set.drives, set.byNode)) {
      const hold = node.hold(drives, this.key);
      this.holds.push(hold);
      this.grants.push({ node, granted: hold.granted });
    }
  }

  /** True if the node has confirmed the hold of `holdNodes`. */
  isHeldBy(node: DriveNode): boolean {
    const granted = this.grants.find((grant) => grant.node === node)?.granted;
    return granted !== undefined && isFulfilled(granted) && (Bun.peek(granted) as DriveOutcome<void>).ok;
  }

  /**
   * Pins the data on remote drives too. False: too few drives still have it, because the version was replaced. The
   * result is a promise only if there are remote drives.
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
    const take = (position: number, response: DriveOutcome<boolean>): void => {
      if (response.ok && response.value) this.remote.push(driveAt(position));
    };

    const calls = positions.map((position) => ({ position, response: driveAt(position).hold(this.key, dataDir) }));
    const slow = await set.readTimeout.collect(calls, take);
    const pending = await takeUntil(slow, take, () => this.remote.length >= needed);

    for (const { position, response } of pending) this.releaseLate(set, driveAt(position), response);
    return this.remote.length >= needed;
  }

  /** Releases a hold that a drive grants after its call was abandoned. */
  private releaseLate(set: ErasureSet, drive: Drive, response: Promise<DriveOutcome<boolean>>): void {
    const released = response.then(async (late) => {
      if (late.ok && late.value) await drive.release(this.key);
    });
    set.resources.background.track(released, this.key.bucket);
  }

  [Symbol.dispose](): void {
    const { background } = (this.sets[0] as ErasureSet).resources;
    const released: Promise<unknown>[] = [];
    for (const hold of this.holds.splice(0)) released.push(hold.release());
    for (const drive of this.remote.splice(0)) released.push(drive.release(this.key));

    if (released.every(isFulfilled)) return;
    const releasing = Promise.all(released).then(() => undefined);
    background.track(releasing, this.key.bucket);
  }
}
