/**
 * The fields by which a bucket is replicated: one for its existence, and one for each setting. Their names begin with
 * the bucket's generation, so that a record of a removed bucket never competes with one of its successor (ADR 0079).
 * Pure.
 */
import { z } from "zod";
import type { Bucket, NewBucket } from "#domain/bucket/catalog.ts";
import {
  type BucketDocument,
  generationOf,
  type OwnDocument,
  policyRevocationOf,
} from "#domain/bucket/metadata-format.ts";
import { NEVER_VERSIONED, parseStoredVersioning, storedVersioning } from "#domain/bucket/versioning.ts";
import type { Hashes, SubjectState } from "./records.ts";

export const BUCKET_PREFIX = "buckets/";
export const EXISTS = "exists";
export const POLICY = "policy";
export const VERSIONING_ENABLED = storedVersioning({ ...NEVER_VERSIONED, status: "Enabled" });

/** Where each setting is stored. Policy and tags move to an own document if MinIO could not read them. */
export const SETTINGS: ReadonlyMap<string, { readonly document?: BucketDocument; readonly own?: OwnDocument }> =
  new Map([
    ["publicAccessBlock", { own: "publicAccessBlock" }],
    ["versioning", { document: "versioning" }],
    ["objectLock", { document: "objectLock" }],
    ["encryption", { document: "encryption" }],
    [POLICY, { document: "policy", own: "ownPolicy" }],
    ["tagging", { document: "tagging", own: "ownTagging" }],
    ["quota", { document: "quota" }],
    ["cors", { own: "cors" }],
    ["website", { own: "website" }],
    ["ownershipControls", { own: "ownershipControls" }],
    ["owner", { own: "owner" }],
    ["acl", { own: "acl" }],
  ]);

/** Values by the name of their field, without the generation. Null removes one. */
export type FieldValues = ReadonlyMap<string, string | null>;

/** A setting's value: its document and its own document, in base64. A policy may also have a revocation id. */
const Value = z.tuple([z.base64(), z.base64(), z.string().max(64).optional()]);
const EMPTY = new Uint8Array(0);

/** The name of a field in the ledger. Generation 0 has no prefix, as in releases that knew no generations. */
export function fieldOf(generation: number, name: string): string {
  return generation === 0 ? name : `${generation}/${name}`;
}

/** The inverse of `fieldOf`. */
export function parseField(field: string): { readonly generation: number; readonly name: string } {
  const prefix = /^[1-9]\d{0,14}\//.exec(field)?.[0] ?? "";
  return { generation: Number(prefix.slice(0, -1)), name: field.slice(prefix.length) };
}

/** One site's hashes by the names of their fields. Only that of EXISTS still differs between generations. */
export function unscoped(hashes: Hashes): Hashes {
  const plain = new Map<string, string>();
  for (const [field, hash] of hashes) {
    const { name } = parseField(field);
    plain.set(name, name === EXISTS ? field : hash);
  }
  return plain;
}

/** The lowest generation above all that a name's records have, also those of removals. */
export function generationAfter({ fields }: SubjectState): number {
  return Object.keys(fields).reduce((next, field) => Math.max(next, parseField(field).generation + 1), 0);
}

/** Whether the records of the bucket's name know of its generation. */
export function isRecorded({ metadata }: Bucket, records: SubjectState): boolean {
  return generationOf(metadata) < generationAfter(records);
}

/** The values of the settings that the bucket has. */
export function settingsOf({ metadata }: Bucket): Map<string, string> {
  const { documents, own } = metadata;
  const values = new Map<string, string>();
  for (const [name, place] of SETTINGS) {
    const document = (place.document && documents[place.document]) ?? EMPTY;
    const ownDocument = (place.own && own.get(place.own)) ?? EMPTY;
    // The id outlives its policy, so that an administrator's removal of a policy wins too.
    const revocationId = name === POLICY ? policyRevocationOf(metadata) : "";

    if (document.length + ownDocument.length + revocationId.length > 0) {
      values.set(name, encodeSetting(document, ownDocument, revocationId));
    }
  }
  return values;
}

/** Returns the values of a bucket's settings, by the names of their fields in the ledger. */
export function fieldsOfSettings(bucket: Bucket): Map<string, string> {
  const generation = generationOf(bucket.metadata);
  return new Map([...settingsOf(bucket)].map(([name, value]) => [fieldOf(generation, name), value]));
}

/** When the settings were stored, in ms since 1970, by field. Only MinIO's documents have a time. */
export function settingTimesOf({ metadata }: Bucket): Map<string, number> {
  const generation = generationOf(metadata);
  const times = new Map<string, number>();
  for (const [name, { document }] of SETTINGS) {
    if (document !== undefined) times.set(fieldOf(generation, name), Number(metadata.updatedAt[document] / 1_000_000n));
  }
  return times;
}

export function encodeSetting(document: Uint8Array, ownDocument: Uint8Array = EMPTY, revocationId = ""): string {
  const documents = [document.toBase64(), ownDocument.toBase64()];
  return JSON.stringify(revocationId === "" ? documents : [...documents, revocationId]);
}

/** Returns the revocation id in a setting's value, or "" if the value has none. */
export function revocationIdIn(value: string | null | undefined): string {
  return value == null ? "" : (Value.parse(JSON.parse(value))[2] ?? "");
}

/** Decodes a setting's value. Both documents are empty for null. */
export function decodeSetting(value: string | null): readonly [document: Uint8Array, ownDocument: Uint8Array] {
  if (value === null) return [EMPTY, EMPTY];
  const [document, own] = Value.parse(JSON.parse(value));
  return [Uint8Array.fromBase64(document), Uint8Array.fromBase64(own)];
}

/** Returns whether another site's setting may be applied. Object lock and versioning are never switched off. */
export function isAcceptable(name: string, document: Uint8Array, hasLock: boolean): boolean {
  if (name === "objectLock") return document.length > 0;
  if (name !== "versioning") return true;

  const { status, excludeFolders, excludedPrefixes } = parseStoredVersioning(document);
  return status === "Enabled" && !(hasLock && (excludeFolders || excludedPrefixes.length > 0));
}

/**
 * Builds a bucket from another site's values. A bucket comes with its settings, so that no object arrives before its
 * lock, policy or encryption.
 */
export function newBucketOf(generation: number, values: FieldValues): NewBucket {
  const documents: NewBucket["documents"] = { versioning: VERSIONING_ENABLED };
  const own = new Map<OwnDocument, Uint8Array>();
  for (const [name, place] of SETTINGS) {
    const [document, ownDocument] = decodeSetting(values.get(name) ?? null);
    if (!isAcceptable(name, document, values.get("objectLock") != null)) continue;

    if (place.document !== undefined && document.length > 0) documents[place.document] = document;
    if (place.own !== undefined && ownDocument.length > 0) own.set(place.own, ownDocument);
  }

  return { documents, own, generation, revocationId: revocationIdIn(values.get(POLICY)) };
}
