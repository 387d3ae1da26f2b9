/** Requests of users with few rights, of anonymous callers and of web pages, uploads by forms, and S3 Select. */
import { KEYS } from "../../support/server.ts";
import { type FormPolicy, type Keys, signedForm } from "../../support/signer.ts";
import { tagging } from "./object-cases.ts";
import { type Case, type Change, family, type Request, type Sequence, type StoredObject } from "./sequence.ts";

type Make = (object: StoredObject, s: Sequence) => Request;

const onObject =
  (method: string, more: Change = {}): Make =>
  ({ path }) => ({ method, path, ...more });
const onBucket =
  (method: string, query = ""): Make =>
  (_, { path }) => ({ method, path, query });
const ofVersion =
  (method: string): Make =>
  ({ path, versionId }) => ({ method, path, query: `versionId=${versionId}` });

const REQUESTS: Readonly<Record<string, Make>> = {
  GetObject: onObject("GET"),
  "GetObject of a version": ofVersion("GET"),
  "GetObject of a missing key": (_, s) => ({ method: "GET", path: `${s.path}/missing` }),
  "GetObject with overrides": onObject("GET", { query: "response-content-type=a%2Fb" }),
  "GetObject as a download": onObject("GET", { query: "response-content-disposition=attachment%3Bfilename%3Da" }),
  GetObjectTagging: onObject("GET", { query: "tagging" }),
  GetObjectAttributes: onObject("GET", { query: "attributes", headers: { "x-amz-object-attributes": "ETag" } }),
  HeadBucket: onBucket("HEAD"),
  GetBucketLocation: onBucket("GET", "location"),
  GetBucketVersioning: onBucket("GET", "versioning"),
  ListObjectsV2: onBucket("GET", "list-type=2"),
  ListObjectVersions: onBucket("GET", "versions"),
  PutObject: onObject("PUT", { body: "x" }),
  "PutObject with tags": onObject("PUT", { body: "x", headers: { "x-amz-tagging": "a=1" } }),
  "PutObject with an ACL": onObject("PUT", { body: "x", headers: { "x-amz-acl": "private" } }),
  PutObjectTagging: onObject("PUT", { query: "tagging", body: tagging(["a", "1"]) }),
  CreateMultipartUpload: onObject("POST", { query: "uploads" }),
  CopyObject: ({ path }, s) => ({ method: "PUT", path: `${s.path}/copy`, headers: { "x-amz-copy-source": path } }),
  DeleteObject: onObject("DELETE"),
  "DeleteObject of a version": ofVersion("DELETE"),
  DeleteObjects: ({ key }, { path }) => ({
    method: "POST",
    path,
    query: "delete",
    withMd5: true,
    body: `<Delete><Object><Key>${key.replace("&", "&amp;")}</Key></Object></Delete>`,
  }),
};
const RIGHTS = [["GetObject"], ["PutObject"], ["ListBucket"], ["GetObject", "PutObject", "DeleteObject", "ListBucket"]];

function statement(actions: readonly string[], bucket: string): object {
  const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  return { Effect: "Allow", Action: actions.map((action) => `s3:${action}`), Resource };
}

async function userWith(s: Sequence, actions: readonly string[]): Promise<Change> {
  const keys: Keys = { user: s.newName(), secret: "a-secret-of-a-user", region: KEYS.region };
  const plain = { Version: "2012-10-17", Statement: [statement(actions, s.bucket)] };
  const sealed = { secretKey: keys.secret, status: "enabled" };
  await s.send("AddUser", { method: "PUT", path: "add-user", query: `accessKey=${keys.user}`, sealed });
  await s.send("AddPolicy", { method: "PUT", path: "add-canned-policy", query: `name=${keys.user}`, plain });
  const query = `userOrGroup=${keys.user}&policyName=${keys.user}&isGroup=false`;
  await s.send("SetPolicy", { method: "PUT", path: "set-user-or-group-policy", query });
  return { keys };
}

