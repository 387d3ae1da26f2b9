/**
 * MoveJob takes the keys of one set to other pools while its pool is draining or is a rebalance source ("giving") (ADR
 * 0085). A drain repeats passes until one finds nothing. A rebalance makes one pass, which ends when the set is down to
 * the target utilization. The job of the pool's first set also concludes the move (conclude-move.ts).
 */

import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import type { TraceSpan } from "#base/observe/live/trace.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { type MoveControl, moveKey } from "#store/erasure/move/move-key.ts";
import { bucketDirectoryTime } from "#store/erasure/pools/bucket-directories.ts";
import { usableSpaceOf } from "#store/erasure/pools/set-space.ts";
import { lastUploadActivityNs } from "#store/erasure/repair/orphans.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { majorityOf, readQuorum } from "#store/erasure/set/quorum.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind, RunnerDeps } from "#store/jobs/runner.ts";
import { type FailedKey, hasPassed, type JobStatus, noteOf, saveStatus } from "#store/jobs/status.ts";
import { walkKeys } from "#store/jobs/walk-keys.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { isPoolLocal, isUploadKey, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { type ConcludeDeps, concludeMove } from "./conclude-move.ts";
import { indexedKeys } from "./indexed-keys.ts";
import { type KeyPacer, MovePacer } from "./move-pacer.ts";
import { MOVER, type MoveRecord, moveIdOf, recordIn } from "./move-record.ts";
import { type MoveRoom, NoRoom, type RoomClaim, type WantedRoom } from "./move-room.ts";

export const MOVE: JobKind = { name: MOVER, scope: "leased", pollMs: 1_000, speed: null };

const MIB = 1024 * 1024;
/** Larger objects hold buffers for long, so a node copies only STREAMS_MAX of them at once. */
const LARGE_BYTES = 8 * MIB;
export const STREAMS_MAX = 4;
/** A key waits for three fsyncs in a row. Keys that move together share them, and the wake-ups of I/O threads. */
const DRAIN_KEYS_MAX = 48;
/** Objects of one set that are copied from files at once, each with its buffers. */
const FILES_MAX = 8;
/** Directories that a walk reads at once. Their xl.meta files are decoded in one turn of the event loop. */
const READ_AHEAD = 8;
const PAUSE_MS_MAX = 15_000;
/** Caps the backoff after a long pass. Its duration may include outages, and says little about the next one. */
const BACKOFF_MS_MAX = 60_000;
const RATE_MS = 5_000;
/** A rebalance measures the free space again after this many bytes, or after RATE_MS. */
const MEASURE_BYTES = 16 * MIB;
/** How often a mover that lacks room looks again. */
const ROOM_POLL_MS = { busy: 100, full: 2_000 } as const;
const UPLOAD_KEYS_MAX = 20;

export interface MoveSettings {
  /** The limit for one set while the layout has none. 0 = no limit. */
  readonly moveBytesPerSecond: number;
}

export interface MoveDeps extends ConcludeDeps, Pick<RunnerDeps, "clockOf"> {
  readonly settings: MoveSettings;
}

/** What the movers of a node share. */
export interface SharedByMovers {
  /** Slots for large objects. */
  readonly streams: Semaphore;
  readonly keyPacer: KeyPacer;
  readonly room: MoveRoom;
}

/** The drain was canceled or the rebalance stopped while a key was being moved. */
class Withdrawn extends Error {}

export class MoveJob implements Job {
  /** Operators follow the progress in the saved status. */
  readonly checkpointMs = 1_000;
  private readonly pool: Pool;
  private readonly pacer: MovePacer;
  private readonly files = new Semaphore(FILES_MAX);
  /** One key at a time looks for room, and the others that lack it queue. */
  private readonly roomLock = new Semaphore(1);
  /** For the current pass. */
  private commits = 0;
  private uploads: string[] = [];
  private uploadCount = 0;
  private uploadActiveMs = 0;
  /** The failures from before this pass. A visit replaces or removes a key's entry. */
  private earlierFailures: ReadonlySet<FailedKey> = new Set();
  private record: MoveRecord | null = null;
  private sample = { atMs: 0, versions: 0, bytes: 0 };
  /** The sets that a rebalance has filled to its target utilization. */
  private filled: ReadonlySet<ErasureSet> = new Set();
  private isNextPassDue = false;
  private lastBucket: { readonly name: string; readonly made: Promise<void> } | null = null;

