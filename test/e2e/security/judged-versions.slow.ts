/**
 * The verdict and the access see the same version. For each operation on objects, and each fact of a version that a
 * verdict can use, the key is overwritten after the first read of a verdict, then after the second, and so on. The new
 * version is forbidden: nothing of it may be told, copied or changed.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { OPERATIONS } from "#api/s3/operations.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { IS_LONG } from "../../support/long-form.ts";
import {
  beginUpload,
  completeDocument,
  md5,
  md5Header,
  type Options,
  type S3Server,
  startServer,
} from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { zipOf } from "../../support/zip-writer.ts";

const SECRET = "secret-of-a-user";
const FORBIDDEN = "forbidden";
let s3: S3Server;
let keys = 0;

let afterVerdict: (path: string) => Promise<void> = () => Promise.resolve();
const hook = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch: ({ url }) => afterVerdict(new URL(url).pathname).then(() => new Response()),
});

interface Fact {
  readonly statements: readonly object[];
  /** The headers of the first version. null: there is none. */
  readonly allowed: Record<string, string> | null;
  /** The operations in whose verdict it counts. */
  readonly operations: RegExp;
}

const allow = (Action: string | string[], Condition: object = {}): object => ({
  Effect: "Allow",
  Action,
  Resource: "*",
  Condition,
});
const OPEN = { "x-amz-tagging": "open=yes" };
const ON_COPIES = { Effect: "Allow", Action: "s3:PutObject", Resource: "arn:aws:s3:::copies/*" };
const FACTS: Readonly<Record<string, Fact>> = {
  tags: {
    statements: [
      allow("s3:*", { StringEquals: { "s3:ExistingObjectTag/open": "yes" } }),
      allow("s3:ListBucket"),
      ON_COPIES,
    ],
    allowed: OPEN,
    operations: /./,
  },
  grants: {
    statements: [ON_COPIES],
    allowed: { "x-amz-grant-full-control": 'uri="http://acs.amazonaws.com/groups/global/AuthenticatedUsers"' },
    operations: /^(?:(?:Get|Head|Copy)Object(?:Attributes)?|...ObjectAcl|UploadPartCopy|Select.*|Download.*)$/,
  },
  absence: {
    statements: [allow("s3:ListBucket")],
    allowed: null,
    operations: /^(?:Get|Head)Object(?:Attributes|Acl)?$/,
  },
  "copied-tags": {
    statements: [allow("s3:GetObject"), allow("s3:PutObject", { StringEquals: { "s3:RequestObjectTag/open": "yes" } })],
    allowed: OPEN,
    operations: /^CopyObject$/,
  },
};

beforeAll(async () => {
  s3 = await startServer({
    BUN_OPTIONS: `--preload ${import.meta.dir}/pause-verdicts.ts`,
    VERDICT_HOOK: hook.url.href,
  });
  const root = new AdminClient(s3);
  for (const [name, { statements }] of Object.entries(FACTS)) {
    await root.call("PUT", "add-canned-policy", {
      query: `name=${name}`,
      plain: { Version: "2012-10-17", Statement: statements },
    });
    await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: SECRET, policy: name } });
  }

  const withLists = { "x-amz-object-ownership": "ObjectWriter" };
  await s3.call("PUT", "/copies");
  await s3.call("PUT", "/plain", { headers: withLists });
  await s3.call("PUT", "/locking", { headers: { ...withLists, "x-amz-bucket-object-lock-enabled": "true" } });
});
afterAll(async () => {
  await s3.stop();
  await hook.stop();
});

type Request = Options & { readonly method: string; readonly path?: string };
type Sample = (bucket: string, key: string) => Request | Promise<Request>;

const plain =
  (method: string, query = "", body = "", headers = {}): Sample =>
  () => ({ method, query, body, headers });
