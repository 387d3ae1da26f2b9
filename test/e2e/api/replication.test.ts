/** Replication between two buckets of a real server, and what is reported to operators. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { unzipped } from "#api/admin/zip-archive.ts";
import { makeVersionedBucket, replicateBucket } from "../../../scripts/replicate-bucket.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { enableVersioning, KEYS, md5Header, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const LOCKED = { headers: { "x-amz-bucket-object-lock-enabled": "true" } };
const OPTIONS = ["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"];

let s3: S3Server;
let admin: AdminClient;
let arn: string;

async function addTarget(targetbucket: string, accessKey = KEYS.user, secretKey = KEYS.secret): Promise<string> {
  const sealed = {
    endpoint: `127.0.0.1:${s3.port}`,
    credentials: { accessKey, secretKey },
    targetbucket,
    type: "replication",
  };
  return (await admin.call("PUT", "set-remote-target", { query: "bucket=source", sealed })).json;
}

function addRule(target: string) {
  const options = OPTIONS.map((name) => `<${name}><Status>Enabled</Status></${name}>`).join("");
  const rule = `<Status>Enabled</Status><Filter></Filter><Destination><Bucket>${target}</Bucket></Destination>${options}`;
  const body = `<ReplicationConfiguration><Rule>${rule}</Rule></ReplicationConfiguration>`;
  return s3.call("PUT", "/source", { query: "replication", body });
}

async function json(method: string, query: string) {
  return JSON.parse((await s3.call(method, "/source", { query })).text);
}

async function statsOfEmptyBacklog() {
  return await waitFor("an empty backlog", async () => {
    const { currStats } = await json("GET", "replication-metrics=2");
    return currStats.pendingReplicationCount === 0 && currStats;
  });
}

async function sherdReplicate(verb: string): Promise<[number, string]> {
  const env = { ...process.env, MC_HOST_one: `http://${KEYS.user}:${KEYS.secret}@127.0.0.1:${s3.port}` };
  const child = Bun.spawn([...PROGRAM, "replicate", verb, "one/source"], { env, stdout: "pipe" });
  return [await child.exited, await new Response(child.stdout).text()];
}

beforeAll(async () => {
  s3 = await startServer({ MINIO_PROMETHEUS_AUTH_TYPE: "public" });
  admin = new AdminClient(s3);
  for (const bucket of ["source", "replica"]) await s3.call("PUT", `/${bucket}`, LOCKED);
});
afterAll(() => s3.stop());

test("a rule is refused if its target lacks object lock or a right, and the corrected attempt succeeds", async () => {
  await s3.call("PUT", "/unlocked");
  await enableVersioning(s3, "unlocked");
  expect((await addRule(await addTarget("unlocked"))).code).toBe("ReplicationDestinationMissingLockError");

  const policy = {
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action: ["s3:Get*", "s3:Put*"], Resource: "arn:aws:s3:::*" }],
  };
  await admin.call("PUT", "add-service-account", {
    sealed: { accessKey: "limited", secretKey: "limited-secret", policy },
  });
  expect((await addRule(await addTarget("replica", "limited", "limited-secret"))).text).toContain("s3:ReplicateObject");

  arn = await addTarget("replica");
  expect((await addRule(arn)).status).toBe(200);
  expect((await s3.call("GET", "/source", { query: "replication-check" })).status).toBe(200);
  const listed = await admin.call("GET", "list-remote-targets", { query: "bucket=source" });
  expect(listed.json).toMatchObject([{ arn, isOnline: true }]);
  expect(listed.text).not.toContain(KEYS.secret);
});

test("a region that would break the status list of a version is refused", async () => {
  const credentials = { accessKey: KEYS.user, secretKey: KEYS.secret };
  const sealed = {
    endpoint: `localhost:${s3.port}`,
    credentials,
    targetbucket: "replica",
    type: "replication",
    region: "a;b",
  };
  expect((await admin.call("PUT", "set-remote-target", { query: "bucket=source", sealed })).text).toContain("region");
});

test("status, backlog, metrics and commands show a refused purge, and it can be sent again", async () => {
  const versionId = (await s3.call("PUT", "/source/k", { body: "12345" })).headers.get("x-amz-version-id");
  expect((await statsOfEmptyBacklog()).Stats[arn]).toMatchObject({
    replicationCount: 1,
    completedReplicationSize: 5,
  });
  const hold = (status: string) => {
    const body = `<LegalHold><Status>${status}</Status></LegalHold>`;
    return s3.call("PUT", "/replica/k", { query: "legal-hold", body, headers: md5Header(body) });
  };
  await hold("ON");
  await s3.call("DELETE", "/source/k", { query: `versionId=${versionId}` });
  expect(await statsOfEmptyBacklog()).toMatchObject({ failedReplicationCount: 1, queued: { curr: { count: 1 } } });
  const entry = { object: "k", versionId };
  expect((await admin.call("GET", "replication/mrf", { query: "bucket=source" })).json).toMatchObject(entry);
  const full = await admin.call("POST", "replication/diff", { query: "bucket=source" });
  expect(full.json).toMatchObject({ ...entry, dStatus: "FAILED" });
  const metrics = await s3.call("GET", "/minio/v2/metrics/cluster", { anonymous: true });
  expect(metrics.text).toMatch(/^sherd_replication_failed_versions\{bucket="source".*\} 1$/m);
  const ofBucket = (await s3.call("GET", "/minio/metrics/v3/bucket/replication/source", { anonymous: true })).text;
  expect(ofBucket).toMatch(/^minio_bucket_replication_latency_ms\{.*range="LESS_THAN_1_KiB".*\} [\d.]+$/m);
  expect(ofBucket).toMatch(/^minio_bucket_replication_proxied_get_requests_total\{bucket="source".*\} 0$/m);
  expect(await sherdReplicate("failed")).toEqual([1, expect.stringMatching(/"k", purge .*\n.*403/)]);

  await hold("OFF");
  expect(await sherdReplicate("retry")).toEqual([0, "Failed versions queued again: 1\n"]);
  expect(await statsOfEmptyBacklog()).toMatchObject({ failedReplicationCount: 0 });
  expect((await s3.call("HEAD", "/replica/k")).status).toBe(404);
  expect((await s3.call("GET", "/minio/v2/metrics/cluster", { anonymous: true })).text).toMatch(
    /^sherd_replication_tombstones\{.*\} 2$/m,
  );
});

test("an export has the targets without their secret keys", async () => {
  const { body } = await s3.call("GET", "/minio/admin/v3/export-bucket-metadata", { query: "bucket=source" });
  const { targets } = JSON.parse(Buffer.from(unzipped(body).get("source/bucket-targets.json") ?? []).toString());
  expect(targets.at(-1)).toMatchObject({ arn, credentials: { secretKey: "*REDACTED*" } });
});

test("a version that meets a new target bucket without versioning stays pending", async () => {
  const site = { url: `http://127.0.0.1:${s3.port}`, accessKey: KEYS.user, secretKey: KEYS.secret };
  let attempts = 0;
  const other = await startServer();
  await using _ = { [Symbol.asyncDispose]: () => other.stop() };
  await using target = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    // The version finds no versioning, and every probe does.
    async fetch(request) {
      const isFirst = request.method === "PUT" && request.url.includes("/late/k?") && attempts++ === 0;
      const headers = request.headers;
      if (isFirst) return new Response("<Error><Code>InvalidBucketState</Code></Error>", { status: 409 });
      const url = `http://127.0.0.1:${other.port}${request.url.replace(/^http:\/\/[^/]*/, "")}`;
      const body = request.body && (await request.bytes());
      // A probe may be under way when the other server stops.
      return await fetch(url, { method: request.method, headers, body }).catch(
        () => new Response(null, { status: 502 }),
      );
    },
  });
  const remote = { ...site, url: target.url.origin };
  for (const one of [site, remote]) await makeVersionedBucket(one, "late");
  await replicateBucket(site, remote, "late");
  await s3.call("PUT", "/late/k", { body: "1" });
  const status = async () => (await s3.call("HEAD", "/late/k")).headers.get("x-amz-replication-status");
  await waitFor("the delivery", async () => (await status()) !== "PENDING");
  expect([await status(), attempts]).toEqual(["COMPLETED", 2]);
});

test("a resync with mc's form of older-than skips newer versions", async () => {
  await s3.call("PUT", "/source/new", { body: "1" });
  const query = `replication-reset&arn=${encodeURIComponent(arn)}&reset-id=first&older-than=24ns`;
  expect(await json("PUT", query)).toMatchObject({ target: [{ arn, resetid: "first" }] });
  const status = await waitFor("the resync to end", async () => {
    const [target] = (await json("GET", "replication-reset-status")).target;
    return target.resyncStatus !== "Ongoing" && target;
  });
  expect(status).toMatchObject({ resyncStatus: "Completed", replicationCount: 0 });
  expect((await s3.call("PUT", "/source", { query: "replication-reset&older-than=soon" })).code).toBe(
    "InvalidArgument",
  );
});

test("the status of a resync names its last key only for who may list", async () => {
  const Statement = [{ Effect: "Allow", Action: ["s3:ResetBucketReplicationState"], Resource: ["arn:aws:s3:::*"] }];
  const sealed = { accessKey: "operator", secretKey: "operator-secret", policy: { Version: "2012-10-17", Statement } };
  await admin.call("PUT", "add-service-account", { sealed });
  const operator = new AdminClient(s3, sealed.accessKey, sealed.secretKey);

  const resyncOf = async (by: AdminClient) =>
    JSON.parse((await by.s3("GET", "/source", { query: "replication-reset-status" })).text).target[0].object;
  expect([await resyncOf(admin), await resyncOf(operator)]).toEqual([expect.stringMatching(/./), ""]);
});

test("`sherd plan` counts the tombstones that MinIO would keep", async () => {
  const drives = await startServer({ MINIO_PROMETHEUS_AUTH_TYPE: "public" });
  await makeVersionedBucket(
    { url: `http://127.0.0.1:${drives.port}`, accessKey: KEYS.user, secretKey: KEYS.secret },
    "replica",
  );
  const headers = { "x-amz-replication-status": "REPLICA" };
  const query = `versionId=${crypto.randomUUID()}`;
  for (const method of ["PUT", "DELETE"]) await drives.call(method, "/replica/k", { query, headers });
  // The key indexes may still be opening.
  const metrics = async () => (await drives.call("GET", "/minio/v2/metrics/cluster", { anonymous: true })).text;
  await waitFor("the tombstone", async () => /^sherd_replication_tombstones\{.*\} 1$/m.test(await metrics()));
  const env = { ...process.env, SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  let text = "";
  await drives.stop(async () => {
    text = await new Response(
      Bun.spawn([...PROGRAM, "plan", `${drives.root}/d{1...4}`], { env, stdout: "pipe" }).stdout,
    ).text();
  });
  expect(text).toContain("1 tombstone of replicated deletes");
});
