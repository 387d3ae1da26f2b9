/**
 * Standby: a snapshot of the documents that requests depend on, for a node that starts while their set or pool is
 * offline (ADR 0046). It is stored on up to three sets of every pool, with the positions of the change register
 * at the time. A document is taken from it only if the register shows that it has not changed since, so a snapshot
 * never brings back a right whose revocation was acknowledged.
 */
import { z } from "zod";
import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { decodeMessage, encodeMessage } from "#base/core/rpc-topic.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { mayHoldKeys } from "../layout/layout.ts";
import type { Pool } from "../layout/pool-layout.ts";
import type { DocumentFallback } from "../pools/documents.ts";
import type { Pools } from "../pools/pools.ts";
import type { ChangeRegister, RegisterHistory } from "./change-register.ts";
import { singlePoolStore } from "./layout-store.ts";

const PATH = "config/.sherd-changes-standby";
const PLACES_MAX = 3;
const BYTES_MAX = 64 * 1024 * 1024;
const READS_AT_ONCE = 16;
/** The delay before a save grows with the snapshot, so that saving takes a bounded share of the time. */
const DELAY_MS = { least: 100, perDocument: 5 } as const;
const RETRY_MS = 10_000;
/** A node can die between a change and its entry in the register. Only reading all documents finds such a change. */
const RESCAN_MS = 3_600_000;
/** Nodes that start together check the snapshot one after the other, so that their writes do not conflict. */
const STAGGER_MS = 5_000;
/** How long a snapshot stays in memory after it was read for a request. */
const CACHED_MS = 60_000;

const VERSION = 1;
const SNAPSHOT = z.object({
  /** A snapshot of another version is void, and the next save replaces it. */
  version: z.literal(VERSION),
  /** The pools in use. A snapshot of other pools is void: with one set left, a single node records no changes. */
  pools: z.string(),
  positions: z.record(z.string(), z.number()),
  /** Path and content as stored. Null: the document could not be read. */
  documents: z.array(z.tuple([z.string(), z.instanceof(Uint8Array).nullable()])),
});

interface Snapshot {
  readonly positions: RegisterHistory["positions"];
  readonly documents: Map<string, Uint8Array | null>;
}

/** A snapshot, and the paths for which it is out of date. */
interface Checked extends Snapshot {
  readonly changed: ReadonlySet<string>;
}

/** Which documents the snapshot holds. */
export interface StandbyScope {
  covers(path: string): boolean;
  /** Whether it covers all documents below a folder, so that it can list them. */
  coversFolder(prefix: string): boolean;
  /** The paths of all documents that it covers, and perhaps some that do not exist. */
  list(): Promise<readonly string[]>;
  /** The documents that may have changed if the register names this one. */
  changedWith(path: string): readonly string[];
}

export interface StandbyDeps {
  readonly pools: Pools;
  readonly register: ChangeRegister;
  readonly scope: StandbyScope;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
  /** Another server has used the drives, and did not record its changes in the register. */
  readonly isForeign: boolean;
  /** How many nodes come before this one. */
  readonly rank: number;
}

export class Standby implements DocumentFallback {
  private isTrusted: boolean;
  private cached: Promise<readonly Snapshot[]> | null = null;
  /** Concurrent reads share one reading of the register, and so its result. */
  private readonly checks = new WeakMap<RegisterHistory, Promise<Checked | null>>();
  private cancelExpiry: () => void = () => undefined;
  /** Not null from a change until its save begins. */
  private cancelSave: (() => void) | null = null;
  private readonly saving: Loop;
  private readonly rescanning: Loop;
  private needsRescan = false;
  private documentCount = 0;
  private isStopped = false;
  private readonly failures: LogLimiter;

