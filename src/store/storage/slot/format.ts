/**
 * format.json: a drive's identity and its position in its pool. Parsing, serialization and validation; no I/O. All
 * drives of a pool must agree on it, and the position in `sets` is authoritative. Throws FormatError for a file that is
 * invalid for an erasure-coded pool; `classifyFormats` returns its verdict on a whole pool as a value. Source:
 * docs/internals/format.md §1.1, §1.2.
 */

import { createHash } from "node:crypto";
import { FormatError } from "#base/core/format-error.ts";
import { counted } from "#base/core/formats/counted.ts";
import { FILE_SYSTEM_MODE } from "#base/sys/drive-facts.ts";
import { isUuidText } from "../xl-meta/uuid.ts";

type DistributionAlgorithm = "SIPMOD+PARITY" | "SIPMOD" | "CRCMOD";

export interface DriveFormat {
  /** A UUID as text, the same on every drive of every pool. */
  readonly deploymentId: string;
  /** This drive's UUID. */
  readonly driveId: string;
  /** The sets of this pool, as UUIDs of their drives. */
  readonly sets: readonly (readonly string[])[];
  readonly distribution: DistributionAlgorithm;
}

/** Placeholder for an offline drive. Never a drive's own id. */
const OFFLINE_DRIVE_ID = "ffffffff-ffff-ffff-ffff-ffffffffffff";

/**
 * The drive is from MinIO's legacy FS mode, which had no erasure coding. It is not corrupt; the message has the remedy.
 */
export class OldModeError extends FormatError {}

export interface ParsedFormat {
  readonly format: DriveFormat;
  /**
   * The version of the file. Below 3 it must be written again with `serializeFormat`, and from 2 the old multipart
   * folder must be moved away.
   */
  readonly version: 1 | 2 | 3;
}

type Json = Readonly<Record<string, unknown>>;

function asObject(value: unknown, what: string): Json {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new FormatError(`format.json: ${what} is missing`);
  }
  return value as Json;
}

function asText(value: unknown, what: string): string {
  if (typeof value !== "string" || value === "") throw new FormatError(`format.json: ${what} is missing`);
  return value;
}

/** Parses and validates format.json, versions 1 to 3. Throws FormatError, or OldModeError for MinIO's FS mode. */
export function parseFormat(bytes: Uint8Array): ParsedFormat {
  let root: unknown;
  try {
    root = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new FormatError("format.json: not JSON", { cause });
  }

  const json = asObject(root, "the document");
  if (json["version"] !== "1") throw new FormatError(`format.json: version ${String(json["version"])} is not known`);

  const kind = json["format"];
  if (kind === "fs") throw new OldModeError(FILE_SYSTEM_MODE);
  if (kind !== "xl" && kind !== "xl-single") {
    throw new FormatError(`format.json: format ${String(kind)} is not erasure-coded`);
  }

  const deploymentId = asText(json["id"], "the deployment id");
  const xl = asObject(json["xl"], "xl");
  const parsed = xl["version"] === "1" ? fromVersion1(deploymentId, xl) : fromSets(deploymentId, xl);
  validateFormat(parsed.format, kind === "xl-single");
  return parsed;
}

function fromSets(deploymentId: string, xl: Json): ParsedFormat {
  const version = xl["version"];
  if (version !== "2" && version !== "3") {
    throw new FormatError(`format.json: xl version ${String(version)} is not known`);
  }

  const sets = xl["sets"];
  if (!Array.isArray(sets)) throw new FormatError("format.json: sets are missing");

  const distribution = asText(xl["distributionAlgo"], "the distribution algorithm");
  if (distribution !== "SIPMOD+PARITY" && distribution !== "SIPMOD" && distribution !== "CRCMOD") {
    throw new FormatError(`format.json: distribution ${distribution} is not known`);
  }

  const driveId = asText(xl["this"], "this drive's id");
  return { format: { deploymentId, driveId, sets: sets.map(asIds), distribution }, version: version === "2" ? 2 : 3 };
}

/** Converts a format of version 1, which has one set, called `jbod`, and `drive` instead of `this`. */
function fromVersion1(deploymentId: string, xl: Json): ParsedFormat {
  const driveId = asText(xl["drive"], "this drive's id");
  return { format: { deploymentId, driveId, sets: [asIds(xl["jbod"])], distribution: "CRCMOD" }, version: 1 };
}

function asIds(value: unknown): string[] {
  if (!Array.isArray(value)) throw new FormatError("format.json: a set is not a list");
  return value.map((id: unknown) => asText(id, "a drive id"));
}

