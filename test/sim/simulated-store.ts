/**
 * The real store (`node/store/assemble-store.ts`) on a disk of the test, usually a simulated one, in the state after
 * a start: writes in doubt are resolved, and nothing is in memory. The default is four drives, 2+2. Damage is listed
 * and not healed.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import type { StorageClassTexts } from "#app/config/storage-class.ts";
import { type AssembledStore, assembleStore } from "#app/node/store/assemble-store.ts";
import type { StoreDeps } from "#app/node/store/store-deps.ts";
import type { Codec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import { walkPage } from "#store/erasure/list/walk-page.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { DamageReport } from "#store/erasure/set/damage.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { ListPage, ListRequest } from "#store/erasure/store.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import type { CommitLogSettings } from "#store/storage/commit/drive-log.ts";
import { type Drive, DriveError, type DriveOutcome, type ObjectPath } from "#store/storage/drive/drive.ts";
import type { IndexOptions } from "#store/storage/index/drive-index.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { SimulatedClock, seededRng } from "../support/seeded.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";
import { SimulatedFlows } from "./simulated-flows.ts";

const BLOCKS_BYTES_MAX = 64 * 1024 * 1024;
export const DRIVES = ["/d1", "/d2", "/d3", "/d4"];
export const NO_SIGNAL: AbortSignal = new AbortController().signal;

export interface StoreShape {
  /** The mount points of each pool. */
  readonly pools?: readonly (readonly string[])[];
  /** Pools whose sets have sizes of their own, instead of `pools`. */
  readonly layouts?: readonly PoolLayout[];
  readonly parity?: number;
  readonly reducedParity?: number;
  /** As an operator writes them, instead of `parity` and `reducedParity`. */
  readonly classes?: StorageClassTexts;
  readonly inlineBytesMax?: number;
  readonly parityGrows?: boolean;
  /** Wraps each drive for its set, for example in a guard or a spy. */
  readonly wrap?: (drive: Drive, position: number) => Drive;
  /** Drives that are not there, by position in their pool. */
  readonly without?: readonly number[];
  readonly hintBytesMax?: number;
  readonly deadlineMs?: number;
  /** The options of each commit log. The default log is small, so that it is applied often. */
  readonly commitLog?: CommitLogSettings;
  readonly drives?: Partial<Pick<StoreDeps, "acceptLaterLoss" | "allowRootDrive" | "identify">>;
}
export interface SimulatedStore extends Pick<AssembledStore, "pools" | "background" | "close"> {
  readonly assembled: AssembledStore;
  /** The set of the first pool. */
  readonly kept: ManagedSet;
  readonly keptSets: readonly ManagedSet[];
  readonly set: ErasureSet;
  readonly sets: readonly ErasureSet[];
  /** The drives of all pools as they were opened. */
  readonly drives: readonly (LocalDrive | null)[];
  readonly damage: DamageReport[];
  /** The changes of drive states: "/d1 faulty". */
  readonly states: readonly string[];
  /** The lines of the log that are warnings. */
  readonly warnings: readonly string[];
}

export function mounts(count: number, prefix = "d"): string[] {
  return Array.from({ length: count }, (_, i) => `/${prefix}${i + 1}`);
}

function oneSet(endpoints: readonly string[]): PoolLayout {
  return { argument: endpoints.join(" "), endpoints, setSize: endpoints.length, setCount: 1 };
}

export async function simulatedStore(
  codec: Codec,
  disk: SharedDisk,
  outside: { clock: Clock; rng: Rng; index?: IndexOptions },
  shape: StoreShape = {},
): Promise<SimulatedStore> {
  const { clock, rng, index } = outside;
  const damage: DamageReport[] = [];
  const states: string[] = [];
  const warnings: string[] = [];
  const write = (line: string): void => {
    const { level, event, endpoint, state, message } = JSON.parse(line) as Record<string, string>;
    if (event === "drive state") states.push(`${endpoint} ${state}`);
    if (event === "drive online") states.push(`${message?.split(" ", 1)[0]} ok`);
    if (level === "warn") warnings.push(line);
  };
  const log = createLog({ json: true, quiet: false, clock, write });
  const deps: StoreDeps = {
    codec,
    disk,
    flows: new SimulatedFlows(codec),
    clock,
    rng,
    log,
    loops: new Loops(clock, log),
    absolute: (path) => path,
    owners: null,
    allowRootDrive: true,
    acceptLoss: true,
    acceptLaterLoss: true,
    ...shape.drives,
    commitLog: shape.commitLog ?? { segmentBytes: 65_536, totalBytes: 262_144, retryMs: 0 },
    index: index ?? null,
    ...(shape.deadlineMs === undefined ? {} : { deadlineMs: shape.deadlineMs }),
    damage: { report: (found) => void damage.push(found) },
    seenAs: (guard, i) => (shape.without?.includes(i) === true ? null : (shape.wrap?.(guard, i) ?? guard)),
  };
  const layouts = shape.layouts ?? (shape.pools ?? [DRIVES]).map(oneSet);
  const store = await assembleStore(layouts, deps, {
    classes: shape.classes ?? { standard: `EC:${shape.parity ?? 2}`, reduced: `EC:${shape.reducedParity ?? 1}` },
    inlineBytesMax: shape.inlineBytesMax ?? 131_072,
    parityGrows: shape.parityGrows ?? false,
    writeBytesMax: BLOCKS_BYTES_MAX,
    readBytesMax: BLOCKS_BYTES_MAX,
    ...(shape.hintBytesMax === undefined ? {} : { hintBytesMax: shape.hintBytesMax }),
  });
  const [first] = store.sets as [ManagedSet];
  return {
    assembled: store,
    pools: store.pools,
    background: store.background,
    close: () => store.close(),
    kept: first,
    keptSets: store.sets,
    set: first.set,
    sets: store.sets.map(({ set }) => set),
    drives: store.sets.flatMap(({ slots }) => slots.map(({ drive }) => drive)),
    damage,
    states,
    warnings,
  };
}

