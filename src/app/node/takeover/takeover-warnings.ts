/**
 * Logs the warnings of `sherd plan` at the first start on MinIO's drives, because most operators skip the plan.
 *
 * The plan reads the files of the drives, which works neither in a cluster nor without blocking. This check reads the
 * same documents through the store, one at a time, while the node already serves. The first process of each node runs
 * it until a system document records that the warnings were logged. The node that creates this document logs them. So a
 * start that ends during the check is made up for by the next one, and the nodes of a cluster do not repeat each other.
 */
import { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { decodeBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { IAM_FOLDER, isLeafPath } from "#domain/iam/iam-state.ts";
import { MINIO_STATE_PATH } from "#features/sites/minio-state.ts";
import { clusterHealth } from "#store/erasure/set/health.ts";
import { bucketDocumentPath } from "#store/erasure/store.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { bucketWarnings, nestedWarning, siteWarnings } from "./takeover-advice.ts";
import { adviseIdentities } from "./takeover-identities.ts";

const PATH = "config/sherd-takeover.json";
const LINES_MAX = 1000;
/** Limits on the keys that are searched for nested objects, because a deployment may have billions. */
const SAMPLE = { keys: 5000, keysPerBucket: 500 };

/** @storedFormat */
export const DOCUMENT = documentType({
  name: PATH,
  version: 1,
  schema: z.object({ warnedBy: z.string() }),
  ifDamaged: "empty",
});

/** Logs the warnings unless a node has done so. Throws if the store cannot be read, or if `stop` aborts. */
export async function logTakeoverWarnings(node: BuiltNode, stop: AbortSignal): Promise<void> {
  if ((await DOCUMENT.at(node.pools, PATH).read()) !== null) return;

  const warnings = [
    ...siteWarnings(await node.pools.readDocument(MINIO_STATE_PATH)),
    ...(await warningsOnBuckets(node, stop)),
    ...(await warningsOnIdentities(node, stop).catch((error: unknown) => [notChecked(node, "policies", error)])),
  ];
  stop.throwIfAborted();
  if (!(await claim(node))) return;

  const omitted = warnings.splice(LINES_MAX).length;
  if (omitted > 0) warnings.push(`${omitted} more warnings are not shown: see \`sherd plan\``);
  for (const message of warnings) node.log.warn("differs from MinIO", { message });
}

/** Returns whether this node logs the warnings. If that cannot be recorded, repeating them is better than silence. */
async function claim({ pools, endpoint, options }: BuiltNode): Promise<boolean> {
  if (options.readOnly) return true;

  let isOurs = true;
  try {
    await DOCUMENT.at(pools, PATH).change((current) => {
      isOurs = current === null || current.warnedBy === endpoint; // a retry may find this node's own write
      return current === null ? { warnedBy: endpoint } : "keep";
    });
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
  }
  return isOurs;
}

async function warningsOnBuckets(node: BuiltNode, stop: AbortSignal): Promise<string[]> {
  const { pools, objects } = node;
  const warnings: string[] = [];
  let keysLeft = SAMPLE.keys;

  for (const { name: bucket } of await pools.listBuckets()) {
    stop.throwIfAborted();
    try {
      const bytes = await pools.readDocument(bucketDocumentPath(bucket));
      if (bytes !== null)
        warnings.push(...(await bucketWarnings(objects.transforms, bucket, decodeBucketMetadata(bytes))));

      const keys = keysLeft > 0 ? await firstKeys(node, bucket, stop) : [];
      const nested = nestedKeyIn(keys);
      if (nested !== undefined) warnings.push(nestedWarning(`${bucket}/${nested}`));
      keysLeft = nested === undefined ? keysLeft - keys.length : 0;
    } catch (error) {
      warnings.push(notChecked(node, `bucket ${bucket}`, error));
    }
    await objects.clock.yieldNow();
  }
  return warnings;
}

/**
 * Returns a warning for a read that failed, because one damaged document must not hide the other warnings. Throws the
 * error if the whole store lacks a quorum, so that the check is repeated.
 */
function notChecked({ pools }: BuiltNode, subject: string, error: unknown): string {
  if (!(error instanceof OperatingError) || !clusterHealth(pools.activeSets).writable) throw error;
  return `${subject} could not be checked: ${messageOf(error)}`;
}

async function firstKeys({ pools }: BuiltNode, bucket: string, signal: AbortSignal): Promise<string[]> {
  const all = { bucket, prefix: "", delimiter: "", after: "", inclusive: false, allVersions: false };
  const { entries } = await pools.list({ ...all, limit: SAMPLE.keysPerBucket, signal });
  return entries.map(({ key }) => key);
}

/** Returns a key that lies directly below another of the keys. */
function nestedKeyIn(keys: readonly string[]): string | undefined {
  const known = new Set(keys);
  return keys.find((key) => /[^/]\/[^/]+$/.test(key) && known.has(key.slice(0, key.lastIndexOf("/"))));
}

async function warningsOnIdentities(node: BuiltNode, stop: AbortSignal): Promise<string[]> {
  const { pools, codec, rng, envelope } = node;
  const { rootUser, rootPassword } = node.options;
  const seal = new ConfigSeal({ codec, rng, kms: node.objects.transforms.kms, envelope, rootUser, rootPassword });

  const paths = await pools.listDocuments(IAM_FOLDER, isLeafPath);
  const names = (folder: string): string[] => {
    const below = paths.filter((path) => path.startsWith(`${folder}/`));
    return [...new Set(below.map((path) => path.slice(folder.length + 1).split("/", 1)[0] ?? ""))];
  };
  const document = (path: string): Promise<Uint8Array | null> => {
    stop.throwIfAborted();
    return pools.readDocument(path);
  };

  const { notes, obstacle } = await adviseIdentities({ names, document, seal, rootUser, hasSherdRun: false });
  const warnings = notes.slice(1); // the first note only counts the identities
  // The obstacle's text is left out, because it may quote a damaged document with a secret key.
  return obstacle === null ? warnings : [...warnings, "policies were not checked, because an identity cannot be read"];
}
