/**
 * What clients do to keys through any node of a simulated cluster: each operation goes into the history of its key,
 * with the response.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { tombstoneOf } from "#domain/object/context/replication-meta.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { CommitRequest, Committed, Staged, StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { NO_SIGNAL } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { type Action, type Content, type KeyOperation, NOBODYS, NOTHING, type Seen } from "./key-history.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

/** What a bucket is in its history. */
const BUCKET: Content = 1_000_000;
/** A client gives up after this long without a response. */
const TIMEOUT_MS = 90_000;
const PAST_NS = 1_000_000_000_000_000_000n;
const ENTRIES = { tag: "X-Amz-Tagging", note: "X-Amz-Meta-Note" } as const;

class Refused extends Error {}

/** Every content has bytes that no other has; what is appended to one begins with it. */
class Contents {
  private readonly known = new Map<string, Content>();
  private readonly bytes = new Map<Content, Buffer>([[0, Buffer.alloc(0)]]);
  private last = 0;

  make(size: number, over: Content = 0): { readonly content: Content; readonly bytes: Buffer } {
    const content = ++this.last;
    const bytes = Buffer.concat([this.bytes.get(over) as Buffer, Buffer.alloc(size, `${content}:`)]);
    this.known.set(nameOf(bytes), content);
    this.bytes.set(content, bytes);
    return { content, bytes };
  }
  /** Null: nobody wrote these bytes. */
  of(bytes: Buffer): Content | null {
    return this.known.get(nameOf(bytes)) ?? null;
  }
}

function nameOf(bytes: Buffer): string {
  return `${bytes.length} ${Bun.hash(bytes)}`;
}

export interface Doing {
  readonly node: number;
  readonly key: string;
}

export class KeyClients {
  readonly histories = new Map<string, KeyOperation[]>();
  readonly problems: string[] = [];
  private readonly contents = new Contents();
  private versions = 0;
  /** Whether puts, Completes and delete markers carry a time of their own, as replicas do. */
  givesTimes = false;

  constructor(private readonly cluster: SimulatedCluster) {}

  // ---- operations

  async get(at: Doing, { id = null as string | null, pauseMs = 0 } = {}): Promise<Seen | null> {
    const op = await this.perform(at, { kind: "get", id }, async (pools, mine) => {
      await using reader = await pools.openVersion("bucket", at.key, id ?? undefined);
      if (reader === null || reader.version.isDeleteMarker) {
        mine.seen = NOTHING;
        return;
      }
      const chunks: Buffer[] = [];
      const write = (bytes: Uint8Array): Promise<void> => {
        chunks.push(Buffer.from(bytes));
        return Promise.resolve();
      };
      const { sizeBytes, metaUsr } = reader.version;
      const first = pauseMs > 0 ? Math.floor(sizeBytes / 2) : sizeBytes;
      await reader.stream({ write }, 0, first);
      if (pauseMs > 0) {
        await this.cluster.node(at.node).clock.sleep(pauseMs); // its client reads slowly
        await reader.stream({ write }, first, sizeBytes - first);
      }
      const content = this.contents.of(Buffer.concat(chunks));
      const [tag, note] = [Number(metaUsr.get(ENTRIES.tag) ?? 0), Number(metaUsr.get(ENTRIES.note) ?? 0)];
      mine.seen = { content: content ?? NOBODYS, tag, note };
    });
    return op.seen;
  }

  /** `over`: If-Match on that content, 0 = If-None-Match; absent = whatever is there. */
  async put(at: Doing, size: number, { isVersioned = false, over = null as Content | null } = {}): Promise<Content> {
    const { content, bytes } = this.contents.make(size);
    const id = this.newId(isVersioned);
    await this.write(at, { kind: "put", id, content, over, age: this.ageFor(id) }, bytes);
    return content;
  }

  /** As an append: what it was made from must still be there. */
  async append(at: Doing, size: number, isVersioned = false): Promise<void> {
    const seen = await this.get(at);
    if (seen === null || seen.content === 0) return;
    const { content, bytes } = this.contents.make(size, seen.content);
    await this.write(at, { kind: "put", id: this.newId(isVersioned), content, over: seen.content }, bytes);
  }