  constructor(
    readonly set: ErasureSet,
    private readonly deps: MoveDeps,
    private readonly shared: SharedByMovers,
  ) {
    const { pools, settings } = deps;
    this.pool = pools.poolOf(set);
    const bytesPerSecond = (): number => pools.layout.current.bandwidth ?? settings.moveBytesPerSecond;
    this.pacer = new MovePacer({ keyPacer: shared.keyPacer, clock: deps.clockOf(MOVER), bytesPerSecond });
  }

  get tracedAs(): Pick<TraceSpan, "type" | "name"> {
    return this.isRebalanceSource
      ? { type: "rebalance", name: "rebalance.RebalanceObject" }
      : { type: "decommission", name: "decommission.DecommissionObject" };
  }

  /** The number of keys that move at once. A rebalance overshoots its target by the keys that are in flight. */
  get concurrency(): number {
    return this.isRebalanceSource ? FILES_MAX : DRAIN_KEYS_MAX;
  }

  /**
   * Returns the delay before the next pass. A pass that has moved keys is followed by the next one at once. Only once,
   * because the lease may be lost.
   */
  takeDelayMs(): number {
    const isDue = this.isNextPassDue;
    this.isNextPassDue = false;
    return isDue ? 0 : MOVE.pollMs;
  }

  private get moveId(): string | null {
    return moveIdOf(this.deps.pools.layout.current, this.pool);
  }

  private get isRebalanceSource(): boolean {
    return this.deps.pools.stateOf(this.set) === "giving";
  }

  due(status: JobStatus): string | null {
    const id = this.moveId;
    if (id === null || status.id !== id || status.endedMs === null) return id;
    if (this.isRebalanceSource) return null;

    // While a drain waits for an upload or a drive, the set is not walked all the time.
    const { idlePasses, idleSinceMs } = recordIn(status, id);
    const backoffMs = Math.min(BACKOFF_MS_MAX, 2 * (status.endedMs - status.startedMs));
    const pauseMs =
      idlePasses === 0 ? 0 : Math.max(backoffMs, Math.min(PAUSE_MS_MAX, (status.endedMs - idleSinceMs) / 4));
    return hasPassed(pauseMs, status.endedMs, this.set.clock.nowMs()) ? id : null;
  }

  begin({ status }: Pass): void {
    const record = this.recordOf(status);
    this.sample = { atMs: this.set.clock.elapsedMs(), versions: record.versions, bytes: 0 };
    record.pause = null;

    this.commits = 0;
    this.uploads = [];
    this.uploadCount = 0;
    this.uploadActiveMs = 0;
    this.lastBucket = null;
    this.filled = new Set();
    this.earlierFailures = new Set(status.bucket === "" ? status.failed : []);
  }

  private recordOf(status: JobStatus): MoveRecord {
    if (this.record === null || status.own !== this.record || this.record.id !== status.id) {
      this.record = recordIn(status, status.id);
      status.own = this.record;
    }
    return this.record;
  }

  async *entries(pass: Pass): AsyncGenerator<Entry> {
    const { clock } = this.set;
    const record = this.recordOf(pass.status);
    let measured = { bytes: Number.NEGATIVE_INFINITY, atMs: 0 };

    const listed = (after: Entry["key"]): AsyncIterable<Entry> => {
      pass.status.found++; // only a walk shows that a set is empty
      return indexedKeys(this.set, after, pass.signal);
    };
    const inBucket = record.hasListed || this.isRebalanceSource ? undefined : listed;

    for await (const entry of walkKeys(this.set, pass, { buckets: true, readAhead: READ_AHEAD, inBucket })) {
      if (this.moveId !== pass.status.id) return;

      if (this.isRebalanceSource) {
        if (entry.key.bucket === SYSTEM_BUCKET) continue;
        if (record.bytes - measured.bytes >= MEASURE_BYTES || clock.elapsedMs() - measured.atMs >= RATE_MS) {
          measured = { bytes: record.bytes, atMs: clock.elapsedMs() };
          if (await this.isBalanced()) return;
        }
      }

      if (!isPoolLocal(entry.key) && !this.isLeftover(entry)) yield entry;
    }
  }

