/** Requests on the service and on buckets: valid ones, and ones that are wrong in one way. */
import { KEYS, texts } from "../../support/server.ts";
import { TAG_DOCUMENTS, tagging } from "./object-cases.ts";
import {
  type BucketKind,
  type Case,
  type Change,
  family,
  type Request,
  type Sequence,
  versioning,
  withBodies,
  withHeaders,
  withQueries,
} from "./sequence.ts";

const NO_BUCKET = { "missing bucket": { path: "/no-such-bucket" }, anonymous: { anonymous: true } };
const HOUR_MS = 3_600_000;
const place = (region: string): string =>
  `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`;
const named = (...names: readonly string[]): Record<string, Change> =>
  Object.fromEntries(names.map((name) => [`name ${name}`, { path: `/${name}` }]));

const BUCKETS = [
  ...family("CreateBucket", {
    base: (s) => ({ method: "PUT", path: `/${s.newName()}` }),
    variants: {
      again: (_, s) => ({ path: s.path }),
      anonymous: { anonymous: true },
      ...named("ab", "UPPER", "under_score", "a..b", "192.168.1.1", "-dash", "minio", "%zz"),
      "name xn--": (_, s) => ({ path: `/xn--${s.newName()}` }),
      ...withBodies({
        "us-east-1": place("us-east-1"),
        "eu-west-1": place("eu-west-1"),
        "empty region": place(""),
        "not XML": "x",
      }),
      ...withHeaders(
        "x-amz-acl: private",
        "x-amz-acl: public-read",
        "x-amz-bucket-object-lock-enabled: false",
        "x-amz-bucket-object-lock-enabled: maybe",
        "x-amz-object-ownership: other",
      ),
    },
  }),
  ...family("DeleteBucket", {
    base: async (s) => {
      const path = `/${s.newName()}`;
      await s.send("CreateBucket", { method: "PUT", path });
      return { method: "DELETE", path };
    },
    check: ({ path }) => ({ HeadBucket: { method: "HEAD", path } }),
    variants: {
      ...NO_BUCKET,
      "not empty": async (_, s) => ({ path: (await s.object()).path.slice(0, s.path.length) }),
      forced: async ({ path }, s) => {
        await s.send("PutObject", { method: "PUT", path: `${path}/k`, body: "x" });
        return { headers: { "x-minio-force-delete": "true" } };
      },
    },
  }),
  ...family("HeadBucket", {
    base: ({ path }) => ({ method: "HEAD", path }),
    variants: { ...NO_BUCKET, ...named("ab", "UPPER") },
  }),
  ...family("GetBucketLocation", {
    base: ({ path }) => ({ method: "GET", path, query: "location" }),
    variants: {
      ...NO_BUCKET,
      "unknown access key": { keys: { ...KEYS, user: "nobody" } },
      "wrong secret": { keys: { ...KEYS, secret: "not-the-secret" } },
      "another region": { keys: { ...KEYS, region: "eu-west-1" } },
      "another service": { keys: { ...KEYS, service: "ec2" } },
      "an hour ago": () => ({ dateMs: Date.now() - HOUR_MS }),
      "expired URL": () => ({ dateMs: Date.now() - HOUR_MS, presignSeconds: 60 }),
      "URL for eight days": { presignSeconds: 8 * 86_400 },
      "no payload hash": { payload: null },
      "invalid payload hash": { payload: "abc" },
      "unsigned x-amz header": { unsignedHeaders: { "x-amz-meta-a": "b" } },
      "unknown scheme": { anonymous: true, headers: { authorization: "Other abc" } },
      "cut signature": { anonymous: true, headers: { authorization: "AWS4-HMAC-SHA256 Credential=a" } },
      ...withHeaders("x-amz-security-token: invalid"),
    },
  }),
  ...family("PATCH of a bucket", { base: ({ path }) => ({ method: "PATCH", path }) }),
  ...family("POST of an object", { base: (s) => ({ method: "POST", path: s.anyPath() }) }),
];

