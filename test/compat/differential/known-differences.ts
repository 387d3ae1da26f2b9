/**
 * Every known difference between the responses of sherd and MinIO, with its reason (ADR 0055). A pattern is matched
 * against a whole line of the differential test, `case: field: sherd's value | MinIO's value`. `*` stands for any text,
 * and `{a,b}` for one of several. `make reference` copies the rows with `forUsers` into docs/migrate/differences.md.
 *
 * A request that MinIO carries out and sherd refuses needs a better reason than that AWS refuses it.
 */

export interface KnownDifference {
  readonly when: string;
  readonly sherd: string;
  readonly minio: string;
  readonly why: string;
  /** Whether an application that works on MinIO can notice it. */
  readonly forUsers?: true;
  /** Whether the servers hold different things afterwards, although both have answered with success. */
  readonly diverges?: true;
  readonly patterns: readonly string[];
}

const AWS = "as on AWS";
const UPLOAD = "{PutObject,CreateMultipartUpload}";

/** MinIO answers with success, and sherd refuses. */
const REFUSED: readonly KnownDifference[] = [
  {
    when: "a wrong or unverifiable `Content-MD5` in DeleteObjects, `x-amz-mp-object-size`, part checksum in CompleteMultipartUpload, or checksum algorithm",
    sherd: "400",
    minio: "ignores the value",
    why: "the client would assume that the data was verified",
    forUsers: true,
    patterns: [
      "DeleteObjects [wrong Content-MD5]: status: 400 BadDigest | 200",
      "CompleteMultipartUpload [x-amz-mp-object-size: 1]: status: 400 InvalidRequest | 200",
      "CompleteMultipartUpload with CRC32 parts [wrong checksum listed]: status: 400 InvalidPart | 200",
      "{PutObject,UploadPart} [x-amz-checksum-other: abc]: status: 400 InvalidRequest | 200",
    ],
  },
  {
    when: "`If-Match` on a DELETE or on a PUT of a new key, or `x-amz-expected-bucket-owner`",
    sherd: "evaluates the condition",
    minio: "ignores the condition, at least in older releases",
    why: "the client relies on the condition",
    forUsers: true,
    patterns: [
      'DeleteObject [if-match: "other"]: status: 412 PreconditionFailed | 204',
      "PutObject [If-Match on a new key]: status: 404 NoSuchKey | 200",
      `${UPLOAD} [x-amz-expected-bucket-owner: *]: status: 403 AccessDenied | 200`,
    ],
  },
  {
    when: "an invalid legal hold, redirect location, object ownership, quota type, `max-buckets` or `bucket-region`, or a lifecycle rule that aborts uploads by tag",
    sherd: "400",
    minio: "ignores the value",
    why: "sherd cannot guess the intended value",
    forUsers: true,
    patterns: [
      "PutObject with a lock [x-amz-object-lock-legal-hold: MAYBE]: status: 400 InvalidArgument | 200",
      `${UPLOAD} [x-amz-website-redirect-location: there]: status: 400 InvalidRedirectLocation | 200`,
      "{CreateBucket [x-amz-object-ownership: other],SetQuota [other type],ListBuckets with *}: status: 400 InvalidArgument | 200",
      "PutBucketLifecycle [uploads with a tag]: status: 400 InvalidRequest | 200",
    ],
  },
  {
    when: "a lifecycle rule with an unknown element",
    sherd: "400",
    minio: "ignores the element",
    why: "ignoring a mistyped filter could delete too much",
    forUsers: true,
    patterns: ["PutBucketLifecycle [mistyped limit]: status: 400 MalformedXML | 200"],
  },
  {
    when: "a PUT or DELETE that the subresource does not support, such as `DELETE /bucket?versioning`, or a part without an upload ID",
    sherd: "501 or 400",
    minio: "deletes the bucket, or replaces the object",
    why: "the client did not intend to destroy data",
    forUsers: true,
    patterns: [
      "{DeleteBucketNotification,DeleteBucketObjectLock,DeleteBucketVersioning}: status: 501 NotImplemented | 204",
      "PutObject [?unknown]: status: 501 NotImplemented | 200",
      "PutObject [?partNumber=1]: status: 400 InvalidArgument | 200",
    ],
  },
  {
    when: "an unsigned `x-amz-*` header, other than a tracing header such as `x-amz-cf-id`",
    sherd: "403",
    minio: "applies the header",
    why: "an eavesdropper could add headers to a signed request",
    forUsers: true,
    patterns: ["GetBucketLocation [unsigned x-amz header]: status: 403 AccessDenied | 200"],
  },
  {
    when: "an upload with tags, by a caller without `s3:PutObjectTagging`",
    sherd: "403",
    minio: "sets the tags",
    why: "as on AWS: policies and lifecycle rules depend on tags",
    forUsers: true,
    patterns: ["PutObject with tags [* may *]: status: 403 AccessDenied | 200"],
  },
  {
    when: "an anonymous GET with `response-content-type`, `response-content-encoding`, or a disposition other than `attachment`",
    sherd: "400",
    minio: "applies the override",
    why: "a crafted link could run a public object as a web page",
    forUsers: true,
    patterns: ["GetObject with overrides [anybody may *]: status: 400 InvalidRequest | 200"],
  },
  {
    when: "an S3 Select query for a column that is not in the header line",
    sherd: "400 `MissingHeaders`",
    minio: "returns empty values",
    why: "as on AWS: a misspelled name would look like missing data",
    forUsers: true,
    patterns: ["SelectObjectContent [select other *]: status: 400 MissingHeaders | 200"],
  },
  {
    when: "an anonymous DeleteObjects in a bucket that lets nobody delete",
    sherd: "403",
    minio: "200 with an error for each key",
    why: "nothing is deleted either way, and sherd does not parse the documents of strangers",
    patterns: ["DeleteObjects [anybody may *]: status: 403 AccessDenied | 200"],
  },
  {
    when: "aborting a multipart upload that does not exist",
    sherd: "404 `NoSuchUpload`",
    minio: "204",
    why: "as on AWS: the upload may already be complete",
    forUsers: true,
    patterns: ["AbortMultipartUpload [{aborted,another key}]: status: 404 NoSuchUpload | 204"],
  },
  {
    when: "reading the tags of a bucket after an empty set was put, or its policy after one without statements; listing the remote targets of a bucket that has none",
    sherd: "404",
    minio: "200 and nothing, in some states and releases",
    why: "MinIO answers 404 for the same state elsewhere, so that clients expect both",
    patterns: [
      "GetBucketTagging after PutBucketTagging [no {TagSet,tags}]: status: 404 NoSuchTagSet | 200",
      "GetBucketPolicy after PutBucketPolicy [no statements]: status: 404 NoSuchBucketPolicy | 200",
      "ListRemoteTargets: status: 404 XMinioAdminRemoteTargetNotFoundError | 200",
    ],
  },
];