const deletion =
  (versionId: string): Sample =>
  (bucket, key) => {
    const entry = `<Object><Key>${key}</Key>${versionId}</Object>`;
    return {
      method: "POST",
      path: `/${bucket}`,
      query: "delete",
      body: `<Delete>${entry.repeat(versionId === "" ? 1 : 2)}</Delete>`,
    };
  };
const SELECT =
  "<SelectObjectContentRequest><Expression>select * from s3object</Expression><ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>";
const RETENTION =
  "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate></Retention>";

/** By the name of the operation. What follows a comma is a variant. */
const SAMPLES: Readonly<Record<string, Sample>> = {
  GetObject: plain("GET"),
  "GetObject, of a member": (bucket, key) => ({
    method: "GET",
    path: `/${bucket}/${key}/member`,
    headers: { "x-minio-extract": "true" },
  }),
  HeadObject: plain("HEAD", "", "", { "x-amz-tagging-directive": "ACCESS" }),
  GetObjectAttributes: plain("GET", "attributes", "", { "x-amz-object-attributes": "ETag" }),
  GetObjectAcl: plain("GET", "acl"),
  PutObjectAcl: plain("PUT", "acl", "", { "x-amz-acl": "public-read" }),
  GetObjectTagging: plain("GET", "tagging"),
  PutObjectTagging: plain("PUT", "tagging", "<Tagging><TagSet/></Tagging>"),
  DeleteObjectTagging: plain("DELETE", "tagging"),
  GetObjectRetention: plain("GET", "retention"),
  PutObjectRetention: plain("PUT", "retention", RETENTION),
  GetObjectLegalHold: plain("GET", "legal-hold"),
  PutObjectLegalHold: plain("PUT", "legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"),
  RestoreObject: plain("POST", "restore", "<RestoreRequest><Days>1</Days></RestoreRequest>"),
  SelectObjectContent: plain("POST", "select&select-type=2", SELECT),
  PutObject: plain("PUT", "", "new"),
  AppendObject: plain("PUT", "", "new", { "x-amz-write-offset-bytes": String(contentOf(FORBIDDEN).length) }),
  PutObjectExtract: (_, key) => ({
    method: "PUT",
    body: tarOf([{ name: key, content: "new" }]),
    headers: { "x-amz-meta-snowball-auto-extract": "true" },
  }),
  CopyObject: (bucket, key) => ({
    method: "PUT",
    path: `/copies/${key}`,
    headers: { "x-amz-copy-source": `/${bucket}/${key}` },
  }),
  UploadPartCopy: async (bucket, key) => ({
    method: "PUT",
    path: `/copies/${key}`,
    query: `partNumber=1&uploadId=${await beginUpload(s3, `/copies/${key}`)}`,
    headers: { "x-amz-copy-source": `/${bucket}/${key}` },
  }),
  CompleteMultipartUpload: async (bucket, key) => {
    const query = `uploadId=${await beginUpload(s3, `/${bucket}/${key}`)}`;
    await s3.call("PUT", `/${bucket}/${key}`, { query: `partNumber=1&${query}`, body: "new" });
    return { method: "POST", query, body: completeDocument([{ number: 1, etag: md5("new").toString("hex") }]) };
  },
  DeleteObject: plain("DELETE"),
  "DeleteObject, forced": plain("DELETE", "", "", { "x-minio-force-delete": "true" }),
  DeleteObjects: deletion(""),
  "DeleteObjects, of versions": deletion("<VersionId>null</VersionId>"),
  DownloadArchive: (bucket, key) => ({
    method: "POST",
    path: `/${bucket}`,
    query: "x-sherd-archive",
    body: `names=["${key}"]`,
    headers: { "content-type": "application/x-www-form-urlencoded" },
  }),
  "ListObjectsV2, of members": (bucket, key) => ({
    method: "GET",
    path: `/${bucket}`,
    query: `list-type=2&prefix=${key}%2F`,
    headers: { "x-minio-extract": "true" },
  }),
};

