/**
 * ErasureSet: the N drives over which an object is spread, in the order of format.json. It owns the parity of new
 * objects, and the state that reads, writes and repairs of one set share.
 */

import type { Codec } from "#base/codec/native.ts";
import { assert } from "#base/core/assert.ts";
import type { ContendedKeys } from "#base/core/contended-keys.ts";
import { Emitter } from "#base/core/emitter.ts";
import { bad, fanOut } from "#base/core/fan-out.ts";
import type { BlockPool } from "#base/core/memory/block-pool.ts";
import type { SlowSenders } from "#base/core/memory/slow-senders.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { SpanSink } from "#base/observe/live/trace.ts";
import type { Log, LogFields } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Disk } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import {
  type Drive,
  DriveError,
  type DriveNode,
  type DriveOutcome,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import type { Flows } from "#store/storage/drive/flows.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { MetaCopier } from "#store/storage/local/meta-copier.ts";
import type { BackgroundWork } from "./background-work.ts";
import type { DamageSink, HintSink } from "./damage.ts";
import type { DigestLanes } from "./digest-lanes.ts";
import { DriveTimeouts } from "./drive-timeouts.ts";
import { Lateness } from "./lateness.ts";
import { distributionFrom, distributionStart } from "./placement.ts";
import type { Stamps } from "./stamps.ts";

export interface SetResources {
  readonly codec: Codec;
  /** Runs coding and hashing off the JavaScript thread. */
  readonly jobs: Disk;
  /** Moves downloads off the JavaScript thread. */
  readonly flows: Flows;
  /** Computes the digests of the bodies that are being received, together. */
  readonly digests: DigestLanes;
  /** Memory of writes and heals. */
  readonly blocks: BlockPool;
  /**
   * Memory of reads. It is separate so that uploads from slow clients delay no read, and a copy never waits for
   * memory that it holds itself.
   */
  readonly readBlocks: BlockPool;
  /** Memory for bodies that are stored inside xl.meta, and for their shards. */
  readonly spare: SpareBuffers;
  /** Copies xl.meta from the drives of this node into `spare`. */
  readonly copier: MetaCopier;
  /** Limits how much memory clients that send slowly can occupy. */
  readonly senders: SlowSenders;
  readonly clock: Clock;
  /** The time by which old data are removed (core/cautious-time.ts). Default: that of `clock`. */
  readonly time?: { nowMs(): number; readonly earliestDateMs?: number; readonly marginMs?: number } | undefined;
  readonly rng: Rng;
  readonly log: Pick<Log, "debug">;
  readonly stamps: Stamps;
  readonly damage: DamageSink;
  readonly background: BackgroundWork;
  /** The largest shard, in bytes, that a PUT stores inside xl.meta. */
  readonly inlineBytesMax: number;
  /**
   * Adds a parity shard for each drive that is offline at the time of the write, as MinIO does for
   * `optimize=availability`. Otherwise parity is added only where the spare shards need it.
   */
  readonly parityGrows?: boolean;
  /** Raises the parity of REDUCED_REDUNDANCY to the drives of a node, if STANDARD has as much (ADR 0057). */
  readonly reducedCoversNode?: boolean;
  /** Receives traces of this work. Default: none are made. */
  readonly spans?: SpanSink | undefined;
}

/** A write that is acknowledged but not yet settled on every drive. */
export interface Unsettled {
  readonly stamp: Stamp;
  /** True while the drive has not responded to the commit, and so still shows the previous state. */
  isLate(position: number): boolean;
  /** Resolves when the late drives have responded. Call it only while a drive is late. */
  finished(): Promise<void>;
}

/**
 * Returns the positions of the drives, grouped by machine and process. Each node starts with the nodes after its own
 * position, so that all are queried equally often.
 */
function positionsByNode(drives: readonly (Drive | null)[]): number[] {
  const firstLocal = drives.findIndex((drive) => drive?.node === undefined);
  const own = Math.max(0, firstLocal);
  const positions = drives.map((_, i) => (own + i) % drives.length);
  const byProcess = [...Map.groupBy(positions, (position) => drives[position]?.node).values()].flat();
  return [...Map.groupBy(byProcess, (position) => failureDomainOf(drives[position])).values()].flat();
}

/** Whether this process or another one of this node owns the drive. */
export function isOnThisNode(drive: Drive | null | undefined): boolean {
  return failureDomainOf(drive) === "";
}

/** The same value for all drives of one machine, whichever of its processes owns them. */
function failureDomainOf(drive: Drive | null | undefined): unknown {
  return drive?.host ?? drive?.node ?? "";
}

/** The parts of a set that need the set itself, or the rest of the store. */
export interface SetHooks {
  /** Returns the sink for the set's hints. Called at the end of the set's constructor, like `contendedOf`. */
  hintsOf(set: ErasureSet): HintSink;
  /** Returns the record of the set's contended keys, or null if there are no other nodes. */
  contendedOf(set: ErasureSet): ContendedKeys | null;
  otherPoolsOf(set: ErasureSet, key: ObjectPath): readonly ErasureSet[];
  /** Called after a remote drive's response has updated `rebuilding`, and before that response is counted. */
  learned?(position: number): void;
}

export class ErasureSet {
  /** Names the set between nodes, whose arguments may have its pool at different indexes. A hash of 48 bits. */
  readonly id: number;
  /** All distributions of this set, by start; see `distributionFrom`. */
  private readonly distributions: readonly (readonly number[])[];
  /** Every position: 0 to `size` - 1. */
  readonly positions: ReadonlySet<number>;
  /** Every position: own drives first, then node after node. The first few of them are on the fewest nodes. */
  readonly byNode: readonly number[];
  /** Positions of replaced drives that are being rebuilt. What such a drive lacks proves nothing. */
  readonly rebuilding = new Set<number>();
  /**
   * Positions of replaced drives that vote during their rebuild, because the set has lost most of its drives. These
   * positions are not in `rebuilding`. See `ManagedSet.trustReplacedDrives`.
   */
  readonly trusted = new Set<number>();
  /** Records the writes that drives missed; null = they are not recorded. */
  readonly hints: HintSink | null;
  /** Keys whose writes queue with those of other nodes; null = there are no other nodes. */
  readonly contended: ContendedKeys | null;
  /** Emits the writes that may have been committed without spare shards, and whose writer will not add them. */
  readonly underreplicated = new Emitter<{ readonly key: ObjectPath; readonly stamp: Stamp }>();
  /** The last unsettled write of each key. The key's next commit carries its SETTLE. */
  readonly unsettled = new Map<string, Unsettled>();
  /** Counts acknowledged commits to which drives have not yet responded. */
  readonly lateness: Lateness;
  /** Decides how long a read waits for a drive. */
  readonly readTimeout: DriveTimeouts;
  /** Decides how long a write waits for a drive to store data, parts or a bucket. */
  readonly writeTimeout: DriveTimeouts;
  /** Decides how long a fence, a precommit or a rollback waits for a drive. */
  readonly stepTimeout: DriveTimeouts;
  /** Positions of the drives of each node, if the set spans several nodes; else empty. */
  readonly nodes: readonly (readonly number[])[];

  constructor(
    readonly poolIndex: number,
    readonly setIndex: number,
    /** null = no drive at this position now. */
    readonly drives: readonly (Drive | null)[],
    public standardParity: number,
    public reducedParity: number,
    readonly resources: SetResources,
    private readonly hooks: SetHooks,
  ) {
    this.id = Number(Bun.hash.xxHash64(drives[0]?.id ?? `${poolIndex}/${setIndex}`) >> 16n);
    this.positions = new Set(drives.keys());
    this.byNode = positionsByNode(drives);
    this.lateness = new Lateness(drives.length, resources.clock);

    const isUnresponsive = drives.some((drive) => drive?.isUnresponsive !== undefined)
      ? (position: number): boolean => drives[position]?.isUnresponsive === true
      : null;
    this.readTimeout = new DriveTimeouts(drives.length, standardParity, resources.clock, WAIT_MS.read, isUnresponsive);
    const takesNoWrites =
      isUnresponsive && ((position: number) => isUnresponsive(position) || this.isStalled(position));
    const writeTimeouts = (limitMs: number): DriveTimeouts =>
      new DriveTimeouts(drives.length, standardParity, resources.clock, limitMs, takesNoWrites);
    this.writeTimeout = writeTimeouts(WAIT_MS.transfer);
    this.stepTimeout = writeTimeouts(WAIT_MS.commit);

    const nodes = [...Map.groupBy(this.byNode, (position) => failureDomainOf(drives[position])).values()];
    this.nodes = nodes.length > 1 ? nodes : [];
    this.distributions = drives.map((_, start) => distributionFrom(start, drives.length));

    assert(standardParity * 2 <= drives.length, "parity is at most half of the set");
    this.contended = hooks.contendedOf(this);
    this.hints = hooks.hintsOf(this);
  }

  /** Changes the parities of new versions. Only startup may call this method, before clients are served. */
  setParities(standardParity: number, reducedParity: number): void {
    assert(standardParity * 2 <= this.size, "parity is at most half of the set");

    this.standardParity = standardParity;
    this.reducedParity = reducedParity;
    for (const timeouts of [this.readTimeout, this.writeTimeout, this.stepTimeout]) timeouts.parity = standardParity;
  }

  get size(): number {
    return this.drives.length;
  }

  get clock(): Clock {
    return this.resources.clock;
  }

  /**
   * A clock that distrusts jumps of the system time. Anything that removes data by age must use this instead of
   * `clock`.
   */
  get cautiousTime(): Pick<Clock, "nowMs"> {
    return this.resources.time ?? this.resources.clock;
  }

  /** Whether other nodes write to this set. */
  get isShared(): boolean {
    return this.resources.stamps.isShared;
  }

  /** Data shards of the standard class. */
  get dataShards(): number {
    return this.size - this.standardParity;
  }

  /** The number of parity shards of a storage class while all drives are online; see quorum.ts. */
  classParity(bucket: string, storageClass: string): number {
    if (bucket === ".minio.sys") return Math.floor(this.size / 2);
    if (storageClass !== "REDUCED_REDUNDANCY") return this.standardParity;

    const largest = this.resources.reducedCoversNode === true ? Math.max(0, ...this.nodes.map((own) => own.length)) : 0;
    return largest <= this.standardParity ? Math.max(this.reducedParity, largest) : this.reducedParity;
  }

  /** Whether its owner reports the drive as stalled. If parity cannot replace all slow drives, the cause is load. */
  isStalled(position: number): boolean {
    if (this.drives[position]?.progress !== "stalled") return false;
    const slow = this.drives.filter((drive) => (drive?.progress ?? "ok") !== "ok" || drive?.isUnresponsive === true);
    return slow.length <= this.standardParity;
  }

  /** True while a change sent to the drive is overdue, or its node is missing heartbeats or reports it as stalled. */
  isHanging(position: number): boolean {
    return (
      this.lateness.isHanging(position) || this.stepTimeout.isHanging(position) || this.writeTimeout.isHanging(position)
    );
  }

  /** The numbers of the pool and the set for the log, which counts from 1 as the screens do. */
  get logFields(): { readonly pool: number; readonly set: number } {
    return { pool: this.poolIndex + 1, set: this.setIndex + 1 };
  }

  /** Logs a step of the commit protocol at debug level. */
  trace(event: string, key: ObjectPath, stamp: Stamp, fields: LogFields = {}): void {
    const where = { key: nameOf(key), stamp: String(stamp), ...this.logFields };
    this.resources.log.debug(event, { ...where, ...fields });
  }

  /** Returns the 1-based shard number that the drive at each position has for a key. */
  distribution(key: ObjectPath): readonly number[] {
    return this.distributions[distributionStart(nameOf(key), this.size)] as readonly number[];
  }

  /** The sets of a key in the other pools. Writes there fence the key in this set. */
  otherPoolsOf(key: ObjectPath): readonly ErasureSet[] {
    return this.hooks.otherPoolsOf(this, key);
  }

  /** Positions with a drive. */
  present(): number[] {
    return [...this.positions].filter((position) => this.drives[position] !== null);
  }

  /** A drive's rank in the read order: 0 = first, 3 = no drive. `behind`: positions of drives that missed a write. */
  readPenalty(position: number, behind: ReadonlySet<number> | null = null): number {
    const drive = this.drives[position];
    if (drive == null) return 3;
    if (drive.state !== "ok" || behind?.has(position) === true || this.readTimeout.isHanging(position)) return 2;
    return this.rebuilding.has(position) ? 1 : 0;
  }

  /** Calls `work` on every drive concurrently and waits for all. A position without a drive fails with "Faulty". */
  each<T>(work: (drive: Drive, position: number) => Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>[]> {
    return fanOut<Drive | null, T, DriveError>(this.drives, (drive, i) =>
      drive === null ? Promise.resolve(bad(this.noDrive(i))) : work(drive, i),
    );
  }

  /** The error of a position without a drive. */
  noDrive(position: number): DriveError {
    return new DriveError("Faulty", `no drive at position ${position} of set ${this.setIndex + 1}`);
  }

  /** Learns from a response whether a remote drive is incomplete. For local drives this node already knows. */
  learn(position: number, { isRebuilding }: KeyState): void {
    if (this.drives[position]?.local !== null) return;
    if (isRebuilding === true) this.rebuilding.add(position);
    else if (this.rebuilding.size > 0) this.rebuilding.delete(position);
    this.hooks.learned?.(position);
  }
}

/** The drives at some positions of a set that belong to one other node. */
export interface NodeGroup {
  readonly node: DriveNode;
  readonly drives: Drive[];
  readonly positions: number[];
}

/** Groups the drives at these positions by their node. Drives of this process are left out. */
export function groupByNode(drives: readonly (Drive | null)[], positions: readonly number[]): readonly NodeGroup[] {
  const groups: NodeGroup[] = [];
  for (const position of positions) {
    const drive = drives[position];
    const node = drive?.node;
    if (drive == null || node === undefined) continue;

    let group = groups.find((known) => known.node === node);
    if (group === undefined) {
      group = { node, drives: [], positions: [] };
      groups.push(group);
    }

    group.drives.push(drive);
    group.positions.push(position);
  }
  return groups;
}
