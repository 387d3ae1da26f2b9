/** Finds the permission that a traced request needs. Pure. */

/** Operations, as the trace names them, whose action has another name. The first match counts. */
const ACTIONS: readonly (readonly [RegExp, string])[] = [
  [/^ListBuckets$/, "ListAllMyBuckets"],
  [/^(ListObjects(V\dM?)?|HeadBucket)$/, "ListBucket"],
  [/^ListObjectVersionsM?$/, "ListBucketVersions"],
  [/^ListMultipartUploads$/, "ListBucketMultipartUploads"],
  [/^List(Object)?Parts$/, "ListMultipartUploadParts"],
  [/^(HeadObject|SelectObjectContent)$/, "GetObject"],
  [/^(DeleteMultipleObjects|DeleteObjects)$/, "DeleteObject"],
  [/^((New|Create|Complete)MultipartUpload|(Put|Copy)ObjectPart|UploadPart(Copy)?)$/, "PutObject"],
  [/^((Copy|Post|Append)Object|PostPolicyBucket|PutObjectExtract)$/, "PutObject"],
  [/^PutBucket$/, "CreateBucket"],
  [/^(Get|Put)Bucket(Lifecycle|Encryption|Replication)(Config(uration)?)?$/, "$1$2Configuration"],
  [/^DeleteBucket(Lifecycle|Encryption|Replication)(Config(uration)?)?$/, "Put$1Configuration"],
  [/^DeleteBucketTagging$/, "PutBucketTagging"],
];

/** Returns the action, and "bucket/key". For a listing, the key is its prefix. */
export function questionOf(operation: string, path: string, rawQuery: string): { action: string; path: string } {
  const [pattern = /^.*$/, name = "$&"] = ACTIONS.find(([one]) => one.test(operation)) ?? [];
  const action = `s3:${operation.replace(pattern, name)}`;
  const place = path.replace(/^\/([^/]*)\/$/, "$1").replace(/^\//, "");
  const prefix = action.startsWith("s3:ListBucket") ? new URLSearchParams(rawQuery).get("prefix") : null;
  return { action, path: prefix ? `${place}/${prefix}` : place };
}
