/**
 * Heals the path that an operator names, and reports each drive's state before and after, per bucket and version. Like
 * every heal, it removes only versions that are proven deleted (docs/internals/special-cases.md §10).
 */
import { counted } from "#base/core/formats/counted.ts";
import type { Locks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { POOL_META_PATH } from "#store/erasure/layout/pool-meta.ts";
import { addMissingRow, recheckPrefix } from "#store/erasure/list/stale-rows.ts";
import { isCorruptMetaError } from "#store/erasure/repair/clear-damage.ts";
import { type CopyState, type VersionCopies, versionCopies } from "#store/erasure/repair/version-copies.ts";
import { readViews, walkSet } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import { runOnce } from "#store/jobs/job-run.ts";
import { bucketsOfSet } from "#store/jobs/set-buckets.ts";
import { skipUnlisted } from "#store/jobs/walk-keys.ts";
import type { Drive, ObjectPath } from "#store/storage/drive/drive.ts";
import { decodeKey, ESCAPED, encodeKey, fromStored, isEscaped, pathOf } from "#store/storage/drive/key-path.ts";
import { isMinioCache, isUploadKey, SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { checkIndexes } from "./check-indexes.ts";
import { forgetLost } from "./lost-records.ts";
import { repairKey } from "./repair-key.ts";

const KEYS_AT_ONCE = 8;
/** The most unreadable directories that are named for one bucket and set. */
const SKIPPED_MAX = 1_000;

/** The part of Pools that heals use. */
export interface HealStore {
  readonly locks: Locks;
  listBuckets(): Promise<readonly { readonly name: string }[]>;
}

export interface HealPathRequest {
  /** "" = all buckets, and the configuration. */
  readonly bucket: string;
  readonly prefix: string;
  /** False: only keys without a further slash after the prefix. */
  readonly isRecursive: boolean;
  /** Nothing is healed. */
  readonly isDryRun: boolean;
  /** Every shard is verified. Otherwise only the shards of keys that lack one. */
  readonly isDeep: boolean;
  readonly sets: readonly ErasureSet[];
  /** Also heals the open uploads. Only for a stopped store: the parts that clients are sending look like damage. */
  readonly withUploads?: boolean;
}

export interface HealItem {
  /** "bucket", "bucket-metadata" or "object". */
  readonly type: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  /** The error message; "" = none. */
  readonly detail: string;
  readonly dataShards: number;
  readonly sizeBytes: number;
  /** The ids of sets. `before` and `after` have a CopyState for each of their drives. */
  readonly sets: readonly number[];
  readonly before: readonly string[];
  readonly after: readonly string[];
}

const NO_VERSION = { versionId: "", detail: "", dataShards: 0, sizeBytes: 0 };

/**
 * Heals the buckets and keys that a request selects, and emits the results as items. Throws if the bucket does not
 * exist, and on abort. A key or a set that fails is an item with a `detail`.
 */
export async function healPath(store: HealStore, order: HealPathRequest, deps: PathHealDeps): Promise<void> {
  const known = await bucketNames(store, order.sets);
  const run = new PathHeal(store, order, deps);

  if (order.bucket === "" || order.bucket === SYSTEM_BUCKET) {
    await run.keys(SYSTEM_BUCKET, POOL_META_PATH);
    await run.keys(SYSTEM_BUCKET, `${SYSTEM_PATHS.config}/`);
    if (order.bucket === SYSTEM_BUCKET) await run.keys(SYSTEM_BUCKET, `${SYSTEM_PATHS.buckets}/`);
  } else if (!known.includes(order.bucket)) {
    throw new Error(`the bucket ${order.bucket} does not exist`);
  }

  if (order.withUploads === true) await run.keys(SYSTEM_BUCKET, `${SYSTEM_PATHS.multipart}/`);

  const buckets = known.filter((bucket) => order.bucket === "" || order.bucket === bucket);
  for (const bucket of buckets) {
    await deps.emit(await run.bucket(bucket));
    if (order.prefix === "") await run.keys(SYSTEM_BUCKET, `${SYSTEM_PATHS.buckets}/${bucket}/`);
    await run.keys(bucket, order.prefix);
  }

  if (order.isDryRun || !order.isRecursive || order.prefix !== "") return;
  for (const set of order.sets) await checkIndexes(set, { buckets, signal: deps.signal, onRows: deps.onIndexRows });
}

/**
 * Returns the names of all buckets. The store lists the buckets of its first pool. Without that pool, each set that has
 * a quorum names its own.
 */
async function bucketNames(store: HealStore, sets: readonly ErasureSet[]): Promise<readonly string[]> {
  try {
    return (await store.listBuckets()).map(({ name }) => name);
  } catch (error) {
    const listed = await Promise.allSettled(sets.map(bucketsOfSet));
    const found = listed.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    if (found.length === 0) throw error;
    return [...new Set(found.filter(({ isCertain }) => isCertain).map(({ name }) => name))].sort();
  }
}

interface PathHealDeps {
  readonly signal: AbortSignal;
  readonly log: Log;
  /** Takes one result. The heal waits for it. */
  readonly emit: (item: HealItem) => Promise<void>;
  /** Takes the number of rows in each step of the check of the key indexes, which ends a heal of whole buckets. */
  readonly onIndexRows?: (rows: number) => void;
}

class PathHeal {
  constructor(
    private readonly store: HealStore,
    private readonly order: HealPathRequest,
    private readonly deps: PathHealDeps,
  ) {}

  async bucket(bucket: string): Promise<HealItem> {
    const { sets, isDryRun } = this.order;
    const drives = sets.flatMap((set) => set.drives);
    const states = await Promise.all(drives.map((drive) => healBucketOn(drive, bucket, isDryRun)));

    const before = states.map((state) => state.before);
    const after = states.map((state) => state.after);
    return { ...NO_VERSION, type: "bucket", bucket, key: "", sets: sets.map(({ id }) => id), before, after };
  }

  /** Visits one set after the other, each in walk order, so that the operator gets a sorted report. */
  async keys(bucket: string, prefix: string): Promise<void> {
    const { signal, emit } = this.deps;
    for (const set of this.order.sets) {
      let emitted: Promise<unknown> = Promise.resolve();
      const visit = async ({ key }: Entry): Promise<void> => {
        emitted = Promise.all([this.heal(set, key), emitted]).then(async ([items]) => {
          for (const item of items) await emit(item);
        });
        await emitted;
      };
      const entries = (pass: Pass) => this.find(set, bucket, prefix, pass);
      const job = { set, concurrency: KEYS_AT_ONCE, entries, visit };

      // `heal` turns its own failures into items, so these are the directories that the walk had to skip.
      const skipped: HealItem[] = [];
      const onFailure = ({ path }: ObjectPath, error: unknown): void => {
        if (skipped.length === SKIPPED_MAX) return;
        skipped.push(unwalkedItem(set, { bucket, key: decodeKey(path), detail: messageOf(error) }, "unknown"));
      };

      try {
        if (!this.order.isDryRun) await recheckPrefix(set, { bucket, prefix }, signal);
        await runOnce(job, { signal, onFailure });
      } catch (error) {
        signal.throwIfAborted();
        await emit(unwalkedItem(set, { bucket, key: prefix, detail: messageOf(error) }, "offline"));
      }

      for (const item of skipped) await emit(item);
    }
  }

  private async *find(set: ErasureSet, bucket: string, prefix: string, pass: Pass): AsyncGenerator<Entry> {
    const isRecursive = this.order.isRecursive || bucket === SYSTEM_BUCKET;
    const isWanted = (key: string): boolean =>
      key.startsWith(prefix) && (isRecursive || !key.slice(prefix.length, -1).includes("/"));

    // The key `a/` is stored beside the directory `a`, so a walk of that directory misses it.
    const own = pathOf(bucket, prefix);
    if (prefix !== "" && (await readViews(set, own)).some((view) => view?.hasMeta === true)) yield { key: own };

    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    // A folder such as `../` is no path on a drive. All keys in it are escaped.
    const directories = isEscaped(encodeKey(`${folder}x`)) ? [] : [folder.slice(0, -1)];
    if (bucket !== SYSTEM_BUCKET) directories.push(ESCAPED);

    const onUnlisted = (directory: ObjectPath): void => skipUnlisted(set, pass, directory);

    for (const directory of directories) {
      const enters = (path: string): boolean =>
        directory === ESCAPED || (!isEscaped(fromStored({ bucket, path }).path) && isWanted(path));
      const walk = { bucket, directory, after: "", pace: this.pace, readsAtOnce: KEYS_AT_ONCE, enters, onUnlisted };
      for await (const { key, isObject, isUnread } of walkSet(set, walk)) {
        if (isUnread) onUnlisted(key);
        if ((isObject || isUnread) && key.path !== own.path && isWanted(decodeKey(key.path))) yield { key };
      }
    }
  }

  private readonly pace = (): Promise<void> => {
    this.deps.signal.throwIfAborted();
    return Promise.resolve();
  };

  /** Checks one key, heals it unless this is a dry run, and returns the items to report. Never throws. */
  private async heal(set: ErasureSet, key: ObjectPath): Promise<readonly HealItem[]> {
    const { isDeep, isDryRun } = this.order;
    const { pace } = this;
    const deps = { locks: this.store.locks, log: this.deps.log };
    const type = key.bucket === SYSTEM_BUCKET ? "bucket-metadata" : "object";
    const place = { type, bucket: key.bucket, key: decodeKey(key.path), sets: [set.id] };

    let before: readonly VersionCopies[] = [
      { ...NO_VERSION, dataShards: set.dataShards, states: set.drives.map(() => "unknown") },
    ];
    let after: readonly VersionCopies[] | null = null;
    let failure = "";

    try {
      if (!isDryRun) await addMissingRow(set, key);
      before = await versionCopies(set, key, { deep: isDeep, pace });

      if (!isDryRun && (has(before, "missing") || has(before, "corrupt"))) {
        if (!isDeep) before = await versionCopies(set, key, { deep: true, pace });

        // A deep check reports a shard as missing only if a shallow one does.
        const how = { deep: has(before, "corrupt"), pace };
        const repairing = repairKey(set, key, deps, how);
        failure = await repairing.then(() => "", messageOf);
        after = await versionCopies(set, key, how);
      } else if (!isDryRun && isDeep && before.every(({ states }) => states.every((state) => state === "ok"))) {
        await forgetLost(set, key, this.deps.log);
      }
    } catch (error) {
      failure = messageOf(error);

      // The repair records the loss. If the repair fails too, the item already explains why.
      if (!isDryRun && isCorruptMetaError(error)) await repairKey(set, key, deps, { deep: false }).catch(messageOf);
    }

    const earlier = new Map(before.map(({ versionId, states }) => [versionId, states]));
    // A client can send a lost part again, and MinIO's caches are no user's data.
    const isExpendable = isUploadKey(key) || isMinioCache(key);
    const reported = (after ?? before).filter(({ states, dataShards }) => {
      return !isExpendable || failure !== "" || states.filter((state) => state === "ok").length >= dataShards;
    });

    return reported.map(({ states, ...version }) => {
      const good = states.filter((state) => state === "ok").length;
      const loss =
        good < version.dataShards
          ? `this version is on ${counted(good, "drive")}, and needs ${version.dataShards}`
          : "";
      const detail = good === set.size ? "" : failure || loss;
      return { ...place, ...version, detail, before: earlier.get(version.versionId) ?? states, after: states };
    });
  }
}

/** Returns the item for a part of a bucket whose keys could not be found. */
export function unwalkedItem(
  set: ErasureSet,
  part: Pick<HealItem, "bucket" | "key" | "detail">,
  state: CopyState,
): HealItem {
  const states = set.drives.map(() => state);
  return { ...NO_VERSION, ...part, type: "bucket", sets: [set.id], before: states, after: states };
}

/** Makes the bucket's directory on a drive that lacks it. */
async function healBucketOn(
  drive: Drive | null,
  bucket: string,
  isDryRun: boolean,
): Promise<{ readonly before: CopyState; readonly after: CopyState }> {
  const found = await drive?.statBucket(bucket);
  if (drive === null || found?.ok !== true) return { before: "offline", after: "offline" };
  if (found.value !== null) return { before: "ok", after: "ok" };
  if (isDryRun) return { before: "missing", after: "missing" };

  const made = await drive.makeBucket(bucket);
  return { before: "missing", after: made.ok || made.error.code === "Exists" ? "ok" : "missing" };
}

function has(versions: readonly VersionCopies[], state: CopyState): boolean {
  return versions.some(({ states }) => states.includes(state));
}