const filled = (query: string) => async (s: Sequence) => {
  for (let i = 0; i < 3; i++) await s.newObject();
  return { method: "GET", path: s.path, query };
};
const LISTING = {
  ...NO_BUCKET,
  ...withQueries(
    "prefix=dir",
    "prefix=dir%2F&delimiter=%2F",
    "delimiter=%2F",
    "delimiter=i",
    "delimiter=",
    "prefix=none",
    "prefix=%2F",
    "prefix=%zz",
    "encoding-type=url",
    "encoding-type=other",
    "encoding-type=",
    "max-keys=0",
    "max-keys=1",
    "max-keys=5000",
    "max-keys=-1",
    "max-keys=x",
    "max-keys=",
  ),
};
/** Asks for the second page, with the markers that the first one gave: element → parameter. */
const nextPage =
  (markers: Record<string, string>, more = "") =>
  async (base: Request, s: Sequence): Promise<Change> => {
    const { text } = await s.send("ListObjectsV2 [?max-keys=1]", { ...base, query: `${base.query}&max-keys=1` });
    const pairs = Object.entries(markers).flatMap(([element, name]) =>
      texts(text, element).map((value) => `${name}=${encodeURIComponent(value)}`),
    );
    return { query: [...pairs, more].filter(Boolean).join("&") };
  };
const TOKEN = { NextContinuationToken: "continuation-token" };
const LISTINGS = [
  ...family("ListObjects", {
    base: filled(""),
    variants: { ...LISTING, ...withQueries("marker=b.txt", "marker=dir%2Fa&delimiter=%2F", "marker=a&prefix=dir") },
  }),
  ...family("ListObjectsV2", {
    base: filled("list-type=2"),
    variants: {
      ...LISTING,
      ...withQueries("start-after=b.txt", "fetch-owner=true", "continuation-token=", "continuation-token=%21"),
      "next page": nextPage(TOKEN),
      "next page with start-after": nextPage(TOKEN, "start-after=0"),
    },
  }),
  ...family("ListObjectVersions", {
    base: filled("versions"),
    variants: {
      ...LISTING,
      ...withQueries("key-marker=b.txt", "version-id-marker=null", "key-marker=a&version-id-marker=invalid"),
    },
  }),
  ...family("ListMultipartUploads", {
    base: async (s) => {
      const path = `${s.path}/${s.newName()}`;
      await s.send("CreateMultipartUpload", { method: "POST", path, query: "uploads" });
      return { method: "GET", path: s.path, query: `uploads&prefix=${path.slice(s.path.length + 1)}` };
    },
    variants: { ...NO_BUCKET, ...withQueries("max-uploads=1", "max-uploads=x", "encoding-type=url") },
  }),
];

/** The cases of a bucket setting: read it, write each document and read it back, delete it. */
function setting(
  name: string,
  query: string,
  valid: string,
  variants: Record<string, Change>,
  needs?: BucketKind,
): Case[] {
  const get = ({ path }: { path: string }): Request => ({ method: "GET", path, query });
  const check = (sent: Request) => ({ [`GetBucket${name}`]: get(sent) });
  // Settings change what later requests do, so they get a bucket of their own.
  const fresh = async (s: Sequence): Promise<{ path: string }> => {
    const path = `/${s.newName()}`;
    await s.send("CreateBucket", {
      method: "PUT",
      path,
      headers: { "x-amz-bucket-object-lock-enabled": String(needs === "locked") },
    });
    return { path };
  };
  const inBucket = ({ body }: Change, { path }: Request): Change => ({
    body: String(body).replaceAll("BUCKET", path.slice(1)),
  });
  const documents = Object.entries({ "not well-formed": { body: "<a" }, ...variants }).map(([variant, change]) => [
    variant,
    (base: Request) => ("body" in change ? inBucket(change, base) : change),
  ]);
  const put = async (s: Sequence): Promise<Request> => {
    const request = { method: "PUT", ...(await fresh(s)), query, withMd5: true };
    return { ...request, ...inBucket({ body: valid }, request) };
  };
  return [
    ...family(`GetBucket${name}`, { base: get, variants: NO_BUCKET }),
    ...family(`PutBucket${name}`, { base: put, check, variants: Object.fromEntries(documents) }),
    ...family(`DeleteBucket${name}`, { base: async (s) => ({ method: "DELETE", ...(await fresh(s)), query }), check }),
  ];
}

