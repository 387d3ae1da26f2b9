/** Hand-written shapes for the calls that dominate small requests: a generic `record` costs several times as much. */
import { FormatError } from "#base/core/format-error.ts";
import type { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type DataSource,
  type FenceResponse,
  type KeyState,
  type Past,
  type PatchChange,
  PRECOMMITTED,
  type PutChange,
  type Stamp,
  withDoubtTerms,
} from "#store/storage/drive/drive.ts";
import { ReceivedPuts } from "#store/storage/drive/put-template.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import * as names from "./name-shapes.ts";
import {
  bytes,
  count,
  flag,
  list,
  mapOf,
  nanoseconds,
  nullable,
  oneOf,
  optional,
  type Shape,
  shape,
  text,
  UnknownValueError,
} from "./shape.ts";

// ---- changes

const stampOrNull = nullable(nanoseconds);
const partNumbers = list(count);
const userChanges = mapOf(text, nullable(text));
const systemChanges = mapOf(text, nullable(bytes));
const directories = list(names.name);
const versionIds = list(names.versionId);
const attempts = optional(list(nanoseconds));

const DATA = { inline: 0, none: 1, staged: 2, upload: 3 } as const;
const CHANGE = {
  put: 0,
  "delete-version": 1,
  patch: 2,
  replace: 3,
  "delete-versions": 4,
  "patch-versions": 5,
} as const;

function writeData(to: MsgpackWriter, data: DataSource): void {
  to.uint(DATA[data.kind]);
  if (data.kind === "inline") {
    to.bin(data.bytes);
  } else if (data.kind === "staged") {
    to.str(data.op);
  } else if (data.kind === "upload") {
    to.str(data.path);
    partNumbers.write(to, data.keepParts);
    attempts.write(to, data.attempts);
  }
}

/**
 * Decodes the data source of a put. `bulk`: the frame's bulk, which carries the inline data that the fields leave
 * empty; null = there is none.
 */
function readData(from: MsgpackReader, bulk: Uint8Array | null): DataSource {
  const kind = from.uint();
  if (kind === DATA.inline) {
    const bytes = from.bin();
    return { kind: "inline", bytes: bulk ?? bytes };
  }

  if (kind === DATA.none) return { kind: "none" };
  if (kind === DATA.staged) return { kind: "staged", op: names.name.read(from) };
  if (kind === DATA.upload) {
    const path = names.uploadPath.read(from);
    const keepParts = partNumbers.read(from);
    const sent = attempts.read(from);
    return { kind: "upload", path, keepParts, ...(sent === undefined ? {} : { attempts: sent }) };
  }
  throw new UnknownValueError(`unknown data kind ${kind}`);
}

/** Decodes a put. The version is decoded here, so that an invalid one never reaches a drive. */
function readPut(from: MsgpackReader, puts: ReceivedPuts, bulk: Uint8Array | null): PutChange {
  const versionId = names.versionId.read(from);
  const dataDir = names.nameOrNone.read(from);
  const data = readData(from, bulk);
  const body = from.bin();
  return puts.complete({ kind: "put", body, versionId, dataDir, data });
}

const patch: Shape<PatchChange> = shape(
  (to, { versionId, writeStamp, metaUsr, metaSys }) => {
    to.str(versionId);
    to.int64(writeStamp);
    userChanges.write(to, metaUsr);
    systemChanges.write(to, metaSys);
  },
  (from) => ({
    kind: "patch",
    versionId: names.versionId.read(from),
    writeStamp: from.int64(),
    metaUsr: userChanges.read(from),
    metaSys: systemChanges.read(from),
  }),
);
const patches = list(patch);

export const change: Shape<Change> = shape(
  (to, value) => {
    to.uint(CHANGE[value.kind]);
    switch (value.kind) {
      case "put":
        to.str(value.versionId);
        to.str(value.dataDir);
        writeData(to, value.data);
        to.bin(value.body);
        break;
      case "delete-version":
        to.str(value.versionId);
        break;
      case "delete-versions":
        versionIds.write(to, value.versionIds);
        break;
      case "patch":
        patch.write(to, value);
        break;
      case "patch-versions":
        patches.write(to, value.patches);
        break;
      case "replace":
        to.bin(value.meta);
        to.str(value.op);
        directories.write(to, value.dataDirs);
    }
  },
  (from) => readChange(from, new ReceivedPuts(), null),
);