  /** Measures the sets. True: this set has reached the target utilization, or no other set is below it. */
  private async isBalanced(): Promise<boolean> {
    const { pools } = this.deps;
    const level = pools.layout.current.rebalance?.level ?? 1;
    const usedOf = async (set: ErasureSet): Promise<number | null> => {
      const { totalBytes, freeBytes } = await usableSpaceOf(pools, [set]);
      return totalBytes === 0 ? null : 1 - freeBytes / totalBytes;
    };

    const open = pools.activeSets.filter((set) => pools.stateOf(set) === "open");
    const [own, ...used] = await Promise.all([this.set, ...open].map(usedOf));
    const full = open.filter((_, i) => (used[i] ?? 0) >= level);

    // A key has one set in each pool. Only a pool as a whole is avoided, so that every key finds a set.
    this.filled = new Set(full.filter((set) => pools.poolOf(set).sets.every((one) => full.includes(one))));
    return (own ?? 1) <= level || this.filled.size === open.length;
  }

  /**
   * True if most drives have no entry for the key. The others have missed its removal, and the emptiness check ignores
   * them. Once half of the drives lack the key, offline ones are assumed to lack it too: otherwise a drain would end
   * only after a whole pass without an outage. If they do have it, the emptiness check fails, and a new pass moves it.
   */
  private isLeftover({ views = [] }: Entry): boolean {
    const { size, rebuilding } = this.set;
    const without = views.filter((view, at) => view?.hasMeta === false && !view.inDoubt && !rebuilding.has(at)).length;
    const offline = views.filter((view) => view === null).length;
    return without >= readQuorum(size) && without + offline >= majorityOf(size);
  }

  async visit({ key }: Entry, pass: Pass): Promise<void> {
    const { pools } = this.deps;
    if (this.moveId !== pass.status.id) return;

    if (key.bucket !== SYSTEM_BUCKET) await this.makeBucket(key.bucket);
    if (key.path === "") return;

    pass.status.found++;
    if (isUploadKey(key)) return await this.noteUpload(key.path);
    if (!pools.setsOf(key).includes(this.set)) {
      throw new QuorumError("ReadQuorum", `${nameOf(key)} lies in a set where no request finds it: remove its folders`);
    }

    try {
      await this.shared.keyPacer.next(pass.signal);
      await this.moveWhenRoom(key, pass);
    } catch (error) {
      if (this.moveId === pass.status.id) throw error;
    }
  }

  private async moveWhenRoom(key: ObjectPath, pass: Pass): Promise<void> {
    while (this.moveId === pass.status.id) {
      try {
        using control = this.controlOf(pass);
        const commits = await moveKey(this.deps.pools, key, this.set, control);
        this.commits += commits;
        return;
      } catch (error) {
        if (!(error instanceof NoRoom)) throw error;
        await this.awaitRoom(error.wanted, pass);
      }
    }
  }

  /**
   * Waits until a target has room, unless the version is too large to wait for. A new layout also ends the wait: the
   * move may be canceled, or another pool may be open.
   */
  private async awaitRoom(wanted: WantedRoom, pass: Pass): Promise<void> {
    const { layout } = this.deps.pools;
    const { clock } = this.set;
    const { revision } = layout.current;
    const record = this.recordOf(pass.status);

    await this.roomLock.acquire(1);
    try {
      while (layout.current.revision === revision) {
        const shortage = await this.shared.room.shortageOf(wanted);
        if (shortage === null || shortage.kind === "large") return;

        if (shortage.kind === "full") {
          record.pause = { reason: shortage.reason, sinceMs: record.pause?.sinceMs ?? clock.nowMs() };
          await pass.report();
        }
        await clock.sleep(ROOM_POLL_MS[shortage.kind], pass.signal);
      }
    } finally {
      record.pause = null;
      this.roomLock.release(1);
    }
  }

  /** Returns the control that paces the move of one key. Disposing of it releases the room of the last version. */
  private controlOf(pass: Pass): MoveControl & Disposable {
    const record = this.recordOf(pass.status);
    let claim: RoomClaim | null = null;
    const releaseRoom = (): void => {
      claim?.[Symbol.dispose]();
      claim = null;
    };

    let prepaid = 0;
    const pace = async (bytes: number): Promise<void> => {
      const due = Math.max(0, bytes - prepaid);
      prepaid -= bytes - due;

      await this.pacer.take(due, pass.signal);
      if (this.moveId !== record.id) throw new Withdrawn();
      this.measureRates(record, due);
      await pass.report();
    };

    return {
      pace,
      admit: async (sizeBytes) => {
        if (sizeBytes <= LARGE_BYTES) {
          await pace(sizeBytes); // in advance, so that no buffer is held while the limit is waited for
          prepaid = sizeBytes;
          await this.files.acquire(1);
          return { [Symbol.dispose]: () => this.files.release(1) };
        }

        // The blocks of several streams would queue up in front of the clients' small requests.
        const slots = this.shared.keyPacer.hasClients() ? STREAMS_MAX : 1;
        await this.shared.streams.acquire(slots);
        return { [Symbol.dispose]: () => this.shared.streams.release(slots) };
      },
      copied: (sizeBytes) => {
        record.versions++;
        record.bytes += sizeBytes;
      },
      avoids: (set) => this.filled.has(set),
      claimRoom: async (targets, sizeBytes) => {
        releaseRoom();
        claim = await this.shared.room.claim({ source: this.set, targets, sizeBytes });
        return claim.sets;
      },
      [Symbol.dispose]: releaseRoom,
    };
  }

