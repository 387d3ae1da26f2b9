/**
 * Handlers for the writes that sherd or MinIO replicates to this server. They are S3's requests with `?versionId` and
 * the headers of call/replica.ts. Source: docs/reference/s3.md §4.18.
 */

import { CHECKSUM_ALGORITHMS, checksumAlgorithmOf } from "#base/codec/checksum.ts";
import { bucketOf, type ObjectContext } from "#domain/object/context/context.ts";
import { ZERO_ID } from "#domain/object/context/null-versions.ts";
import { opaqueEtag } from "#domain/object/context/object-key.ts";
import { hasWriteConditions } from "#domain/object/context/precondition.ts";
import type { ChecksumName, ChecksumType } from "#domain/object/context/types.ts";
import { createReplicaUpload, type NewReplica, putReplica } from "#domain/object/replica/put-replica.ts";
import {
  mergeSettings,
  type ReplicaVersionTarget,
  receiveMarker,
  receivePurge,
  type SentSettings,
} from "#domain/object/replica/replica-changes.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { encryptionFrom, encryptionHeaders } from "../call/encryption-headers.ts";
import {
  checksumNameFrom,
  checksumTypeFrom,
  conditionsFrom,
  copySourceOf,
  isoDate,
  metadataFrom,
  quoted,
  refuseUnsupported,
  storageClassFrom,
  taggingFrom,
  versionIdFrom,
} from "../call/headers.ts";
import { retentionFrom } from "../call/lock-headers.ts";
import type { Operation } from "../call/operation.ts";
import {
  pastTimeFrom,
  REPLICATION_CHECK,
  SETTING_TIMES,
  SOURCE_MARKER,
  SOURCE_MTIME,
  sealedChecksumFrom,
  sealFrom,
  sourceEtagFrom,
  tagsTimeFrom,
} from "../call/replica.ts";
import { requestBody } from "../call/request-body.ts";
import { hasAcl } from "../rights/operation-rights.ts";
import { requireSignedReplication, senderOf } from "../rights/replica-rights.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import { xmlDocument } from "../wire/xml.ts";
import { completeWith, uploadCreated, uploadPartWith } from "./multipart-operations.ts";

/**
 * Wraps a handler with what all replicated writes share. A permission check ends here, after the permissions were
 * checked and before anything is written. Senders treat its error as success.
 */
export function replicated(handler: (call: Call) => Promise<S3Reply>): Operation["run"] {
  return async (call) => {
    requireSignedReplication(call);
    refuseUnsupported(call);
    if (hasAcl(call)) throw unobeyed("an access control list");

    call.sender = await senderOf(call);
    if (!call.request.headers.has(REPLICATION_CHECK)) return await handler(call);

    await bucketOf(call.objects, call.bucket);
    throw new WireError("ReplicationPermissionCheck", "The caller may replicate to this bucket. Nothing was written.");
  };
}

export async function replicateObject(call: Call): Promise<S3Reply> {
  const replica = newReplica(call, false);
  const { etag, encryption } = await putReplica(call.objects, {
    ...replica,
    modTimeNs: sourceTime(call),
    etag: sourceEtagFrom(call),
    body: requestBody(call),
    conditions: conditionsFrom(call),
  });
  return reply(200, { ETag: quoted(etag), "x-amz-version-id": replica.versionId, ...encryptionHeaders(encryption) });
}

export async function replicateUpload(call: Call): Promise<S3Reply> {
  // Some releases of MinIO send the checksum without naming its algorithm.
  const implied = CHECKSUM_ALGORITHMS.find(({ header }) => call.parameter(header))?.name;
  const checksumAlgorithm = checksumNameFrom(call.parameter("x-amz-checksum-algorithm") ?? implied);
  const request = { ...newReplica(call, true), checksumAlgorithm, checksumType: typeOf(call, checksumAlgorithm) };
  return uploadCreated(call, await createReplicaUpload(call.objects, request));
}

export function replicatePart(call: Call): Promise<S3Reply> {
  return uploadPartWith(call, withoutDefaults(call), "replica");
}

export function completeReplica(call: Call): Promise<S3Reply> {
  const size = call.request.headers.get("x-minio-replication-actual-object-size") ?? "";
  return completeWith(call, withoutDefaults(call), {
    origin: "replica",
    replica: { modTimeNs: sourceTime(call), etag: sourceEtagFrom(call), sealedChecksum: sealedChecksumFrom(call) },
    // It exposes a source that has compressed a version with SSE-C: the replica would decrypt to other bytes.
    ...(/^\d{1,15}$/.test(size) ? { objectSizeBytes: Number(size) } : {}),
  });
}

/**
 * Receives a version's replicated tags, retention and legal hold, which arrive as a copy of the version onto itself.
 */
export async function replicateSettings(call: Call): Promise<S3Reply> {
  refuseConditions(call);
  const target = targetOf(call);
  const source = copySourceOf(call);
  if (source.bucket !== call.bucket || source.key !== call.key || (source.versionId ?? "null") !== target.versionId) {
    throw new WireError("InvalidRequest", "A replicated copy must have the same version as its source and its target.");
  }

  const modTimeNs = sourceTime(call);
  await mergeSettings(call.objects, { ...target, modTimeNs, settings: settingsFrom(call) });

  const document = xmlDocument("CopyObjectResult", [
    ["LastModified", isoDate(modTimeNs)],
    ["ETag", quoted(opaqueEtag(sourceEtagFrom(call)))],
  ]);
  return xmlReply(200, document, { "x-amz-version-id": target.versionId });
}