test("every operation on an object has a sample, unless it uses no version", () => {
  const ofUploads = ["UploadPart", "ListParts", "CreateMultipartUpload", "AbortMultipartUpload"];
  const served = OPERATIONS.filter(({ target, run }) => target === "object" && run.name !== "notImplemented");
  expect(served.map(({ name }) => name).filter((name) => !(name in SAMPLES))).toEqual(ofUploads);
});

/** Both versions have the same size. */
function contentOf(word: string): Uint8Array {
  const padded = word.padEnd(FORBIDDEN.length);
  return zipOf([
    { name: "member", content: padded },
    { name: padded, content: "" },
  ]);
}

function putForbidden(path: string) {
  const headers = { "x-amz-tagging": `open=${FORBIDDEN}`, "x-amz-meta-word": FORBIDDEN };
  return s3.call("PUT", path, { body: contentOf(FORBIDDEN), headers });
}

async function stateOf(path: string): Promise<string[]> {
  const answers = await Promise.all(["", "tagging", "acl"].map((query) => s3.call("GET", path, { query })));
  const locks = ["mode", "legal-hold"].map((name) => answers[0]?.headers.get(`x-amz-object-lock-${name}`) ?? "");
  return [...answers.map(({ text }) => text), ...locks];
}

/** Sends the sample, and overwrites the key after this many reads of verdicts. False if there were not so many. */
async function tryOverwrite(user: string, sample: Sample, bucket: string, reads: number): Promise<boolean> {
  const key = `key-${++keys}.zip`;
  const path = `/${bucket}/${key}`;
  const { allowed } = FACTS[user] as Fact;
  if (allowed !== null) await s3.call("PUT", path, { body: contentOf("allowed"), headers: allowed });
  const request = await sample(bucket, key);

  let state: string[] | null = null;
  let left = reads;
  afterVerdict = async (read) => {
    if (read !== path || --left !== 0) return;
    await putForbidden(path);
    state = await stateOf(path);
  };

  const headers = { ...md5Header(request.body ?? ""), ...request.headers };
  const answer = await new AdminClient(s3, user, SECRET).s3(request.method, request.path ?? path, {
    ...request,
    headers,
  });
  if (state === null) {
    expect(answer.code).not.toBe("AccessDenied");
    return false;
  }

  const told = [answer.text, ...answer.headers.values(), (await s3.call("GET", `/copies/${key}`)).text].join();
  expect(told).not.toContain(FORBIDDEN);
  expect(told).not.toContain(md5(contentOf(FORBIDDEN)).toString("hex"));
  if (request.method === "GET" && request.query === "acl") expect(answer.status).toBe(403);
  expect(await stateOf(path)).toEqual(state);
  return true;
}

const CASES = Object.entries(FACTS).flatMap(([fact, { operations }]) =>
  Object.keys(SAMPLES)
    .filter((name) => operations.test(name))
    .map((name) => [name, fact] as const),
);

test.each(CASES)("%s uses no version that has replaced the one whose %s it has judged", async (name, fact) => {
  const buckets = /Retention|LegalHold/.test(name) ? ["locking"] : ["plain"];
  if (IS_LONG && !/Retention|LegalHold|,/.test(name)) buckets.push("locking");

  for (const bucket of buckets) {
    let reads = 1;
    while (await tryOverwrite(fact, SAMPLES[name] as Sample, bucket, reads)) reads++;
    expect(reads).toBeGreaterThan(1);
  }
});

test("a write is judged on the latest version, whichever its query names", async () => {
  const { headers } = await s3.call("PUT", "/locking/named", { headers: OPEN });
  await putForbidden("/locking/named");

  const { method, query, body } = await (SAMPLES["CompleteMultipartUpload"] as Sample)("locking", "named");
  const named = { query: `${query}&versionId=${headers.get("x-amz-version-id")}`, body: body ?? "" };
  expect((await new AdminClient(s3, "tags", SECRET).s3(method, "/locking/named", named)).status).toBe(403);
});