  constructor(private readonly deps: StandbyDeps) {
    this.isTrusted = !deps.isForeign;
    this.failures = new LogLimiter(deps.clock, ONCE);

    this.saving = deps.loops.add({
      name: "standby",
      everyMs: () => (this.saving.failures === null ? UNTIL_WOKEN : this.delayFrom(RETRY_MS)),
      round: () => this.save(),
      onFailure: (error) => this.logFailure(error),
    });
    this.rescanning = deps.loops.add({
      name: "standby-rescan",
      everyMs: RESCAN_MS,
      round: () => {
        this.needsRescan = true;
        this.saveIn(0);
      },
    });

    deps.register.announced.listen(() => this.saveIn(this.delayFrom(DELAY_MS.least)));
  }

  start(): void {
    const staggerMs = this.deps.rank * STAGGER_MS;
    const isUrgent = staggerMs === 0 || !this.isTrusted;

    this.saving.start(isUrgent ? UNTIL_WOKEN : staggerMs);
    if (isUrgent) this.saveIn(0);
    this.rescanning.start(RESCAN_MS + staggerMs);
  }

  /** Saves what has changed, so that the next start finds the snapshot complete. */
  async stop(): Promise<void> {
    const isDue = this.cancelSave !== null;
    this.isStopped = true;
    this.cancelSave?.();
    this.rescanning.cancel();

    await this.saving.stop();
    if (isDue) await this.save().catch((error: unknown) => this.logFailure(error));
    this.cancelExpiry();
  }

  // ---- DocumentFallback

  async read(path: string): Promise<Uint8Array | null | undefined> {
    const snapshot = this.deps.scope.covers(path) ? await this.checked() : null;
    if (snapshot === null || snapshot.changed.has(path)) return undefined;
    return snapshot.documents.has(path) ? (snapshot.documents.get(path) ?? undefined) : null;
  }

  async list(prefix: string): Promise<readonly string[] | undefined> {
    const snapshot = this.deps.scope.coversFolder(prefix) ? await this.checked() : null;
    if (snapshot === null) return undefined;
    return [...snapshot.changed.union(snapshot.documents)].filter((path) => path.startsWith(prefix));
  }

  /** The stored snapshot that is least out of date. Null: there is none that the register proves to be current. */
  private async checked(): Promise<Checked | null> {
    if (!this.isTrusted) return null;
    const history = await this.deps.register.history().catch(nullIfUnavailable);
    if (history === null) return null;

    const checked = this.checks.get(history) ?? this.check(history);
    this.checks.set(history, checked);
    return await checked;
  }

  private async check(history: RegisterHistory): Promise<Checked | null> {
    const { scope } = this.deps;
    let best: Checked | null = null;
    for (const snapshot of await this.stored()) {
      const paths = history.since(snapshot.positions);
      if (paths === null) continue;

      const changed = new Set(paths.filter((path) => scope.covers(path)).flatMap((path) => scope.changedWith(path)));
      if (best === null || changed.size < best.changed.size) best = { ...snapshot, changed };
    }
    return best;
  }

  private stored(): Promise<readonly Snapshot[]> {
    if (this.cached !== null) return this.cached;

    this.cancelExpiry();
    this.cancelExpiry = this.deps.clock.after(CACHED_MS, () => {
      this.cached = null;
    });
    this.cached = this.readPlaces();
    return this.cached;
  }

  private async readPlaces(): Promise<readonly Snapshot[]> {
    const found: Snapshot[] = [];
    let last: Uint8Array | null = null;
    for (const { pool, path } of this.places()) {
      const bytes = await pool.readDocument(path).catch(nullIfUnavailable);
      if (bytes === null || (last !== null && Buffer.compare(bytes, last) === 0)) continue;

      last = bytes;
      const snapshot = decodeMessage(bytes, SNAPSHOT);
      if (snapshot?.pools !== this.poolIds()) continue;
      found.push({ positions: snapshot.positions, documents: new Map(snapshot.documents) });
    }

    if (found.length === 0) this.cached = null;
    return found;
  }

  // ---- saving

  private delayFrom(leastMs: number): number {
    return leastMs + DELAY_MS.perDocument * this.documentCount;
  }

