/**
 * PLAIN_CALLS: every drive call whose arguments and result are plain data, with its number in frames and the shapes of
 * both. Client and service are generated from it. The compiler rejects a call of DRIVE_CALLS or MAINTENANCE_CALLS
 * without a row here, and a row that does not match its call. Calls that carry object data are in data-calls.ts.
 */
import type {
  DriveCalls,
  DriveMaintenance,
  DriveOutcome,
  PartAttempts,
  QuarantinedVersion,
} from "#store/storage/drive/drive.ts";
import type { DriveSpace } from "#store/storage/drive/drive-space.ts";
import type { BucketUsage } from "#store/storage/drive/usage.ts";
import type { QueueRange } from "#store/storage/xl-meta/outbox-queue.ts";
import { change, commitResponse, fenceResponse, keyState, terms } from "./commit-shapes.ts";
import {
  changedKey,
  name,
  nameOrNone,
  notePath,
  objectPath,
  path,
  pathOrNone,
  shardFile,
  uploadPath,
} from "./name-shapes.ts";
import {
  bytes,
  count,
  flag,
  hash,
  list,
  mapOf,
  nanoseconds,
  nothing,
  nullable,
  optional,
  record,
  type Shape,
  text,
} from "./shape.ts";

/** Their bytes travel as a frame's bulk payload (data-calls.ts). */
export type DataCallName = "stage" | "stageWhole" | "readFrames";
type All = DriveCalls & DriveMaintenance;
export type PlainCallName = Exclude<keyof All, DataCallName>;

type ArgumentsOf<F> = F extends (...args: infer A) => unknown ? A : never;
type ValueOf<F> = F extends (...args: never[]) => Promise<DriveOutcome<infer V>> ? V : never;
type Shapes<A> = Required<{ readonly [I in keyof A]: Shape<A[I]> }>;

export interface PlainCall<F> {
  readonly number: number;
  /** The first wire version that has the call. Absent: all have it. */
  readonly since?: number;
  readonly args: Shapes<ArgumentsOf<F>>;
  readonly response: Shape<ValueOf<F>>;
}

const entry = record<{ readonly name: string; readonly isDirectory: boolean }>({ name: text, isDirectory: flag });
const usage = record<BucketUsage>({
  objects: count,
  versions: count,
  deleteMarkers: count,
  bytes: count,
  sizes: mapOf(text, count),
  versionCounts: mapOf(text, count),
});
const space = record<DriveSpace>({
  totalBytes: count,
  freeBytes: count,
  usedBytes: count,
  freeInodes: count,
  totalInodes: count,
  fileSystem: optional(text),
  disk: optional(text),
  isOnRoot: optional(flag),
});
const queueRange = record<QueueRange>({ name: text, after: text, limit: count });
const partNumbers = record<{ readonly first: number; readonly last: number }>({ first: count, last: count });
const attempts = record<PartAttempts>({ inPlace: nullable(bytes), aside: list(bytes) });
const quarantined = record<QuarantinedVersion>({
  id: name,
  bucket: name,
  path,
  versionId: nameOrNone, // "damaged" for data without a readable version
  modTimeNs: nanoseconds,
  movedNs: nanoseconds,
  dataDir: nameOrNone,
  meta: bytes,
});

