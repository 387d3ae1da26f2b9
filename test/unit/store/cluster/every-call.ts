/** Arguments and a response of every call of a drive: the compiler refuses a call that has none. */
import type { DataCallName, PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import type {
  Change,
  DriveCalls,
  DriveMaintenance,
  DriveOutcome,
  KeyState,
  PutChange,
  QuarantinedVersion,
} from "#store/storage/drive/drive.ts";
import { usageOf } from "#store/storage/drive/usage.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { put } from "../../drive-contract/changes.ts";

type All = DriveCalls & DriveMaintenance;
type ValueOf<F> = F extends (...args: never[]) => Promise<DriveOutcome<infer V>> ? V : never;
type Samples = {
  readonly [K in PlainCallName]: { readonly args: Parameters<All[K]>; readonly answer: ValueOf<All[K]> };
};

const D1 = "d1111111-1111-4111-8111-111111111111";
const STAMP = 1_797_900_000_123_456_789n;
const KEY = { bucket: "bucket", path: "a/kéy", name: "bucket/a/kéy" };
const bytes = new Uint8Array([1, 2, 3]);
const state: KeyState = { meta: bytes, stamp: STAMP, prev: { meta: null, stamp: 3n }, promised: STAMP + 1n };
const change: Change = put(20n, "tag", {
  dataDir: D1,
  data: { kind: "upload", path: "multipart/p/u", keepParts: [1, 3] },
});
const meta = XlMeta.of({ header: (change as Required<PutChange>).header, body: (change as PutChange).body }).encode();
const quarantined: QuarantinedVersion = {
  id: "one",
  bucket: "bucket",
  path: "a/key",
  versionId: D1,
  modTimeNs: STAMP,
  movedNs: -1n,
  dataDir: D1,
  meta: bytes,
};

export const EVERY_CALL: Samples = {
  read: { args: [KEY], answer: state },
  commit: {
    args: [KEY, change, { stamp: STAMP, prior: 0n, promised: 3n, settles: [1n, STAMP], overDamage: false }],
    answer: { accepted: false, reason: "precondition-failed", stamp: STAMP },
  },
  settle: { args: [KEY, STAMP], answer: undefined },
  fence: { args: [KEY, STAMP], answer: { promised: true, state } },
  rollBack: { args: [KEY, STAMP, 5n], answer: true },
  rollForward: { args: [KEY, STAMP, 7n, { kind: "replace", meta, op: "", dataDirs: [D1] }], answer: false },
  precommit: { args: [KEY, STAMP, 7n], answer: true },
  doubts: { args: [null], answer: [KEY] },
  hold: { args: [KEY, D1], answer: true },
  release: { args: [KEY], answer: undefined },
  space: { args: [], answer: { totalBytes: 2 ** 50, freeBytes: 5, usedBytes: 6, freeInodes: 7, totalInodes: 8 } },
  makeBucket: { args: ["bucket"], answer: undefined },
  removeBucket: { args: ["bucket"], answer: undefined },
  listBuckets: { args: [], answer: [{ name: "bucket" }] },
  statBucket: { args: ["bucket"], answer: STAMP },
  stageLink: { args: ["op", D1, { ...KEY, dataDir: D1, part: 2 }], answer: 2 ** 33 },
  leaseSpace: { args: ["op", "d1111111-1111-4111-8111-111111111111", 1_000_000], answer: true },
  unstage: { args: ["op"], answer: undefined },
  shardSize: { args: [{ ...KEY, dataDir: D1, part: 1 }], answer: 2 ** 40 },
  list: {
    args: [{ bucket: "bucket", prefix: "a", delimiter: "/", after: "", inclusive: true, limit: 9, allVersions: false }],
    answer: {
      entries: [{ key: "a/b", group: "a/", value: "row", extra: null, inDoubt: true }],
      resume: "a/b",
      resumeInclusive: false,
    },
  },
  removals: { args: ["bucket", "session 7"], answer: { token: "session 8", paths: ["a/b"] } },
  usage: { args: ["bucket"], answer: usageOf(new Map([[0, 5]])) },
  readDirectory: { args: ["bucket", ""], answer: [{ name: "a", isDirectory: true }] },
  readNames: {
    args: [{ bucket: "bucket", path: "", after: "a", limit: 1000, token: 7 }],
    answer: { names: ["b"], isLast: false, token: 7, isRebuilding: true },
  },
  readWithChildren: { args: [KEY], answer: { state, directories: ["below"], hasMore: false } },
  readParts: {
    args: ["multipart/p/u", D1, { first: 2, last: 9 }],
    answer: new Map([[2, { inPlace: bytes, aside: [bytes] }]]),
  },
  putPart: {
    args: [{ op: "op", uploadPath: "multipart/p/u", dataDir: D1, part: 2, meta: bytes }],
    answer: undefined,
  },
  removeUpload: { args: ["multipart/p/u"], answer: undefined },
  readNote: { args: ["a/note"], answer: null },
  writeNote: { args: ["a/note", bytes, true], answer: undefined },
  noteNames: { args: ["a"], answer: ["note"] },
  indexRange: {
    args: [{ bucket: "bucket", after: "", last: null, limit: 10 }, true],
    answer: { hash: 2n ** 64n - 1n, keys: 1, last: null, rows: new Map([["a", 2n ** 63n]]) },
  },
  verifyIndex: { args: ["bucket", "a", 10], answer: { keys: 1, repaired: 0, vanished: ["a"], last: "b" } },
  vanishedFile: { args: [{ bucket: "bucket", path: "a/b" }], answer: "1x" },
  recheckRow: { args: ["bucket", "a/b"], answer: true },
  leftovers: { args: [{ bucket: "bucket", path: "a/b" }, true], answer: 2 },
  usageSum: { args: [["bucket", "other"]], answer: null },
  queues: {
    args: [{ name: "bucket/", after: "", limit: 10 }],
    answer: [{ name: "bucket/pending/arn", versions: 2, bytes: 7, first: "1/null/a" }],
  },
  queueEntries: {
    args: [{ name: "bucket/pending/arn", after: "", limit: 10 }],
    answer: [{ position: "1/null/a", bytes: 7 }],
  },
  indexMissing: { args: ["bucket", ["a/b", "c"]], answer: 2 },
  isIndexing: { args: [], answer: true },
  checkIndex: { args: [], answer: false },
  dataDirectory: { args: [KEY, D1], answer: { changedNs: STAMP, onlyParts: true } },
  discardData: { args: [KEY, D1], answer: undefined },
  sweepStaging: { args: [STAMP], answer: 3 },
  seal: { args: [], answer: undefined },
  quarantine: { args: [quarantined], answer: undefined },
  stageQuarantined: { args: [quarantined, "op"], answer: undefined },
  dropQuarantined: { args: ["one"], answer: undefined },
};

/** Calls that carry data of objects; the contract suite has them all. */
export const DATA_CALLS: readonly DataCallName[] = ["stage", "stageWhole", "readFrames"];
