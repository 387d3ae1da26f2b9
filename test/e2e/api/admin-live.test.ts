/** The live streams of the admin API: trace, log, and samples of scanner, drives and network. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { renameSync, rmSync } from "node:fs";
import { OPERATIONS } from "#api/s3/operations.ts";
import { S3_ACTION_NAMES } from "#domain/iam/policy/s3-actions.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { AdminStream } from "../../support/admin-stream.ts";
import { KEYS, md5Header, type S3Server, startServer } from "../../support/server.ts";

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ SHERD_SCANNER_INTERVAL: "100ms" });
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

test("an S3 request is traced with MinIO's fields", async () => {
  await using trace = await AdminStream.open(s3, "trace?s3=true&threshold=0s");
  await root.call("GET", "info");
  await s3.call("PUT", "/bucket/a%20b", { body: "hello", headers: { "x-amz-meta-a": "b" } });
  expect(await trace.next()).toMatchObject({
    type: 4,
    nodename: `127.0.0.1:${s3.port}`,
    funcname: "s3.PutObject",
    path: "/bucket/a b",
    user: KEYS.user,
    http: {
      request: { method: "PUT", client: "127.0.0.1", headers: { "X-Amz-Meta-A": ["b"] } },
      response: { statuscode: 200, headers: { ETag: ['"5d41402abc4b2a76b9719d911017c592"'] } },
      stats: { inputbytes: 5, outputbytes: 0 },
    },
  });
});

/** Returns the keys of a new user whose policy allows `Action` on the objects of the bucket. */
async function userWho(user: string, Action: string): Promise<typeof KEYS> {
  const Statement = [{ Effect: "Allow", Action, Resource: "arn:aws:s3:::bucket/*" }];
  const body = JSON.stringify({ Version: "2012-10-17", Statement });
  await root.call("PUT", "add-canned-policy", { query: `name=${user}`, body });

  const keys = { ...KEYS, user, secret: `${user}-secret` };
  await root.call("PUT", "add-user", { query: `accessKey=${user}`, sealed: { secretKey: keys.secret, policy: user } });
  return keys;
}

test("the trace names the action that was refused, for every operation", async () => {
  await using trace = await AdminStream.open(s3, "trace?s3=true&err=true");
  const known = Array.from(S3_ACTION_NAMES, (name) => name.toLowerCase());
  const paths = { service: "/", bucket: "/bucket", object: "/bucket/k" };
  const form = ['name="key"\r\n\r\nk', 'name="file"; filename="f"\r\n\r\nx']
    .map((field) => `--cut\r\nContent-Disposition: form-data; ${field}\r\n`)
    .join("");
  const posted = { headers: { "content-type": "multipart/form-data; boundary=cut" }, body: `${form}--cut--\r\n` };

  for (const { minioName, method, target, query, header, action, isForm, run } of OPERATIONS) {
    if (run.name === "notImplemented") continue;

    const headers = header === null ? {} : { [header]: "bucket/source" };
    await s3.call(method, paths[target], {
      query: query.join("&"),
      anonymous: true,
      ...(isForm ? posted : { headers }),
    });

    const { funcname, denial } = await trace.next();
    const place = { bucket: target === "service" ? "" : "bucket", key: target === "object" || isForm ? "k" : "" };
    expect({ funcname, denial }).toEqual({ funcname: `s3.${minioName}`, denial: { action, ...place } });
    expect(known).toContain(action.toLowerCase());
  }
});

test("the trace names a further permission that was refused, and the caller does not learn it", async () => {
  const writer = await userWho("writer", "s3:PutObject");
  await using trace = await AdminStream.open(s3, "trace?s3=true&err=true");

  const headers = { "x-amz-copy-source": "bucket/source" };
  const { text } = await s3.call("PUT", "/bucket/k", { keys: writer, headers });
  expect((await trace.next()).denial).toEqual({ action: "s3:GetObject", bucket: "bucket", key: "source" });
  expect(text).not.toContain("GetObject");
});

test("the server filters by kind, error and duration", async () => {
  await using errors = await AdminStream.open(s3, "trace?s3=true&err=true");
  await using internal = await AdminStream.open(s3, "trace?internal=true");
  await using slow = await AdminStream.open(s3, "trace?s3=true&threshold=1h0m0s");
  await s3.call("HEAD", "/bucket");
  await s3.call("GET", "/bucket/absent");
  await root.call("GET", "storageinfo");
  const failed = await errors.next((record) => record.path !== "/bucket/a b");
  expect(failed.path).toBe("/bucket/absent");
  expect(atob(failed.http.response.body)).toStartWith("NoSuchKey: ");
  expect((await internal.next((record) => record.funcname !== "admin.Trace")).funcname).toBe("admin.Storageinfo");
  expect(slow.text.trim()).toBe("");
  for (const query of ["os=true", "s3=true&threshold=soon"])
    expect((await root.call("GET", "trace", { query })).status).toBe(400);
});