/** sherd answers with success, and MinIO refuses. */
const ACCEPTED: readonly KnownDifference[] = [
  {
    when: "a key with `//`, `..` or more than 255 bytes between slashes, or a tag with non-ASCII characters",
    sherd: "accepts the request",
    minio: "400",
    why: AWS,
    forUsers: true,
    patterns: [
      "PutObject [key with {//,..,a long segment}]: status: 200 | 400 XMinioInvalid*",
      "Put{Object,Bucket}Tagging [not ASCII]: status: 200 | 400 *",
    ],
  },
  {
    when: "CORS rules, websites, ownership controls, public access block and access control lists",
    sherd: "has them",
    minio: "501, or an answer without effect",
    why: AWS,
    patterns: [
      "{PutBucketCors*,DeleteBucketCors,GET ?ownershipControls,GET ?publicAccessBlock,PutObjectAcl [*public-read]}: status: * | 501 NotImplemented",
      "PutBucketWebsite: status: 200 | 400 MalformedXML",
      "DeleteBucketWebsite: status: 204 | 200",
      "*: header x-amz-website-redirect-location: * | -",
      "{GET ?acl,GetObjectAcl}: {xml AccessControlPolicy/,header content-type}*",
    ],
  },
  {
    when: "valid requests that MinIO refuses, or did in older releases",
    sherd: "serves them",
    minio: "4xx or 5xx",
    why: AWS,
    patterns: [
      "{DeleteObjects,PutBucketLifecycle} [no digest]: status: 200 | {400,500} *",
      "PutBucketLifecycle [{incomplete uploads,days and no delete markers}]: status: 200 | 400 *",
      "PutBucketPolicy [{no version,version of 2008}]: status: 204 | 400 MalformedPolicy",
      "AddPolicy [resource *]: status: 200 | 400 *",
      "ListObjects [?marker=a&prefix=dir]: status: 200 | 501 NotImplemented",
      "CompleteMultipartUpload [repeated]: status: 200 | 404 NoSuchUpload",
      "CompleteMultipartUpload {for a full CRC32,with CRC32 parts} [{checksum of the object,no checksum listed}]: status: 200 | 400 *",
    ],
  },
  {
    when: "an empty continuation token; a word other than `true` or `false` for a new bucket's object lock",
    sherd: "counts as none",
    minio: "400",
    why: "clients send the first, and the second does no harm",
    patterns: [
      "ListObjectsV2 [?continuation-token=]: status: 200 | 400 InvalidArgument",
      "CreateBucket [x-amz-bucket-object-lock-enabled: maybe]: status: 200 | 400 InvalidRequest",
    ],
  },
  {
    when: "a reversed range, an `If-Range` that does not match, or an `If-Modified-Since` in the future",
    sherd: "ignores the header, and sends the object",
    minio: "416, 206 and 304, respectively",
    why: "RFC 9110",
    forUsers: true,
    patterns: [
      "{Get,Head}Object [range: bytes=5-2]: status: 200 | 416 InvalidRange",
      "{Get,Head}Object [*if-range*]: status: 200 | 206",
      "{Get,Head,Copy}Object [*if-modified-since: Fri, 01 Jan 2100*]: status: 200 | {304,412 PreconditionFailed}",
    ],
  },
];