export async function replicateDelete(call: Call): Promise<S3Reply> {
  refuseConditions(call);
  const target = targetOf(call);
  if (call.request.headers.get(SOURCE_MARKER) === "true") {
    await receiveMarker(call.objects, { ...target, modTimeNs: sourceTime(call) });
    return reply(204, { "x-amz-version-id": target.versionId, "x-amz-delete-marker": "true" });
  }

  // MinIO only sends the time of the delete. No version that it meant can be newer than that.
  const versionNs = pastTimeFrom(call, "x-sherd-version-mtime");
  const modTimeNs = versionNs ?? sourceTime(call);
  const hasExactTime = versionNs !== null && call.sender?.kind !== "import";
  const holdEndNs = pastTimeFrom(call, SETTING_TIMES.legalHold);

  const isMarker = await receivePurge(call.objects, { ...target, modTimeNs, hasExactTime, holdEndNs });
  return reply(204, { "x-amz-version-id": target.versionId, "x-amz-delete-marker": isMarker ? "true" : null });
}

/**
 * Returns the error for a header that a replicated request cannot have. Ignoring a header that policies can see would
 * get a request past their conditions.
 */
function unobeyed(what: string): WireError {
  return new WireError("InvalidRequest", `This replicated request cannot have ${what}.`);
}

function refuseConditions(call: Call): void {
  if (hasWriteConditions(conditionsFrom(call))) throw unobeyed("If-Match or If-None-Match");
}

function targetOf(call: Call): ReplicaVersionTarget {
  // MinIO's batch jobs name no version if their source bucket has no versioning.
  const mayOmit = call.request.method !== "DELETE" && call.request.headers.has("x-minio-source-replication-request");
  const versionId = versionIdFrom(call.query.get("versionId")) ?? (mayOmit ? "null" : undefined);
  if (versionId === undefined || versionId === ZERO_ID) {
    throw invalidArgument("A replicated write must name its version: a UUID, or null.", "versionId");
  }
  return { bucket: call.bucket, key: call.key, by: call, versionId };
}

function sourceTime(call: Call): bigint {
  return pastTimeFrom(call, SOURCE_MTIME) ?? call.objects.clock.nowNs();
}

/** Returns the context without a default checksum, because a replica has only the checksum of its source. */
function withoutDefaults(call: Call): ObjectContext {
  return { ...call.objects, defaultChecksum: null };
}

function newReplica(call: Call, isUpload: boolean): NewReplica {
  const encryption = encryptionFrom(call);
  const seal = sealFrom(call, isUpload);
  if (seal !== null && encryption !== undefined) throw unobeyed("both a sealed key and headers of encryption");

  return {
    ...targetOf(call),
    metadata: metadataFrom(call),
    settings: settingsFrom(call),
    storageClass: storageClassFrom(call) ?? "STANDARD",
    encryption,
    seal,
  };
}

/**
 * Parses the tags, retention and legal hold of a replica, with their times. Empty lock headers mean that the lock was
 * cleared. A retention may have ended since the source took it.
 */
function settingsFrom(call: Call): SentSettings {
  const lock = (name: string): string => call.parameter(`x-amz-object-lock-${name}`) ?? "";

  const mode = lock("mode").toUpperCase();
  if (mode === "" && lock("retain-until-date") !== "") throw unobeyed("a date to retain until without a mode");
  const retention = mode === "" ? null : retentionFrom(mode, lock("retain-until-date"), "InvalidArgument");

  const hold = lock("legal-hold").toUpperCase();
  if (!["", "ON", "OFF"].includes(hold)) {
    throw invalidArgument("The legal hold must be ON or OFF.", "x-amz-object-lock-legal-hold");
  }

  return {
    tags: { values: [taggingFrom(call.parameter("x-amz-tagging"))], timeNs: tagsTimeFrom(call) },
    retention: {
      values: [retention?.mode ?? "", retention?.until ?? ""],
      timeNs: pastTimeFrom(call, SETTING_TIMES.retention),
    },
    legalHold: { values: [hold], timeNs: pastTimeFrom(call, SETTING_TIMES.legalHold) },
  };
}

/**
 * Returns the checksum type of a replica. MinIO may send no type. Only a composite checksum ends with the number of its
 * parts.
 */
function typeOf(call: Call, algorithm: ChecksumName | null): ChecksumType | null {
  if (algorithm === null) return null;
  const named = checksumTypeFrom(call.parameter("x-amz-checksum-type"));
  if (named !== null) return named;

  const { header, multipartTypes } = checksumAlgorithmOf(algorithm);
  const value = call.parameter(header) ?? "";
  return value !== "" && !/-\d+$/.test(value) && multipartTypes.includes("FULL_OBJECT") ? "FULL_OBJECT" : null;
}