/** Checks the rules for a single file. */
function validateFormat(format: DriveFormat, isSingle = isSingleDrive(format)): void {
  const { sets, deploymentId, driveId } = format;
  if (!isUuidText(deploymentId)) throw new FormatError("format.json: the deployment id is not a UUID");

  const setSize = sets[0]?.length ?? 0;
  if (setSize === 0) throw new FormatError("format.json: no drives");
  if (sets.some((set) => set.length !== setSize)) throw new FormatError("format.json: sets of different sizes");
  if (isSingle && !isSingleDrive(format)) throw new FormatError("format.json: a single drive with more than one drive");

  const ids = sets.flat();
  if (!ids.every(isUuidText)) throw new FormatError("format.json: a drive id is not a UUID");
  if (new Set(ids).size !== ids.length) throw new FormatError("format.json: a drive occurs twice");
  if (driveId === OFFLINE_DRIVE_ID || !ids.includes(driveId)) {
    throw new FormatError("format.json: this drive is not in its sets");
  }
}

function isSingleDrive(format: DriveFormat): boolean {
  return format.sets.length === 1 && format.sets[0]?.length === 1;
}

/** Encodes the file as MinIO does, always in the current version. Throws FormatError if the format is invalid. */
export function serializeFormat(format: DriveFormat): Uint8Array {
  validateFormat(format);
  const json = {
    version: "1",
    format: isSingleDrive(format) ? "xl-single" : "xl",
    id: format.deploymentId,
    xl: { version: "3", this: format.driveId, sets: format.sets, distributionAlgo: format.distribution },
  };
  return new TextEncoder().encode(JSON.stringify(json));
}

/** Makes the formats of a new pool, in the order of its endpoints. `newId` returns a random UUID as text. */
export function freshFormats(
  deploymentId: string,
  setCount: number,
  setSize: number,
  newId: () => string,
): DriveFormat[] {
  const sets = Array.from({ length: setCount }, () => Array.from({ length: setSize }, newId));
  return sets.flatMap((set) =>
    set.map((driveId) => ({ deploymentId, driveId, sets, distribution: "SIPMOD+PARITY" as const })),
  );
}

/** The format for one position, also if the drive there has lost its own. */
export function formatAt(reference: DriveFormat, position: number): DriveFormat {
  const setSize = reference.sets[0]?.length ?? 1;
  const driveId = reference.sets[Math.floor(position / setSize)]?.[position % setSize];
  if (driveId === undefined) throw new FormatError(`format.json: no drive at position ${position}`);
  return { ...reference, driveId };
}

/** The id by which the layout names the pool: that of its first drive. */
export function poolIdOf({ sets }: DriveFormat): string {
  return sets[0]?.[0] ?? "";
}

/** The position of a drive in its pool; -1 = it is not of this pool. */
export function positionOf(reference: DriveFormat, driveId: string): number {
  return reference.sets.flat().indexOf(driveId);
}

// ---- the drives of a pool

/** The result of reading the format of one endpoint. */
export type FormatReading =
  /** `isRebuilding`: the drive has the rebuild flag. Only readings of remote drives tell (`readFormatForPeer`). */
  | { readonly kind: "format"; readonly format: DriveFormat; readonly isRebuilding?: true }
  /** The drive exists and has no format.json. */
  | { readonly kind: "unformatted" }
  /** The drive cannot be read now. */
  | { readonly kind: "offline" }
  /** format.json exists and cannot be used. */
  | { readonly kind: "corrupt"; readonly reason: string };

export type DriveVerdict =
  | { readonly kind: "accepted"; readonly format: DriveFormat }
  /** The drive is empty: write `format` to it, then rebuild it. */
  | { readonly kind: "heal"; readonly format: DriveFormat }
  | { readonly kind: "offline" }
  /** The drive belongs to another deployment or position. It is left untouched, and a warning is logged. */
  | {
      readonly kind: "refused";
      readonly reason: string;
      /** Its position, if it is another. */
      readonly belongsAt: number | null;
    };

export type PoolVerdict =
  /** Every drive is empty, and may be formatted. */
  | { readonly kind: "fresh" }
  /** Too few drives are readable to decide. */
  | { readonly kind: "wait"; readonly reason: string }
  | { readonly kind: "fatal"; readonly reason: string }
  | { readonly kind: "ready"; readonly reference: DriveFormat; readonly drives: readonly DriveVerdict[] };