/** Both refuse, with different errors. */
const OTHER_ERRORS: readonly KnownDifference[] = [
  {
    when: "deleting a locked version, or shortening the retention period",
    sherd: "403 `AccessDenied`",
    minio: "400 `InvalidRequest`",
    why: AWS,
    forUsers: true,
    patterns: [
      "{DeleteObject under,PutObjectRetention that shortens} *: status: 403 AccessDenied | 400 InvalidRequest",
    ],
  },
  {
    when: "a GET or HEAD of a missing key",
    sherd: "404 for callers with `s3:ListBucket`, 403 for others",
    minio: "404 for callers with `s3:GetObject`",
    why: AWS,
    forUsers: true,
    patterns: [
      "GetObject of a missing key [*]: status: {403 AccessDenied | 404 NoSuchKey,404 NoSuchKey | 403 AccessDenied}",
    ],
  },
  {
    when: "an upload whose checksum does not match",
    sherd: "`BadDigest`",
    minio: "`XAmzContentChecksumMismatch`",
    why: AWS,
    forUsers: true,
    patterns: ["*: status: 400 BadDigest | 400 XAmzContentChecksumMismatch"],
  },
  {
    when: "reading or setting tags when the latest version is a delete marker",
    sherd: "405 `MethodNotAllowed`",
    minio: "404 `NoSuchKey`",
    why: AWS,
    forUsers: true,
    patterns: ["{Get,Put}ObjectTagging [deleted]: status: 405 MethodNotAllowed | 404 NoSuchKey"],
  },
  {
    when: "a setting of a bucket that does not exist",
    sherd: "`NoSuchBucket`",
    minio: "that the setting does not exist",
    why: AWS,
    patterns: ["GetBucket* [missing bucket]: status: 404 NoSuchBucket | 404 *"],
  },
  {
    when: "a malformed argument or request body",
    sherd: "400 with AWS's error code",
    minio: "400 with another code, or sometimes 404, 416, 500 or 501",
    why: AWS,
    forUsers: true,
    patterns: [
      "{UploadPart number *,CompleteMultipartUpload [part 0]}: status: 400 InvalidArgument | 400 InvalidPart",
      "{Get,Head}Object [?partNumber={0,x}]: status: 400 InvalidArgument | {400,500} *",
      "PutObject with a lock [*]: status: 400 InvalidArgument | 400 InvalidRequest",
      "PutObjectRetention [past]: status: 400 InvalidArgument | 400 MalformedXML",
      `${UPLOAD} [x-amz-tagging: *]: status: 400 InvalidArgument | 400 *`,
      "Put{Bucket,Object}Tagging [*]: status: 400 * | {400 MalformedXML,500 InternalError}",
      "PutBucket{Lifecycle,ObjectLock,Versioning} [*]: status: 400 * | 400 *",
      "CopyObject [invalid version]: status: 400 InvalidArgument | 404 NoSuchVersion",
      "ListObjectVersions [?version-id-marker=null]: status: 400 InvalidArgument | 501 NotImplemented",
      "{*checksum*,UploadPart for CRC32,GetObjectAttributes [*]}: status: 400 InvalidRequest | 400 *",
      "UploadPartCopy [x-amz-copy-source-range: *]: status: 400 InvalidRequest | 416 InvalidRange",
      "GetBucketLocation [{cut signature,another service,unknown scheme,invalid payload hash}]: status: 400 * | 400 *",
      "PostObject [{prefix of the bucket,unknown operator}]: status: 400 InvalidPolicyDocument | 403 *",
      "SelectObjectContent [select from]: status: 400 Parse* | 400 ParseSelectFailure",
      "*: status: 400 InvalidURI | 400*",
      "*: status: 400 InvalidBucketName | {400,400 BadRequest}",
      "PutObject [key not UTF-8]: status: 400 XMinioInvalidObjectName | 403 SignatureDoesNotMatch",
    ],
  },
  {
    when: "a method without an operation; a retention or a KMS key that does not exist",
    sherd: "405; 404; 400",
    minio: "400; 400; 404",
    why: AWS,
    patterns: [
      "{PATCH of a bucket,POST of an object}: status: 405 MethodNotAllowed | 400 BadRequest",
      "GetObjectRetention*: status: 404 NoSuchObjectLockConfiguration | 400 NoSuchObjectLockConfiguration",
      "PutBucketEncryption [unknown key]: status: 400 KMS.NotFoundException | 404 kms:KeyNotFound",
    ],
  },
  {
    when: "an admin request without a name, with an invalid name or document, or for an unknown operation",
    sherd: "4xx",
    minio: "4xx with another code, or 500",
    why: "`mc` checks these itself, and shows the message without comparing the code",
    patterns: [
      "* without a name: status: {400,404} * | {400,404} *",
      "{AddUser with a name *,AddAccessKey [expired],AddPolicy [no version],AddPolicy [empty]}: status: 4* | 4*",
      "{UpdateGroup [not JSON],SetQuota [not JSON],Policy * [no policies]}: status: 400 * | {400,500} *",
      "An unknown admin operation: status: 404 NoSuchAdminOperation | 426 XMinioAdminVersionMismatch",
    ],
  },
  {
    when: "the words and the further elements of an error",
    sherd: "AWS's; `Resource` stays encoded",
    minio: "its own",
    why: "programs compare the code, and AWS's messages",
    patterns: [
      '*: {xml Error/,xml ErrorResponse/Error/,xml DeleteResult/Error/,json .}Message: "* | "*',
      '*: xml Error/{Resource,Key,BucketName,ArgumentName,RangeRequested}: "* | "*',
      "*: xml Error/*: * | -",
      "*: {json .BucketName,json .HostId,json .RequestId,json .Resource}: - | *",
      '*: header x-minio-error-{code,desc}: "*',
      "HeadObject [*]: status: {412 PreconditionFailed | 412,416 InvalidPartNumber | 416}",
      "HeadObject [range: *]: header content-type: - | *",
      "{Get,Head,Copy}Object [*{range,if-,If-}*]: header {etag,last-modified}: - | *",
      "{UploadPartCopy [*if-match*],PutObject [If-*]}: header {etag,last-modified}: - | *",
      "* [its delete marker]: header {last-modified,x-amz-delete-marker}: * | -",
    ],
  },
];

