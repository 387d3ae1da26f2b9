/**
 * Determines from a MinIO deployment's drives what a takeover would involve: whether it needs a KMS key, which stored
 * settings would have no effect, and what could not be read. Writes nothing, and can run while MinIO serves the drives.
 */

import type { Codec } from "#base/codec/native.ts";
import { accessSettings } from "#domain/bucket/access-settings.ts";
import { type BucketMetadataFile, decodeBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { ownDocumentsIn, ownDocumentsPath } from "#domain/bucket/own-documents.ts";
import type { ConfigSeal } from "#domain/iam/config-seal.ts";
import { MINIO_SITE_KEY } from "#domain/iam/key-parent.ts";
import {
  bucketPolicyGivesLess,
  bucketPolicyGivesMore,
  bucketPolicyIn,
  proxyNotes,
} from "#domain/iam/policy/lost-rights.ts";
import type { Kms } from "#domain/kms/kms.ts";
import { openTargets } from "#domain/object/coding/sealed-targets.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import { type Opening, openObjectKey } from "#domain/object/context/object-key.ts";
import { storedTargetsIn } from "#features/replication/stored-targets.ts";
import { ignoredBucketSettings } from "#features/settings/ignored-settings.ts";
import { MEMBERSHIP_PATH } from "#features/sites/membership.ts";
import { MINIO_STATE_PATH, minioPeersIn } from "#features/sites/minio-state.ts";
import { REBALANCE_PATH } from "#store/erasure/layout/minio-rebalance.ts";
import { decodePoolMeta, omittedPools, POOL_META_PATH, type PoolStatus } from "#store/erasure/layout/pool-meta.ts";
import { peekDocument, type ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";
import type { PlannedSettings } from "./plan-settings.ts";
import { advisePools, adviseRebalance } from "./pool-advice.ts";
import { adviseIdentities } from "./takeover-identities.ts";
import { type Sample, sampleOf } from "./takeover-sample.ts";
import { tierObstacles } from "./takeover-tiers.ts";
import { adviseWayBack } from "./way-back.ts";

export interface Takeover {
  readonly codec: Codec;
  readonly files: ReadOnlyFiles;
  /** Paths of the drives, by erasure set. */
  readonly sets: readonly (readonly string[])[];
  readonly kms: Kms | null;
  readonly seal: ConfigSeal;
  readonly rootUser: string;
  readonly settings: PlannedSettings;
  /** The arguments of the pools, as they were given. */
  readonly poolArguments: readonly string[];
  /** Called after each bucket whose objects were sampled. */
  readonly onProgress?: (done: number, total: number) => void;
}

export interface Advice {
  readonly notes: readonly string[];
  /** Reasons against taking it over as it is. Empty if there are none. */
  readonly obstacles: readonly string[];
}

/** The newest MinIO release whose drives have been tested. */
const TRIED_MS = Date.parse("2025-10-16T00:00:00Z");

export async function adviseTakeover(takeover: Takeover): Promise<Advice> {
  const notes: string[] = [];
  const obstacles: string[] = [];
  const { files, sets, seal, rootUser, poolArguments, settings } = takeover;

  obstacles.push(...(await tierObstacles(takeover)));
  notes.push(...settings.notes);
  notes.push(...siteWarnings(documentOf(takeover, MINIO_STATE_PATH)));

  const reports = sets.flatMap((drives) => documentOf({ ...takeover, sets: [drives] }, POOL_META_PATH) ?? []);
  notes.push(...advisePools(reports), ...adviseRebalance(documentOf(takeover, REBALANCE_PATH)));
  const missing = omittedPools(poolsOf(takeover), poolArguments);
  if (missing.length > 0) {
    obstacles.push(
      `this deployment also has objects in ${missing.join(" and ")}: name every pool, as MinIO's arguments do`,
    );
  }

  if (obstacles.length === 0 && !settings.isUndecodable) {
    const names = (folder: string): string[] => [
      ...new Set(sets.flat().flatMap((drive) => files.names(`${drive}/.minio.sys/${folder}`))),
    ];
    const document = (path: string): Uint8Array | null => documentOf(takeover, path);
    const hasSherdRun = names("").includes("sherd");
    const identities = await adviseIdentities({ names, document, seal, rootUser, hasSherdRun });
    notes.push(...identities.notes);
    if (identities.obstacle !== null) obstacles.push(identities.obstacle);
  }

  notes.push(...(await adviseWayBack(takeover.kms, documentOf(takeover, MEMBERSHIP_PATH) !== null)));

  const buckets = bucketsOf(takeover);
  notes.push(`${buckets.length} bucket${buckets.length === 1 ? "" : "s"}`);
  for (const bucket of buckets) notes.push(...(await adviseBucket(takeover, bucket)));

  const sample = sampleOf(takeover, buckets, takeover.onProgress ?? (() => undefined));
  await adviseObjects(takeover, sample, { notes, obstacles });
  return { notes, obstacles: [...obstacles, ...settings.refusals] };
}

/** Returns the warnings on MinIO's site replication. `state` is the document at MINIO_STATE_PATH. */
export function siteWarnings(state: Uint8Array | null): string[] {
  const peers = minioPeersIn(state).map(({ name }) => name);
  if (peers.length === 0) return [];

  return [
    `site replication with ${peers.join(", ")}: take over each site, then join them again with mc admin replicate add`,
    "until then, objects of existing buckets replicate; users, groups, policies, access keys, new buckets and bucket " +
      "settings do not, so a user who is removed here can still sign in at the other sites",
    `MinIO's access key ${MINIO_SITE_KEY} stays valid until all sites have joined again`,
  ];
}

async function adviseObjects(
  { kms, codec }: Takeover,
  { encrypted, moved, nested, unreadable, releaseMs }: Sample,
  { notes, obstacles }: { readonly notes: string[]; readonly obstacles: string[] },
): Promise<void> {
  if (encrypted.size === 0) {
    notes.push(`no object encrypted by a KMS was found; a KMS is ${kms === null ? "not " : ""}configured`);
  }

  for (const [keyId, { place, metaSys }] of encrypted) {
    const example = `such as ${place.bucket}/${place.key}`;
    if (kms === null) {
      const more = "but none is configured: set the MINIO_KMS_… variables that MinIO had";
      if (obstacles.length === 0) obstacles.push(`objects are encrypted by a KMS (${example}), ${more}`);
      continue;
    }

    try {
      (await openObjectKey({ kms, codec }, place, metaSys, null)).fill(0);
      notes.push(`objects are encrypted with the master key ${keyId}, which is available`);
    } catch (error) {
      if (!(error instanceof ObjectError)) throw error;
      obstacles.push(`objects are encrypted with the master key ${keyId} (${example}): ${error.message}`);
    }
  }

  if (nested !== null) notes.push(nestedWarning(nested));
  if (moved !== null) notes.push(`objects were moved to a tier (such as ${moved}): check it with sherd tier verify`);
  if (unreadable !== null) {
    obstacles.push(`some objects are in a form that this release cannot read, or are damaged (such as ${unreadable})`);
  }
  if (releaseMs !== null) {
    const date = new Date(releaseMs).toISOString().slice(0, 10);
    const untried = releaseMs > TRIED_MS ? ": newer than any tested release, so compare an inventory" : "";
    notes.push(`written by MinIO, last by a release of ${date}${untried}`);
  }
}

/** Returns the warning on objects that MinIO does not list. `example` is "bucket/key". */
export function nestedWarning(example: string): string {
  return `listings will also show objects below another object (such as ${example})`;
}

/** The pools that the deployment had when MinIO ran last. Empty if that is not known. */
function poolsOf(takeover: Takeover): readonly PoolStatus[] {
  const stored = documentOf(takeover, POOL_META_PATH);
  return stored === null ? [] : decodePoolMeta(stored);
}

function documentOf(
  { codec, files, sets }: Pick<Takeover, "codec" | "files" | "sets">,
  path: string,
): Uint8Array | null {
  for (const drives of sets) {
    const folders = drives.map((drive) => `${drive}/.minio.sys/${path}`);
    const document = peekDocument(codec, files, folders);
    if (document !== null) return document;
  }
  return null;
}

/**
 * Lists the buckets on the drives. A directory is a bucket if at least half of a set's available drives have it, with
 * or without settings.
 */
function bucketsOf({ files, sets }: Takeover): string[] {
  const found = sets.flatMap((drives) => {
    const listed = drives.map((drive) => files.names(drive)).filter((names) => names.includes(".minio.sys"));
    const names = new Set(listed.flat().filter(isBucketName));
    return [...names].filter((name) => listed.filter((others) => others.includes(name)).length * 2 >= listed.length);
  });
  return [...new Set(found)].sort();
}

async function adviseBucket(takeover: Takeover, bucket: string): Promise<string[]> {
  const names = takeover.sets.flat().flatMap((drive) => takeover.files.names(`${drive}/.minio.sys/buckets/${bucket}`));
  const document = documentOf(takeover, `buckets/${bucket}/.metadata.bin`);
  const metadata = document === null ? null : decodeBucketMetadata(document);
  const notes: string[] = [];

  const unused = ignoredBucketSettings(metadata, names);
  if (unused.length > 0) notes.push(`bucket ${bucket}: ${unused.join(", ")} stored but not applied by sherd`);
  if (metadata === null) return notes;

  return [
    ...notes,
    ...(await bucketWarnings(takeover, bucket, metadata)),
    ...adviseGoingBack(takeover, bucket, metadata),
  ];
}

/** Describes how a bucket's policy and replication behave differently than on MinIO. */
export async function bucketWarnings(keys: Opening, bucket: string, metadata: BucketMetadataFile): Promise<string[]> {
  const notes: string[] = [];
  const policy = Buffer.from(metadata.documents.policy).toString();
  notes.push(...proxyNotes(`bucket ${bucket}: its policy`, bucketPolicyIn(policy)));
  notes.push(...bucketPolicyGivesLess(policy).map((text) => `bucket ${bucket}: its policy ${text}`));

  if (bucketPolicyGivesMore(policy)) {
    notes.push(
      `bucket ${bucket}: its policy may allow more than on MinIO, because it names users, or has conditions that are ` +
        "evaluated as on AWS. Check it before the start",
    );
  }

  if (await hasSynchronousTarget(keys, bucket, metadata)) {
    notes.push(
      `bucket ${bucket}: its replication with --sync continues asynchronously, so a write is acknowledged before the ` +
        "target has it",
    );
  }
  return notes;
}

async function hasSynchronousTarget(
  keys: Opening,
  bucket: string,
  { documents }: BucketMetadataFile,
): Promise<boolean> {
  try {
    const targets = storedTargetsIn(await openTargets(keys, bucket, documents));
    return targets.some((target) => target["replicationSync"] === true);
  } catch (error) {
    if (error instanceof ObjectError) return false; // a missing master key is reported elsewhere
    throw error;
  }
}

/** Names the access settings of a bucket that MinIO would not apply. */
function adviseGoingBack(takeover: Takeover, bucket: string, metadata: BucketMetadataFile): string[] {
  const bytes = documentOf(takeover, ownDocumentsPath(bucket));
  if (bytes === null) return [];

  const own = ownDocumentsIn(bytes, metadata, metadata.created);
  const before = `before going back to MinIO, check bucket ${bucket}`;
  if (own.has("ownPolicy")) return [`${before}: MinIO cannot read its policy, and will serve it without one`];

  const isRestricted = accessSettings({ ...metadata, own }, "").block?.RestrictPublicBuckets === true;
  const hasPolicy = metadata.documents.policy.length > 0;
  return isRestricted && hasPolicy ? [`${before}: MinIO will apply its policy without the public access block`] : [];
}
