/**
 * IamStore holds the identities of a deployment. It loads them from the drives at startup and every RELOAD_MS, applies
 * changes made by peers, and serves lookups from memory. Changes are serialized, and reach a write quorum of drives
 * before they take effect in memory. If another node has changed the same document, the change is retried.
 *
 * While the documents cannot be read, only root can sign in. Other callers get an error that says so, rather than
 * "unknown user". A corrupt identity is skipped, and a corrupt policy denies everything. A corrupt group or mapping
 * might have contained a Deny, so it is treated as if nothing could be read. Throws IamError, SealError and
 * QuorumError. Source: docs/internals/adr/0009-authorization.md.
 */

import { Emitter } from "#base/core/emitter.ts";
import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import { NO_PEERS, rankOf } from "#base/core/peers.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { KmsError } from "#domain/kms/kms.ts";
import { isCanned } from "./canned-policies.ts";
import {
  BATCH,
  IamChange,
  type IamOptions,
  type IamWriter,
  inBatches,
  WriteConflict,
  type Written,
} from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import {
  type DocumentName,
  documentName,
  FORMAT_PATH,
  IAM_FOLDER,
  IamState,
  identityPath,
  isLeafPath,
  policyPath,
} from "./iam-state.ts";
import { KeyUse } from "./key-use.ts";
import { SealError } from "./password-envelope.ts";
import { type Account, type FoundIdentity, type Identities, ROOT_ACCOUNT_ID } from "./principal.ts";
import { Principals } from "./principals.ts";
import type { Author } from "./revocation.ts";

const RELOAD_MS = 10 * 60_000;
/** With more documents, reloads are proportionally rarer, so that they take the same share of CPU time. */
const DOCUMENTS_PER_PERIOD = 10_000;
const RETRY_MS = 5_000;
/** Attempts for a change that conflicts with other nodes' changes. */
const ATTEMPTS = 32;
/** A reload catches up with concurrent changes at most this many times before it takes the lock for the rest. */
const CATCH_UP_ROUNDS = 8;
/** Held while the state is changed. At most one change waits for it, so changes of other nodes are never far behind. */
const STATE_LOCK = "state";
/** Held by the change that holds STATE_LOCK or gets it next. At most one change per user waits for it. */
const QUEUE_LOCK = "queue";
const RELOAD_LOCK = "reload";

/** On whose behalf a change is made. */
export interface Requester extends Author {
  /** Users are served round-robin, so that a user cannot delay its own revocation by flooding the queue. */
  readonly user: string;
  /**
   * Checks that the requester is still authorized, and throws otherwise. Runs inside the change, before each attempt.
   */
  confirm(): void;
}

export class IamStore implements Identities, IamWriter {
  /** For the metrics. Times are monotonic. */
  readonly reloads = { successes: 0, failures: 0, last: null as { startedMs: number; endedMs: number } | null };
  /** Emits after this node has changed a document. */
  readonly changes = new Emitter();
  /** Why the identities have never been loaded, if a missing or wrong key is the reason. Else null. */
  sealFailure: string | null = null;
  private current = new IamState();
  private principals: Principals;
  private loaded = false;
  private readonly firstLoad = Promise.withResolvers<void>();
  private why = "the identities have not been read yet";
  private readonly locks = processLocks();
  /** How often peers' changes were missed. A reload that started before such a gap is discarded. */
  private gaps = 0;
  /** Paths changed during the current reload. Null if no reload is running. */
  private changedDuringReload: Set<string> | null = null;
  /** Periods of RELOAD_MS that pass without a reload. */
  private periodsToSkip = 0;
  private readonly loop: Loop;
  /** The removal of expired keys that `start` does not wait for. */
  private firstCleanup: Promise<void> = Promise.resolve();
  private stopped = false;
  private readonly evictions: LogLimiter;
  readonly keyUse: KeyUse;