  async upload(at: Doing, completedBy: number, sizes: readonly [number, number]): Promise<void> {
    const { content, bytes } = this.contents.make(sizes[0] + sizes[1]);
    const age = this.ageFor("null");
    const action: Action = { kind: "put", id: "null", content, over: null, age };
    await this.perform(at, action, async (pools) => {
      const upload = { key: at.key, id: "" };
      try {
        upload.id = await beginUpload(pools, at.key, contentAs(content));
        await sendPart(pools, upload, 1, bytes.subarray(0, sizes[0]));
        await sendPart(pools, upload, 2, bytes.subarray(sizes[0]));
      } catch (error) {
        if (error instanceof QuorumError) throw new QuorumError("WriteQuorum", `before the Complete: ${error.message}`);
        throw error;
      }
      const other = this.cluster.node(completedBy).process?.store.pools ?? pools;
      if (!(await completeUpload(other, upload, this.timeOf(at, age)))) throw new Error("an upload is gone");
    });
  }

  async tag(at: Doing, value: number, name: keyof typeof ENTRIES = "tag"): Promise<void> {
    await this.change(at, { kind: "tag", name, value }, "latest", (current) =>
      current === null || current.isDeleteMarker
        ? null
        : { kind: "patch", versionId: current.versionId, metaUsr: new Map([[ENTRIES[name], String(value)]]) },
    );
  }
  /** Changes the metadata of two versions. Each is an operation of its own, and they share a commit if they can. */
  async tagBoth(at: Doing, ids: readonly [string, string], value: number, name: keyof typeof ENTRIES): Promise<void> {
    const metaUsr = new Map([[ENTRIES[name], String(value)]]);
    let found: readonly string[] = [];
    const decide: CommitRequest["decide"] = (_, versionOf) => {
      found = ids.filter((id) => versionOf(id)?.isDeleteMarker === false);
      const patches = found.map((versionId) => ({ kind: "patch", versionId, metaUsr }) as const);
      return found.length === 0 ? null : { kind: "patch-versions", patches };
    };
    const request = { bucket: "bucket", key: at.key, reads: { versionId: ids[0] }, signal: NO_SIGNAL, decide };
    let commit: Promise<Committed | null> | undefined;
    const entry = (id: string): Promise<KeyOperation> =>
      this.perform(at, { kind: "tag", name, value, ids: [id] }, async (pools) => {
        commit ??= pools.commit(request);
        if ((await commit)?.patched?.includes(id) === true) return;
        throw found.includes(id) ? new QuorumError("WriteQuorum", "left for another commit") : new Refused();
      });
    await Promise.all(ids.map(entry));
  }
  async mark(at: Doing): Promise<void> {
    const id = this.newId(true);
    const age = this.ageFor(id);
    const marker = { kind: "delete-marker", versionId: id, modTimeNs: this.timeOf(at, age) } as const;
    await this.change(at, { kind: "mark", id, age }, "latest", () => marker);
  }
  /** Replaces a version by a tombstone with its id and time, as a replicated purge does. To clients it is a removal. */
  async purge(at: Doing, id: string): Promise<void> {
    await this.change(at, { kind: "remove", id, over: null, isPlain: false }, { versionId: id }, (current) =>
      current === null ? null : tombstoneOf({ ...current, holdTimeNs: null, statuses: new Map(), nowNs: 1n }),
    );
  }
  /** `isPlain`: the store may remove the version without reading it first. */
  async remove(at: Doing, id = "null", isPlain = id === "null"): Promise<void> {
    const decide = (current: StoredVersion | null): VersionChange | null =>
      current === null ? null : { kind: "delete-version", versionId: id };
    await this.change(at, { kind: "remove", id, over: null, isPlain }, { versionId: id }, decide, isPlain);
  }
  /** Two entries of one DeleteObjects. Each is an operation of its own, and they share a commit if they can. */
  async removeBoth(at: Doing, ids: readonly [string, string]): Promise<void> {
    let found: readonly string[] = [];
    const decide: CommitRequest["decide"] = (_, versionOf) => {
      found = ids.filter((id) => versionOf(id) !== null);
      return found.length === 0 ? null : { kind: "delete-versions", versionIds: found };
    };
    const request = { bucket: "bucket", key: at.key, reads: { versionId: ids[0] }, signal: NO_SIGNAL, decide };
    let commit: Promise<Committed | null> | undefined;
    const entry = (id: string): Promise<KeyOperation> =>
      this.perform(at, { kind: "remove", id, over: null, isPlain: false }, async (pools) => {
        commit ??= pools.commit(request);
        if ((await commit)?.removed?.includes(id) === true) return;
        throw found.includes(id) ? new QuorumError("WriteQuorum", "left for another commit") : new Refused();
      });
    await Promise.all(ids.map(entry));
  }
  /** A DELETE with If-Match in a bucket without versions. */
  async removeIf(at: Doing, over: Content): Promise<void> {
    await this.change(at, { kind: "remove", id: "null", over, isPlain: false }, "latest", (current) =>
      current !== null && this.contentOf(current) === over ? { kind: "delete-version", versionId: "null" } : null,
    );
  }