/** Both answer with success. */
const OTHER_FIELDS: readonly KnownDifference[] = [
  {
    when: "deleting a missing or already deleted key in a versioned bucket",
    sherd: "adds a delete marker",
    minio: "adds no delete marker",
    why: AWS,
    forUsers: true,
    diverges: true,
    patterns: [
      "DeleteObject [{missing key,deleted}]: header x-amz-{delete-marker,version-id}: *",
      "DeleteObjects [missing key]: xml DeleteResult/Deleted/DeleteMarker*: * | -",
    ],
  },
  {
    when: "reading an object's checksum",
    sherd: "returns the checksum and its type; new objects get CRC64NVME by default",
    minio: "returns only a checksum that the client sent",
    why: AWS,
    forUsers: true,
    patterns: [
      "*: header x-amz-checksum-{crc64nvme,type}: * | -",
      "*: xml */Checksum{CRC64NVME,Type,Algorithm}: * | -",
      "*CopyObject*: {header x-amz-checksum-crc32,xml CopyObjectResult/ChecksumCRC32}: * | -",
      "{Get,Head}Object* after CopyObject*: header x-amz-checksum-*: * | -",
      "CompleteMultipartUpload*: header x-amz-checksum-*: - | *",
    ],
  },
  {
    when: "a cross-origin request to a bucket without CORS rules",
    sherd: "allows the origin `*`, without credentials; preflight status 200",
    minio: "allows the request's origin, with credentials; preflight status 204",
    why: "only origins in `SHERD_API_CORS_ALLOW_ORIGIN` or a rule may use browser credentials",
    forUsers: true,
    patterns: ["* [origin: *]: header access-control-*", "Preflight: status: 200 | 204"],
  },
  {
    when: "reading user metadata with non-ASCII characters",
    sherd: "encodes the value according to RFC 2047",
    minio: "sends the raw value in older releases",
    why: "as on AWS and newer MinIO",
    forUsers: true,
    patterns: ['*: header x-amz-meta-a: "=?UTF-8?q?* | *'],
  },
  {
    when: "`Expires` that is no date; an empty `Content-Type`",
    sherd: "is kept; `binary/octet-stream`",
    minio: "is dropped; is guessed from the key",
    why: AWS,
    patterns: ['*: header expires: "soon" | -', '*: header content-type: "binary/octet-stream" | *'],
  },
  {
    when: "a listing that asks for more than 1,000 parts, uploads or keys",
    sherd: "limits the page and the reported maximum to 1,000",
    minio: "returns up to 10,000 parts or uploads, and echoes `max-keys`",
    why: AWS,
    forUsers: true,
    patterns: ['List*: xml */Max{Keys,Parts,Uploads}: "1000" | *'],
  },
  {
    when: "markers and encoding of listings",
    sherd: "the last key or part; `%20` for a blank; no `StartAfter` beside a token",
    minio: "a key with a suffix of its own, or nothing; `+`",
    why: "clients send markers back as they are, and some do not decode `+`",
    patterns: [
      "List*: xml */Next{Marker,KeyMarker,VersionIdMarker,UploadIdMarker,PartNumberMarker}: *",
      "List* [?encoding-type=url]: xml */Key: *sp%20ace* | *sp+ace*",
      "ListObjectsV2 [next page with start-after]: xml ListBucketResult/StartAfter: - | *",
      'ListParts [?max-parts=0]: xml ListPartsResult/IsTruncated: "true" | "false"',
    ],
  },
  {
    when: "elements and headers that only one of the servers fills in",
    sherd: "those of AWS",
    minio: "leaves them out or empty, or has them where AWS has none",
    why: AWS,
    patterns: [
      '*: header x-amz-{version-id,copy-source-version-id}: "* | -',
      '*: header x-amz-{version-id,copy-source-version-id}: - | "null"',
      'DeleteObject{, [*]}: header x-amz-delete-marker: "true" | -',
      '*: {header x-amz-storage-class,xml DeleteResult/Error/VersionId}: - | ""',
      "*: header x-amz-{bucket-arn,bucket-region,transition-default-minimum-object-size}: * | -",
      "{CopyObject,CreateMultipartUpload} [*]: header x-amz-server-side-encryption: * | -",
      'List{Parts,MultipartUploads}*: xml */{Owner/*,Initiator/*,Upload/StorageClass}: "*',
      'ListParts*: xml ListPartsResult/Checksum*: - | ""',
      "ListObjectVersions*: xml ListVersionsResult/DeleteMarker/{ETag,Size,StorageClass}: - | *",
      "GetObjectAttributes [*ObjectParts]: xml GetObjectAttributesResponse*",
    ],
  },
  {
    when: "spellings of the same thing",
    sherd: "AWS's; policies and rules are shown as they were put",
    minio: "its own",
    why: "clients read both",
    patterns: [
      'GetObjectAttributes*: xml root: "GetObjectAttributesResponse" | "getObjectAttributesResponse"',
      'GET ?policyStatus: xml PolicyStatus/IsPublic: "false" | "FALSE"',
      "CompleteMultipartUpload*: xml CompleteMultipartUploadResult/Location: *%* | *",
      'GetBucketLifecycle after *: xml LifecycleConfiguration/Rule/*: {"0",""} | -',
      "PostObject [redirect]: header location: *&key=*&etag=* | *&etag=*&key=*",
      "GetBucketPolicy after * [principal *]: json .Statement[].Principal*",
      'ListRemoteTargets without a name: {json : "[]" | -,body: - | "null"}',
    ],
  },
  {
    when: "a user is added without a status",
    sherd: "is enabled",
    minio: "is disabled",
    why: "clients always send the status",
    patterns: ['Info after AddUser [no status]: json .status: "enabled" | "disabled"'],
  },
  {
    when: "headers about the server",
    sherd: "`Server: sherd`; `Accept-Ranges` on objects, HSTS over TLS, headers for browsers on S3",
    minio: "the same headers on every answer; `X-RateLimit-*`",
    why: "they mean nothing elsewhere",
    patterns: [
      "*: header {server,vary}: *",
      "*: header {accept-ranges,strict-transport-security,x-ratelimit-limit,x-ratelimit-remaining}: - | *",
      "*: header {x-content-type-options,x-xss-protection}: - | *",
      "{Health,Metrics,AssumeRole}*: header x-amz-{request-id,id-2}: - | *",
      "Health*: header x-minio-storage-class-defaults: *",
    ],
  },
];

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  ...REFUSED,
  ...ACCEPTED,
  ...OTHER_ERRORS,
  ...OTHER_FIELDS,
];

/** Compiles a pattern of the table. */
export function compiled(pattern: string): RegExp {
  let depth = 0;
  const source = pattern.replace(/[^\w ]/g, (sign) => {
    if (sign === "*") return ".*";
    if (sign === "{" || sign === "}") {
      depth += sign === "{" ? 1 : -1;
      return sign === "{" ? "(?:" : ")";
    }
    return sign === "," && depth > 0 ? "|" : `\\${sign}`;
  });
  return new RegExp(`^${source}$`, "s");
}