const rule = (inner: string, status = "Enabled"): string => `<Rule><ID>r</ID><Status>${status}</Status>${inner}</Rule>`;
const lifecycle = (...rules: readonly string[]): string =>
  `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`;
const days = (count: number): string => `<Expiration><Days>${count}</Days></Expiration>`;
const FILTER = "<Filter><Prefix>logs/</Prefix></Filter>";
const NONCURRENT = "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>";
const TAG = "<Tag><Key>k</Key><Value>v</Value></Tag>";
const lock = (inner: string): string =>
  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>${inner}</DefaultRetention></Rule></ObjectLockConfiguration>`;
const encryption = (inner: string): string =>
  `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>${inner}</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;
const policy = (statement: object, rest: object = {}): string =>
  JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      {
        Effect: "Allow",
        Principal: { AWS: ["*"] },
        Action: ["s3:GetObject"],
        Resource: ["arn:aws:s3:::BUCKET/*"],
        ...statement,
      },
    ],
    ...rest,
  });

const SETTINGS = [
  ...setting(
    "Versioning",
    "versioning",
    versioning("Enabled"),
    withBodies({
      suspended: versioning("Suspended"),
      "other status": versioning("Disabled"),
      "no status": "<VersioningConfiguration/>",
      "MFA delete off": versioning("Enabled").replace("<Status>", "<MfaDelete>Disabled</MfaDelete><Status>"),
    }),
  ),
  ...setting("Tagging", "tagging", tagging(["k", "v"]), TAG_DOCUMENTS),
  ...setting("Lifecycle", "lifecycle", lifecycle(rule(FILTER + days(30))), {
    "no digest": { withMd5: false },
    ...withBodies({
      "no rules": lifecycle(),
      "no filter": lifecycle(rule(days(30))),
      "empty filter": lifecycle(rule(`<Filter/>${days(30)}`)),
      "old prefix": lifecycle(rule(`<Prefix>logs/</Prefix>${days(30)}`)),
      "prefix and tag without And": lifecycle(rule(`<Filter><Prefix>a</Prefix>${TAG}</Filter>${days(30)}`)),
      "prefix and tag": lifecycle(rule(`<Filter><And><Prefix>a</Prefix>${TAG}</And></Filter>${days(30)}`)),
      "filter and old prefix": lifecycle(rule(`<Prefix>a</Prefix>${FILTER}${days(30)}`)),
      "filter and empty old prefix": lifecycle(rule(`<Prefix/>${FILTER}${days(30)}`)),
      "empty filter and old prefix": lifecycle(rule(`<Prefix>a</Prefix><Filter/>${days(30)}`)),
      "empty prefix and tag": lifecycle(rule(`<Filter><Prefix/>${TAG}</Filter>${days(30)}`)),
      "empty And and prefix": lifecycle(rule(`<Filter><And/><Prefix>a</Prefix></Filter>${days(30)}`)),
      "sizes of 0": lifecycle(
        rule(
          `<Filter><And><Prefix>a</Prefix>${TAG}<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>0</ObjectSizeLessThan></And></Filter>${days(30)}`,
        ),
      ),
      "empty expiration": lifecycle(rule(`${FILTER}<Expiration/>${NONCURRENT}`)),
      "no delete markers": lifecycle(
        rule(
          `${FILTER}<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>${NONCURRENT}`,
        ),
      ),
      "only no delete markers": lifecycle(
        rule(`${FILTER}<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>`),
      ),
      "days and no delete markers": lifecycle(
        rule(
          `${FILTER}<Expiration><Days>1</Days><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>`,
        ),
      ),
      "empty noncurrent": lifecycle(rule(`${FILTER}${days(30)}<NoncurrentVersionExpiration/>`)),
      "0 newer versions": lifecycle(
        rule(FILTER + NONCURRENT.replace("<NoncurrentDays>", "<NewerNoncurrentVersions>0</NewerNoncurrentVersions>$&")),
      ),
      "empty transition": lifecycle(rule(`${FILTER}${days(30)}<Transition/>`)),
      "uploads with a tag": lifecycle(
        rule(
          `<Filter>${TAG}</Filter>${days(30)}<AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload>`,
        ),
      ),
      "mistyped limit": lifecycle(
        rule(FILTER + NONCURRENT.replace("<NoncurrentDays>", "<NewerVersions>3</NewerVersions>$&")),
      ),
      "no action": lifecycle(rule(FILTER)),
      "0 days": lifecycle(rule(FILTER + days(0))),
      "other status": lifecycle(rule(FILTER + days(30), "On")),
      "repeated id": lifecycle(rule(FILTER + days(30)), rule(FILTER + days(40))),
      "date not at midnight": lifecycle(rule(`${FILTER}<Expiration><Date>2100-01-01T01:00:00Z</Date></Expiration>`)),
      "days and delete markers": lifecycle(
        rule(
          `${FILTER}<Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`,
        ),
      ),
      "delete markers with a tag": lifecycle(
        rule(
          `<Filter>${TAG}</Filter><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`,
        ),
      ),
      "noncurrent versions": lifecycle(
        rule(`${FILTER}<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>`),
      ),
      "newer versions only": lifecycle(
        rule(
          `${FILTER}<NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>`,
        ),
      ),
      "incomplete uploads": lifecycle(
        rule(
          `${FILTER}<AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload>`,
        ),
      ),
      "unknown tier": lifecycle(
        rule(`${FILTER}<Transition><Days>30</Days><StorageClass>COLD</StorageClass></Transition>`),
      ),
    }),
  }),
  ...setting(
    "ObjectLock",
    "object-lock",
    lock("<Mode>GOVERNANCE</Mode><Days>1</Days>"),
    withBodies({
      "0 days": lock("<Mode>GOVERNANCE</Mode><Days>0</Days>"),
      "days and years": lock("<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>"),
      "other mode": lock("<Mode>OTHER</Mode><Days>1</Days>"),
      "no rule": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
    }),
    "locked",
  ),
  ...setting(
    "Encryption",
    "encryption",
    encryption("<SSEAlgorithm>AES256</SSEAlgorithm>"),
    withBodies({
      KMS: encryption("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>test-key</KMSMasterKeyID>"),
      "unknown key": encryption("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>none</KMSMasterKeyID>"),
      "other algorithm": encryption("<SSEAlgorithm>other</SSEAlgorithm>"),
    }),
  ),
  ...setting(
    "Policy",
    "policy",
    policy({}),
    withBodies({
      "other bucket": policy({ Resource: ["arn:aws:s3:::other/*"] }),
      "unknown action": policy({ Action: ["s3:Other"] }),
      "object action on the bucket": policy({ Resource: ["arn:aws:s3:::BUCKET"] }),
      "other effect": policy({ Effect: "Maybe" }),
      "no principal": policy({ Principal: undefined }),
      "no version": policy({}, { Version: undefined }),
      "principal *": policy({ Principal: "*" }),
      "version of 2008": policy({}, { Version: "2008-10-17" }),
      "unknown user": policy({ Principal: { AWS: ["arn:aws:iam::123456789012:user/nobody"] } }),
      "plain user name": policy({ Principal: { AWS: ["nobody"] } }),
      "bucket action on objects": policy({ Action: ["s3:ListBucket"] }),
      "both actions on objects": policy({ Action: ["s3:ListBucket", "s3:GetObject"] }),
      "Sid with blanks": policy({ Sid: "Read for all" }),
      "no statements": policy({}, { Statement: [] }),
      "unknown condition": policy({ Condition: { Other: { "aws:SourceIp": "a" } } }),
      condition: policy({ Condition: { IpAddress: { "aws:SourceIp": ["10.0.0.0/8"] } } }),
    }),
  ),
  ...setting("Notification", "notification", "<NotificationConfiguration/>", {}),
  ...setting(
    "Cors",
    "cors",
    "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>",
    {},
  ),
  ...setting(
    "Website",
    "website",
    "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>",
    {},
  ),
  ...[
    "acl",
    "policyStatus",
    "replication",
    "logging",
    "accelerate",
    "requestPayment",
    "ownershipControls",
    "publicAccessBlock",
    "inventory",
  ].flatMap((query) => family(`GET ?${query}`, { base: ({ path }) => ({ method: "GET", path, query }) })),
];

export const BUCKET_CASES: readonly Case[] = [...BUCKETS, ...LISTINGS, ...SETTINGS];
