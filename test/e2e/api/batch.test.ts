/** Batch jobs through the admin API that `mc batch` uses. The server is its own remote side. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { TEMPLATES } from "#features/batch/templates.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { enableVersioning, KEYS, type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const SSE = "x-amz-server-side-encryption";
let s3: S3Server;
let root: AdminClient;
/** Forwards to the server, or leaves writes unanswered while `held` is set. Also receives notifications. */
let link: Bun.Server<undefined>;
let held: PromiseWithResolvers<void> | null = null;
const notified = Promise.withResolvers<[string | null, unknown]>();

beforeAll(async () => {
  s3 = await startServer({
    HTTP_PROXY: "http://127.0.0.1:1", // jobs must reach this machine without the proxy
    SHERD_LEADING_SLASHES: "keep",
    SHERD_PROMETHEUS_AUTH_TYPE: "public",
    MINIO_KMS_SECRET_KEY: `master:${Buffer.alloc(32, 7).toString("base64")}`,
  });
  root = new AdminClient(s3);
  link = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch: forward });
});
afterAll(() => Promise.all([s3.stop(), link.stop(true)]));

async function forward(request: Request): Promise<Response> {
  const { method, headers, url, signal } = request;
  if (url.endsWith("/hook")) {
    notified.resolve([headers.get("authorization"), await request.json()]);
    return new Response();
  }
  const body = request.body === null ? null : await request.bytes();
  if (method !== "PUT" || (held === null && !url.includes("/never/"))) {
    const response = fetch(url.replace(`:${link.port}`, `:${s3.port}`), { method, headers, body });
    // A restart cuts the requests that are under way.
    const answer = await response.catch(() => new Response(null, { status: 502 }));
    if (url.includes("/at-minio")) answer.headers.set("server", "MinIO");
    return answer;
  }

  const closed = new Promise((resolve) => signal.addEventListener("abort", resolve));
  held?.resolve();
  await closed;
  return new Response(null, { status: 503 });
}

const remote = (bucket: string, more = {}) => ({
  ...{ bucket, endpoint: link.url.origin, credentials: { accessKey: KEYS.user, secretKey: KEYS.secret } },
  ...more,
});
const submit = (type: string, fields: object, admin = root) =>
  admin.call("POST", "start-job", { body: Bun.YAML.stringify({ [type]: { apiVersion: "v1", ...fields } }, null, 2) });

async function ended(id: string) {
  return await waitFor("the job to end", async () => {
    const metric = (await root.call("GET", "status-job", { query: `jobId=${id}` })).json.LastMetric;
    return metric.complete || metric.failed ? metric : null;
  });
}
async function run(type: string, fields: object, admin = root) {
  const { json } = await submit(type, fields, admin);
  expect(json.Message).toBeUndefined();
  return await ended(json.id);
}
const listing = async (bucket: string): Promise<string> =>
  (await s3.call("GET", `/${bucket}`, { query: "versions" })).text;
const keysOf = async (bucket: string): Promise<string[]> => texts(await listing(bucket), "Key").sort();

test("a definition that could select more than was meant is refused with the field", async () => {
  await s3.call("PUT", "/any");
  const reason = async (yaml: string): Promise<string> =>
    (await root.call("POST", "start-job", { body: `expire: {apiVersion: v1, ${yaml}}` })).json.Message;
  expect(await reason("bucket: any, rules: [{type: object, olderthan: 7d}]")).toContain("olderthan");
  expect(await reason("bucket: any, rules: [{type: object, olderThan: 7}]")).toContain("rules.0.olderThan");
  expect(await reason("bucket: any, prefix: 01, rules: [{type: object}]")).toContain("in quotes");
  expect(await reason("bucket: any, rules: []")).toContain("expire.rules");
  expect(await reason("bucket: [")).toContain("not valid YAML");
  for (const body of Object.values(TEMPLATES).map((text) => text.replaceAll("BUCKET", "absent")))
    expect((await root.call("POST", "start-job", { body })).json.Code).toBe("NoSuchSourceBucket");
  expect((await submit("replicate", { source: { bucket: "any" }, target: remote("absent") })).json.Code).toBe(
    "NoSuchTargetBucket",
  );
  expect((await root.call("GET", "list-jobs")).json).toEqual({ jobs: null });
  expect((await root.call("GET", "describe-job", { query: "jobId=../x" })).json.Code).toBe("XMinioAdminNoSuchJob");
});