  /**
   * Creates the store, without loading the identities yet. `sharedTurns` spreads the costly work of concurrent requests
   * over several turns of the event loop.
   */
  constructor(
    readonly options: IamOptions,
    readonly sharedTurns: Pick<Clock, "yieldNow"> = options.clock,
  ) {
    this.keyUse = new KeyUse(options.documents, (key) => this.state.identities.service.has(key));
    this.evictions = new LogLimiter(options.clock, ONCE);
    this.principals = this.principalsOf(this.current);
    options.register.listen((paths) => this.applyChanges(paths));

    this.loop = options.loops.add({
      name: "identities",
      everyMs: () => this.pauseMs,
      hasLongRounds: true,
      round: () => this.round(),
      onFailure: () => undefined, // `load` has logged it
    });
  }

  // ---- Identities

  /**
   * Returns the identity of an access key, or null if the key is not valid. For any key but root's, throws IamError
   * with NotLoaded while this node cannot read the identities or its peers' changes.
   */
  find(accessKey: string): FoundIdentity | null {
    if (accessKey !== this.options.root.accessKey) {
      if (!this.loaded) throw this.notLoaded();
      if (!this.options.register.isGood) throw new IamError("NotLoaded", "This node cannot read its peers' changes");
    }

    const found = this.principals.find(accessKey);
    if (found?.principal.canonicalId === ROOT_ACCOUNT_ID && this.options.admitsRootKey?.(accessKey) === false)
      return null;

    if (found?.principal.kind === "service-account") this.keyUse.note(accessKey);
    return found;
  }

  accountById(canonicalId: string): Account | null {
    return this.principals.accountById(canonicalId);
  }

  accountByName(userName: string): Account | null {
    return this.principals.accountByName(userName);
  }

  // ---- current state

  /** Whether anyone but root can sign in now. */
  get isLoaded(): boolean {
    return this.loaded && this.options.register.isGood;
  }

  /** The current identities. Throws IamError with NotLoaded if the identities have not been read. */
  get state(): IamState {
    if (!this.loaded) throw this.notLoaded();
    return this.current;
  }

  /** Resolves when the identities have been loaded for the first time. Null if they already are. */
  get firstRead(): Promise<void> | null {
    return this.loaded ? null : this.firstLoad.promise;
  }

  get known(): Principals {
    return this.principals;
  }

  private notLoaded(): IamError {
    return new IamError("NotLoaded", `Identities cannot be read: ${this.why}`);
  }

  private principalsOf(state: IamState): Principals {
    const { root, roles, clock } = this.options;
    return new Principals(state, root, roles, clock);
  }

  // ---- reading

  /**
   * Reads all documents, and removes expired keys. If reading fails, the known state stays and the reason is logged.
   * Returns whether it succeeded.
   */
  async reload(): Promise<boolean> {
    if (!(await this.load())) return false;
    await this.removeExpired();
    return true;
  }

  /** Reads the documents, and from then on regularly until `stop`. Resolves after the first attempt. */
  async start(): Promise<void> {
    if (await this.load()) this.firstCleanup = this.removeExpired();
    this.loop.start(this.pauseMs);
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await Promise.all([this.loop.stop(), this.firstCleanup]);
  }

  private get pauseMs(): number {
    return this.loaded ? RELOAD_MS : RETRY_MS;
  }

  private async round(): Promise<void> {
    if (this.loaded && this.periodsToSkip > 0) {
      this.periodsToSkip--;
      return await this.removeExpired();
    }

    if (!(await this.reload())) throw this.notLoaded();
  }

  private async load(): Promise<boolean> {
    using _ = await this.locks.acquire(RELOAD_LOCK);
    const { reloads } = this;
    const startedMs = this.options.clock.elapsedMs();
    try {
      while (!this.stopped) {
        if (!(await this.loadOnce())) continue;
        this.sealFailure = null;
        reloads.successes++;
        reloads.last = { startedMs, endedMs: this.options.clock.elapsedMs() };
        return true;
      }
    } catch (error) {
      reloads.failures++;
      const why = messageOf(error);
      if (why !== this.why || this.loaded) this.options.log.error("identities cannot be read", { message: why });
      this.why = why;
      if (!this.loaded && (error instanceof KmsError || error instanceof SealError)) this.sealFailure = why;
    } finally {
      this.changedDuringReload = null;
    }
    return false;
  }

