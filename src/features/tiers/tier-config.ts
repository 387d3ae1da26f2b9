/**
 * Reads and writes `config/tier-config.bin` in MinIO's form: four bytes of header and MessagePack. With a KMS it is an
 * SSE-S3 object, because it holds the tiers' secret keys. Source: docs/internals/format.md §7.
 */

import { Unpackr } from "msgpackr/unpack";
import { z } from "zod";
import { openStream, sealStream } from "#base/codec/dare.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { FormatError } from "#base/core/format-error.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { encodeMessage } from "#base/core/rpc-topic.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { encryptionKind, newObjectKey, openObjectKey, sealEtag } from "#domain/object/context/object-key.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";

export const CONFIG_PLACE = { bucket: SYSTEM_BUCKET, key: "config/tier-config.bin" } as const;
/** The position of each name is its stored number. */
export const TIER_TYPES = ["unsupported", "s3", "azure", "gcs", "minio"] as const;
const HEADER = Uint8Array.of(1, 0, 2, 0);
const NONCE_BYTES = 12;

const text = z.string().default("");
export const BACKEND = z.looseObject({
  Endpoint: text,
  AccessKey: text,
  SecretKey: text,
  Bucket: text,
  Prefix: text,
  Region: text,
  StorageClass: z.string().optional(),
});
export type Backend = z.infer<typeof BACKEND>;

const TIER = z.looseObject({ Name: z.string(), Type: z.number(), S3: BACKEND.nullish(), MinIO: BACKEND.nullish() });
export type TierConfig = z.infer<typeof TIER>;
const CONFIG = z.object({ Tiers: z.record(z.string(), TIER).nullish() });

export interface StoredTiers {
  readonly tiers: ReadonlyMap<string, TierConfig>;
  /** Identifies the write, even after a move to another pool. Null if there is no document. */
  readonly modTimeNs: bigint | null;
}

/** The endpoint of a tier; null if its type is not supported. */
export function backendOf({ Type, S3, MinIO }: TierConfig): Backend | null {
  if (TIER_TYPES[Type] === "s3") return S3 ?? null;
  if (TIER_TYPES[Type] === "minio") return MinIO ?? null;
  return null;
}

/**
 * Reads the configuration of the tiers. Throws QuorumError if too few drives respond, FormatError if the document is
 * damaged, and ObjectError if the KMS fails.
 */
export async function readTiers(ctx: ObjectContext): Promise<StoredTiers> {
  await using reader = await ctx.store.openVersion(CONFIG_PLACE.bucket, CONFIG_PLACE.key);
  if (reader === null) return { tiers: new Map(), modTimeNs: null };

  const { metaSys, sizeBytes, modTimeNs } = reader.version;
  const pieces: Uint8Array[] = [];
  const write = (bytes: Uint8Array): Promise<void> => {
    pieces.push(Uint8Array.from(bytes));
    return Promise.resolve();
  };
  await reader.stream({ write }, 0, sizeBytes);

  return { tiers: await decodeTiers(ctx.transforms, Buffer.concat(pieces), metaSys), modTimeNs };
}

/** Decodes the stored bytes of the document. Throws FormatError, or ObjectError if the KMS fails. */
export async function decodeTiers(
  keys: Pick<ObjectContext["transforms"], "kms" | "codec">,
  stored: Uint8Array,
  metaSys: ReadonlyMap<string, Uint8Array>,
): Promise<Map<string, TierConfig>> {
  // Not read as an object's content: MinIO records the encrypted size as the plain one here.
  const key = encryptionKind(metaSys) === null ? null : await openObjectKey(keys, CONFIG_PLACE, metaSys, null);
  const plain = key === null ? stored : openStream(keys.codec, key, stored);
  key?.fill(0);
  if (plain === null) throw new FormatError(`${CONFIG_PLACE.key} cannot be decrypted`);

  try {
    const value: unknown = new Unpackr({ useRecords: false }).unpack(plain.subarray(HEADER.length));
    return new Map(Object.entries(CONFIG.parse(value).Tiers ?? {}));
  } catch {
    throw new FormatError(`${CONFIG_PLACE.key} cannot be decoded`); // the parser's message could quote a secret
  }
}

/** Replaces the write that `modTimeNs` names. `confirm` runs under its lock. Throws QuorumError if it has changed. */
export async function writeTiers(
  ctx: ObjectContext,
  { tiers, modTimeNs }: StoredTiers,
  confirm: () => void,
): Promise<void> {
  const { transforms, store } = ctx;
  const plain = Buffer.concat([HEADER, encodeMessage({ Tiers: Object.fromEntries(tiers) })]);
  const md5 = new Bun.CryptoHasher("md5").update(plain).digest();

  const key = transforms.kms === null ? null : await newObjectKey(transforms, CONFIG_PLACE, { kind: "SSE-S3" });
  const nonce = transforms.rng.fill(new Uint8Array(NONCE_BYTES));
  const bytes = key === null ? plain : sealStream(transforms.codec, key.objectKey, nonce, plain);
  const metaUsr = new Map([["etag", key === null ? md5.toString("hex") : sealEtag(transforms, key.objectKey, md5)]]);
  key?.objectKey.fill(0);

  const content = { body: sourceOf(bytes), sizeBytes: bytes.length, digests: 0 };
  const place = { ...CONFIG_PLACE, signal: NEVER_ABORTED };
  await using staged = await store.stage({ ...place, ...content, storageClass: "STANDARD", inline: "unversioned" });

  await store.commit({
    ...place,
    reads: "latest",
    decide(current) {
      confirm();
      if ((current?.modTimeNs ?? null) !== modTimeNs) {
        throw new QuorumError("WriteQuorum", "the tiers were changed meanwhile");
      }
      return { kind: "put", versionId: "null", staged, metaUsr, metaSys: key?.metaSys ?? new Map() };
    },
  });
}

/** The URL of a tier's server. */
export function originOf({ Endpoint }: Backend): string {
  return Endpoint || "https://s3.amazonaws.com";
}