/** Sends a request with nothing but these rights, which a user's policy gives, or the bucket's policy to everybody. */
function withRights(operation: string, make: Make, actions: readonly string[], isAnonymous: boolean): Case {
  const name = `${operation} [${isAnonymous ? "anybody" : "a user"} may ${actions.join(" ")}]`;
  const run = async (s: Sequence): Promise<void> => {
    const request = make(await s.newObject(), s);
    if (!isAnonymous) {
      await s.send(name, { ...request, ...(await userWith(s, actions)) });
      return;
    }
    const Statement = [{ ...statement(actions, s.bucket), Principal: { AWS: ["*"] } }];
    const policy = { path: s.path, query: "policy" };
    await s.send("PutBucketPolicy", {
      ...policy,
      method: "PUT",
      body: JSON.stringify({ Version: "2012-10-17", Statement }),
    });
    await s.send(name, { ...request, anonymous: true });
    await s.send("DeleteBucketPolicy", { ...policy, method: "DELETE" });
  };
  return { name, needs: "versioned", run };
}

const withBearerToken = (method: string): Make => onObject(method, { headers: { authorization: "Bearer abc" } });
/** A token for another service must not change what anybody may do. */
const FOREIGN_TOKENS = Object.entries({ GetObject: "GET", HeadObject: "HEAD" }).flatMap(([operation, method]) =>
  RIGHTS.map((actions) => withRights(`${operation} with a bearer token`, withBearerToken(method), actions, true)),
);

const PERMISSIONS = Object.entries(REQUESTS).flatMap(([operation, make]) =>
  RIGHTS.flatMap((actions) => [false, true].map((isAnonymous) => withRights(operation, make, actions, isAnonymous))),
);

interface FormParts extends FormPolicy {
  /** Fields that are added or replaced after the policy was signed. */
  readonly later?: Readonly<Record<string, string>>;
}

function form(s: Sequence, { fields, later, ...policy }: FormParts) {
  const all = { ...signedForm(KEYS, s.bucket, { ...policy, fields: { key: "posted", ...fields } }), ...later };
  const part = (name: string, value: string, more = ""): string =>
    `--B\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\n${value}\r\n`;
  const before = Object.entries(all).map(([name, value]) => part(name, value));
  const body = `${before.join("")}${part("file", "content", '; filename="f.txt"')}--B--\r\n`;
  return {
    method: "POST",
    path: s.path,
    anonymous: true,
    headers: { "content-type": "multipart/form-data; boundary=B" },
    body,
  };
}

const FORM_VARIANTS: Readonly<Record<string, FormParts>> = {
  "status 201": { fields: { success_action_status: "201" } },
  "status 200": { fields: { success_action_status: "200" } },
  redirect: { fields: { success_action_redirect: "http://example.test/done?a=1" } },
  metadata: { fields: { "content-type": "a/b", "x-amz-meta-a": "b", "cache-control": "none", acl: "public-read" } },
  tags: { fields: { tagging: tagging(["a", "1"]) } },
  "size in range": { conditions: [["content-length-range", 1, 10]] },
  "too large": { conditions: [["content-length-range", 0, 1]] },
  "too small": { conditions: [["content-length-range", 100, 200]] },
  "prefix of a missing field": { conditions: [["starts-with", "$content-type", ""]] },
  "empty value of a missing field": { conditions: [["eq", "$x-amz-meta-a", ""]] },
  "prefix of the bucket": { conditions: [["starts-with", "$bucket", "s"]] },
  "unknown operator": { conditions: [["ends-with", "$key", "d"]] },
  expired: { expiration: "2001-01-01T00:00:00.000Z" },
  "expiration with a zone": { expiration: "2100-01-01T00:00:00+01:00" },
  "another key": { later: { key: "other" } },
  "field without a condition": { later: { "x-amz-meta-a": "b" } },
  "ignored field": { later: { "x-ignore-a": "b" } },
  "wrong signature": { later: { "x-amz-signature": "0".repeat(64) } },
  "changed policy": { later: { policy: "e30" } },
};
const FORMS = family("PostObject", {
  base: (s: Sequence) => form(s, {}),
  check: ({ path }) => ({ HeadObject: { method: "HEAD", path: `${path}/posted` } }),
  variants: Object.fromEntries(
    Object.entries(FORM_VARIANTS).map(([name, parts]) => [name, (_: unknown, s: Sequence) => form(s, parts)]),
  ),
});