  /**
   * Builds a new state without the lock, while requests and changes use the old one. Documents that change meanwhile
   * are read again. Returns false if it is not known which those are.
   */
  private async loadOnce(): Promise<boolean> {
    const { gaps } = this;
    const changed = new Set<string>();
    this.changedDuringReload = changed;

    const state = await this.readAll();
    for (let round = 0; changed.size > BATCH && round < CATCH_UP_ROUNDS; round++) {
      const paths = [...changed];
      changed.clear();
      await this.readInto(state, paths);
    }

    using _ = await this.locks.acquire(STATE_LOCK);
    await this.readInto(state, [...changed]);
    if (gaps !== this.gaps || this.stopped) return false;

    this.current = state;
    this.principals = this.principalsOf(state);
    this.loaded = true;
    this.periodsToSkip = Math.floor(state.size / DOCUMENTS_PER_PERIOD);
    this.firstLoad.resolve();
    return true;
  }

  /** Rereads documents that peers have changed. Null means that any document may have changed. */
  private async applyChanges(paths: readonly string[] | null): Promise<void> {
    if (paths === null) {
      // Do not block the change register on the reload, or it would miss too many changes again.
      this.gaps++;
      this.loaded = false;
      this.why = "this node missed changes from its peers and is reloading all identities";
      if (this.changedDuringReload === null) this.loop.wake();
      return;
    }

    const named = [...new Set(paths)].filter((path) => documentName(path) !== null);
    if (named.length === 0) return;

    using _ = await this.locks.acquire(STATE_LOCK);
    for (const path of named) this.changedDuringReload?.add(path);
    if (this.loaded) await this.readInto(this.current, named);
  }

  private async readInto(state: IamState, paths: readonly string[]): Promise<void> {
    const pace = new Pace(this.options.clock);
    await inBatches(paths, async (path) => {
      await pace.pause(); // drives that respond from memory would never yield to the event loop
      const name = documentName(path);
      if (name === null || this.stopped) return;

      const bytes = await this.options.documents.read(path).catch((error: unknown) => {
        // Temporary keys change constantly, and skipping one affects no other identity's permissions.
        const isTemporaryKey = name.type === "identity" && name.kind === "sts";
        if (error instanceof QuorumError && !this.loaded && isTemporaryKey) return null;
        throw error;
      });

      // A corrupt group or mapping throws, and its previous state is kept.
      if (bytes === null || name.type === "identity") state.drop(name);
      if (bytes !== null) this.take(state, name, { path, bytes });
    });
  }

  private async readAll(): Promise<IamState> {
    const state = new IamState();
    const { documents } = this.options;
    const paths = await documents.list(IAM_FOLDER, isLeafPath);
    if (!paths.includes(FORMAT_PATH)) await this.markFormat();

    await this.readInto(state, paths);
    await this.dateBarePolicies(state);
    return state;
  }

  /** Writes the format file, which MinIO expects. If the drives cannot be written, identities can still be read. */
  private async markFormat(): Promise<void> {
    // All nodes of a new store miss it at the same time, and their writes would conflict.
    if (rankOf(this.options.peers ?? NO_PEERS) > 0) return;

    try {
      await this.options.documents.write(FORMAT_PATH, new TextEncoder().encode('{"version":1}'));
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      this.options.log.warn("cannot write IAM format file", { message: error.message });
    }
  }