  /** Bytes count when they are paced, so that the rate is steady during a large object. */
  private measureRates(record: MoveRecord, pacedBytes: number): void {
    const { clock } = this.set;
    const { sample } = this;
    sample.bytes += pacedBytes;
    const ms = clock.elapsedMs() - sample.atMs;
    if (ms < (record.measuredMs === 0 ? this.checkpointMs : RATE_MS)) return;

    record.versionsPerSecond = (1000 * (record.versions - sample.versions)) / ms;
    record.bytesPerSecond = (1000 * sample.bytes) / ms;
    record.measuredMs = clock.nowMs();
    this.sample = { atMs: clock.elapsedMs(), versions: record.versions, bytes: 0 };
  }

  /**
   * Creates a bucket in all pools, if it still exists. The other pools need the bucket's directory: for its keys, and
   * to list the buckets when this one is gone.
   */
  private makeBucket(name: string): Promise<void> {
    if (this.lastBucket?.name === name) return this.lastBucket.made;

    const make = async (): Promise<void> => {
      // The pass may have listed the buckets days ago. A bucket that was removed since must not return.
      if ((await bucketDirectoryTime([this.set], name)) !== null) await this.deps.pools.makeBucket(name);
    };

    const made = make().catch((error: unknown) => {
      if (this.lastBucket?.made === made) this.lastBucket = null;
      throw error;
    });
    this.lastBucket = { name, made };
    return made;
  }

  private async noteUpload(path: string): Promise<void> {
    const activeNs = (await lastUploadActivityNs(this.set, path)) ?? 0n;
    this.uploadActiveMs = Math.max(this.uploadActiveMs, Number(activeNs / 1_000_000n));

    this.uploadCount++;
    if (this.uploadCount > UPLOAD_KEYS_MAX) return;

    const named = await this.deps.pools.uploads.nameOf(this.set, path).catch(nullIfUnavailable);
    if (named !== null) this.uploads.push(`${named.bucket}/${named.key}`);
  }

  end({ status }: Pass): void {
    const { poolIndex: pool, setIndex: set, clock } = this.set;
    if (this.moveId !== status.id) return;

    // A whole pass has not found these keys, so they were deleted. Their backoff would hold up the drain for an hour.
    status.failed = status.failed.filter((failed) => !this.earlierFailures.has(failed));

    const record = this.recordOf(status);
    if (this.uploadCount > 0 && record.uploads === 0) {
      const fields = { pool: pool + 1, set: set + 1, count: this.uploadCount, keys: this.uploads.join() };
      this.deps.log.info("a drain waits for uploads", fields);
    }
    record.uploads = this.uploadCount;
    record.uploadKeys = this.uploads;
    record.uploadActiveMs = this.uploadActiveMs;
    record.hasListed = true;

    this.isNextPassDue = this.commits > 0 && !this.isRebalanceSource;
    record.idlePasses = this.commits > 0 ? 0 : record.idlePasses + 1;
    if (record.idlePasses === 1) record.idleSinceMs = clock.nowMs();
  }

  async idle(status: JobStatus): Promise<void> {
    if (this.moveId !== status.id) return;

    // Only these keys may be left. After an outage, their backoff would hold up the drain for up to an hour.
    const latestMs = this.set.clock.nowMs() + PAUSE_MS_MAX;
    for (const failed of status.failed) failed.retryMs = Math.min(failed.retryMs, latestMs);
    if (this.set !== this.pool.sets[0]) return;

    const { obstacle, needsOperator = false } = await concludeMove(this.pool, status, this.deps);
    const record = this.recordOf(status);
    if (obstacle === record.obstacle) return;

    record.obstacle = obstacle;
    record.needsOperator = needsOperator;
    await saveStatus(this.set, noteOf(MOVER), status);
  }
}
