/** Admin API: the documents of buckets as a zip archive, `<bucket>/<file>`. Source: docs/reference/admin.md §3.4. */
import { accessSettings } from "#domain/bucket/access-settings.ts";
import type { ListedBucket } from "#domain/bucket/catalog.ts";
import type { BucketDocument, BucketMetadataFile } from "#domain/bucket/metadata-format.ts";
import { taggingOf } from "#domain/bucket/tagging.ts";
import { ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import { openTargets } from "#domain/object/coding/sealed-targets.ts";
import { bucketNamed } from "./bucket-operations.ts";
import type { AdminCall, AdminReply } from "./call.ts";
import { withoutSecrets } from "./remote-targets.ts";
import { zipped } from "./zip-archive.ts";

/** Files with a sentence for the operator. An import reports it as the bucket's error. */
export const UNREADABLE_FILE = "UNREADABLE";
export const LEFT_OUT_FILE = "LEFT-OUT";
/** An import makes the buckets that have a file. This one stands for a bucket that has no other. */
const PLAIN_FILE = "NO-SETTINGS";

const FILES: readonly (readonly [file: string, document: BucketDocument])[] = [
  ["policy.json", "policy"],
  ["notification.xml", "notification"],
  ["lifecycle.xml", "lifecycle"],
  ["bucket-encryption.xml", "encryption"],
  ["quota.json", "quota"],
  ["object-lock.xml", "objectLock"],
  ["versioning.xml", "versioning"],
  ["replication.xml", "replication"],
];

/** Exports the documents. Unlike in MinIO, the archive lacks the secret keys of remote targets. */
export async function exportBucketMetadata(call: AdminCall): Promise<AdminReply> {
  const buckets = call.optional("bucket") === "" ? call.node.objects.buckets.list() : [await namedBucket(call)];
  const files = new Map<string, Uint8Array>();
  for await (const { name, settings } of buckets) {
    if (settings === null) {
      files.set(
        `${name}/${UNREADABLE_FILE}`,
        new TextEncoder().encode("The settings of this bucket could not be read.\n"),
      );
      continue;
    }

    const { metadata } = settings;
    const { documents, own } = metadata;
    const filesBefore = files.size;
    const add = (file: string, content: Uint8Array | undefined): void => {
      if (content !== undefined && content.length > 0) files.set(`${name}/${file}`, content);
    };

    for (const [file, document] of FILES) add(file, documents[document]);
    add("bucket-targets.json", withoutSecrets(await openTargets(call.node.objects.transforms, name, documents)));
    add("cors.xml", own.get("cors"));
    add("website.xml", own.get("website"));
    add(LEFT_OUT_FILE, leftOutOf(metadata));
    if (documents.policy.length === 0) add("policy.json", own.get("ownPolicy"));
    add("tagging.xml", taggingOf(metadata));
    if (files.size === filesBefore) add(PLAIN_FILE, Buffer.from("This bucket has the default settings.\n"));
  }

  return { status: 200, headers: [["Content-Type", "application/zip"]], body: zipped(files) };
}

/** Names the access settings that differ from a new bucket's. They refer to accounts of this deployment. */
function leftOutOf(metadata: BucketMetadataFile): Uint8Array | undefined {
  const { block, ownership, isOwnershipRemoved } = accessSettings(metadata, ROOT_ACCOUNT_ID);
  const hasAcls = isOwnershipRemoved || (ownership !== null && ownership !== "BucketOwnerEnforced");

  const names = [
    ...(block === null ? [] : ["its public access block"]),
    ...(hasAcls ? ["its ownership controls and ACL"] : []),
  ];
  return names.length === 0 ? undefined : Buffer.from(`The export lacks ${names.join(", and ")}. Set them again.\n`);
}

async function namedBucket(call: AdminCall): Promise<Pick<ListedBucket, "name" | "settings">> {
  const settings = await bucketNamed(call);
  return { name: settings.name, settings };
}