  /** Gives policies of older MinIO releases the date of their document, because they have none of their own. */
  private async dateBarePolicies(state: IamState): Promise<void> {
    for (const [name, policy] of state.policies) {
      if (policy.createdNs !== GO_ZERO_TIME || isCanned(name, policy.document)) continue;
      // Without a quorum, the policy came from the standby snapshot.
      const writtenNs = await this.options.documents.writtenNs(policyPath(name)).catch(nullIfUnavailable);
      if (writtenNs !== null) state.setPolicy(name, { ...policy, createdNs: writtenNs, updatedNs: writtenNs });
    }
  }

  private take(state: IamState, name: DocumentName, { path, bytes }: { path: string; bytes: Uint8Array }): void {
    try {
      state.take(name, bytes);
    } catch (error) {
      if (!(error instanceof FormatError)) throw error;
      if (name.type === "group" || name.type === "mapping") {
        throw new FormatError(`${path} is damaged: ${error.message}`);
      }

      this.options.log.error("stored identity is damaged", { path, message: error.message });
      if (name.type === "policy") state.setPolicy(name.name, { document: {}, createdNs: 0n, updatedNs: 0n });
    }
  }

  // ---- changing: the drives first, then memory

  /**
   * Runs a change against the current state. Changes are serialized, so `work` must be short (see BATCH). Resolves when
   * all reachable nodes have the change; `ChangeRegister.awaitRevocations` waits for the others. Throws what `work`
   * throws, and WriteConflict if every attempt meets a concurrent change.
   */
  async change<T>(work: (change: IamChange) => Promise<T>, by?: Requester): Promise<T> {
    const { register } = this.options;
    await register.poll();

    const written: Written = { paths: new Set(), revokes: false };
    try {
      using _turn = await this.locks.acquire(`user ${by?.user ?? ""}`);
      using _queue = await this.locks.acquire(QUEUE_LOCK);
      return await this.changeLocked(work, written, by);
    } finally {
      if (written.paths.size > 0) {
        this.changes.emit();
        await register.announce(written.paths, written.revokes);
      }
    }
  }

  /** Returns a writer whose changes are made for this requester. */
  writerFor(by: Requester): IamWriter {
    return { options: this.options, change: (work) => this.change(work, by) };
  }

  private async changeLocked<T>(work: (change: IamChange) => Promise<T>, written: Written, by?: Requester): Promise<T> {
    using _ = await this.locks.acquire(STATE_LOCK);
    try {
      for (let attempt = 1; ; attempt++) {
        try {
          by?.confirm();
          return await work(new IamChange(this.options, this.state, written, by));
        } catch (error) {
          if (!(error instanceof WriteConflict) || attempt === ATTEMPTS) throw error;
          for (const path of error.paths) this.changedDuringReload?.add(path);
          await this.readInto(this.current, error.paths);
        }
      }
    } finally {
      for (const path of written.paths) this.changedDuringReload?.add(path);
    }
  }

  /** Logs, once for each user, that its temporary keys are evicted. */
  noteEviction(user: string): void {
    if (!this.evictions.shouldLog(user)) return;
    const message = "the user has too many temporary credentials: the oldest are revoked early";
    this.options.log.warn("temporary credentials evicted", { user, message });
  }

  /** Removes expired temporary keys. That needs no lock, because their documents are never written again. */
  private async removeExpired(): Promise<void> {
    const now = BigInt(this.options.clock.nowMs()) * 1_000_000n;
    const expired = [...this.current.identities.sts.values()].filter((i) => i.expiresNs !== null && i.expiresNs <= now);

    try {
      await inBatches(expired, async ({ accessKey }) => {
        // Nobody but root can sign in until the next round has reloaded.
        if (this.stopped || !this.loaded) return;
        await this.options.documents.remove(identityPath("sts", accessKey));
        this.current.dropIdentity("sts", accessKey);
      });
    } catch (error) {
      const message = messageOf(error);
      // Expired keys are unusable anyway. The next reload tries again.
      this.options.log.warn("cannot delete expired credentials", { message });
    }
  }
}