test("expire removes by the first matching rule, keeps what is locked, and reports its end", async () => {
  await s3.call("PUT", "/old", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await s3.call("PUT", "/old/a/held", { body: "0", headers: { "x-amz-object-lock-legal-hold": "ON" } });
  for (const key of ["a/held", "a/held", "a/gone", "a/x.log", "a/x.log", "a/x.log", "a/untagged", "b/outside"])
    await s3.call("PUT", `/old/${key}`, { body: "1", headers: key === "a/held" ? { "x-amz-tagging": "k=value" } : {} });
  await s3.call("DELETE", "/old/a/gone");
  const rules = [
    { type: "object", olderThan: "1d" },
    { type: "object", name: "*.log", purge: { retainVersions: 1 } },
    { type: "object", tags: [{ key: "k", value: "v*" }] },
    { type: "deleted" },
  ];
  const notify = { endpoint: `${link.url.origin}/hook`, token: "Bearer hook-secret" };
  const metric = await run("expire", { bucket: "old", prefix: "a/", rules, notify });
  expect(metric).toMatchObject({ failed: true, expired: { objects: 4, deleteMarkers: 1, objectsFailed: 2 } });
  expect(await keysOf("old")).toEqual(["a/held", "a/held", "a/untagged", "a/x.log", "b/outside"]);
  expect(await notified.promise).toMatchObject(["Bearer hook-secret", { jobID: metric.jobID, objects: 4 }]);
  const { text } = await root.call("GET", "describe-job", { query: `jobId=${metric.jobID}` });
  expect([text.includes("hook-secret"), text.includes("a/held: a version is under retention")]).toEqual([false, true]);
  const streamed = await root.call("GET", "metrics", { query: `by-jobID=${metric.jobID}&types=8` });
  expect(JSON.parse(streamed.text)).toMatchObject({ final: true });
});

test("a job has only the permissions of its owner", async () => {
  const Statement = [
    { Effect: "Allow", Action: ["admin:StartBatchJob"] },
    { Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::any", "arn:aws:s3:::any/own/*"] },
  ];
  const sealed = { accessKey: "limited", secretKey: "limited-secret", policy: { Version: "2012-10-17", Statement } };
  await root.call("PUT", "add-service-account", { sealed });
  for (const key of ["other", "own/a"]) await s3.call("PUT", `/any/${key}`);
  const limited = new AdminClient(s3, sealed.accessKey, sealed.secretKey);
  expect((await run("expire", { bucket: "any", rules: [{ type: "object" }] }, limited)).failed).toBe(true);
  expect(await keysOf("any")).toEqual(["other"]);
});

test("a job ends when its owner's secret is replaced, also across a restart [slow]", async () => {
  const Statement = [
    { Effect: "Allow", Action: ["admin:StartBatchJob"] },
    { Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::*"] },
  ];
  const sealed = { accessKey: "stolen", secretKey: "stolen-secret", policy: { Version: "2012-10-17", Statement } };
  await root.call("PUT", "add-service-account", { sealed });
  for (const path of ["/loot", "/loot/a", "/hideout"]) await s3.call("PUT", path);

  held = Promise.withResolvers();
  const thief = new AdminClient(s3, sealed.accessKey, sealed.secretKey);
  const { id } = (await submit("replicate", { source: { bucket: "loot" }, target: remote("hideout") }, thief)).json;
  await held.promise;
  await root.call("POST", "update-service-account", {
    query: "accessKey=stolen",
    sealed: { newSecretKey: "another-secret" },
  });
  held = null;
  await s3.restart();

  expect(await ended(id)).toMatchObject({ failed: true, failure: expect.stringContaining("revoked") });
  expect(await keysOf("hideout")).toEqual([]);
  await root.call("DELETE", "cancel-job", { query: `id=${id}` });
});

test("keyrotate seals the keys of all versions again, and their content stays", async () => {
  await s3.call("PUT", "/sealed");
  await enableVersioning(s3, "sealed");
  for (const body of ["old", "new"]) await s3.call("PUT", "/sealed/key", { body, headers: { [SSE]: "AES256" } });
  await s3.call("PUT", "/sealed/kms", { body: "kms", headers: { [SSE]: "aws:kms" } });
  await s3.call("PUT", "/sealed/plain", { body: "plain" });
  const before = await listing("sealed");
  const rotate = async (encryption: object) => (await run("keyrotate", { bucket: "sealed", encryption })).rotation;
  expect(await rotate({ type: "sse-s3" })).toMatchObject({ objects: 2, objectsFailed: 0 });
  expect((await submit("keyrotate", { bucket: "sealed", encryption: { type: "sse-kms", key: "no" } })).status).toBe(
    400,
  );
  const context = btoa('{"a":"b"}');
  expect(await rotate({ type: "sse-kms", key: "master", context })).toMatchObject({ objects: 3 });
  const old = await s3.call("GET", "/sealed/key", { query: `versionId=${texts(before, "VersionId")[1]}` });
  const { text, headers } = await s3.call("GET", "/sealed/kms");
  expect([old.text, text, headers.get(`${SSE}-context`)]).toEqual(["old", "kms", context]);
  expect(await listing("sealed")).toBe(before);
  const metrics = async () => (await s3.call("GET", "/minio/v2/metrics/cluster", { anonymous: true })).text;
  const threeRotated = /^minio_bucket_batch_keyrotate_objects\{bucket="sealed".* 3$/m;
  await waitFor("the job's metrics", async () => threeRotated.test(await metrics()));
});

test("replicate pushes all versions, pulls the latest, resumes after a restart, and can be cancelled", async () => {
  for (const bucket of ["from", "copy", "flat"]) await s3.call("PUT", `/${bucket}`);
  for (const bucket of ["from", "copy"]) await enableVersioning(s3, bucket);
  for (const [key, body] of [
    ["a", "1"],
    ["a", "22"],
    ["b", "3"],
    ["skipped", "4"],
  ] as const)
    await s3.call("PUT", `/from/${key}`, { body, headers: { "x-amz-meta-body": body } });
  await s3.call("DELETE", "/from/b");
  const source = { bucket: "from", prefix: ["b", "a"] };
  expect((await submit("replicate", { source, target: remote("flat") })).json.Message).toContain("versioning");

  const begin = async (prefix: string): Promise<string> => {
    held = Promise.withResolvers();
    const { id } = (await submit("replicate", { source, target: remote("copy", { prefix }) })).json;
    await held.promise;
    return id;
  };
  const cancelled = await begin("never");
  expect((await root.call("DELETE", "cancel-job", { query: `id=${cancelled}` })).status).toBe(204);
  const id = await begin("got");
  await s3.restart(async () => {
    held = null;
  });
  expect(await ended(id)).toMatchObject({
    complete: true,
    replicate: { objects: 3, deleteMarkers: 1, bytesTransferred: 4 },
  });
  expect(await keysOf("copy")).toEqual(["got/a", "got/a", "got/b", "got/b"]);
  expect(texts(await listing("from"), "VersionId")).toContainValues(texts(await listing("copy"), "VersionId"));
  expect((await root.call("GET", "list-jobs", { query: "jobType=replicate" })).json.jobs).toMatchObject([{ id }]);

  const flags = { filter: { metadata: [{ key: "X-Amz-Meta-Body", value: "2*" }] } };
  await run("replicate", { source: remote("from", { type: "s3" }), target: { bucket: "flat" }, flags });
  expect([await keysOf("flat"), (await s3.call("GET", "/flat/a")).text]).toEqual([["a"], "22"]);
});

test("replicate fails a key that the target would take for another [slow]", async () => {
  const dropping = await startServer();
  await dropping.call("PUT", "/drops");
  for (const bucket of ["slashes", "at-minio", "keeps"]) await s3.call("PUT", `/${bucket}`);
  for (const key of ["/k", "k"]) await s3.call("PUT", `/slashes/${key}`, { body: key });

  const targets = [
    [remote("at-minio"), 1],
    [remote("drops", { endpoint: `http://127.0.0.1:${dropping.port}` }), 1],
    [remote("keeps"), 2],
  ] as const;
  try {
    for (const type of ["s3", "minio"]) {
      for (const [target, objects] of targets) {
        const metric = await run("replicate", { source: { bucket: "slashes" }, target: { ...target, type } });
        expect(metric.replicate).toMatchObject({ objects, objectsFailed: 2 - objects });
      }
    }
  } finally {
    await dropping.stop();
  }
});
