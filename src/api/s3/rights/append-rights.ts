/** An append needs the permissions to download the object, and to upload it again with the same settings. */
import { ACL_KEY, CANNED, cannedAcl, decodeAcl, isGroup } from "#domain/bucket/acl.ts";
import { withoutArn } from "#domain/bucket/encryption.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import type { WantedAccess } from "../auth/access.ts";
import type { Call } from "../call/call.ts";
import { encryptionHeaders } from "../call/encryption-headers.ts";
import type { Rights } from "../call/operation.ts";
import { GRANT_HEADERS } from "./acl-document.ts";
import { onObject } from "./authorize.ts";
import { byAction } from "./operation-rights.ts";

type Headers = Record<string, string>;

const KMS_KEY = "x-amz-server-side-encryption-aws-kms-key-id";

/** The response has digests of the old and new bytes together, from which short content can be guessed. */
export const toAppend: Rights = async (call, operation) => [
  ...(await byAction(call, operation)),
  onObject("s3:GetObject", call.bucket, call.key, ""),
];

/** Checks that the caller may set everything that the new version keeps of `current`. Throws AccessDenied otherwise. */
export async function requireKept(call: Call, current: VersionInfo): Promise<void> {
  if (call.access.mayEverything) return;

  const { bucket, key } = call;
  const acl = aclHeaders(current, (await call.access.ownerOf(bucket)) ?? "");
  const headers = { ...sentHeaders(call), ...keptHeaders(call, current), ...acl };

  const wanted: WantedAccess[] = [onObject("s3:PutObject", bucket, key, "")];
  if (current.tagging !== "") wanted.push(onObject("s3:PutObjectTagging", bucket, key, ""));
  if (acl !== null) wanted.push({ anyOf: ["s3:PutObjectAcl"], bucket, key, isForOwner: true });
  await call.require(() => call.access.require(...wanted.map((one) => ({ ...one, headers }))));
}

/** Returns the request's headers, including those that a presigned URL has in its query. */
function sentHeaders(call: Call): Record<string, string | undefined> {
  const names = [...call.request.headers.keys(), ...call.query.keys()].map((name) => name.toLowerCase());
  return Object.fromEntries(names.map((name) => [name, call.parameter(name)]));
}

function keptHeaders(call: Call, { encryption, tagging, storageClass }: VersionInfo): Headers {
  const headers: Headers = { ...encryptionHeaders(encryption), "x-amz-tagging": tagging };
  if (storageClass === "REDUCED_REDUNDANCY") headers["x-amz-storage-class"] = storageClass;

  // A policy may name the KMS key with or without its ARN, so the client's spelling of the same key is kept.
  const sentKey = call.parameter(KMS_KEY);
  if (sentKey !== undefined && withoutArn(sentKey) === withoutArn(headers[KMS_KEY] ?? "")) headers[KMS_KEY] = sentKey;
  return headers;
}

/** Returns the headers that would set the version's ACL, or null if the ACL grants access only to the owners. */
function aclHeaders({ internal }: VersionInfo, bucketOwner: string): Headers | null {
  const acl = decodeAcl(internal.get(ACL_KEY), bucketOwner);
  if (acl.grants.every(({ grantee }) => grantee === acl.owner || grantee === bucketOwner)) return null;

  const canned = CANNED.find((name) => Bun.deepEquals(cannedAcl(name, acl.owner, bucketOwner), acl));
  if (canned !== undefined) return { "x-amz-acl": canned };

  const headers: Headers = {};
  for (const [header, permission] of GRANT_HEADERS) {
    const grants = acl.grants.filter((grant) => grant.permission === permission);
    const grantees = grants.map(({ grantee }) => `${isGroup(grantee) ? "uri" : "id"}=${grantee}`);
    if (grantees.length > 0) headers[header] = grantees.join(",");
  }
  return headers;
}