const ORIGIN = { origin: "http://example.test" };
const PAGE_REQUESTS: Readonly<Record<string, Make>> = {
  GetObject: onObject("GET", { query: "response-content-disposition=attachment" }),
  HeadObject: onObject("HEAD"),
  "GetObject without a signature": onObject("GET", { anonymous: true }),
  PutObject: onObject("PUT", { body: "x", headers: { "content-type": "text/plain" } }),
  PostObject: (_, s) => form(s, { fields: { "content-type": "text/plain" } }),
  ListObjectsV2: onBucket("GET", "list-type=2"),
  AssumeRoleWithWebIdentity: () => ({
    method: "POST",
    path: "/",
    anonymous: true,
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&WebIdentityToken=abc",
  }),
  Health: () => ({ method: "GET", path: "/minio/health/live", anonymous: true }),
  PolicyInfo: () => ({ method: "GET", path: "info-canned-policy", query: "name=readonly" }),
};
const FROM_PAGES = Object.entries(PAGE_REQUESTS).flatMap(([operation, make]) =>
  family(`${operation} from a page`, {
    base: async (s) => {
      const request = make(await s.object(), s);
      return { ...request, headers: { ...request.headers, ...ORIGIN } };
    },
  }),
);
const PREFLIGHTS = family("Preflight", {
  base: (s) => ({
    method: "OPTIONS",
    path: s.anyPath(),
    anonymous: true,
    headers: { ...ORIGIN, "access-control-request-method": "PUT" },
  }),
  variants: {
    "with headers": { headers: { "access-control-request-headers": "authorization,x-amz-date" } },
    "missing bucket": { path: "/no-such-bucket/k" },
    "no bucket": { path: "/" },
  },
});

const select = (sql: string, output = "<CSV/>"): string =>
  `<SelectObjectContentRequest><Expression>${sql}</Expression><ExpressionType>SQL</ExpressionType><InputSerialization><CSV><FileHeaderInfo>USE</FileHeaderInfo></CSV></InputSerialization><OutputSerialization>${output}</OutputSerialization></SelectObjectContentRequest>`;
const QUERIES = [
  "select name from s3object where cast(n as int) > 1",
  "select s.name from s3object s where s.n > 1 limit 1",
  "select count(*), max(cast(n as int)) from s3object",
  "select upper(name), char_length(name) from s3object where name like 'b%'",
  "select _1 from s3object where n in ('1', '3')",
  "select other from s3object",
  "select from",
];
const SELECTS = family("SelectObjectContent", {
  base: async (s: Sequence) => {
    const path = `${s.path}/table.csv`;
    await s.send("PutObject", { method: "PUT", path, body: 'name,n\na,1\n"b,c",2\nd,3\n', withMd5: true });
    return { method: "POST", path, query: "select&select-type=2", body: select("select * from s3object") };
  },
  variants: {
    ...Object.fromEntries(QUERIES.map((sql) => [sql, { body: select(sql) }])),
    "as JSON": { body: select("select * from s3object", "<JSON/>") },
  },
});

export const ACCESS_CASES: readonly Case[] = [
  ...PERMISSIONS,
  ...FOREIGN_TOKENS,
  ...FORMS,
  ...FROM_PAGES,
  ...PREFLIGHTS,
  ...SELECTS,
];
