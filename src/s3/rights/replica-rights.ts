/**
 * The permissions that a replicated write needs: those of the same write by a client, and `s3:ReplicateObject` or
 * `s3:ReplicateDelete`. Source: docs/s3.md §4.18.
 */
import type { Sender } from "../../object/context/types.ts";
import { denied } from "../auth/access.ts";
import type { Call } from "../call/call.ts";
import type { Rights } from "../call/operation.ts";
import { SETTING_TIMES, SOURCE_MARKER } from "../call/replica.ts";
import { onObject } from "./authorize.ts";

const MUST_BE_SIGNED = /^x-(?:minio-source-|minio-replication-|sherd-)/;

/** Permissions for every row of the table of replicated operations. */
export const toReplicate: Rights = (call) => {
  const { bucket, key, request } = call;
  const has = (...names: string[]): boolean => names.some((name) => request.headers.has(name));
  const wanted = (request.method === "DELETE" ? ["s3:ReplicateDelete"] : ["s3:ReplicateObject", "s3:PutObject"]).map(
    (action) => onObject(action, bucket, key),
  );
  if (request.method === "DELETE") {
    const isMarker = request.headers.get(SOURCE_MARKER) === "true";
    wanted.push(onObject("s3:DeleteObject", bucket, key, isMarker ? undefined : call.query.get("versionId")));
  }
  if (has("x-amz-tagging", "x-amz-copy-source", SETTING_TIMES.tags))
    wanted.push({ anyOf: ["s3:ReplicateTags", "s3:PutObjectTagging"], bucket, key });
  if (has("x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date", SETTING_TIMES.retention))
    wanted.push(onObject("s3:PutObjectRetention", bucket, key));
  if (has("x-amz-object-lock-legal-hold", SETTING_TIMES.legalHold))
    wanted.push(onObject("s3:PutObjectLegalHold", bucket, key));
  return wanted;
};

/**
 * Throws AccessDenied unless the signature covers the headers of replication. Otherwise the holder of a presigned URL
 * could add them, and use the signer's right to replicate: to backdate a version, or to pass a GOVERNANCE retention.
 */
export function demandSignedReplication({ identity, request }: Call): void {
  if (identity.isPresigned || identity.signatureVersion !== "AWS4-HMAC-SHA256") throw denied();
  const signed = /SignedHeaders=([^,\s]*)/.exec(request.headers.get("authorization") ?? "")?.[1]?.split(";") ?? [];
  for (const name of request.headers.keys()) if (MUST_BE_SIGNED.test(name) && !signed.includes(name)) throw denied();
}

/**
 * Describes the sender of a replicated write. `s3:*` includes the rights to replicate, so without `demandNotDenied`
 * the headers of replication would get any such user past a Deny that protects versions or their retention.
 */
export async function senderOf({ access, request, bucket, key, query }: Call): Promise<Sender> {
  const action = request.method === "DELETE" ? "s3:ReplicateDelete" : "s3:ReplicateObject";
  const wanted = onObject(action, bucket, key, query.get("versionId"));
  const deniedActions = new Set<string>();
  for (const implies of ["s3:BypassGovernanceRetention", "s3:DeleteObjectVersion"])
    if (!(await access.may({ ...wanted, implies }))) deniedActions.add(implies);
  return {
    kind: access.isSitePeer ? "site" : request.headers.has("x-sherd-import") ? "import" : "rule",
    demandNotDenied(implied) {
      if (deniedActions.has(implied)) throw denied();
    },
  };
}