  /** A bucket is there or not, as a key of its name that is put only where there is none. */
  async bucket({ node, key }: Doing, what: "make" | "remove" | "head"): Promise<void> {
    const actions = {
      make: { kind: "put", id: "null", content: BUCKET, over: 0 },
      remove: { kind: "remove", id: "null", over: null, isPlain: false },
      head: { kind: "get", id: null },
    } as const;
    const catalog = this.cluster.node(node).process?.catalog;

    // Caches are invalidated before a change is acknowledged, but after it reaches the drives (ADR 0046). A cached
    // bucket is therefore no evidence while its removal is unacknowledged.
    const isCached = catalog?.known(key) != null;
    const history = this.histories.get(key) ?? [];
    const isBeingRemoved = history.some(({ action, outcome }) => action.kind === "remove" && outcome === "unknown");
    const lastChange = history.findLast(({ action, outcome }) => action.kind !== "get" && outcome === "ok");
    const mayBeStale = what === "head" && isCached && isBeingRemoved && lastChange?.action.kind !== "remove";
    if (mayBeStale) return;

    await this.perform({ node, key }, actions[what], async (_, mine) => {
      if (what === "head") {
        mine.seen = (await catalog?.get(key)) != null ? { ...NOTHING, content: BUCKET } : NOTHING;
        return;
      }
      const changing = what === "make" ? catalog?.create(key) : catalog?.remove(key).then((end) => end === "gone");
      const isDone = await changing?.catch((error: unknown) => {
        // Some drives may have done it.
        throw error instanceof QuorumError ? new QuorumError("OutcomeUnknown", error.message) : error;
      });
      if (isDone !== true) throw new Refused();
    });
  }

  /** Versions that were put to the key, whether they are there or not. */
  idsOf(key: string): readonly string[] {
    return (this.histories.get(key) ?? []).flatMap(({ action }) =>
      action.kind === "put" || action.kind === "mark" ? [action.id] : [],
    );
  }

  // ---- how they are done

  /** The null version is often given the same time again. Different ids never share one. */
  private ageFor(id: string): number | undefined {
    if (!this.givesTimes || this.cluster.rng.next() < 0.25) return undefined;
    return (this.cluster.rng.next() < 0.6 ? 10_000 : 20_000) + (id === "null" ? 0 : this.versions);
  }

  /** A key that only ever has the null version may also be given a time ahead of the clock: no order depends on it. */
  private timeOf({ node, key }: Doing, age: number | undefined): bigint | undefined {
    if (age === undefined) return undefined;
    const { rng } = this.cluster;
    if (!key.startsWith("plain/") || rng.next() < 0.7) return PAST_NS - BigInt(age);
    return this.cluster.node(node).clock.nowNs() + BigInt(Math.floor(rng.next() * 3e9));
  }

  private newId(isVersioned: boolean): string {
    if (!isVersioned) return "null";
    return `00000000-0000-4000-8000-${String(++this.versions).padStart(12, "0")}`;
  }

