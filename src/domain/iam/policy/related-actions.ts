/**
 * Lists the actions that decide the same requests. A caller who is denied one such action must not grant the other,
 * because the recipient would not inherit the Deny. `test/unit/api/s3/created-keys.test.ts` compares these lists with
 * the table of operations.
 */

/**
 * Actions with their counterparts for requests that name a version. AWS requires the counterpart and MinIO the plain
 * action. By default either can allow, and either can deny. SHERD_VERSION_ACTIONS=aws selects AWS's rule.
 */
export const VERSION_ACTIONS: ReadonlyMap<string, string> = new Map([
  ["s3:GetObject", "s3:GetObjectVersion"],
  ["s3:GetObjectAcl", "s3:GetObjectVersionAcl"],
  ["s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"],
  ["s3:GetObjectTagging", "s3:GetObjectVersionTagging"],
  ["s3:PutObjectAcl", "s3:PutObjectVersionAcl"],
  ["s3:PutObjectTagging", "s3:PutObjectVersionTagging"],
  ["s3:DeleteObject", "s3:DeleteObjectVersion"],
  ["s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"],
]);

/** Either action of a pair can allow a request, and either can deny it. */
const TWINS: readonly (readonly [string, string])[] = [
  ...VERSION_ACTIONS,
  ["s3:ListBucket", "s3:ListBucketVersions"],
  ["s3:ListBucket", "s3:HeadBucket"],
  ["s3:PutBucketCORS", "s3:DeleteBucketCors"],
  ["s3:ListenNotification", "s3:ListenBucketNotification"],
  ["admin:AttachUserOrGroupPolicy", "admin:UpdatePolicyAssociation"],
];

/** The settings that a Deny of reading or writing the bucket policy also covers. */
const LIKE_POLICY = [
  "AccelerateConfiguration",
  "BucketAcl",
  "BucketLogging",
  "BucketOwnershipControls",
  "BucketRequestPayment",
  "BucketWebsite",
  "ObjectAcl",
  "ObjectVersionAcl",
];
const DELETING = ["s3:DeleteObject", "s3:DeleteObjectVersion"];
const READING_TAGS = ["s3:GetObjectTagging", "s3:GetObjectVersionTagging"];
const ATTACHING = ["admin:AttachUserOrGroupPolicy", "admin:UpdatePolicyAssociation"];
const SWITCHING_USERS = ["admin:EnableUser", "admin:DisableUser"];

type Row = readonly [allowed: string, denied: readonly string[]];

/** The second column has actions that need no Allow, but whose Deny stops some requests of the first column. */
const IMPLIED: readonly Row[] = [
  ...LIKE_POLICY.map((name): Row => [`s3:Get${name}`, ["s3:GetBucketPolicy"]]),
  ...LIKE_POLICY.map((name): Row => [`s3:Put${name}`, ["s3:PutBucketPolicy"]]),
  ["s3:PutBucketOwnershipControls", ["s3:DeleteBucket"]],
  ["s3:PutBucketPublicAccessBlock", ["s3:DeleteBucket"]],
  ["s3:ForceDeleteBucket", ["s3:DeleteBucket", ...DELETING]],
  ["s3:ListenNotification", ["s3:ListBucket"]],
  ["s3:ListenBucketNotification", ["s3:ListBucket"]],
  ["s3:PutBucketNotification", READING_TAGS],
  ["s3:PutReplicationConfiguration", READING_TAGS],

  ["s3:ReplicateObject", ["s3:GetLifecycleConfiguration", "s3:GetObjectTagging"]],
  ["s3:ReplicateObject", ["s3:ReplicateTags", "s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"]],
  ["s3:ReplicateObject", ["s3:BypassGovernanceRetention", ...DELETING]],
  ["s3:ReplicateDelete", ["s3:BypassGovernanceRetention", "s3:ReplicateTags"]],
  ["s3:ReplicateTags", ["s3:PutObjectTagging", "s3:PutObjectVersionTagging"]],

  ["admin:CreateUser", SWITCHING_USERS],
  ["admin:ListServiceAccounts", ["admin:ListTemporaryAccounts"]],
  ["admin:ImportIAM", ["admin:CreateUser", "admin:AddUserToGroup", "admin:DisableGroup", ...SWITCHING_USERS]],
  ["admin:ImportIAM", ["admin:CreatePolicy", "admin:CreateServiceAccount", "admin:UpdateServiceAccount", ...ATTACHING]],
];

/** Pairs in lower case: a Deny of `denied` stops some requests that an Allow of `allowed` permits. */
export const RELATED_ACTIONS: readonly { readonly allowed: string; readonly denied: string }[] = [
  ...TWINS.flatMap(([one, other]) => [pairOf(one, other), pairOf(other, one)]),
  ...IMPLIED.flatMap(([allowed, all]) => all.map((denied) => pairOf(allowed, denied))),
];

function pairOf(allowed: string, denied: string) {
  return { allowed: allowed.toLowerCase(), denied: denied.toLowerCase() };
}