/** Numbers are never reused: two versions run side by side during an update. */
export const PLAIN_CALLS: { readonly [K in PlainCallName]: PlainCall<All[K]> } = {
  read: { number: 1, args: [objectPath], response: keyState },
  commit: { number: 2, args: [changedKey, change, terms], response: commitResponse },
  settle: { number: 3, args: [objectPath, nanoseconds, optional(flag)], response: nothing },
  fence: { number: 4, args: [objectPath, nanoseconds, optional(nanoseconds)], response: fenceResponse },
  rollBack: { number: 5, args: [objectPath, nanoseconds, nanoseconds], response: flag },
  rollForward: { number: 6, args: [changedKey, nanoseconds, nanoseconds, change], response: flag },
  precommit: { number: 16, args: [changedKey, nanoseconds, nanoseconds], response: flag },
  doubts: { number: 7, args: [nullable(objectPath)], response: list(objectPath) },
  hold: { number: 8, args: [objectPath, name], response: flag },
  release: { number: 9, args: [objectPath], response: nothing },

  space: { number: 10, args: [], response: space },
  makeBucket: { number: 11, args: [name, optional(nanoseconds)], response: nothing },
  removeBucket: { number: 12, args: [name, optional(nanoseconds)], response: nothing },
  listBuckets: { number: 14, args: [], response: list(record({ name: text })) },
  statBucket: { number: 15, args: [name], response: nullable(nanoseconds) },

  stageLink: { number: 96, args: [name, name, shardFile], response: nullable(count) },
  leaseSpace: { number: 19, args: [name, name, count], response: flag },
  unstage: { number: 20, args: [name], response: nothing },
  shardSize: { number: 21, args: [shardFile], response: nullable(count) },

  list: {
    number: 30,
    args: [
      record({
        bucket: name,
        prefix: text,
        delimiter: text,
        after: text,
        inclusive: flag,
        limit: count,
        allVersions: flag,
      }),
    ],
    response: nullable(
      record({
        entries: list(record({ key: text, group: nullable(text), value: text, extra: nullable(text), inDoubt: flag })),
        resume: nullable(text),
        resumeInclusive: flag,
      }),
    ),
  },
  usage: { number: 31, args: [name], response: nullable(usage) },
  usageSum: { number: 34, args: [list(name)], response: nullable(usage) },
  queues: {
    number: 80,
    args: [queueRange],
    response: nullable(list(record({ name: text, versions: count, bytes: count, first: text }))),
  },
  queueEntries: { number: 81, args: [queueRange], response: nullable(list(record({ position: text, bytes: count }))) },
  readDirectory: { number: 32, args: [name, pathOrNone], response: list(entry) },
  readNames: {
    number: 95,
    args: [record({ bucket: name, path: pathOrNone, after: text, limit: count, token: count })],
    response: record({ names: list(text), isLast: flag, token: count, isRebuilding: optional(flag) }),
  },
  readWithChildren: {
    number: 33,
    args: [objectPath],
    response: record({ state: keyState, directories: list(text), hasMore: flag }),
  },
  removals: {
    number: 39,
    args: [name, nullable(text)],
    response: record({ token: text, paths: nullable(list(text)) }),
  },

  readParts: { number: 40, args: [uploadPath, name, optional(partNumbers)], response: mapOf(count, attempts) },
  putPart: {
    number: 41,
    args: [record({ op: name, uploadPath, dataDir: name, part: count, meta: bytes })],
    response: nothing,
  },
  removeUpload: { number: 42, args: [uploadPath], response: nothing },

  readNote: { number: 50, args: [path], response: nullable(bytes) },
  writeNote: { number: 51, args: [notePath, nullable(bytes), flag], response: nothing },
  noteNames: { number: 52, args: [pathOrNone], response: list(text) },
  isIndexing: { number: 73, args: [], response: flag },
  indexRange: {
    number: 53,
    args: [record({ bucket: name, after: text, last: nullable(text), limit: count }), flag],
    response: nullable(record({ hash, keys: count, last: nullable(text), rows: nullable(mapOf(text, hash)) })),
  },
  verifyIndex: {
    number: 54,
    args: [name, text, count],
    response: nullable(record({ keys: count, repaired: count, vanished: list(text), last: nullable(text) })),
  },
  indexMissing: { number: 55, args: [name, list(path)], response: count },
  recheckRow: { number: 71, args: [name, text], response: flag },
  vanishedFile: { number: 90, args: [objectPath], response: nullable(text) },
  checkIndex: { number: 56, args: [], response: flag },
  dataDirectory: {
    number: 57,
    args: [objectPath, name],
    response: nullable(record({ changedNs: nanoseconds, onlyParts: flag })),
  },
  discardData: { number: 58, args: [changedKey, name], response: nothing },
  leftovers: { number: 72, args: [changedKey, flag], response: nullable(count) },
  sweepStaging: { number: 59, args: [nanoseconds], response: count },
  seal: { number: 94, args: [], response: nothing },
  quarantine: { number: 60, args: [quarantined], response: nothing },
  stageQuarantined: { number: 63, args: [quarantined, name], response: nothing },
  dropQuarantined: { number: 64, args: [name], response: nothing },
};