test("no signature, token, password or customer key is traced", async () => {
  await using trace = await AdminStream.open(s3, "trace?s3=true&internal=true");
  const headers = {
    "x-amz-server-side-encryption-customer-key": "HIDDEN",
    "x-amz-copy-source-server-side-encryption-customer-key": "HIDDEN",
    cookie: "session=HIDDEN",
    referer: "http://host/b/k?X-Amz-Signature=HIDDEN",
  };
  await s3.call("GET", "/bucket/k", { headers, keys: { ...KEYS, secret: "wrong" } });
  await s3.call("GET", "/bucket/k", { headers: { "x-amz-security-token": "HIDDEN" } });
  await s3.call("GET", "/bucket/k", { presignSeconds: 60, query: "X-Amz-Security-%54oken=HIDDEN" });
  for (const authorization of ["AWS key:HIDDEN", "Bearer HIDDEN"])
    await s3.call("GET", "/bucket/k", { anonymous: true, headers: { authorization } });
  const query = "Action=AssumeRoleWithLDAPIdentity&LDAPPassword=HIDDEN&WebIdentityToken=HIDDEN";
  await s3.call("POST", "/", { anonymous: true, query });

  // Records of different processes arrive in any order.
  for (let i = 0; i < 6; i++) await trace.next(({ funcname, path }) => path === "/bucket/k" || funcname === "sts.STS");
  const bodies = [...trace.text.matchAll(/"body":"([^"]*)/g)].map(([, body]) => atob(body as string));
  expect(`${trace.text}${bodies.join()}`).not.toMatch(/HIDDEN|Signature=[0-9a-f]/);
  expect(trace.text).toContain(`Credential=${KEYS.user}/`);
});

test("a trace needs its permission, and ends when the user loses it", async () => {
  const keys = { ...KEYS, user: "tracer", secret: "tracer-secret" };
  const add = (policy: string) =>
    root.call("PUT", "add-user", { query: "accessKey=tracer", sealed: { secretKey: keys.secret, policy } });
  await add("readonly");
  await using refused = await AdminStream.open(s3, "trace?s3=true", keys);
  expect(refused.status).toBe(403);
  await add("diagnostics");
  await using trace = await AdminStream.open(s3, "trace?s3=true", keys);
  expect(trace.status).toBe(200);
  await root.call("DELETE", "remove-user", { query: "accessKey=tracer" });
  await s3.call("GET", "/bucket/after");
  expect(await trace.next(({ path }) => path === "/bucket/after")).toBeNull();
});

test("drive calls, scans, heals and lifecycle removals are traced", async () => {
  await using storage = await AdminStream.open(s3, "trace?storage=true");
  await using scanner = await AdminStream.open(s3, "trace?scanner=true");
  await using repairs = await AdminStream.open(s3, "trace?healing=true&ilm=true");
  await s3.call("PUT", "/bucket/large", { body: new Uint8Array(600_000) });
  const commit = await storage.next(({ funcname, path }) => funcname === "storage.commit" && path.endsWith(" large"));
  expect(commit).toMatchObject({ type: 2, path: expect.stringMatching(/d[1-4] bucket large$/) });
  expect(await scanner.next(({ path }) => path === "bucket/large")).toMatchObject({
    type: 16,
    funcname: "scanner.ScanObject",
  });

  const [part] = new Bun.Glob("d*/bucket/large/*/part.1").scanSync({ cwd: s3.root, absolute: true });
  rmSync(part as string);
  const heal = await repairs.next(({ path, bytes }) => path === "bucket/large" && bytes > 0);
  expect(heal).toMatchObject({ type: 64, funcname: "heal.Object" });

  const rule =
    "<ID>all</ID><Status>Enabled</Status><Filter/><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
  const body = `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`;
  await s3.call("PUT", "/bucket", { query: "lifecycle", body, headers: md5Header(body) });
  const expiry = await repairs.next(({ type, path }) => type === 16384 && path === "bucket/large");
  expect(expiry).toMatchObject({ funcname: "ilm:expiry", custom: { "ilm-rule-id": "all" } });
});

test("samples of scanner, drives and network have MinIO's fields", async () => {
  const query = "types=35&n=1&by-host=true&by-disk=true";
  const { hosts, aggregated, by_host, by_disk, final } = (await root.call("GET", "metrics", { query })).json;
  expect({ hosts, final, drives: Object.keys(by_disk).length }).toEqual({
    hosts: [`127.0.0.1:${s3.port}`],
    final: true,
    drives: 4,
  });
  expect(aggregated.disk).toMatchObject({ n_disks: 4, offline: 0 });
  expect(aggregated.scanner.life_time_ops.ScanObject).toBeGreaterThan(0);
  expect(by_host[hosts[0]].net.netstats.rx_bytes).toBeNumber();
});

test("the log begins with earlier entries, and continues with new ones", async () => {
  await using live = await AdminStream.open(s3, "log?limit=0&logType=all&node=");
  renameSync(`${s3.root}/d4`, `${s3.root}/gone`);
  const isWarning = ({ error }: { error?: { message: string } }) => /d4 is not used/.test(error?.message ?? "");
  const entry = await live.next(isWarning);
  expect(entry).toMatchObject({ node: `127.0.0.1:${s3.port}`, level: "WARNING", event: "drive" });
  await using later = await AdminStream.open(s3, `log?node=${encodeURIComponent(entry.node)}`);
  expect(await later.next(isWarning)).toEqual(entry);
});

test("a shutdown does not wait for streams [slow]", async () => {
  const server = await startServer({ SHERD_SHUTDOWN_TIMEOUT: "1h" });
  await using log = await AdminStream.open(server, "log");
  await using samples = await AdminStream.open(server, "metrics?types=1&interval=1h");
  await server.stop();
  expect([await log.next(() => false), await samples.next(() => false)]).toEqual([null, null]);
});
