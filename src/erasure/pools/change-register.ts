/**
 * ChangeRegister: cluster-wide cache invalidation for documents. The document `config/.sherd-changes` holds the number
 * of changes so far and the paths of the last PATHS_MAX changed documents. A node that changes documents records them
 * there and asks its peers to poll, before it responds to its client. Every node also polls on its own every POLL_MS.
 *
 * A node's document caches are valid for LEASE_MS from the start of its last successful poll, so a partitioned node
 * detects that by itself. A node without peers does none of this.
 *
 * With several sets the register has up to COPIES_MAX copies, each on a different set and with its own count. A change
 * is written to a majority and a node reads at least half, so the two overlap and a lost set blocks neither (ADR 0070).
 */
import { messageOf } from "../../core/message-of.ts";
import { PEER_TOPIC, type Peers } from "../../core/peers.ts";
import type { Log } from "../../observe/log.ts";
import { SYSTEM_BUCKET } from "../../storage/drive/paths.ts";
import { type Clock, untilBeat } from "../../sys/clock.ts";
import type { Store } from "../store.ts";
import type { Pools } from "./pools.ts";

const PATH = "config/.sherd-changes";
const COPIES_MAX = 3;
const PATHS_MAX = 500;
const POLL_MS = 2_000;
const LEASE_MS = 5_000;
const NOTHING = new Uint8Array(0);

interface Changes {
  /** The total number of changes so far. */
  readonly count: number;
  /** The paths of the most recent changes, newest last. */
  readonly paths: readonly string[];
}

const NO_CHANGES: Changes = { count: 0, paths: [] };

/** Refreshes a cache for these documents. Null: any document may have changed. */
export type ChangeReader = (paths: readonly string[] | null) => Promise<void> | void;

export interface RegisterOptions {
  readonly documents: Pick<Store, "changeDocument">;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  /** The documents that hold the copies (`registerPaths`). Default: one. */
  readonly paths?: readonly string[];
}

/** Paths for the register's copies, chosen so that no two share a set in a pool that has several. */
export function registerPaths(pools: Pick<Pools, "options" | "setsOf">): readonly string[] {
  const setCounts = pools.options.pools.map(({ sets }) => sets.length);
  const several = setCounts.filter((count) => count > 1);
  const wanted = several.length === 0 ? 1 : Math.min(COPIES_MAX, ...several);
  const setsOf = (path: string) => pools.setsOf({ bucket: SYSTEM_BUCKET, path });
  const sharesSet = (a: string, b: string): boolean =>
    setsOf(a).some((set, pool) => setCounts[pool] !== 1 && set === setsOf(b)[pool]);
  const paths = [PATH];
  for (let n = 1; paths.length < wanted; n++)
    if (!paths.some((path) => sharesSet(path, `${PATH}-${n}`))) paths.push(`${PATH}-${n}`);
  return paths;
}

interface Copy {
  readonly path: string;
  /** The count of changes that this node has applied. Null: it has not polled yet. */
  taken: number | null;
  /** Changed documents that are not yet recorded in this copy. */
  readonly unnoted: Set<string>;
}

/** The result of one poll for one copy. */
interface Visit {
  /** Null: the copy could not be read. */
  readonly found: Changes | null;
  /** How many changes were written to it. Null: they could not be written. */
  readonly added: number | null;
  readonly error?: unknown;
}

export class ChangeRegister {
  private readonly readers: ChangeReader[] = [];
  private readonly copies: readonly Copy[];
  private goodUntilMs = 0;
  /** Until this time, a peer that has not confirmed a revocation by this node may still serve from its cache. */
  private revokedFromMs = 0;
  private readonly polls = new SharedRuns(() => this.pollNow());
  private periodicPoll: Promise<void> = Promise.resolve();
  private cancelTimer: (() => void) | null = null;
  private isStopped = false;
  private isLogged = false;
  private readonly isAlone: boolean;

  constructor(private readonly options: RegisterOptions) {
    this.isAlone = options.peers.others.length === 0;
    this.copies = (options.paths ?? [PATH]).map((path) => ({ path, taken: null, unnoted: new Set() }));
  }

  /** False: the cache lease has expired, so peers may have changed documents unnoticed. */
  get isGood(): boolean {
    return this.isAlone || this.options.clock.elapsedMs() < this.goodUntilMs;
  }

  /** `reader` is called with the changes of peers, from the next poll on. */
  listen(reader: ChangeReader): void {
    this.readers.push(reader);
  }

  /** Starts polling. Resolves after the first poll, whether or not it succeeded. */
  async start(): Promise<void> {
    if (this.isAlone) return;
    this.options.peers.answer(PEER_TOPIC.changes, async () => {
      const { takenIn } = await this.polls.join();
      return Uint8Array.from(takenIn, Number);
    });
    await this.pollPeriodically();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.cancelTimer?.();
    await this.periodicPoll;
  }