/**
 * Classifies the formats of a pool with sets of `setSize` drives. `readings`: in the order of its endpoints. Drives
 * that are only read need no quorum of formats, which keeps two stores from being written on the halves of one.
 */
export function classifyFormats(readings: readonly FormatReading[], setSize: number, isReadOnly = false): PoolVerdict {
  const total = readings.length;
  const unformatted = readings.filter(({ kind }) => kind === "unformatted").length;
  if (unformatted === total) return { kind: "fresh" };

  // A drive that has missed the end of a resize still has the old shape. It must not stop those that have the new one.
  const formats = readings.flatMap((reading) => (reading.kind === "format" ? [reading.format] : []));
  const fitting = formats.filter((format) => layoutMismatch(format, total, setSize) === null);
  for (const format of formats) {
    const reason = layoutMismatch(format, total, setSize);
    const isStray = fitting.some(({ deploymentId }) => deploymentId === format.deploymentId);
    if (reason !== null && !isStray) return { kind: "fatal", reason };
  }

  const formatQuorum = Math.floor(total / 2) + 1;
  if (unformatted >= formatQuorum && !isReadOnly) {
    return { kind: "wait", reason: `${unformatted} of ${total} drives are unformatted` };
  }

  const reference = mostCommon(fitting);
  const needed = isReadOnly ? 1 : Math.max(1, Math.floor(total / 2));
  if (reference === null || reference.count < needed) {
    const reason = `${reference?.count ?? 0} of ${total} drives agree on a format, ${needed} are needed`;
    return { kind: "wait", reason };
  }

  const drives = readings.map((reading, position) => classifyDrive(reading, reference.format, position));
  return { kind: "ready", reference: reference.format, drives };
}

function layoutMismatch(format: DriveFormat, total: number, setSize: number): string | null {
  const drives = format.sets.length * (format.sets[0]?.length ?? 0);
  if (drives !== total) return `format.json describes ${counted(drives, "drive")}, the command line ${total}`;

  const found = format.sets[0]?.length ?? 0;
  if (found === setSize) return null;
  return `format.json describes sets of ${found} drives, the command line sets of ${setSize}: set MINIO_ERASURE_SET_DRIVE_COUNT=${found}`;
}

/** By their sets. The formats of a pool mostly share them, and to hash them for each drive would be quadratic. */
const DIGESTS = new WeakMap<DriveFormat["sets"], string>();

function digestOf(sets: DriveFormat["sets"]): string {
  const digest = DIGESTS.get(sets) ?? createHash("sha256").update(JSON.stringify(sets)).digest("base64");
  DIGESTS.set(sets, digest);
  return digest;
}

/** A short text that is equal for formats that differ only in `driveId`. Nodes exchange it, so it must not change. */
export function layoutKey(format: DriveFormat): string {
  return JSON.stringify([format.deploymentId, format.distribution, digestOf(format.sets)]);
}

function mostCommon(formats: readonly DriveFormat[]): { format: DriveFormat; count: number } | null {
  const counts = new Map<string, { format: DriveFormat; count: number }>();
  for (const format of formats) {
    const key = layoutKey(format);
    const entry = counts.get(key) ?? { format, count: 0 };
    entry.count++;
    counts.set(key, entry);
  }

  let best: { format: DriveFormat; count: number } | null = null;
  for (const entry of counts.values()) {
    if (best === null || entry.count > best.count) best = entry;
  }
  return best;
}

/** Classifies one drive of a pool whose format is known. */
export function classifyDrive(reading: FormatReading, reference: DriveFormat, position: number): DriveVerdict {
  if (reading.kind === "offline") return { kind: "offline" };
  if (reading.kind === "unformatted") return { kind: "heal", format: formatAt(reference, position) };
  if (reading.kind === "corrupt") return { kind: "refused", reason: reading.reason, belongsAt: null };

  const { format } = reading;
  if (format.deploymentId !== reference.deploymentId) {
    const reason = `it belongs to another deployment, ${format.deploymentId}, and these drives to ${reference.deploymentId}`;
    return { kind: "refused", reason, belongsAt: null };
  }
  if (layoutKey(format) !== layoutKey(reference)) {
    return { kind: "refused", reason: "it belongs to another pool", belongsAt: null };
  }

  const own = positionOf(reference, format.driveId);
  if (own !== position) return { kind: "refused", reason: "it is in the position of another drive", belongsAt: own };
  return { kind: "accepted", format };
}