/** Decodes a change. `bulk`: the frame's payload, which carries large inline data. Throws FormatError. */
export function readChange(from: MsgpackReader, puts: ReceivedPuts, bulk: Uint8Array | null): Change {
  const kind = from.uint();
  if (kind === CHANGE.put) return readPut(from, puts, bulk);
  if (kind === CHANGE["delete-version"]) return { kind: "delete-version", versionId: names.versionId.read(from) };
  if (kind === CHANGE["delete-versions"]) return { kind: "delete-versions", versionIds: versionIds.read(from) };
  if (kind === CHANGE.patch) return patch.read(from);
  if (kind === CHANGE["patch-versions"]) return { kind: "patch-versions", patches: patches.read(from) };

  if (kind !== CHANGE.replace) throw new UnknownValueError(`unknown change kind ${kind}`);
  // A change that stages no data has no operation.
  return { kind: "replace", meta: from.bin(), op: names.nameOrNone.read(from), dataDirs: directories.read(from) };
}

/**
 * Validates the versions in a change, and throws FormatError if one cannot be decoded. Once stored, such a version
 * would make every reader of the key throw, on all nodes. The version of a put is already decoded when the put is read.
 */
export function checkVersions(changed: Change): void {
  if (changed.kind !== "replace") return;
  for (const { body } of XlMeta.decode(changed.meta).versions) decodeVersion(body);
}

const NO_STAMPS: readonly Stamp[] = [];

function readFastQuorum(from: MsgpackReader): number {
  const quorum = from.uint();
  if (quorum > PRECOMMITTED) throw new FormatError(`invalid fast quorum ${quorum}`);
  return quorum;
}

function readBasis(from: MsgpackReader): number {
  const basis = from.uint();
  if (basis > 0xffff_ffff) throw new FormatError(`invalid basis ${basis}`);
  return basis;
}

export const terms: Shape<CommitTerms> = shape(
  (to, value) => {
    to.int64(value.stamp);
    stampOrNull.write(to, value.prior);
    stampOrNull.write(to, value.promised ?? null);
    to.bool(value.overDamage === true);
    to.uint(value.fastQuorum ?? 0);
    to.uint(value.basis ?? 0);
    to.bool(value.isBehind === true);
    to.bool(value.leavesNothing === true);
    to.arrayHeader(value.settles.length);
    for (const stamp of value.settles) to.int64(stamp);
  },
  (from) => {
    const stamp = from.int64();
    const prior = stampOrNull.read(from);
    const promised = stampOrNull.read(from);
    const overDamage = from.bool();
    const fastQuorum = readFastQuorum(from);
    const basis = readBasis(from);
    const isBehind = from.bool();
    const leavesNothing = from.bool();

    const settled = from.arrayHeader();
    const settles = settled === 0 ? NO_STAMPS : Array.from({ length: settled }, () => from.int64());
    return { stamp, prior, promised, settles, overDamage, fastQuorum, basis, isBehind, leavesNothing };
  },
);

// ---- responses

const REASONS = ["stale", "doubt", "precondition-failed", "missing"] as const;
const ACCEPTED = { accepted: true } as const;

export const commitResponse: Shape<CommitResponse> = shape(
  (to, response) => {
    if (response.accepted) {
      to.nil();
      return;
    }

    to.uint(REASONS.indexOf(response.reason));
    to.int64(response.stamp);
  },
  (from) => {
    if (from.takeNil()) return ACCEPTED;

    const reason = REASONS[from.uint()];
    if (reason === undefined) throw new UnknownValueError("a commit was refused for an unknown reason");
    return { accepted: false, reason, stamp: from.int64() };
  },
);

const metaOrNull = nullable(bytes);

export const keyState: Shape<KeyState> = shape(
  (to, { meta, stamp, prev, promised, isRebuilding = false, isRestored = false, fastQuorum = 0, basis = 0 }) => {
    metaOrNull.write(to, meta);
    to.int64(stamp);
    to.int64(promised);
    to.bool(isRebuilding);
    to.bool(isRestored);
    to.bool(prev !== null);

    if (prev === null) return;
    metaOrNull.write(to, prev.meta);
    to.int64(prev.stamp);
    to.uint(fastQuorum);
    to.uint(basis);
  },
  (from) => {
    const meta = metaOrNull.read(from);
    const stamp = from.int64();
    const promised = from.int64();
    const isRebuilding = from.bool();
    const isRestored = from.bool();

    const prev = from.bool() ? { meta: metaOrNull.read(from), stamp: from.int64() } : null;
    let state: KeyState = { meta, stamp, prev, promised };
    if (isRebuilding) state = { ...state, isRebuilding };
    if (isRestored) state = { ...state, isRestored };
    return prev === null ? state : withDoubtTerms(state, readFastQuorum(from), readBasis(from));
  },
);

const pastOrNone = optional(oneOf<Past>(["held", "undone", "never", "unknown"], "unknown"));

export const fenceResponse: Shape<FenceResponse> = shape(
  (to, { promised, state, past }) => {
    flag.write(to, promised);
    keyState.write(to, state);
    pastOrNone.write(to, past);
  },
  (from) => ({ promised: flag.read(from), state: keyState.read(from), past: pastOrNone.read(from) }),
);
