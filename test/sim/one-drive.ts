/** One drive on the simulated disk, as tests of its commit log use it: versions told apart by a tag, small segments. */
import { loadCodec } from "#base/codec/native.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { CommitSink } from "#store/storage/commit/commit-sink.ts";
import type { CommitLogSettings } from "#store/storage/commit/drive-log.ts";
import type { Change, CommitTerms, Drive, DriveOutcome, ObjectPath, Stamp } from "#store/storage/drive/drive.ts";
import type { IndexOptions } from "#store/storage/index/drive-index.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { encodeObjectVersionTemplate } from "#store/storage/xl-meta/xl-meta-version.ts";
import { SimulatedClock, seededRng } from "../support/seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";

export const ROOT = "/drive";
export const LOG_FOLDER = `${ROOT}/.minio.sys/sherd/log`;
export const SMALL_LOG: CommitLogSettings = { segmentBytes: 16_384, totalBytes: 65_536 };
const codec = loadCodec();
/** Far above the seeds that tests give: two starts of a drive with one seed would draw the same session id. */
let opened = 2 ** 31;

export function simulatedDisk(seed = 1): SimulatedDisk {
  return SimulatedDisk.create(codec, seed, [ROOT]);
}

export interface OpenOptions {
  readonly seed?: number;
  readonly clock?: Clock;
  readonly log?: CommitLogSettings;
  readonly changes?: CommitSink;
  readonly index?: IndexOptions;
  readonly warn?: (message: string) => void;
}

export async function openDrive(disk: SimulatedDisk, options: OpenOptions = {}): Promise<LocalDrive> {
  return must(
    await LocalDrive.open({
      id: "id",
      root: ROOT,
      endpoint: ROOT,
      disk,
      rng: seededRng(options.seed ?? ++opened), // names are never used twice
      clock: options.clock ?? new SimulatedClock(),
      log: options.log ?? SMALL_LOG,
      index: options.index ?? null,
      ...(options.changes === undefined ? {} : { changes: options.changes }),
      warn: options.warn ?? ((message) => expectNoWarning(message)),
    }),
  );
}

function expectNoWarning(message: string): never {
  throw new Error(`a warning that nobody expected: ${message}`);
}

export function must<T>(outcome: DriveOutcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}

export function keyOf(path: string): ObjectPath {
  return { bucket: "bucket", path };
}

/** A put of the null version, with its tag as inline data, filled up to `bytes`. */
export function put(stamp: Stamp, tag: string, bytes = 0): Change {
  const object = {
    type: 1 as const,
    versionId: "null",
    dataDir: "00000000-0000-4000-8000-000000000001",
    dataShards: 2,
    parityShards: 2,
    blockSizeBytes: 1_048_576,
    erasureIndex: 1,
    distribution: [1, 2, 3, 4],
    partNumbers: [1],
    partEtags: null,
    partSizes: [4],
    partActualSizes: [4],
    partIndices: null,
    sizeBytes: 4,
    modTime: stamp,
    metaSys: new Map<string, Uint8Array>(),
    metaUsr: new Map<string, string>(),
  };
  const body = encodeObjectVersionTemplate(object).withIndex(1);
  const data = Buffer.alloc(Math.max(bytes, tag.length), 32);
  data.write(tag);
  return {
    kind: "put",
    body,
    header: headerOf(object),
    versionId: "null",
    dataDir: object.dataDir,
    data: { kind: "inline", bytes: data },
  };
}

export const DELETE: Change = { kind: "delete-version", versionId: "null" };

export function terms(stamp: Stamp, settles: readonly Stamp[] = []): CommitTerms {
  return { stamp, prior: null, settles };
}

/** Accepted and settled. */
export async function write(drive: Drive, path: string, stamp: Stamp, tag: string, bytes = 0): Promise<void> {
  const answer = must(await drive.commit(keyOf(path), put(stamp, tag, bytes), terms(stamp)));
  if (!answer.accepted) throw new Error(`${path} at ${stamp} was refused: ${answer.reason}`);
  must(await drive.settle(keyOf(path), stamp));
}

/** Commits a put on the fast path, so that the calls of one turn of the event loop share a batch. */
export function commitAtOnce(drive: LocalDrive, path: string, stamp: Stamp, tag: string): Promise<unknown> {
  return new Promise((onResponded, reject) => {
    const isPosted = drive.local.commitNow(keyOf(path), put(stamp, tag), terms(stamp), { onResponded });
    if (!isPosted) reject(new Error(`the fast path has declined ${path}`));
  });
}

export async function erase(drive: Drive, path: string, stamp: Stamp): Promise<void> {
  const answer = must(await drive.commit(keyOf(path), DELETE, terms(stamp)));
  if (!answer.accepted) throw new Error(`the delete of ${path} at ${stamp} was refused: ${answer.reason}`);
  must(await drive.settle(keyOf(path), stamp));
}

export function tagOf(meta: Uint8Array | null): string | null {
  if (meta === null) return null;
  return Buffer.from(XlMeta.decode(meta).inlineData("null") ?? [])
    .toString()
    .trim();
}
export async function tagAt(drive: Drive, path: string): Promise<string | null> {
  return tagOf(must(await drive.read(keyOf(path))).meta);
}
