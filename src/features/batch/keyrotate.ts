/**
 * The batch job `keyrotate` seals the object keys of SSE-S3 and SSE-KMS versions with new data keys of the KMS. The
 * object key stays, so the content is not rewritten, and the change is one patch of the version's metadata.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  encryptionKind,
  hasSameSeal,
  KMS_KEY_ID,
  resealObjectKey,
  underDefaultKey,
} from "#domain/object/context/object-key.ts";
import { textOf } from "#domain/object/context/replication-meta.ts";
import type { Encryption } from "#domain/object/context/types.ts";
import type { RequestHeaders } from "#domain/object/context/user-rights.ts";
import { modTimeMs } from "#domain/object/context/version-info.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { KeyrotateDefinition } from "./definition.ts";
import { isInTime } from "./selection.ts";
import type { Task, TaskContext, VersionCounter } from "./task.ts";

const SSE = "x-amz-server-side-encryption";
const OBJECT = { isDeleteMarker: false };

/** Returns the task of a keyrotate job. */
export function keyrotateTask(context: TaskContext, definition: KeyrotateDefinition): Task {
  context.owner.requireListing(definition.prefix);

  return async function* (cursor) {
    for await (const { key, versions } of context.owner.keys(definition.prefix, cursor)) {
      // A damaged key may match any filter. Its visit fails, so that the job does not report it as rotated.
      const mayMatch = versions.some(
        ({ isPlaceholder, isDeleteMarker, modTimeMs }) =>
          isPlaceholder === true || (!isDeleteMarker && isInTime(definition.flags.filter, context.record, modTimeMs)),
      );
      yield { key, visit: mayMatch ? (outcome) => rotateKey(context, definition, key, outcome) : null };
    }
  };
}

/** The encryption that the job gives to versions. */
export function encryptionOf({ encryption: { type, key, context } }: KeyrotateDefinition): Encryption {
  return type === "sse-s3" ? { kind: "SSE-S3" } : { kind: "SSE-KMS", keyId: bareKeyId(key) || null, context };
}

/**
 * Returns the encryption that the job gives a version. A version keeps its kind of encryption, because the ETag that
 * clients see depends on the kind.
 */
function newEncryptionOf(version: StoredVersion, definition: KeyrotateDefinition): Encryption {
  const own = underDefaultKey(version.metaSys);
  const wanted = encryptionOf(definition);
  if (own.kind !== "SSE-KMS" || wanted.kind !== "SSE-KMS") return own;

  return { ...wanted, context: wanted.context || own.context };
}

/** The headers by which a client asks for this encryption. */
function headersOf(encryption: Encryption, definition: KeyrotateDefinition): RequestHeaders {
  if (encryption.kind !== "SSE-KMS") return { [SSE]: "AES256" };

  const { key } = definition.encryption;
  const { context } = encryption;
  return { [SSE]: "aws:kms", [`${SSE}-aws-kms-key-id`]: key || undefined, [`${SSE}-context`]: context || undefined };
}

function bareKeyId(id: string): string {
  return id.replace(/^arn:aws:kms:/, "");
}

function isSelected({ record }: TaskContext, { encryption, flags }: KeyrotateDefinition, version: StoredVersion) {
  const { filter } = flags;
  const keyId = bareKeyId(filter.kmskey || filter.kmskeyid);

  // A job that selects a master key must leave no version under that key, whatever the job's type.
  const includesKms = encryption.type === "sse-kms" || keyId !== "";
  const kind = encryptionKind(version.metaSys);
  const isRotatable = kind === "SSE-S3" || (kind === "SSE-KMS" && includesKms);
  if (version.isPurged || !isRotatable) return false;

  if (keyId !== "" && keyId !== bareKeyId(textOf(version.metaSys, KMS_KEY_ID))) return false;
  return isInTime(filter, record, modTimeMs(version));
}

async function rotateKey(context: TaskContext, definition: KeyrotateDefinition, key: string, outcome: VersionCounter) {
  const { objects, owner, record } = context;
  const place = { bucket: record.bucket, key };

  for (const version of await owner.versionsOf(key)) {
    if (!isSelected(context, definition, version)) continue;
    if (!owner.hasLabels(definition.flags.filter, "some", key, version)) continue;

    const { versionId, modTimeNs } = version;
    await outcome.attempt(versionId, OBJECT, async () => {
      const encryption = newEncryptionOf(version, definition);
      const metaSys = await resealObjectKey(objects.transforms, place, version.metaSys, encryption);

      // A null version that was overwritten meanwhile has another object key. This patch would destroy it.
      return await owner.copyInPlace({ key, versionId }, headersOf(encryption, definition), (current) => {
        if (current.modTimeNs !== modTimeNs) return null;
        if (hasSameSeal(current.metaSys, version.metaSys)) return metaSys;
        throw new QuorumError("WriteQuorum", "the version's key was changed meanwhile");
      });
    });
  }
}