  private async pollPeriodically(): Promise<void> {
    try {
      await this.poll();
    } catch (error) {
      this.logFailure(error);
    }
    if (this.isStopped) return;
    this.cancelTimer = this.options.clock.after(untilBeat(this.options.clock, POLL_MS), () => {
      this.periodicPoll = this.pollPeriodically();
    });
  }

  /** Logs once until a poll succeeds. */
  private logFailure(error: unknown): void {
    if (!this.isLogged) this.options.log.warn("cannot read metadata changes from peers", { message: messageOf(error) });
    this.isLogged = true;
  }

  /** Refreshes this node's caches of buckets and identities. Throws QuorumError if too few drives respond. */
  async poll(): Promise<void> {
    if (!this.isAlone) await this.polls.join();
  }

  /**
   * Records documents that this node has changed, and has the peers apply them. This node's caches must already be up
   * to date. Throws QuorumError if they cannot be recorded; every poll retries that. `revokes`: a permission may have
   * been revoked, so the response to the client must wait for `awaitRevocations`.
   */
  async announce(paths: Iterable<string>, revokes = false): Promise<void> {
    if (this.isAlone) return;
    const changed = [...paths];
    if (changed.length === 0) return;
    // More than PATHS_MAX changes make every node read all documents again, so the rest need not be remembered.
    for (const { unnoted } of this.copies) for (const path of changed) if (unnoted.size <= PATHS_MAX) unnoted.add(path);
    const { visits } = await this.polls.join();
    const written = [...visits.keys()].filter((copy) => visits[copy]?.added !== null);
    const failure = visits.find(({ added }) => added === null)?.error;
    if (written.length === 0) throw failure;
    const notedMs = this.options.clock.elapsedMs();
    // A peer that does not respond finds the change at its next poll, if a majority of the copies has it.
    const answers = await Promise.all(this.options.peers.others.map((peer) => peer.ask(PEER_TOPIC.changes, NOTHING)));
    const allKnow = answers.every((response) => response.ok && written.some((copy) => response.value[copy] === 1));
    if (2 * written.length <= visits.length && !allKnow) throw failure;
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

  /**
   * Reads the register, records pending changes in it, and applies the changes of peers. `takenIn`: for each copy,
   * whether this node has now applied all that it records.
   */
  private async pollNow(): Promise<{ readonly visits: readonly Visit[]; readonly takenIn: readonly boolean[] }> {
    const beganMs = this.options.clock.elapsedMs();
    const visits = await Promise.all(this.copies.map((copy) => this.visit(copy)));
    const missed = this.copies.map((copy, i) => missedIn(visits[i]?.found ?? null, copy.taken));
    // Caches are filled from now on. What a copy records when it is first read may be newer than they are.
    for (const copy of this.copies) copy.taken ??= 0;
    const read = visits.filter(({ found }) => found !== null).length;
    if (2 * read < visits.length) throw visits.find(({ found }) => found === null)?.error;
    const changed = missed.includes(null) ? null : [...new Set(missed.flatMap((paths) => paths ?? []))];
    if (changed?.length !== 0 && !(await this.takeIn(changed))) return { visits, takenIn: [] };
    for (const [i, { found, added }] of visits.entries())
      if (found !== null) (this.copies[i] as Copy).taken = found.count + (added ?? 0);
    this.goodUntilMs = beganMs + LEASE_MS;
    this.isLogged = false;
    return { visits, takenIn: visits.map(({ found }) => found !== null) };
  }

  private async visit({ path, unnoted }: Copy): Promise<Visit> {
    const added = [...unnoted];
    unnoted.clear();
    let found: Changes | null = null;
    try {
      await this.options.documents.changeDocument(path, (bytes) => {
        found = decoded(bytes);
        if (added.length === 0) return bytes;
        return encoded({ count: found.count + added.length, paths: [...found.paths, ...added].slice(-PATHS_MAX) });
      });
      return { found, added: added.length };
    } catch (error) {
      for (const one of added) if (unnoted.size <= PATHS_MAX) unnoted.add(one);
      return { found, added: null, error };
    }
  }

  /** False: a cache is stale, for example because a document is corrupt. The next poll retries. */
  private async takeIn(changed: readonly string[] | null): Promise<boolean> {
    try {
      for (const reader of this.readers) await reader(changed);
      return true;
    } catch (error) {
      this.logFailure(error);
      return false;
    }
  }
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

/** An unreadable register counts as empty, which makes every node reload all documents. */
function decoded(bytes: Uint8Array | null): Changes {
  try {
    const { count, paths } = JSON.parse(new TextDecoder().decode(bytes ?? NOTHING)) as Partial<Changes>;
    return Number.isSafeInteger(count) && Array.isArray(paths) ? { count: count as number, paths } : NO_CHANGES;
  } catch (error) {
    if (error instanceof SyntaxError) return NO_CHANGES;
    throw error;
  }
}
function encoded(changes: Changes): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(changes));
}