/** All of the bucket, but for what `part` says. */
export function listRequest(part: Partial<ListRequest> = {}): ListRequest {
  const whole = { bucket: "bucket", prefix: "", delimiter: "", after: "", inclusive: false, limit: 1000 };
  return { ...whole, allVersions: false, signal: NO_SIGNAL, ...part };
}

/** Returns the page as a walk over the directories gives it. */
export function walked(pools: Pools, asked: ListRequest): Promise<ListPage> {
  return walkPage({ ...asked, setsOf: (key) => pools.setsOf(key), activeSets: pools.activeSets }, asked);
}

export async function putBytes(
  pools: Pools,
  key: string,
  bytes: Uint8Array,
  versionId = "null",
  storageClass = "STANDARD",
): Promise<void> {
  await using staged = await pools.stage({
    bucket: "bucket",
    key,
    body: sourceOf(bytes),
    sizeBytes: bytes.length,
    digests: 1,
    storageClass,
    inline: "unversioned",
    signal: NO_SIGNAL,
  });
  const etag = Buffer.from(staged.digests.md5).toString("hex");
  await pools.commit({
    bucket: "bucket",
    key,
    reads: "none",
    signal: NO_SIGNAL,
    decide: () => ({ kind: "put", versionId, staged, metaUsr: new Map([["etag", etag]]), metaSys: new Map() }),
  });
}

/**
 * Puts the null version with links to the latest version's shard files, and with the tag "linked". Returns false if the
 * store declines. `beforeCommit` runs while the links are staged.
 */
export async function putLinks(pools: Pools, key: string, beforeCommit?: () => Promise<unknown>): Promise<boolean> {
  await using reader = await pools.openVersion("bucket", key);
  if (reader === null) return false;

  const { version } = reader;
  const place = { bucket: "bucket", key, signal: NO_SIGNAL };
  await using staged = await pools.stageLinks({ ...place, version, verifies: version.parityShards > 0 });
  if (staged === null) return false;

  await beforeCommit?.();
  const metaUsr = new Map(version.metaUsr).set("X-Amz-Tagging", "linked");
  const change = { kind: "put", versionId: "null", staged, metaUsr, metaSys: new Map() } as const;
  await pools.commit({ ...place, reads: "none", decide: () => change });
  return true;
}

/** The whole content; null = nothing there. */
export async function getBytes(pools: Pools, key: string): Promise<Buffer | null> {
  await using reader = await pools.openVersion("bucket", key);
  if (reader === null || reader.version.isDeleteMarker) return null;
  const chunks: Buffer[] = [];
  const write = (bytes: Uint8Array): Promise<void> => {
    chunks.push(Buffer.from(bytes));
    return Promise.resolve();
  };
  await reader.stream({ write }, 0, reader.version.sizeBytes);
  return Buffer.concat(chunks);
}

export async function deleteKey(pools: Pools, key: string): Promise<void> {
  await pools.commit({
    bucket: "bucket",
    key,
    reads: "latest",
    signal: NO_SIGNAL,
    decide: (current) => (current === null ? null : { kind: "delete-version", versionId: current.versionId }),
  });
}

/** Sets the tag of the latest version. */
export async function tagKey(pools: Pools, key: string, tag: string): Promise<void> {
  await pools.commit({
    bucket: "bucket",
    key,
    reads: "latest",
    signal: NO_SIGNAL,
    decide: (current) =>
      current === null
        ? null
        : { kind: "patch", versionId: current.versionId, metaUsr: new Map([["X-Amz-Tagging", tag]]) },
  });
}
export async function tagOf(pools: Pools, key: string): Promise<string | undefined> {
  return (await pools.readVersion("bucket", key))?.metaUsr.get("X-Amz-Tagging");
}

/** A store with its own simulated clock, and a bucket. */
export async function guardedStore(
  codec: Codec,
  disk: SimulatedDisk,
  { seed, deadlineMs }: { readonly seed: number; readonly deadlineMs: number },
): Promise<SimulatedStore & { readonly clock: SimulatedClock }> {
  const clock = new SimulatedClock();
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(seed) }, { deadlineMs });
  await store.pools.makeBucket("bucket");
  return { ...store, clock };
}

/** Returns the writes in doubt on the drives that respond. */
/** From now on no drive receives settle messages. */
export function neverSettled({ drives }: ErasureSet): void {
  const settle = (): Promise<DriveOutcome<void>> => Promise.resolve(bad(new DriveError("Timeout", "not told")));
  for (const drive of drives) if (drive !== null) Object.assign(drive, { settle });
}

export async function doubtsOn(drives: readonly (Drive | null)[]): Promise<readonly ObjectPath[]> {
  const found = await Promise.all(drives.map((drive) => drive?.doubts(null)));
  return found.flatMap((answer) => (answer?.ok === true ? answer.value : []));
}

/** One commit of a removal that depends on the whole key, as those of lifecycle do. Returns the ids that it removed. */
export async function expireVersions(
  pools: Pools,
  key: string,
  versionIds: readonly string[],
): Promise<readonly string[]> {
  const change = { kind: "delete-versions", versionIds } as const;
  const committed = await pools.commit({
    bucket: "bucket",
    key,
    reads: "latest",
    decide: () => change,
    signal: NO_SIGNAL,
  });
  return committed?.removed ?? [];
}
