/** Requests on objects and uploads: valid ones, and ones that are wrong in one way. */
import { crc32 } from "node:zlib";
import { completeDocument, md5, md5Header } from "../../support/server.ts";
import {
  type Case,
  type Change,
  family,
  type Request,
  type Sequence,
  withBodies,
  withHeaders,
  withQueries,
} from "./sequence.ts";

const UNKNOWN_ID = "00000000-0000-4000-8000-000000000000";
const [PAST, FUTURE] = ["Mon, 01 Jan 2001 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"];
const LOCK = "x-amz-object-lock";
const UNTIL = "2100-01-01T00:00:00Z";

function crcOf(text: string): string {
  return Buffer.from(crc32(text).toString(16).padStart(8, "0"), "hex").toString("base64");
}
export function tagging(...tags: readonly (readonly [string, string])[]): string {
  const list = tags.map(([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`);
  return `<Tagging><TagSet>${list.join("")}</TagSet></Tagging>`;
}
export const TAG_DOCUMENTS = withBodies({
  "no tags": tagging(),
  "empty key": tagging(["", "v"]),
  "empty value": tagging(["k", ""]),
  "repeated key": tagging(["k", "1"], ["k", "2"]),
  "aws: key": tagging(["aws:k", "v"]),
  "long key": tagging(["k".repeat(129), "v"]),
  "long value": tagging(["k", "v".repeat(257)]),
  "odd character": tagging(["k", "a*b"]),
  "not ASCII": tagging(["k", "é"]),
  "51 tags": tagging(...Array.from({ length: 51 }, (_, i) => [`k${i}`, "v"] as const)),
  "no Value": "<Tagging><TagSet><Tag><Key>k</Key></Tag></TagSet></Tagging>",
  "no TagSet": "<Tagging/>",
  "not XML": "x",
});

const head = ({ path }: Request) => ({ HeadObject: { method: "HEAD", path } });
const readBack = (sent: Request) => ({
  GetObject: { method: "GET", path: sent.path, headers: { "x-amz-checksum-mode": "ENABLED" } },
  GetObjectTagging: { method: "GET", path: sent.path, query: "tagging" },
});
const on =
  (method: string, query = "", body?: string) =>
  async (s: Sequence) => ({
    ...(await s.object()),
    method,
    query,
    ...(body === undefined ? {} : { body, withMd5: true }),
  });
const NO_BUCKET = { "missing bucket": { path: "/no-such-bucket/k" } };
const TARGETS = {
  ...NO_BUCKET,
  "missing key": (_: unknown, s: Sequence): Change => ({ path: `${s.path}/missing` }),
  "its version": ({ versionId }: { versionId: string }): Change => ({ query: `versionId=${versionId}` }),
  "unknown version": { query: `versionId=${UNKNOWN_ID}` },
  "invalid version": { query: "versionId=invalid" },
  anonymous: { anonymous: true },
};
const DELETED = {
  deleted: async ({ path }: Request, s: Sequence): Promise<Change> => {
    await s.send("DeleteObject", { method: "DELETE", path });
    return {};
  },
  "its delete marker": async ({ path }: Request, s: Sequence): Promise<Change> => {
    const { headers } = await s.send("DeleteObject", { method: "DELETE", path });
    return { query: `versionId=${headers.get("x-amz-version-id") ?? "null"}` };
  },
};

const NEW_VERSION = withHeaders(
  "x-amz-meta-a: b & x-amz-meta-two-words: C",
  "x-amz-meta-a: é€",
  "x-amz-meta-empty:",
  "cache-control: no-cache & content-language: de & content-disposition: inline & content-encoding: gzip",
  "cache-control: €",
  `expires: ${FUTURE}`,
  "expires: soon",
  "x-amz-storage-class: REDUCED_REDUNDANCY",
  "x-amz-storage-class: STANDARD",
  "x-amz-storage-class: GLACIER",
  "x-amz-tagging: a=1&b=2",
  "x-amz-tagging: a",
  "x-amz-tagging: =",
  "x-amz-tagging: a=1&a=2",
  "x-amz-tagging: aws:a=1",
  "x-amz-tagging: a=%zz",
  "x-amz-acl: private",
  "x-amz-acl: public-read",
  "x-amz-acl: bucket-owner-full-control",
  "x-amz-acl: nonsense",
  "x-amz-grant-read: id=somebody",
  "x-amz-website-redirect-location: /there",
  "x-amz-website-redirect-location: there",
  "x-amz-server-side-encryption: AES256",
  "x-amz-server-side-encryption: nonsense",
  "x-amz-server-side-encryption-customer-algorithm: AES256",
  "x-amz-expected-bucket-owner: 123456789012",
  "x-amz-expected-bucket-owner: somebody-else",
  "x-amz-request-payer: requester",
  "x-amz-acl:",
  "x-amz-storage-class:",
  "x-amz-tagging:",
  "x-amz-tagging: a=b%2Cc",
  "x-amz-acl: private & x-amz-grant-read: uri=http://acs.amazonaws.com/groups/global/AllUsers",
  "x-amz-server-side-encryption-bucket-key-enabled: true",
  "x-amz-server-side-encryption: AES256 & x-amz-server-side-encryption-aws-kms-key-id: test-key",
  "x-amz-server-side-encryption-aws-kms-key-id: test-key",
);
const LOCK_HEADERS = withHeaders(
  `${LOCK}-mode: GOVERNANCE & ${LOCK}-retain-until-date: ${UNTIL}`,
  `${LOCK}-mode: governance & ${LOCK}-retain-until-date: ${UNTIL}`,
  `${LOCK}-mode: GOVERNANCE`,
  `${LOCK}-mode: OTHER & ${LOCK}-retain-until-date: ${UNTIL}`,
  `${LOCK}-mode: GOVERNANCE & ${LOCK}-retain-until-date: 2001-01-01T00:00:00Z`,
  `${LOCK}-mode: GOVERNANCE & ${LOCK}-retain-until-date: tomorrow`,
  `${LOCK}-mode: GOVERNANCE & ${LOCK}-retain-until-date: 2100-01-01T02:00:00.123+02:00`,
  `${LOCK}-legal-hold: ON`,
  `${LOCK}-legal-hold: MAYBE`,
);

const put = (s: Sequence) => ({
  method: "PUT",
  path: s.anyPath(),
  body: s.content(),
  headers: { "content-type": "text/plain" },
});
const onExisting =
  (name: string, value?: string) =>
  async (_: unknown, s: Sequence): Promise<Change> => {
    const { path, etag } = await s.object();
    return { path, headers: { [name]: value ?? etag } };
  };
const at =
  (key: string) =>
  (_: unknown, s: Sequence): Change => ({ path: `${s.path}/${key}` });
const chunked =
  (payload: string, signed: boolean, trailer: boolean) =>
  ({ body }: { body: string }): Change => ({
    payload,
    headers: { "content-encoding": "aws-chunked", ...(trailer ? { "x-amz-trailer": "x-amz-checksum-crc32" } : {}) },
    chunked: { chunkBytes: 65_536, signed, trailer: trailer ? { "x-amz-checksum-crc32": crcOf(body) } : null },
  });
const BODIES = {
  "Content-MD5": ({ body }: { body: string }): Change => ({ headers: md5Header(body) }),
  "wrong Content-MD5": { headers: md5Header("other") },
  CRC32: ({ body }: { body: string }): Change => ({ headers: { "x-amz-checksum-crc32": crcOf(body) } }),
  "CRC32, but another SDK algorithm": ({ body }: { body: string }): Change => ({
    headers: { "x-amz-checksum-crc32": crcOf(body), "x-amz-sdk-checksum-algorithm": "SHA1" },
  }),
  "wrong CRC32": { headers: { "x-amz-checksum-crc32": crcOf("other") } },
  "wrong SHA-256": { payload: "0".repeat(64) },
  "unsigned payload": { payload: "UNSIGNED-PAYLOAD" },
  "signed chunks": chunked("STREAMING-AWS4-HMAC-SHA256-PAYLOAD", true, false),
  "chunks with a trailer": chunked("STREAMING-UNSIGNED-PAYLOAD-TRAILER", false, true),
  empty: { body: "" },
  ...withHeaders(
    "content-md5: abc",
    "content-md5:",
    "x-amz-checksum-crc32:",
    "x-amz-checksum-algorithm: CRC32",
    "x-amz-checksum-crc32: abc",
    "x-amz-checksum-other: abc",
    "x-amz-sdk-checksum-algorithm: CRC32",
  ),
};

const WRITES = [
  ...family("PutObject", {
    base: put,
    check: readBack,
    variants: {
      ...NO_BUCKET,
      ...NEW_VERSION,
      ...BODIES,
      ...withQueries("x-id=PutObject", "unknown=1", "unknown", "partNumber=1"),
      "no Content-Type": { headers: { "content-type": "" } },
      "large metadata": { headers: { "x-amz-meta-a": "x".repeat(2100) } },
      presigned: { presignSeconds: 60 },
      anonymous: { anonymous: true },
      "If-None-Match on a new key": (_, s) => ({ path: `${s.path}/${s.newName()}`, headers: { "if-none-match": "*" } }),
      "If-Match on a new key": (_, s) => ({ path: `${s.path}/${s.newName()}`, headers: { "if-match": '"other"' } }),
      "If-None-Match *": onExisting("if-none-match", "*"),
      "If-None-Match its tag": onExisting("if-none-match"),
      "If-Match its tag": onExisting("if-match"),
      "If-Match *": onExisting("if-match", "*"),
      "If-Match another tag": onExisting("if-match", '"other"'),
      "folder key": (_, s) => ({ path: `${s.path}/folder/`, body: "" }),
      "key with //": at("x//y"),
      "key with ..": at("x/../y"),
      "key with a long segment": at("k".repeat(300)),
      "key too long": at("k/".repeat(513).concat("k")),
      "key not UTF-8": at("%C3%28"),
      "key with a bad escape": at("%zz"),
    },
  }),
  ...family("PutObject with a lock", {
    needs: "locked",
    base: (s) => ({ ...put(s), withMd5: true }),
    check: head,
    variants: { ...LOCK_HEADERS, "no digest": { ...LOCK_HEADERS[`${LOCK}-legal-hold: ON`], withMd5: false } },
  }),
  ...family("PutObject with a lock, bucket without", {
    needs: "plain",
    base: (s) => ({ ...put(s), withMd5: true, headers: { [`${LOCK}-legal-hold`]: "ON" } }),
  }),
  ...family("CopyObject", {
    base: async (s) => {
      const source = await s.newObject();
      return { method: "PUT", path: `${s.path}/copy`, source, headers: { "x-amz-copy-source": source.path } };
    },
    check: readBack,
    variants: {
      ...NO_BUCKET,
      ...withHeaders(
        "x-amz-metadata-directive: REPLACE & x-amz-meta-a: b & content-type: a/b",
        "x-amz-metadata-directive: COPY & x-amz-meta-a: b",
        "x-amz-metadata-directive: replace",
        "x-amz-tagging-directive: REPLACE & x-amz-tagging: a=1",
        "x-amz-tagging-directive: other",
        "x-amz-storage-class: REDUCED_REDUNDANCY",
        "x-amz-server-side-encryption: AES256",
        "x-amz-checksum-algorithm: CRC32",
        'x-amz-copy-source-if-match: "other"',
        'x-amz-copy-source-if-none-match: "other"',
        `x-amz-copy-source-if-modified-since: ${PAST}`,
        `x-amz-copy-source-if-modified-since: ${FUTURE}`,
        `x-amz-copy-source-if-unmodified-since: ${PAST}`,
        "x-amz-copy-source: only-a-bucket",
        "x-amz-copy-source: no-such-bucket/k",
      ),
      "onto itself": ({ source }) => ({ path: source.path }),
      "onto itself with new metadata": ({ source }) => ({
        path: source.path,
        headers: { "x-amz-metadata-directive": "REPLACE", "content-type": "a/b" },
      }),
      "with a body": { body: "x" },
      "missing source": (_, s) => ({ headers: { "x-amz-copy-source": `${s.path}/missing` } }),
      "source's version": ({ source }) => ({
        headers: { "x-amz-copy-source": `${source.path}?versionId=${source.versionId}` },
      }),
      "unknown version": ({ source }) => ({
        headers: { "x-amz-copy-source": `${source.path}?versionId=${UNKNOWN_ID}` },
      }),
      "invalid version": ({ source }) => ({ headers: { "x-amz-copy-source": `${source.path}?versionId=invalid` } }),
      "source's tag in If-None-Match": ({ source }) => ({
        headers: { "x-amz-copy-source-if-none-match": source.etag },
      }),
    },
  }),
  ...family("DeleteObject", {
    base: on("DELETE"),
    check: head,
    variants: {
      ...TARGETS,
      ...DELETED,
      ...withHeaders('if-match: "other"', "x-amz-bypass-governance-retention: true"),
    },
  }),
  ...family("DeleteObjects", {
    base: async (s) => {
      const { key, versionId, path } = await s.object();
      const named = `<Key>${key.replace("&", "&amp;")}</Key>`;
      return {
        method: "POST",
        path: s.path,
        query: "delete",
        withMd5: true,
        named,
        versionId,
        object: path,
        body: `<Delete><Object>${named}</Object></Delete>`,
      };
    },
    variants: {
      quiet: ({ named }) => ({ body: `<Delete><Quiet>true</Quiet><Object>${named}</Object></Delete>` }),
      "its version": ({ named, versionId }) => ({
        body: `<Delete><Object>${named}<VersionId>${versionId}</VersionId></Object></Delete>`,
      }),
      "unknown version": ({ named }) => ({
        body: `<Delete><Object>${named}<VersionId>${UNKNOWN_ID}</VersionId></Object></Delete>`,
      }),
      "invalid version": ({ named }) => ({
        body: `<Delete><Object>${named}<VersionId>invalid</VersionId></Object></Delete>`,
      }),
      "no digest": { withMd5: false },
      "wrong Content-MD5": { headers: md5Header("other") },
      ...withBodies({
        "missing key": "<Delete><Object><Key>missing</Key></Object></Delete>",
        "no objects": "<Delete/>",
        "no Key": "<Delete><Object/></Delete>",
        "1,001 keys": `<Delete>${"<Object><Key>k</Key></Object>".repeat(1001)}</Delete>`,
        "not XML": "x",
      }),
    },
  }),
  ...family("PutObjectTagging", {
    base: on("PUT", "tagging", tagging(["k", "v"], ["a b", "c+d"])),
    check: ({ path }) => ({ GetObjectTagging: { method: "GET", path, query: "tagging" } }),
    variants: { ...TARGETS, ...DELETED, ...TAG_DOCUMENTS },
  }),
  ...family("DeleteObjectTagging", { base: on("DELETE", "tagging"), variants: TARGETS }),
  ...family("PutObjectAcl", {
    base: async (s) => ({ ...(await on("PUT", "acl")(s)), headers: { "x-amz-acl": "private" } }),
    variants: withHeaders("x-amz-acl: public-read"),
  }),
];

const retention = (mode: string, until: string): string =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`;
const hold = (status: string): string => `<LegalHold><Status>${status}</Status></LegalHold>`;
const onNew = (query: string, body: string) => async (s: Sequence) => ({
  ...(await s.newObject()),
  method: "PUT",
  query,
  body,
  withMd5: true,
});
const retained = (mode: string) => async (s: Sequence) => {
  const request = await onNew("retention", retention(mode, UNTIL))(s);
  await s.send("PutObjectRetention", request);
  return request;
};
const BYPASS = withHeaders("x-amz-bypass-governance-retention: true");
const LOCKS = [
  ...family("PutObjectRetention", {
    needs: "locked",
    base: onNew("retention", retention("GOVERNANCE", UNTIL)),
    check: (sent) => ({ ...head(sent), GetObjectRetention: { method: "GET", path: sent.path, query: "retention" } }),
    variants: {
      ...TARGETS,
      ...withBodies({
        past: retention("GOVERNANCE", "2001-01-01T00:00:00Z"),
        "other mode": retention("OTHER", UNTIL),
        "lower-case mode": retention("governance", UNTIL),
        empty: "<Retention/>",
        "no date": "<Retention><Mode>GOVERNANCE</Mode></Retention>",
      }),
    },
  }),
  ...["GOVERNANCE", "COMPLIANCE"].flatMap((mode) => [
    ...family(`PutObjectRetention that shortens ${mode}`, {
      needs: "locked",
      base: async (s) => ({ ...(await retained(mode)(s)), body: retention(mode, "2099-01-01T00:00:00Z") }),
      variants: BYPASS,
    }),
    ...family(`DeleteObject under ${mode}`, {
      needs: "locked",
      base: async (s) => {
        const { path, versionId } = await retained(mode)(s);
        return { method: "DELETE", path, query: `versionId=${versionId}` };
      },
      variants: BYPASS,
    }),
  ]),
  ...family("PutObjectLegalHold", {
    needs: "locked",
    base: onNew("legal-hold", hold("ON")),
    check: ({ path }) => ({ GetObjectLegalHold: { method: "GET", path, query: "legal-hold" } }),
    variants: withBodies({ off: hold("OFF"), "lower case": hold("on"), other: hold("MAYBE") }),
  }),
  ...family("PutObjectLegalHold, bucket without lock", { needs: "plain", base: onNew("legal-hold", hold("ON")) }),
  ...family("GetObjectRetention", { base: on("GET", "retention") }),
  ...family("GetObjectLegalHold", { base: on("GET", "legal-hold") }),
];

const READ_VARIANTS = {
  ...TARGETS,
  ...DELETED,
  ...withHeaders(
    ...["0-0", "0-", "-1", "-0", "0-999999", "999999-", "5-2", "0-0,2-2", "x"].map((range) => `range: bytes=${range}`),
    "range: items=0-0",
    'range: bytes=0-0 & if-range: "other"',
    'if-match: "other"',
    "if-match: *",
    'if-none-match: "other"',
    "if-none-match: *",
    `if-modified-since: ${PAST}`,
    `if-modified-since: ${FUTURE}`,
    "if-modified-since: yesterday",
    `if-unmodified-since: ${PAST}`,
    `if-unmodified-since: ${FUTURE}`,
    "x-amz-server-side-encryption: AES256",
  ),
  ...withQueries(
    "partNumber=1",
    "partNumber=2",
    "partNumber=0",
    "partNumber=x",
    "response-content-type=a%2Fb&response-cache-control=none",
    "unknown=1",
    "versionId=",
  ),
  "If-Match its tag": ({ etag }: { etag: string }): Change => ({ headers: { "if-match": etag } }),
  "If-Match without quotes": ({ etag }: { etag: string }): Change => ({ headers: { "if-match": etag.slice(1, -1) } }),
  "If-None-Match its tag": ({ etag }: { etag: string }): Change => ({ headers: { "if-none-match": etag } }),
  "If-None-Match a weak tag": ({ etag }: { etag: string }): Change => ({ headers: { "if-none-match": `W/${etag}` } }),
  "If-Match holds, If-Unmodified-Since not": ({ etag }: { etag: string }): Change => ({
    headers: { "if-match": etag, "if-unmodified-since": PAST },
  }),
  "range and part": { query: "partNumber=1", headers: { range: "bytes=0-0" } },
  "two leading slashes": ({ path }: Request): Change => ({ path: `/${path}` }),
  presigned: { presignSeconds: 60 },
};
const READS = [
  ...family("GetObject", { base: on("GET"), variants: READ_VARIANTS }),
  ...family("HeadObject", { base: on("HEAD"), variants: READ_VARIANTS }),
  ...family("GetObjectTagging", { base: on("GET", "tagging"), variants: { ...TARGETS, ...DELETED } }),
  ...family("GetObjectAcl", { base: on("GET", "acl") }),
  ...family("GetObjectAttributes", {
    base: async (s: Sequence) => ({
      ...(await s.object()),
      method: "GET",
      query: "attributes",
      headers: { "x-amz-object-attributes": "ETag,ObjectSize,StorageClass" },
    }),
    variants: {
      ...TARGETS,
      ...withHeaders(...["", " Other", " ObjectParts"].map((names) => `x-amz-object-attributes:${names}`)),
    },
  }),
];

const CRC_UPLOAD = { "x-amz-checksum-algorithm": "CRC32" };
const FULL_UPLOAD = { ...CRC_UPLOAD, "x-amz-checksum-type": "FULL_OBJECT" };
const PART = "the last part";
const CRC_ELEMENT = `<ChecksumCRC32>${crcOf(PART)}</ChecksumCRC32>`;
const listing = (extra = "", number = 1, etag = md5(PART).toString("hex")): string =>
  completeDocument([{ number, etag, extra }]);

/** Begins an upload and sends one part. Returns the request that completes it. */
const uploaded =
  (headers: Record<string, string> = {}, withCrc = false) =>
  async (s: Sequence) => {
    const { path, query } = await s.upload(headers);
    const partHeaders = withCrc ? { "x-amz-checksum-crc32": crcOf(PART) } : {};
    await s.send("UploadPart", {
      method: "PUT",
      path,
      query: `${query}&partNumber=1`,
      body: PART,
      headers: partHeaders,
    });
    return { method: "POST", path, query, body: listing(withCrc ? CRC_ELEMENT : "") };
  };
const secondPart = async ({ path, query }: Request, s: Sequence, body: string): Promise<string> => {
  await s.send("UploadPart", { method: "PUT", path, query: `${query}&partNumber=2`, body });
  return md5(body).toString("hex");
};
const ABORTED = {
  aborted: async ({ path, query = "" }: Request, s: Sequence): Promise<Change> => {
    await s.send("AbortMultipartUpload", { method: "DELETE", path, query: query.replace(/&partNumber=1/, "") });
    return {};
  },
  "another key": at("missing"),
};
const part =
  (number: string, headers: Record<string, string> = {}) =>
  async (s: Sequence) => {
    const { path, query } = await s.upload(headers);
    return { method: "PUT", path, query: `${query}&partNumber=${number}`, body: s.content() };
  };
const CHECKSUM_LISTINGS = {
  ...withBodies({
    "no checksum listed": listing(),
    "wrong checksum listed": listing(`<ChecksumCRC32>${crcOf("other")}</ChecksumCRC32>`),
    "empty checksums listed": listing(`${CRC_ELEMENT}<ChecksumSHA1/>`),
  }),
  "checksum of the object": { headers: { "x-amz-checksum-crc32": crcOf(PART) } },
  ...withHeaders("x-amz-checksum-type: FULL_OBJECT", "x-amz-checksum-type: COMPOSITE"),
};
const UPLOADS = [
  ...family("CreateMultipartUpload", {
    base: (s) => ({ method: "POST", path: s.anyPath(), query: "uploads" }),
    variants: {
      ...NO_BUCKET,
      ...NEW_VERSION,
      ...withHeaders(
        "x-amz-checksum-algorithm: sha256",
        "x-amz-checksum-algorithm: other",
        "x-amz-checksum-type: FULL_OBJECT",
        "x-amz-checksum-algorithm: SHA1 & x-amz-checksum-type: FULL_OBJECT",
      ),
    },
  }),
  ...family("UploadPart", { base: part("1"), variants: { ...BODIES, ...ABORTED } }),
  ...["0", "-1", "10000", "10001", "x"].flatMap((number) =>
    family(`UploadPart number ${number}`, { base: part(number) }),
  ),
  ...family("UploadPart for CRC32", { base: part("1", CRC_UPLOAD), variants: { CRC32: BODIES.CRC32 } }),
  ...family("UploadPartCopy", {
    base: async (s) => ({
      ...(await part("1")(s)),
      body: "",
      headers: { "x-amz-copy-source": (await s.object()).path },
    }),
    variants: withHeaders(
      ...["0-0", "0-", "0-999999", "999998-999999", "5-2"].map((range) => `x-amz-copy-source-range: bytes=${range}`),
      'x-amz-copy-source-if-match: "other"',
    ),
  }),
  ...family("ListParts", {
    base: async (s) => {
      const upload = await uploaded()(s);
      await secondPart(upload, s, "x"); // some releases of MinIO crash if a page has no parts
      return { ...upload, method: "GET", body: "" };
    },
    variants: {
      ...ABORTED,
      ...withQueries(
        "max-parts=0",
        "max-parts=1",
        "max-parts=-1",
        "max-parts=x",
        "part-number-marker=1",
        "part-number-marker=x",
      ),
    },
  }),
  ...family("AbortMultipartUpload", {
    base: async (s) => ({ ...(await s.upload()), method: "DELETE" }),
    variants: ABORTED,
  }),
  ...family("CompleteMultipartUpload", {
    base: uploaded(),
    check: (sent) => ({
      ...readBack(sent),
      "HeadObject of a part": { method: "HEAD", path: sent.path, query: "partNumber=1" },
    }),
    variants: {
      ...ABORTED,
      ...withBodies({
        "quoted ETag": listing("", 1, `"${md5(PART).toString("hex")}"`),
        "wrong ETag": listing("", 1, "0".repeat(32)),
        "unknown part": listing("", 7),
        "part 0": listing("", 0),
        "no parts": "<CompleteMultipartUpload/>",
        "no body": "",
        "not XML": "x",
        "checksum that the part lacks": listing(CRC_ELEMENT),
      }),
      ...withHeaders("x-amz-mp-object-size: 1", `x-amz-mp-object-size: ${PART.length}`, `${LOCK}-legal-hold: ON`),
      "small first part": async (base, s) => ({
        body: completeDocument([
          { number: 1, etag: md5(PART).toString("hex") },
          { number: 2, etag: await secondPart(base, s, "x") },
        ]),
      }),
      "parts out of order": async (base, s) => ({
        body: completeDocument([
          { number: 2, etag: await secondPart(base, s, "x") },
          { number: 1, etag: md5(PART).toString("hex") },
        ]),
      }),
      "only the second part": async (base, s) => ({ body: listing("", 2, await secondPart(base, s, "x")) }),
      repeated: async (base, s) => {
        await s.send("CompleteMultipartUpload", base);
        return {};
      },
    },
  }),
  ...family("CompleteMultipartUpload with CRC32 parts", { base: uploaded({}, true), variants: CHECKSUM_LISTINGS }),
  ...family("CompleteMultipartUpload for CRC32", {
    base: uploaded(CRC_UPLOAD, true),
    check: readBack,
    variants: CHECKSUM_LISTINGS,
  }),
  ...family("CompleteMultipartUpload for a full CRC32", {
    base: uploaded(FULL_UPLOAD, true),
    check: readBack,
    variants: CHECKSUM_LISTINGS,
  }),
];

export const OBJECT_CASES: readonly Case[] = [...WRITES, ...LOCKS, ...READS, ...UPLOADS];
