/**
 * Encrypts and decrypts the document with a bucket's remote targets, which contains the secret keys of other
 * deployments. As in MinIO, it is encrypted if there is a KMS. The metadata of its object key is a document of its own.
 * Throws ObjectError. Source: docs/internals/format.md §7.2.
 */

import { openStream, sealStream } from "#base/codec/dare.ts";
import type { BucketDocument } from "#domain/bucket/metadata-format.ts";
import { ObjectError } from "../context/errors.ts";
import { type KeyBinding, masterKeyIn, newObjectKey, type Opening, openObjectKey } from "../context/object-key.ts";
import type { Transforms } from "../context/transforms.ts";

const NONCE_BYTES = 12;
const FILE = "bucket-targets.json";

export type TargetDocuments = Readonly<Record<"targets" | "targetsMeta", Uint8Array>>;

function placeOf(bucket: string): KeyBinding {
  return { bucket, key: "", bound: new Map([[FILE, FILE]]) };
}

/**
 * Returns the document as JSON. It is empty if there is none. Throws if the document is damaged or its master key is
 * unavailable.
 */
export async function openTargets(
  transforms: Opening,
  bucket: string,
  { targets, targetsMeta }: Readonly<Record<BucketDocument, Uint8Array>>,
): Promise<Uint8Array> {
  if (targetsMeta.length === 0 || targets.length === 0) return targets;

  const key = await openObjectKey(transforms, placeOf(bucket), metadataOf(targetsMeta), null);
  const plain = openStream(transforms.codec, key, targets);
  key.fill(0);
  if (plain === null) throw damaged();
  return plain;
}

/**
 * Returns the name of the master key that the targets need, or null if the targets are not encrypted. Throws if their
 * metadata is damaged.
 */
export function targetsMasterKey({ targets, targetsMeta }: TargetDocuments): string | null {
  return targetsMeta.length === 0 || targets.length === 0 ? null : masterKeyIn(metadataOf(targetsMeta));
}

/** Returns the documents to store. An empty `json` removes them. Throws ObjectError if the KMS fails. */
export async function sealTargets(transforms: Transforms, bucket: string, json: Uint8Array): Promise<TargetDocuments> {
  const nothing = new Uint8Array(0);
  if (transforms.kms === null || json.length === 0) return { targets: json, targetsMeta: nothing };

  const { objectKey, metaSys } = await newObjectKey(transforms, placeOf(bucket), { kind: "SSE-S3" });
  const targets = sealStream(transforms.codec, objectKey, transforms.rng.fill(new Uint8Array(NONCE_BYTES)), json);
  objectKey.fill(0);

  return { targets, targetsMeta: keyMetadataDocument(metaSys) };
}

/** The metadata of an object key in MinIO's form, as a JSON object. */
export function keyMetadataDocument(metaSys: ReadonlyMap<string, Uint8Array>): Uint8Array {
  const texts = [...metaSys].map(([name, value]) => [name, Buffer.from(value).toString("utf8")] as const);
  const sorted = texts.sort(([a], [b]) => (a < b ? -1 : 1));
  return new TextEncoder().encode(JSON.stringify(Object.fromEntries(sorted)));
}

function metadataOf(document: Uint8Array): ReadonlyMap<string, Uint8Array> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(document).toString("utf8"));
  } catch (cause) {
    throw damaged(cause);
  }

  if (typeof parsed !== "object" || parsed === null) throw damaged();
  return new Map(Object.entries(parsed).map(([name, value]) => [name, Buffer.from(String(value))]));
}

function damaged(cause?: unknown): ObjectError {
  return new ObjectError("ObjectTampered", "The bucket's remote targets cannot be decrypted.", {}, { cause });
}
