/**
 * RecordLedger stores the state of all records in SHARDS documents, and caches them. Any node may change a shard:
 * changes are compare-and-swap. Throws QuorumError, and FormatError for a damaged shard.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import { digestOf, isExpired, SHARDS, type ShardDigest, SubjectState, type Subjects } from "./records.ts";

const FOLDER = "config/sherd-sites/ledger/";
/** A node that died between a write and its announcement leaves caches stale for this long. */
const CACHED_MS = 60_000;
const READS_AT_ONCE = 8;
/** Marks the ledger that a site of MinIO begins at its takeover, and keeps when it joins again. */
export const TAKEOVER_TOKEN = "takeover";
export const ALL_SHARDS: readonly number[] = Array.from({ length: SHARDS }, (_, shard) => shard);

const SHARD = z.object({
  /** The site's token when it wrote the shard. After leaving and joining again, it starts with an empty ledger. */
  token: z.string(),
  subjects: z.array(z.tuple([z.string(), SubjectState])),
});
/**
 * A damaged shard must not count as empty: its subjects would look new, and override later changes elsewhere.
 * @storedFormat
 */
export const DOCUMENT = documentType({
  name: "config/sherd-sites/ledger/<shard>.json",
  version: 1,
  schema: SHARD,
  ifDamaged: "throw",
});

export interface LedgerDeps {
  readonly documents: Pick<ConfigDocuments, "read" | "change" | "remove">;
  readonly register: Pick<ChangeRegister, "announce">;
  readonly clock: Clock;
}

interface Cached {
  readonly subjects: Promise<Subjects>;
  readonly readMs: number;
  digest?: ShardDigest;
}

export class RecordLedger {
  private readonly cache = new Map<number, Cached>();

  constructor(
    private readonly deps: LedgerDeps,
    readonly token: string,
  ) {}

  /** Drops the shards that another node has changed; null = all. */
  invalidate(paths: readonly string[] | null): void {
    if (paths === null) {
      this.cache.clear();
      return;
    }

    for (const path of paths) {
      if (path.startsWith(FOLDER)) this.cache.delete(parseInt(path.slice(FOLDER.length), 10));
    }
  }

  shard(shard: number): Promise<Subjects> {
    return this.cached(shard).subjects;
  }

  /** Like `shard`, but always reads the drives. */
  async readCurrent(shard: number): Promise<Subjects> {
    return this.decode(shard, await this.deps.documents.read(pathOf(shard)));
  }

  /** Returns the digest of each shard. */
  digests(): Promise<ShardDigest[]> {
    return mapLimit(ALL_SHARDS, READS_AT_ONCE, async (shard) => {
      const cached = this.cached(shard);
      const subjects = await cached.subjects;
      const nowMs = this.deps.clock.nowMs();
      if (cached.digest === undefined || cached.digest.validUntilMs <= nowMs) cached.digest = digestOf(subjects, nowMs);
      return cached.digest;
    });
  }

  /**
   * Changes a shard, and tells the other nodes. `edit` changes the map in place. It is called again if another node
   * changes the shard meanwhile.
   */
  async change(shard: number, edit: (subjects: Map<string, SubjectState>) => Promise<void> | void): Promise<void> {
    const { documents, register, clock } = this.deps;
    let isChanged = false;

    try {
      await documents.change(pathOf(shard), async (bytes) => {
        const stored = DOCUMENT.decode(bytes, pathOf(shard));
        const subjects = this.subjectsIn(stored);
        await edit(subjects);

        const isNeeded = (state: SubjectState): boolean =>
          !isExpired(state, clock.nowMs()) && (state.pending !== undefined || Object.keys(state.fields).length > 0);
        const kept = [...subjects].filter(([, state]) => isNeeded(state));

        const next = DOCUMENT.encode({ ...stored, token: this.token, subjects: kept });
        isChanged = bytes === null ? kept.length > 0 : Buffer.compare(next, bytes) !== 0;
        return kept.length === 0 ? null : next;
      });
    } finally {
      this.cache.delete(shard);
    }

    if (isChanged) await register.announce([pathOf(shard)]);
  }

  /** Removes the documents. */
  async clear(): Promise<void> {
    await mapLimit(ALL_SHARDS, READS_AT_ONCE, (shard) => this.deps.documents.remove(pathOf(shard)));
  }

  private cached(shard: number): Cached {
    const readMs = this.deps.clock.elapsedMs();
    const known = this.cache.get(shard);
    if (known !== undefined && readMs - known.readMs < CACHED_MS) return known;

    const subjects = this.deps.documents.read(pathOf(shard)).then((bytes) => this.decode(shard, bytes));
    subjects.catch(() => this.cache.delete(shard));

    const cached = { subjects, readMs };
    this.cache.set(shard, cached);
    return cached;
  }

  private decode(shard: number, bytes: Uint8Array | null): Subjects {
    return this.subjectsIn(DOCUMENT.decode(bytes, pathOf(shard)));
  }

  private subjectsIn(stored: z.infer<typeof SHARD> | null): Map<string, SubjectState> {
    return new Map(stored?.token === this.token ? stored.subjects : []);
  }
}

function pathOf(shard: number): string {
  return `${FOLDER}${shard}.json`;
}