  /** Schedules a save, unless one is scheduled already. Changes that follow within `ms` share the save. */
  private saveIn(ms: number): void {
    if (!this.isStopped) this.cancelSave ??= this.deps.clock.after(ms, () => this.saving.wake());
  }

  private async save(): Promise<void> {
    this.cancelSave?.();
    this.cancelSave = null;

    const places = this.places();
    if (places.length < 2) return;

    this.cached = null;
    try {
      if (!this.isTrusted) await onAll(places, ({ pool, path }) => pool.removeDocument(path)).catch(nullIfUnavailable);

      const { positions, documents } = await this.collect();
      this.documentCount = documents.size;
      const bytes = encodeMessage({ version: VERSION, pools: this.poolIds(), positions, documents: [...documents] });

      await onAll(places, (place) => writeIfChanged(place, bytes));
      this.isTrusted = true;
      this.failures.reset();
    } finally {
      this.cached = null;
    }
  }

  private logFailure(error: unknown): void {
    const message = messageOf(error);
    if (this.failures.shouldLog(message)) this.deps.log.warn("standby copy of settings not saved", { message });
  }

  /** Reads the register before the documents, so that a concurrent change counts as later than the snapshot. */
  private async collect(): Promise<Snapshot> {
    const { pools, register, scope } = this.deps;
    const { positions } = await register.history();
    const before = await this.checked();

    const known = this.needsRescan ? null : before;
    const documents = new Map(known?.documents);
    const unread = [...documents].flatMap(([path, bytes]) => (bytes === null ? [path] : []));
    const paths = known === null ? await scope.list() : [...known.changed, ...unread];

    let totalBytes = [...documents.values()].reduce((sum, bytes) => sum + (bytes?.length ?? 0), 0);
    await forEachLimit(paths, READS_AT_ONCE, async (path) => {
      const bytes = await pools.readDocument(path).catch((error: unknown) => nullIfUnavailable(error) ?? undefined);
      totalBytes += (bytes?.length ?? 0) - (documents.get(path)?.length ?? 0);
      if (totalBytes > BYTES_MAX) throw new QuorumError("WriteQuorum", `the system objects exceed ${BYTES_MAX} bytes`);
      if (bytes === null) documents.delete(path);
      else documents.set(path, bytes?.slice() ?? null);
    });

    this.needsRescan = false;
    return { positions: { ...before?.positions, ...positions }, documents };
  }

  private poolsInUse(): readonly Pool[] {
    const { options, layout } = this.deps.pools;
    return options.pools.filter((pool) => mayHoldKeys(layout.stateOf(pool)));
  }

  private poolIds(): string {
    return this.poolsInUse()
      .map(({ id }) => id)
      .sort()
      .join();
  }

  /** Up to PLACES_MAX documents in each pool, no two on the same set. */
  private places(): readonly PoolDocument[] {
    const { options } = this.deps.pools;
    return this.poolsInUse().flatMap((one) => {
      const pool = singlePoolStore(options, one);
      const paths = new Map<unknown, string>();
      for (let n = 0; paths.size < Math.min(PLACES_MAX, one.sets.length); n++) {
        const [set] = pool.setsOf({ bucket: SYSTEM_BUCKET, path: `${PATH}-${n}` });
        if (!paths.has(set)) paths.set(set, `${PATH}-${n}`);
      }
      return [...paths.values()].map((path) => ({ pool, path }));
    });
  }
}

interface PoolDocument {
  readonly pool: Pools;
  readonly path: string;
}

async function writeIfChanged({ pool, path }: PoolDocument, bytes: Uint8Array): Promise<void> {
  // Not `changeDocument`, which could not replace a copy that is damaged.
  const stored = await pool.readDocument(path).catch(nullIfUnavailable);
  if (stored === null || Buffer.compare(stored, bytes) !== 0) await pool.writeDocument(path, bytes);
}

/** Tries all locations, and then throws the first failure. */
async function onAll(places: readonly PoolDocument[], work: (place: PoolDocument) => Promise<void>): Promise<void> {
  const outcomes = await Promise.allSettled(places.map(work));
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}
