/**
 * ChangeRegister: cluster-wide cache invalidation for documents. The document `config/.sherd-changes` holds the number
 * of changes so far and the paths of the last PATHS_MAX changed documents. A node that changes documents records them
 * there and notifies its peers to poll, before it responds to its client. Every node also polls on its own every
 * POLL_MS.
 *
 * A node's document caches are valid for LEASE_MS from the start of its last successful poll, so a partitioned node
 * detects that by itself. A node without peers does none of this. While nothing changes, one node of a group polls for
 * all: a node that has applied exactly the same changes borrows what is left of its lease.
 *
 * With several sets the register has up to COPIES_MAX copies, each on a different set and with its own count. A change
 * is written to a majority and a node reads at least half, so the two overlap and a lost set blocks neither (ADR 0046).
 *
 * Every pool has its own copies, which are never moved. The same rule holds one level up: a change is written to more
 * than half of the pools and a node reads at least half, so a pool that is offline does not lock users out.
 */
import { z } from "zod";
import { Emitter } from "#base/core/emitter.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { messageOf } from "#base/core/message-of.ts";
import { PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { mayHoldKeys } from "../layout/layout.ts";
import type { Pools } from "../pools/pools.ts";
import type { Store } from "../store.ts";
import { singlePoolStore } from "./layout-store.ts";

const PATH = "config/.sherd-changes";
const COPIES_MAX = 3;
const PATHS_MAX = 500;
const POLL_MS = 2_000;
const LEASE_MS = 5_000;
/** A poll that began this recently serves as the periodic one. A borrowed lease is shorter by no more than this. */
const FRESH_MS = 250;
/** How long to wait for a lender. The rest of the lease must suffice for a poll. */
const BORROW_MS = 500;
/** Peers that share a poll. Their requests wait together, and must leave the lender room for others. */
const GROUP_SIZE = 16;

/** The request has the borrower's `positions`. The response is what is left of the lease in ms; 0 = none is lent. */
const LEASE = new RpcTopic(PEER_TOPIC.cacheLease, { request: z.string(), response: z.number().max(LEASE_MS) });

const CHANGES = z.object({
  /** The total number of changes so far. */
  count: z.int(),
  /** The paths of the most recent changes, newest last. */
  paths: z.array(z.string()),
});
type Changes = z.infer<typeof CHANGES>;

/**
 * A damaged register counts as empty, which makes every node reload all documents.
 * @storedFormat
 */
export const DOCUMENT = documentType({ name: PATH, version: 1, schema: CHANGES, ifDamaged: "empty" });
const NO_CHANGES: Changes = { count: 0, paths: [] };

/** Refreshes a cache for these documents. Null: any document may have changed. */
export type ChangeReader = (paths: readonly string[] | null) => Promise<void> | void;

/** The sets on which one pool keeps its copies. */
export interface RegisterPool {
  /** The same on all nodes. */
  readonly id: string;
  /** The documents of this pool alone. */
  readonly documents: Pick<Store, "changeDocument">;
  /** No two are on the same set. */
  readonly paths: readonly string[];
  /** Whether the pool is in use, that is, neither unlisted nor drained. */
  isUsed(): boolean;
}

/** The register at one time. */
export interface RegisterHistory {
  /** For each copy that could be read, how many changes it has recorded. */
  readonly positions: Readonly<Record<string, number>>;
  /** The documents that have changed since earlier positions. Null: any may have. */
  since(positions: RegisterHistory["positions"]): readonly string[] | null;
}

export interface RegisterOptions {
  readonly pools: readonly RegisterPool[];
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

/** The locations of the register in every pool of the command line. */
export function registerPools({ options, layout }: Pick<Pools, "options" | "layout">): readonly RegisterPool[] {
  return options.pools.map((pool) => {
    const documents = singlePoolStore(options, pool);
    const setOf = (path: string) => documents.setsOf({ bucket: SYSTEM_BUCKET, path })[0];

    const paths = [PATH];
    for (let n = 1; paths.length < Math.min(COPIES_MAX, pool.sets.length); n++) {
      const candidate = `${PATH}-${n}`;
      if (!paths.some((path) => setOf(path) === setOf(candidate))) paths.push(candidate);
    }

    return { id: pool.id, documents, paths, isUsed: () => mayHoldKeys(layout.stateOf(pool)) };
  });
}

interface Copy {
  readonly pool: RegisterPool;
  readonly path: string;
  /** The count of changes that this node has applied. Null: it has not polled yet. */
  taken: number | null;
  /** Changed documents that are not yet recorded in this copy. */
  readonly unnoted: Set<string>;
}

/** The result of one poll for one copy. */
interface Visit {
  readonly copy: Copy;
  /** Null: the copy could not be read. */
  readonly found: Changes | null;
  /** How many changes were written to it. Null: they could not be written. */
  readonly added: number | null;
  readonly error?: unknown;
}

export class ChangeRegister {
  /** Emits when this node has recorded changes. */
  readonly announced = new Emitter();
  private readonly histories = new SharedRuns(() => this.readHistory());
  private readonly readers: ChangeReader[] = [];
  private readonly copies: readonly Copy[];
  private goodUntilMs = 0;
  /** Until this time, a peer that has not confirmed a revocation by this node may still serve from its cache. */
  private revokedFromMs = 0;
  private readonly polls = new SharedRuns(() => this.pollNow());
  private readonly refreshes = new SharedRuns(() => this.pollUnlessFresh());
  private readonly loop: Loop;
  private readonly failures: LogLimiter;
  private readonly isSingleNode: boolean;

  constructor(private readonly options: RegisterOptions) {
    this.failures = new LogLimiter(options.clock, ONCE);
    this.isSingleNode = options.peers.others.length === 0;
    this.copies = options.pools.flatMap((pool) =>
      pool.paths.map((path) => ({ pool, path, taken: null, unnoted: new Set() })),
    );

    this.loop = options.loops.add({
      name: "change-register",
      everyMs: POLL_MS,
      isAligned: true,
      round: () => this.renewLease(),
      onFailure: (error) => this.logFailure(error),
    });
  }

  /** Whether the cache lease is valid. After it has expired, peers may have changed documents unnoticed. */
  get isGood(): boolean {
    return this.isSingleNode || this.options.clock.elapsedMs() < this.goodUntilMs;
  }

  /** Registers a reader, which is called with the changes of peers from the next poll on. */
  listen(reader: ChangeReader): void {
    this.readers.push(reader);
  }

  /** Starts polling. Resolves after the first poll, whether or not it succeeded. */
  async start(): Promise<void> {
    if (this.isSingleNode) return;

    // The request names copies, one on each line. The response has a byte for each: 1 = all that it records is applied.
    this.options.peers.handle(PEER_TOPIC.changes, async (request) => {
      const { takenIn } = await this.polls.join();
      const names = request.length === 0 ? this.copies.map(nameOf) : Buffer.from(request).toString().split("\n", 256);
      return Uint8Array.from(names, (name) => Number(takenIn.some((copy) => nameOf(copy) === name)));
    });
    LEASE.handle(this.options.peers, (positions) => this.lendLease(positions));

    await this.loop.runRound();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** Logs once until a poll succeeds. */
  private logFailure(error: unknown): void {
    if (!this.failures.shouldLog()) return;
    this.options.log.warn("cannot read metadata changes from peers", { message: messageOf(error) });
  }

  /** Refreshes this node's caches of buckets and identities. Throws QuorumError if too few drives respond. */
  async poll(): Promise<void> {
    if (!this.isSingleNode) await this.polls.join();
  }

  /**
   * Records documents that this node has changed, and has the peers apply them. This node's caches must already be up
   * to date. Throws QuorumError if they cannot be recorded; every poll retries that. `revokes`: a permission may have
   * been revoked, so the response to the client must wait for `awaitRevocations`.
   */
  async announce(paths: Iterable<string>, revokes = false): Promise<void> {
    // A single node records its changes only for the standby snapshot, which needs several sets.
    if (this.isSingleNode && this.usedCopies.length < 2) return;
    const changed = [...paths];
    if (changed.length === 0) return;

    // More than PATHS_MAX changes make every node read all documents again, so the rest need not be remembered.
    for (const { unnoted } of this.usedCopies) {
      for (const path of changed) if (unnoted.size <= PATHS_MAX) unnoted.add(path);
    }

    const { visits } = await this.polls.join();
    const written = [...visits.keys()].filter((i) => visits[i]?.added !== null);
    const failure = visits.find(({ added }) => added === null)?.error;
    if (written.length === 0) throw failure;

    this.announced.emit();
    const notedMs = this.options.clock.elapsedMs();

    // A peer that does not respond finds the change at its next poll, if a majority of the copies has it.
    const request = Buffer.from(visits.map(({ copy }) => nameOf(copy)).join("\n"));
    const responses = await Promise.all(
      this.options.peers.others.map((peer) => peer.request(PEER_TOPIC.changes, request)),
    );

    const allKnow = responses.every((response) => response.ok && written.some((copy) => response.value[copy] === 1));
    if (!hasQuorum(visits, ({ added }) => added !== null, isMajority) && !allKnow) throw failure;
    if (revokes && !allKnow) this.revokedFromMs = Math.max(this.revokedFromMs, notedMs + LEASE_MS);
  }

  /**
   * Resolves when the revocations announced so far are in effect on every node. A peer that did not confirm one may be
   * frozen, or partitioned from this node only. Its last poll that missed the change began before the change was
   * recorded, so LEASE_MS later it has either read the change or stopped serving from its cache.
   */
  async awaitRevocations(): Promise<void> {
    const { clock } = this.options;
    const leftMs = this.revokedFromMs - clock.elapsedMs();
    if (leftMs > 0) await clock.sleep(Math.ceil(leftMs));
  }

  private async renewLease(): Promise<void> {
    const isBorrowed = await this.borrowLease();
    if (!isBorrowed) await this.refreshes.join();
  }

  /** Tries to extend the cache lease from a peer's lease. Returns false if this node has to poll. */
  private async borrowLease(): Promise<boolean> {
    const { peers, clock } = this.options;
    const lender = lenderOf(peers);
    if (lender === null || !this.isGood || this.hasUnnoted) return false;

    // Counted from the request, the lease ends no later than the lender's, however long the response is delayed.
    const askedMs = clock.elapsedMs();
    const leftMs = await withTimeout(clock, BORROW_MS, LEASE.call(lender, this.positions));
    if (leftMs === null || leftMs < LEASE_MS - BORROW_MS) return false;

    this.goodUntilMs = Math.max(this.goodUntilMs, askedMs + leftMs);
    return true;
  }

  private async lendLease(positions: string): Promise<number> {
    const { clock } = this.options;
    await withTimeout(clock, BORROW_MS, this.refreshes.join());
    return positions === this.positions ? Math.floor(this.leaseLeftMs) : 0;
  }

  private async pollUnlessFresh(): Promise<void> {
    if (this.leaseLeftMs < LEASE_MS - FRESH_MS || this.hasUnnoted) await this.poll();
  }

  private get leaseLeftMs(): number {
    return Math.max(0, this.goodUntilMs - this.options.clock.elapsedMs());
  }

  private get hasUnnoted(): boolean {
    return this.usedCopies.some(({ unnoted }) => unnoted.size > 0);
  }

  /**
   * This node's position in each copy, as text. The text is equal on nodes that use the same copies, and have applied
   * the same changes of each.
   */
  private get positions(): string {
    return this.usedCopies.map((copy) => `${nameOf(copy)} ${copy.taken}`).join("\n");
  }

  /**
   * Reads the register, records pending changes in it, and applies the changes of peers. `takenIn`: the copies whose
   * changes this node has now applied completely.
   */
  private async pollNow(): Promise<{ readonly visits: readonly Visit[]; readonly takenIn: readonly Copy[] }> {
    const beganMs = this.options.clock.elapsedMs();
    const visits = await Promise.all(this.usedCopies.map((copy) => this.visit(copy)));
    const missed = visits.map(({ found, copy }) => missedIn(found, copy.taken));

    // Caches are filled from now on. What a copy records when it is first read may be newer than they are.
    for (const copy of this.copies) copy.taken ??= 0;
    requireReadQuorum(visits);

    const changed = missed.includes(null) ? null : [...new Set(missed.flatMap((paths) => paths ?? []))];
    if (changed?.length !== 0 && !(await this.applyChanges(changed))) return { visits, takenIn: [] };

    for (const { copy, found, added } of visits) if (found !== null) copy.taken = found.count + (added ?? 0);
    this.goodUntilMs = beganMs + LEASE_MS;
    this.failures.reset();
    return { visits, takenIn: visits.flatMap(({ copy, found }) => (found === null ? [] : [copy])) };
  }

  /** Reads the register. The result covers every change that was acknowledged before the call. Throws QuorumError. */
  history(): Promise<RegisterHistory> {
    return this.histories.join();
  }

  private async readHistory(): Promise<RegisterHistory> {
    const visits = await Promise.all(this.usedCopies.map((copy) => this.visit({ ...copy, unnoted: new Set() })));
    requireReadQuorum(visits);

    const read = visits.flatMap(({ copy, found }) => (found === null ? [] : [[nameOf(copy), found] as const]));
    return {
      positions: Object.fromEntries(read.map(([name, { count }]) => [name, count])),
      since(positions) {
        const missed = read.map(([name, found]) => missedIn(found, positions[name] ?? 0));
        return missed.includes(null) ? null : missed.flatMap((paths) => paths ?? []);
      },
    };
  }

  private get usedCopies(): readonly Copy[] {
    return this.copies.filter(({ pool }) => pool.isUsed());
  }

  private async visit(copy: Copy): Promise<Visit> {
    const { pool, path, unnoted } = copy;
    const added = [...unnoted];
    unnoted.clear();

    let found: Changes | null = null;
    try {
      await pool.documents.changeDocument(path, (bytes) => {
        found = DOCUMENT.decode(bytes, path) ?? NO_CHANGES;
        if (added.length === 0) return bytes;

        const paths = [...found.paths, ...added].slice(-PATHS_MAX);
        return DOCUMENT.encode({ ...found, count: found.count + added.length, paths });
      });
      return { copy, found, added: added.length };
    } catch (error) {
      for (const one of added) if (unnoted.size <= PATHS_MAX) unnoted.add(one);
      return { copy, found, added: null, error };
    }
  }

  /**
   * Passes changes to all readers. Returns false if a cache stays stale, for example because a document is corrupt. The
   * next poll retries.
   */
  private async applyChanges(changed: readonly string[] | null): Promise<boolean> {
    try {
      for (const reader of this.readers) await reader(changed);
      return true;
    } catch (error) {
      this.logFailure(error);
      return false;
    }
  }
}

function nameOf({ pool, path }: Copy): string {
  return `${pool.id} ${path}`;
}

/** The lowest connected peer of this node's group. Null if this node is lower. */
function lenderOf({ place, others }: Peers): Peer | null {
  const first = place.number - (place.number % GROUP_SIZE);
  const lower = others.filter(({ number, isConnected }) => number >= first && number < place.number && isConnected);
  return lower.sort((a, b) => a.number - b.number)[0] ?? null;
}

const isMajority = (count: number, of: number): boolean => 2 * count > of;
const isHalf = (count: number, of: number): boolean => 2 * count >= of;

/** True if enough pools have enough copies whose visit succeeded. */
function hasQuorum(visits: readonly Visit[], succeeded: (visit: Visit) => boolean, isEnough: typeof isHalf): boolean {
  const pools = [...Map.groupBy(visits, ({ copy }) => copy.pool).values()];
  return isEnough(pools.filter((own) => isEnough(own.filter(succeeded).length, own.length)).length, pools.length);
}

/** Checks that enough copies were read to show every change. Otherwise it throws the error of an unreadable copy. */
function requireReadQuorum(visits: readonly Visit[]): void {
  if (hasQuorum(visits, ({ found }) => found !== null, isHalf)) return;
  throw visits.find(({ found }) => found === null)?.error;
}

/** The documents that have changed since `taken` changes; null = any may have. */
function missedIn(found: Changes | null, taken: number | null): readonly string[] | null {
  if (found === null || taken === null) return [];

  const missed = found.count - taken;
  // There are fewer than before if the register was removed or damaged.
  return missed < 0 || missed > found.paths.length ? null : found.paths.slice(found.paths.length - missed);
}

/** Runs the same work repeatedly, one run at a time. All callers that arrive before a run starts share it. */
class SharedRuns<T> {
  private last: Promise<unknown> = Promise.resolve();
  private next: Promise<T> | null = null;

  constructor(private readonly work: () => Promise<T>) {}

  join(): Promise<T> {
    if (this.next !== null) return this.next;

    const begin = (): Promise<T> => {
      this.next = null;
      return this.work();
    };
    this.next = this.last.then(begin, begin);
    this.last = this.next;
    return this.next;
  }
}
