/**
 * Every known difference between the responses of sherd and MinIO, with its reason (ADR 0055). A pattern is matched
 * against a whole line of the differential test, `case: field: sherd's value | MinIO's value`. `*` stands for any text,
 * and `{a,b}` for one of several. `make reference` copies the rows with `forUsers` into docs/migrate/differences.md.
 *
 * Keep each pattern as narrow as its row. Name the field, and use `*` only for cases, or for values that change between
 * runs. Write `"*"` for any value, because a bare `*` also excuses a missing field.
 *
 * If sherd refuses a request that MinIO carries out, the row must name the harm that the refusal prevents.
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
const ANY_HEADER = "{,object ,error }header";
const UPLOAD = "{PutObject,CreateMultipartUpload}";

/** MinIO answers with success, and sherd refuses. */
const REFUSED: readonly KnownDifference[] = [
  {
    when: "a wrong or unverifiable `Content-MD5` in DeleteObjects, `x-amz-mp-object-size`, part checksum in CompleteMultipartUpload, or checksum algorithm",
    sherd: "400",
    minio: "ignores the value",
    why: "a damaged request could delete the wrong keys, or store wrong data that the client takes as verified",
    forUsers: true,
    patterns: [
      "DeleteObjects [wrong Content-MD5]: status: 400 BadDigest | 200",
      "CompleteMultipartUpload [x-amz-mp-object-size: 1]: status: 400 InvalidRequest | 200",
      "CompleteMultipartUpload with CRC32 parts [wrong checksum listed]: status: 400 InvalidPart | 200",
      "{PutObject,UploadPart} [x-amz-checksum-other: abc]: status: 400 InvalidRequest | 200",
    ],
  },
  {
    when: "`If-Match` on a DELETE or on a PUT of a new key, or `x-amz-expected-bucket-owner` with a value other than an AWS account number",
    sherd: "evaluates the condition",
    minio: "ignores the condition, at least in older releases",
    why: "the client could delete a newer object, restore a deleted one, or write to another owner's bucket",
    forUsers: true,
    patterns: [
      'DeleteObject [if-match: "other"]: status: 412 PreconditionFailed | 204',
      "PutObject [If-Match on a new key]: status: 404 NoSuchKey | 200",
      `${UPLOAD} [x-amz-expected-bucket-owner: somebody-else]: status: 403 AccessDenied | 200`,
    ],
  },
  {
    when: "an invalid legal hold or object ownership",
    sherd: "400",
    minio: "ignores the value",
    why: "the object or bucket would lack the protection that the client asked for",
    forUsers: true,
    patterns: [
      "PutObject with a lock [x-amz-object-lock-legal-hold: MAYBE]: status: 400 InvalidArgument | 200",
      "CreateBucket [x-amz-object-ownership: other]: status: 400 InvalidArgument | 200",
    ],
  },
  {
    when: "an invalid `x-amz-website-redirect-location`",
    sherd: "400",
    minio: "ignores the header",
    why: "the bucket's website would publish the object instead of redirecting visitors",
    forUsers: true,
    patterns: [`${UPLOAD} [x-amz-website-redirect-location: there]: status: 400 InvalidRedirectLocation | 200`],
  },
  {
    when: "a quota of a type other than `hard`",
    sherd: "400",
    minio: "accepts the request",
    why: "the operator would rely on a limit that nothing enforces",
    forUsers: true,
    patterns: ["SetQuota [other type]: status: 400 InvalidArgument | 200"],
  },
  {
    when: "a lifecycle rule that aborts uploads, and filters by tag or size",
    sherd: "400",
    minio: "ignores that action",
    why: "the filter cannot select unfinished uploads, so the rule would abort too many or none",
    forUsers: true,
    patterns: ["PutBucketLifecycle [uploads with a tag]: status: 400 InvalidRequest | 200"],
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
    why: "a request for a setting or a part would destroy the bucket or the object",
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
    why: "the holder of an upload link could add `x-amz-copy-source`, and so copy any object that the signer can read",
    forUsers: true,
    patterns: ["GetBucketLocation [unsigned x-amz header]: status: 403 AccessDenied | 200"],
  },
  {
    when: "an upload with tags, by a caller without `s3:PutObjectTagging`",
    sherd: "403",
    minio: "sets the tags",
    why: "the uploader could choose a tag that makes a policy share the object, or exempts it from a lifecycle rule",
    forUsers: true,
    patterns: [
      "PutObject with tags [{a user,anybody} may {PutObject,GetObject PutObject DeleteObject ListBucket}]: status: 403 AccessDenied | 200",
    ],
  },
  {
    when: "an anonymous GET with `response-content-type`, `response-content-encoding`, or a disposition other than `attachment`",
    sherd: "400",
    minio: "applies the override",
    why: "a crafted link could run a public object as a web page",
    forUsers: true,
    patterns: ["GetObject with overrides [anybody may GetObject*]: status: 400 InvalidRequest | 200"],
  },
  {
    when: "an S3 Select query for a column that is not in the header line",
    sherd: "400 `MissingHeaders`",
    minio: "returns empty values",
    why: "a misspelled name would return wrong results without an error",
    forUsers: true,
    patterns: ["SelectObjectContent [select other from s3object]: status: 400 MissingHeaders | 200"],
  },
  {
    when: "an anonymous DeleteObjects in a bucket that lets nobody delete",
    sherd: "403",
    minio: "200 with an error for each key",
    why: "nothing is deleted either way, and sherd does not parse the documents of strangers",
    patterns: ["DeleteObjects [anybody may {GetObject,PutObject,ListBucket}]: status: 403 AccessDenied | 200"],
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
      "PutObject [key with {//,..,a long segment}]: status: 200 | 400 XMinioInvalid{Object,Resource}Name",
      "Put{Object,Bucket}Tagging [not ASCII]: status: 200 | 400 {InvalidTag,MalformedXML}",
    ],
  },
  {
    when: "CORS rules, websites, ownership controls, public access block and access control lists",
    sherd: "has them",
    minio: "501, or an answer without effect",
    why: AWS,
    patterns: [
      "{PutBucketCors,DeleteBucketCors,GET ?ownershipControls}: status: {200,204} | 501 NotImplemented",
      "PutBucketCors [not well-formed]: status: 400 MalformedXML | 501 NotImplemented",
      "GET ?publicAccessBlock: status: 404 NoSuchPublicAccessBlockConfiguration | 501 NotImplemented",
      "PutObjectAcl [x-amz-acl: public-read]: status: 400 AccessControlListNotSupported | 501 NotImplemented",
      "PutBucketWebsite: status: 200 | 400 MalformedXML",
      "DeleteBucketWebsite: status: 204 | 200",
      '*: object header x-amz-website-redirect-location: "/there" | -',
      '{GET ?acl,GetObjectAcl}: header content-type: "application/xml" | "text/plain; charset=utf-8"',
      '{GET ?acl,GetObjectAcl}: xml AccessControlPolicy/{Owner,*/Grantee}/{ID,DisplayName}: "*" | {"",-}',
      '{GET ?acl,GetObjectAcl}: xml AccessControlPolicy/*/Grantee/Type: - | "CanonicalUser"',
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
      '{Get,Head}Object [range: bytes=0-0 & if-range: "other"]: status: 200 | 206',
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
    when: "a GET or HEAD of a missing key, by a caller who may list the bucket but not read the key",
    sherd: "404",
    minio: "403, in some cases",
    why: AWS,
    patterns: ["GetObject of a missing key [* may ListBucket]: status: 404 NoSuchKey | 403 AccessDenied"],
  },
  {
    when: "an upload whose checksum does not match",
    sherd: "`BadDigest`",
    minio: "`XAmzContentChecksumMismatch`",
    why: AWS,
    forUsers: true,
    patterns: [
      "{PutObject,UploadPart} [wrong CRC32]: status: 400 BadDigest | 400 XAmzContentChecksumMismatch",
      "CompleteMultipartUpload for CRC32 [checksum of the object]: status: 400 BadDigest | 400 XAmzContentChecksumMismatch",
    ],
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
    patterns: [
      "GetBucket{ObjectLock,Tagging} [missing bucket]: status: 404 NoSuchBucket | 404 {ObjectLockConfigurationNotFoundError,NoSuchTagSet}",
    ],
  },
  {
    when: "a malformed argument or request body",
    sherd: "400 with AWS's error code",
    minio: "400 with another code, or sometimes 403, 404, 416, 500 or 501",
    why: AWS,
    forUsers: true,
    patterns: [
      "{UploadPart number {-1,0,x},CompleteMultipartUpload [part 0]}: status: 400 InvalidArgument | 400 InvalidPart",
      "{Get,Head}Object [?partNumber={0,x}]: status: 400 InvalidArgument | {400 XMinioAdminInvalidArgument,500 InternalError}",
      "PutObject with a lock [x-amz-object-lock-mode: *]: status: 400 InvalidArgument | 400 InvalidRequest",
      "PutObjectRetention [past]: status: 400 InvalidArgument | 400 MalformedXML",
      "{PutObject,CreateMultipartUpload} [x-amz-tagging: *]: status: 400 InvalidArgument | 400 {InvalidTag,XMinioInvalidObjectName}",
      "PutBucketTagging [*]: status: 400 {InvalidTag,BadRequest} | 400 MalformedXML",
      "PutObjectTagging [not XML]: status: 400 MalformedXML | 500 InternalError",
      "PutBucket{Lifecycle,ObjectLock} [*]: status: 400 {MalformedXML,InvalidRequest,InvalidStorageClass} | 400 InvalidArgument",
      "PutBucketVersioning [other status]: status: 400 MalformedXML | 400 IllegalVersioningConfigurationException",
      "CopyObject [invalid version]: status: 400 InvalidArgument | 404 NoSuchVersion",
      "ListObjectVersions [?version-id-marker=null]: status: 400 InvalidArgument | 501 NotImplemented",
      "CompleteMultipartUpload for CRC32 [no checksum listed]: status: 400 InvalidRequest | 400 InvalidPart",
      "CreateMultipartUpload [x-amz-checksum-*]: status: 400 InvalidRequest | 400 InvalidRequestParameter",
      "{{PutObject,UploadPart} [x-amz-checksum-crc32: abc],UploadPart for CRC32}: status: 400 InvalidRequest | 400 InvalidArgument",
      "GetObjectAttributes [x-amz-object-attributes:]: status: 400 InvalidRequest | 400 InvalidArgument",
      "UploadPartCopy [x-amz-copy-source-range: *]: status: 400 InvalidRequest | 416 InvalidRange",
      "GetBucketLocation [{cut signature,another service}]: status: 400 AuthorizationHeaderMalformed | 400 *",
      "GetBucketLocation [{unknown scheme,invalid payload hash}]: status: 400 InvalidArgument | 400 *",
      "PostObject [{prefix of the bucket,unknown operator}]: status: 400 InvalidPolicyDocument | 403 *",
      "SelectObjectContent [select from]: status: 400 ParseEmptySelect | 400 ParseSelectFailure",
      "{* [*%zz],PutObject [key with a bad escape]}: status: 400 InvalidURI | {400,400 InvalidRequest}",
      "{{Get,Head}Object [two leading slashes],HeadBucket [name {UPPER,ab}]}: status: 400 InvalidBucketName | {400,400 BadRequest}",
      "PutObject [key not UTF-8]: status: 400 XMinioInvalidObjectName | 403 SignatureDoesNotMatch",
    ],
  },
  {
    when: "a method without an operation; a retention, a legal hold or a KMS key that does not exist",
    sherd: "405; 404; 400",
    minio: "400; 400; 404",
    why: AWS,
    patterns: [
      "{PATCH of a bucket,POST of an object}: status: 405 MethodNotAllowed | 400 BadRequest",
      "GetObject{Retention,LegalHold}*: status: 404 NoSuchObjectLockConfiguration | 400 NoSuchObjectLockConfiguration",
      "PutBucketEncryption [unknown key]: status: 400 KMS.NotFoundException | 404 kms:KeyNotFound",
    ],
  },
  {
    when: "an admin request without a name, with an invalid name or document, or for an unknown operation",
    sherd: "4xx",
    minio: "4xx with another code, or 500",
    why: "`mc` checks these itself, and shows the message without comparing the code",
    patterns: [
      "* without a name: status: 400 InvalidRequest | {400,404} *",
      "RemoveGroup with members without a name: status: 404 XMinioAdminNoSuchGroup | 400 XMinioAdminInvalidArgument",
      "{AddUser with a name with a blank,AddAccessKey [expired]}: status: 400 XMinioAdminInvalid* | 400 XMinioInvalidResource",
      "AddUser with a name of root: status: 403 XMinioIAMActionNotAllowed | 403 XMinioInvalidIAMCredentials",
      "AddPolicy [{no version,empty}]: status: 400 XMinioMalformedIAMPolicy | {400 MalformedPolicy,411 MissingContentLength}",
      "{UpdateGroup,SetQuota} [not JSON]: status: 400 XMinioAdminConfigBadJSON | {400 InvalidRequest,500 InternalError}",
      "Policy {attach,detach} [no policies]: status: 400 InvalidRequest | 500 InternalError",
      "An unknown admin operation: status: 404 NoSuchAdminOperation | 426 XMinioAdminVersionMismatch",
    ],
  },
  {
    when: "the message, the further elements and the headers of an error or a 304",
    sherd: "AWS's; `Resource` stays encoded; a failed copy names its target",
    minio: "its own; a failed copy names its source; a failed condition shows the object's headers",
    why: "programs compare the code, and AWS's messages",
    patterns: [
      '*: {xml Error/,xml ErrorResponse/Error/,xml DeleteResult/Error/,json .}Message: "*" | "*"',
      '*: xml Error/{Resource,ArgumentName,RangeRequested}: "*" | "*"',
      '{CopyObject,UploadPartCopy} [*]: xml Error/{Key,BucketName}: "*" | "*"',
      '*: xml Error/*: "*" | -',
      '{GetQuota,ListRemoteTargets} of an unknown name: json .BucketName: - | "*"',
      'Metrics * without a token: json .{HostId,RequestId,Resource}: - | "*"',
      'Head*: error header x-minio-error-desc: "*" | "*"',
      '{Get,Head}Object*: error header x-minio-error-{code: "NotModified",desc: "*"} | -',
      "HeadObject [*]: status: {412 PreconditionFailed | 412,416 InvalidPartNumber | 416}",
      'HeadObject [range: *]: error header {content-type,etag,last-modified}: - | "*"',
      '{CopyObject,UploadPartCopy,PutObject} [*{if-,If-}*]: error header {etag,last-modified}: - | "*"',
      '* [its delete marker]: error header {last-modified,x-amz-delete-marker,x-amz-version-id}: "*" | -',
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
      'DeleteObject [{missing key,deleted}]: header x-amz-delete-marker: "true" | -',
      'DeleteObject [{missing key,deleted}]: header x-amz-version-id: "*" | {"*",-}',
      'DeleteObjects [missing key]: xml DeleteResult/Deleted/DeleteMarker{,VersionId}: "*" | -',
    ],
  },
  {
    when: "reading an object's checksum",
    sherd: "returns the checksum and its type; new objects get CRC64NVME by default",
    minio: "returns only a checksum that the client sent",
    why: AWS,
    forUsers: true,
    patterns: [
      '*: {,object }header x-amz-checksum-{crc64nvme,type}: "*" | -',
      '*: xml */Checksum{CRC64NVME,Type,Algorithm}: "*" | -',
      '*CopyObject [x-amz-checksum-algorithm: CRC32]: {object header x-amz-checksum-crc32,xml CopyObjectResult/ChecksumCRC32}: "*" | -',
    ],
  },
  {
    when: "a cross-origin request with browser credentials (`withCredentials`), unless a CORS rule or `SHERD_API_CORS_ALLOW_ORIGIN` names the origin",
    sherd: "allows the origin `*`, so the browser withholds the response",
    minio: "allows every origin, with credentials",
    why: "any website could use a visitor's client certificate or proxy sign-in to read objects",
    forUsers: true,
    patterns: [
      `{* from a page,Preflight*}: ${ANY_HEADER} access-control-allow-origin: "*" | "http://example.test"`,
      `{* from a page,Preflight*}: ${ANY_HEADER} access-control-allow-credentials: - | "true"`,
    ],
  },
  {
    when: "an administrative operation from a page of another origin",
    sherd: "sends no CORS headers",
    minio: "allows the origin",
    why: "no web page should hold an administrator's keys",
    patterns: ['PolicyInfo from a page: header access-control-allow-origin: - | "http://example.test"'],
  },
  {
    when: "a preflight request, and the methods that CORS allows",
    sherd: "200 with the usual headers of S3; lists all allowed methods, on every response",
    minio: "204; repeats the requested method",
    why: "as on AWS; browsers take both alike",
    patterns: [
      "Preflight*: status: 200 | 204",
      'Preflight*: header {x-amz-id-2,x-amz-request-id,x-content-type-options,x-xss-protection}: "*" | -',
      'Preflight*: header access-control-allow-headers: "authorization, x-amz-date" | "authorization,x-amz-date"',
      `{* from a page,Preflight*}: ${ANY_HEADER} access-control-allow-methods: "GET, PUT, HEAD, POST, DELETE, OPTIONS, PATCH" | {"PUT",-}`,
    ],
  },
  {
    when: "reading user metadata with non-ASCII characters",
    sherd: "encodes the value according to RFC 2047",
    minio: "sends the raw value in older releases",
    why: "as on AWS and newer MinIO",
    forUsers: true,
    patterns: ['*: object header x-amz-meta-a: "=?UTF-8?q?=C3=A9=E2=82=AC?=" | "*"'],
  },
  {
    when: "`Expires` that is no date; an empty `Content-Type`",
    sherd: "is kept; `binary/octet-stream`",
    minio: "is dropped; is guessed from the key",
    why: AWS,
    patterns: [
      '*: object header expires: "soon" | -',
      'GetObject after PutObject [no Content-Type]: object header content-type: "binary/octet-stream" | "*"',
      'HeadObject after PostObject*: object header content-type: "binary/octet-stream" | "application/octet-stream"',
    ],
  },
  {
    when: "a listing that asks for more than 1,000 parts, uploads or keys",
    sherd: "limits the page and the reported maximum to 1,000",
    minio: "returns up to 10,000 parts or uploads, and echoes `max-keys`",
    why: AWS,
    forUsers: true,
    patterns: [
      'List{Parts,MultipartUploads}*: xml */Max{Parts,Uploads}: "1000" | "10000"',
      'List* [?max-keys=5000]: xml */MaxKeys: "1000" | "5000"',
    ],
  },
  {
    when: "markers and encoding of listings",
    sherd: "the last key or part; `%20` for a blank; no `StartAfter` beside a token",
    minio: "a key with a suffix of its own, or nothing; `+`",
    why: "clients send markers back as they are, and some do not decode `+`",
    patterns: [
      'List*: xml */Next{Marker,KeyMarker}: "*" | "*[minio_cache:*]"',
      'ListMultipartUploads*: xml */Next{KeyMarker,UploadIdMarker}: "*" | ""',
      'ListObjectVersions*: xml */NextVersionIdMarker: {-,"null"} | ""',
      'ListParts*: xml */NextPartNumberMarker: "2" | "0"',
      "List* [?encoding-type=url]: xml */Key: *sp%20ace* | *sp+ace*",
      'ListObjectsV2 [next page with start-after]: xml ListBucketResult/StartAfter: - | "0"',
      'ListParts [?max-parts=0]: xml ListPartsResult/IsTruncated: "true" | "false"',
    ],
  },
  {
    when: "elements and headers that only one of the servers fills in",
    sherd: "those of AWS",
    minio: "leaves them out or empty, or has them where AWS has none",
    why: AWS,
    patterns: [
      '{DeleteObject,GetObject{Acl,Attributes},{Get,Put,Delete}ObjectTagging,PutObject{LegalHold,Retention}}*: header x-amz-version-id: "*" | -',
      '{CopyObject,{Get,Head}Object}*: {,object }header x-amz-version-id: "null" | -',
      '{Get,Head}Object*: error header x-amz-version-id: - | "null"',
      '{CopyObject,UploadPartCopy}*: header x-amz-copy-source-version-id: {"*" | -,- | "null"}',
      'DeleteObject{, [*]}: header x-amz-delete-marker: "true" | -',
      '*: {object header x-amz-storage-class,xml DeleteResult/Error/VersionId}: - | ""',
      '{Create,Head}Bucket*: header x-amz-bucket-{arn,region}: "*" | -',
      '{Get,Put}BucketLifecycle*: header x-amz-transition-default-minimum-object-size: "*" | -',
      '{CopyObject,CreateMultipartUpload} [*]: header x-amz-server-side-encryption: "AES256" | -',
      'CompleteMultipartUpload for *CRC32*: header x-amz-checksum-{crc32,type}: - | "*"',
      'ListMultipartUploads*: xml */Upload/{{Owner,Initiator}/{ID,DisplayName},StorageClass}: "*" | ""',
      'ListParts*: xml ListPartsResult/Checksum{Algorithm,Type}: - | ""',
      'ListObjectVersions*: xml ListVersionsResult/DeleteMarker/{ETag,Size,StorageClass}: - | "*"',
      'GetObjectAttributes [*ObjectParts]: xml GetObjectAttributesResponse{: "" | -,/ObjectParts/*: - | "*"}',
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
      'ListParts*: xml ListPartsResult/{Owner,Initiator}/DisplayName: "minio" | "*"',
      'CompleteMultipartUpload*: xml */Location: "http://(host)/s*/{plus%2Band%26,z%3D1}" | "http://(host)/s*/{plus+and&,z=1}"',
      'GetBucketLifecycle after *: xml LifecycleConfiguration/Rule/*{/NewerNoncurrentVersions: "0",Than: "0",/And: ""} | -',
      'PostObject [redirect]: header location: "http://example.test/done?a=1&bucket=*&key=posted&etag=*" | "*&etag=*&key=posted"',
      'GetBucketPolicy after * [principal *]: json .Statement[].Principal{: "*" | -,.AWS[]: - | "*"}',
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
    sherd: "`Server: sherd`; `Accept-Ranges` on objects, HSTS over TLS, request IDs and headers for browsers on S3",
    minio: "the same headers on every answer; `X-RateLimit-*`",
    why: "they mean nothing elsewhere",
    patterns: [
      `*: ${ANY_HEADER} server: {"sherd" | "MinIO","sherd" | -}`,
      `{Health,Metrics}*: ${ANY_HEADER} server: - | "MinIO"`,
      `*: ${ANY_HEADER} {strict-transport-security,x-ratelimit-limit,x-ratelimit-remaining}: - | "*"`,
      '*: {,error }header {accept-ranges,x-content-type-options,x-xss-protection}: - | "*"',
      '{Health,Metrics}*: {,error }header x-amz-{request-id,id-2}: - | "*"',
      'AssumeRole*: {,error }header x-amz-id-2: - | "*"',
    ],
  },
  {
    when: "`Vary`",
    sherd: "names the request headers of CORS, on the APIs that pages can use",
    minio: "names `Origin` on every answer, and mostly `Accept-Encoding`",
    why: "sherd does not compress responses",
    patterns: [
      `*: ${ANY_HEADER} vary: "Origin, Access-Control-Request-Headers, Access-Control-Request-Method" | "Origin*"`,
      '*: {,error }header vary: - | "Origin*"',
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