  private async write(at: Doing, action: Extract<Action, { kind: "put" }>, bytes: Buffer): Promise<void> {
    const { id, over } = action;
    const modTimeNs = this.timeOf(at, action.age);
    await this.perform(at, action, async (pools) => {
      await using staged = await stage(pools, at.key, bytes, id !== "null");
      await pools.commit({
        bucket: "bucket",
        key: at.key,
        reads: over === null ? "none" : "latest",
        signal: NO_SIGNAL,
        decide: (current) => {
          if (over !== null && this.contentOf(current) !== over) throw new Refused();
          return {
            kind: "put",
            versionId: id,
            staged,
            metaUsr: contentAs(action.content),
            metaSys: new Map(),
            modTimeNs,
          };
        },
      });
    });
  }
  private contentOf(current: StoredVersion | null): Content {
    return current === null || current.isDeleteMarker ? 0 : Number(current.metaUsr.get("content") ?? -1);
  }

  private async change(
    at: Doing,
    action: Action,
    reads: "latest" | { readonly versionId: string },
    decide: (current: StoredVersion | null) => VersionChange | null,
    isPlainRemoval = false,
  ): Promise<void> {
    await this.perform(at, action, async (pools) => {
      const done = await pools.commit({
        bucket: "bucket",
        key: at.key,
        reads,
        signal: NO_SIGNAL,
        decide,
        isPlainRemoval,
      });
      if (done === null) throw new Refused();
    });
  }

  private async perform(
    at: Doing,
    action: Action,
    work: (pools: Pools, op: KeyOperation) => Promise<void>,
  ): Promise<KeyOperation> {
    const { time } = this.cluster;
    const { node, key } = at;
    const start = time.now;
    const op: KeyOperation = { node, action, start, end: Infinity, outcome: "unknown", seen: null, words: "" };
    const { process } = this.cluster.node(node);
    if (process === null) return op;
    const history = this.histories.get(key) ?? [];
    this.histories.set(key, history);
    history.push(op);
    const reported = { ...op };
    const { promise: onAbort, resolve: giveUp } = Promise.withResolvers<void>();
    const stop = time.after(TIMEOUT_MS, giveUp);
    const doing = work(process.store.pools, reported).then(
      () => this.evaluate(op, reported, null, key),
      (error: unknown) => this.evaluate(op, reported, error, key),
    );
    await Promise.race([doing, process.ended, onAbort]);
    stop();
    if (op.outcome === "unknown") op.words ||= ": no answer";
    Object.freeze(op); // later responses are ignored
    return op;
  }

  private evaluate(op: KeyOperation, reported: KeyOperation, error: unknown, key: string): void {
    if (Object.isFrozen(op)) return;
    if (error === null) {
      op.outcome = "ok";
      op.seen = reported.seen;
      const isObject = op.action.kind === "put" && op.action.content !== BUCKET;
      const shortage = isObject ? this.cluster.ledger.shortage(key, op.action.content) : null;
      if (shortage !== null) this.problems.push(shortage);
    } else if (error instanceof Refused) op.outcome = "refused";
    else if (error instanceof QuorumError) {
      if (error.code !== "OutcomeUnknown") op.outcome = "failed";
      op.words = `: ${error.code}, ${error.message}`;
    } else {
      op.words = `: ${String(error)}`;
      this.problems.push(`${op.action.kind} of ${key} by node ${op.node}${op.words}`);
    }
    if (op.outcome !== "unknown") op.end = this.cluster.time.now;
    if (op.outcome === "ok" && op.action.kind !== "get") this.cluster.node(op.node).onAnswer?.();
  }
}

function contentAs(content: Content): ReadonlyMap<string, string> {
  return new Map([["content", String(content)]]);
}

async function stage(pools: Pools, key: string, bytes: Buffer, isVersioned: boolean): Promise<Staged> {
  return await pools.stage({
    bucket: "bucket",
    key,
    body: sourceOf(bytes),
    sizeBytes: bytes.length,
    digests: 1,
    storageClass: "STANDARD",
    inline: isVersioned ? "versioned" : "unversioned",
    signal: NO_SIGNAL,
  });
}
