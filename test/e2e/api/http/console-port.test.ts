/** The console's port without a browser: its files, the gateway's rules, sessions, and a port that is taken. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CONSOLE_HEADER, SESSION_PROOF_TEXT, SIGNED_HOST } from "#api/console/protocol.ts";
import { AdminClient, sealedWith } from "../../../support/admin-client.ts";
import { callAt, type Options, requestOf, texts } from "../../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../../support/server-process.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { exchange } from "../raw-http.ts";

const ROOT = { user: USER, secret: SECRET, region: "us-east-1" };
const FORM = { "content-type": "application/x-www-form-urlencoded" };
const ASSUME_ROLE = "Action=AssumeRole&Version=2011-06-15&TokenRevokeType=test";
const folder = mkdtempSync(join(tmpdir(), "sherd-console-"));
let server: ServerProcess;
let url: string;

beforeAll(async () => {
  const env = { MINIO_BROWSER: "on", MINIO_DOMAIN: "s3.test", SHERD_PROMETHEUS_AUTH_TYPE: "public" };
  server = await ServerProcess.start({ cwd: folder, env });
  url = consoleUrlOf(server);
  await server.client.put("/bucket", "");
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/*" }];
  await gateway("PUT", "/bucket", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });
});
afterAll(async () => {
  await server.kill();
  rmSync(folder, { recursive: true, force: true });
});

function consoleUrlOf(one: ServerProcess): string {
  return String(one.log().find(({ event }) => event === "listening")?.["console"]);
}

/** Sends a request as the browser does, under a host name that would otherwise name a bucket. */
async function gateway(method: string, path: string, options: Options = {}, consoleUrl = url) {
  const at = { host: "127.0.0.1", port: Number(new URL(consoleUrl).port) };
  const { head, body } = requestOf(at, method, path, { keys: ROOT, host: SIGNED_HOST, ...options });
  const wrapped = head
    .replace(/ (\S+) /, (_, target) => ` /-/s3?t=${Buffer.from(target).toString("base64url")} `)
    .replace(`host: ${SIGNED_HOST}`, "host: console.s3.test");
  const response = await exchange(at, [wrapped, body]);
  return { ...response, text: response.body.toString() };
}

function sessionCall(method: string, cookie: string, json?: unknown): Promise<Response> {
  const headers = { [CONSOLE_HEADER]: "1", cookie };
  return fetch(`${url}/-/session`, { method, headers, ...(json === undefined ? {} : { body: JSON.stringify(json) }) });
}

function ticketOf(accessKey: string, secret: string): string {
  return `${accessKey}.${createHmac("sha256", secret).update(SESSION_PROOF_TEXT).digest("hex")}`;
}

test.each(["br", "gzip", "identity"])("the page and what it names are served with %s", async (encoding) => {
  const headers = { "accept-encoding": encoding };
  const page = await fetch(url, { headers });
  expect(page.headers.get("content-security-policy")).toContain("script-src 'self';");
  const names = [...(await page.text()).matchAll(/(?:src|href)="([^"]+)"/g)].map(([, name]) => name);
  expect(names.length).toBeGreaterThan(2);
  for (const name of names) {
    const file = await fetch(`${url}/${name}`, { headers });
    expect([name, file.status, (await file.bytes()).length > 100]).toEqual([name, 200, true]);
  }
});

test("an uploaded page or script cannot run at the console's origin", async () => {
  await gateway("PUT", "/bucket/a/../page", { body: "alert(1)", headers: { "content-type": "text/html" } });
  const page = await gateway("GET", "/bucket/a/../page", { presignSeconds: 60 });
  expect([page.status, page.text]).toEqual([200, "alert(1)"]);
  expect(page.headers.get("content-security-policy")).toBe("sandbox; default-src 'none'");
  expect(page.headers.get("x-content-type-options")).toBe("nosniff");
  const script = await gateway("GET", "/bucket/a/../page", { query: "response-content-type=text%2Fjavascript" });
  expect(script.headers.get("content-type")).toBe("text/plain");
  expect(script.headers.get("x-sherd-original-content-type")).toBe("text/javascript");
});

test.each([
  ["image/svg+xml", "image/svg+xml"],
  ["application/pdf", "application/pdf"],
  ["application/xhtml+xml", "application/xhtml+xml"],
  ["text/css", "text/plain"],
  ["application/ECMAScript", "text/plain"],
])("an object of the type %s is sandboxed, and served as %s", async (type, served) => {
  await gateway("PUT", "/bucket/typed", { body: "content", headers: { "content-type": type } });
  const { headers } = await gateway("GET", "/bucket/typed", { presignSeconds: 60 });
  expect(headers.get("content-type")).toBe(served);
  expect(headers.get("content-security-policy")).toBe("sandbox; default-src 'none'");
});

test("other origins can neither frame the console nor pass a preflight", async () => {
  for (const path of ["/", "/-/hello", "/-/s3", "/oauth_callback"])
    expect((await fetch(url + path, { redirect: "manual" })).headers.get("x-frame-options")).toBe("DENY");

  const headers = { origin: "http://other.test", "access-control-request-method": "GET" };
  for (const path of ["/-/session", `/-/s3?t=${btoa("/bucket?X-Amz-Signature=0")}`]) {
    const response = await fetch(url + path, { method: "OPTIONS", headers });
    expect([path, response.headers.get("access-control-allow-origin")]).toEqual([path, null]);
  }
});

test("paths that a proxy passes on from below a sub-path lead to nothing but the console", async () => {
  const at = { host: "127.0.0.1", port: Number(new URL(url).port) };
  const get = (path: string, headers = {}) => callAt(at, "GET", path, { keys: ROOT, unsignedHeaders: headers });
  const paths = ["/storage/", "//-/hello", "/-/s3/../hello", "/../package.json", "/%2e%2e/", "/minio/admin/v3/info"];
  for (const path of [...paths, "/bucket/public", "//other.test/oauth_callback"])
    expect([path, (await get(path)).status]).toEqual([path, 404]);

  const forged = { "x-forwarded-prefix": "//other.test", "x-forwarded-host": "other.test" };
  expect((await get("/", forged)).text).not.toContain("other.test");
  const back = await get("/oauth_callback?//other.test", forged);
  expect(back.headers.get("location")).toBe("./#/oauth_callback?//other.test");
});

test("the gateway passes on nothing anonymous, not even for a public object", async () => {
  await server.client.put("/bucket/public", "content");
  expect((await fetch(`${server.url}/bucket/public`)).status).toBe(200);
  for (const query of ["", "X-Amz-Signature=", "a=X-Amz-Signature=1"])
    expect((await gateway("GET", "/bucket/public", { anonymous: true, query })).status).toBeOneOf([400, 403]);
  expect((await fetch(`${url}/-/s3?t=${btoa("/a\r\nb: c")}`)).status).toBe(400);
});

test("the gateway reaches neither metrics, health checks nor the API of sites", async () => {
  expect((await fetch(`${server.url}/minio/v2/metrics/node`)).status).toBe(200);
  for (const [method, path] of [
    ["GET", "/minio/v2/metrics/node"],
    ["GET", "/minio/metrics/v3/api"],
    ["GET", "/minio/health/cluster"],
    ["POST", "/minio/admin/v3/site-replication/sherd/describe"],
  ] as const)
    expect([path, (await gateway(method, path)).text]).toEqual([path, expect.stringContaining("is not served at")]);
});

test("a cookie yields its session's keys until they are revoked, and only with the console's header", async () => {
  const { text } = await gateway("POST", "/", { headers: FORM, body: ASSUME_ROLE });
  const [accessKeyId = "", secretAccessKey = ""] = ["AccessKeyId", "SecretAccessKey"].map(
    (name) => texts(text, name)[0],
  );
  expect((await sessionCall("POST", "", { ticket: ticketOf(accessKeyId, "guessed") })).status).toBe(403);
  const set =
    (await sessionCall("POST", "", { ticket: ticketOf(accessKeyId, secretAccessKey) })).headers.get("set-cookie") ?? "";
  expect(set).toEndWith("; HttpOnly; SameSite=Strict");
  const cookie = set.slice(0, set.indexOf(";"));
  expect(await (await sessionCall("GET", cookie)).json()).toMatchObject({ accessKeyId, secretAccessKey });
  expect((await fetch(`${url}/-/session`, { headers: { cookie } })).status).toBe(403);
  await gateway("POST", "/minio/admin/v3/revoke-tokens/builtin", { query: "tokenRevokeType=test" });
  expect(await (await sessionCall("GET", cookie)).json()).toBeNull();
});

test("a cookie that another port of the host has set signs nobody in", async () => {
  const { text } = await gateway("POST", "/", { headers: FORM, body: ASSUME_ROLE });
  const ticket = ticketOf(texts(text, "AccessKeyId")[0] ?? "", texts(text, "SecretAccessKey")[0] ?? "");
  const [cookie = ""] = (await sessionCall("POST", "", { ticket })).headers.get("set-cookie")?.split(";") ?? [];
  expect(await (await sessionCall("GET", cookie)).json()).not.toBeNull();

  const headers = { [CONSOLE_HEADER]: "id of the visitor's browser", cookie };
  expect(await (await fetch(`${url}/-/session`, { headers })).json()).toBeNull();
  expect(await (await sessionCall("GET", `${cookie}; ${cookie}0`)).json()).toBeNull();
});

test("a permanent secret never becomes a session", async () => {
  const body = await sealedWith(SECRET, { secretKey: "permanent-secret", status: "enabled" });
  expect((await gateway("PUT", "/minio/admin/v3/add-user", { query: "accessKey=anna", body })).status).toBe(200);
  expect((await sessionCall("POST", "", { ticket: ticketOf("anna", "permanent-secret") })).status).toBe(403);
});

test("the cookie of a disabled user yields no keys", async () => {
  const admin = (name: string, options: Options) => gateway("PUT", `/minio/admin/v3/${name}`, options);
  const keys = { ...ROOT, user: "berta", secret: "bertas-secret" };
  const body = await sealedWith(SECRET, { secretKey: keys.secret, status: "enabled" });
  await admin("add-user", { query: "accessKey=berta", body });
  await admin("set-user-or-group-policy", { query: "isGroup=false&policyName=readonly&userOrGroup=berta" });

  const { text } = await gateway("POST", "/", { headers: FORM, body: ASSUME_ROLE, keys });
  const ticket = ticketOf(texts(text, "AccessKeyId")[0] ?? "", texts(text, "SecretAccessKey")[0] ?? "");
  const [cookie = ""] = (await sessionCall("POST", "", { ticket })).headers.get("set-cookie")?.split(";") ?? [];
  expect(await (await sessionCall("GET", cookie)).json()).not.toBeNull();

  await admin("set-user-status", { query: "accessKey=berta&status=disabled" });
  expect(await (await sessionCall("GET", cookie)).json()).toBeNull();
});

test("wrong secrets are throttled", async () => {
  const attempt = () => gateway("POST", "/", { headers: FORM, body: ASSUME_ROLE, keys: { ...ROOT, user: "mallory" } });
  const statuses = (await Promise.all(Array.from({ length: 20 }, attempt))).map(({ status }) => status);
  expect(new Set(statuses)).toEqual(new Set([403, 429]));
});

test("a browser that opens the S3 port is redirected; clients and virtual hosts are not", async () => {
  const get = (headers: Record<string, string>) => fetch(server.url, { headers, redirect: "manual" });
  expect((await get({ accept: "text/html" })).headers.get("location")).toBe(`${url}/`);
  expect((await get({})).status).toBe(403);
  expect((await get({ accept: "text/html", host: "bucket.s3.test" })).status).toBe(403);
});

test("a server starts although its console's port is taken", async () => {
  await using other = await ServerProcess.start({
    cwd: folder,
    endpoints: ["./other"],
    flags: ["--console-address", new URL(url).host],
    env: { MINIO_BROWSER: "on" },
  });
  expect(await other.until(({ event }) => event === "console address unavailable")).not.toBeNull();
  expect((await other.client.put("/bucket", "")).status).toBe(200);
});

const admin = new AdminClient(
  { call: async (...request) => ({ ...(await gateway(...request)), code: "" }) },
  USER,
  SECRET,
);

test("the stored browser settings change the page's headers, and never those of an object", async () => {
  const text = `browser hsts_seconds=600 hsts_preload=on referrer_policy=same-origin csp_policy="default-src 'self'"`;
  const body = await sealedWith(SECRET, text);
  expect((await gateway("PUT", "/minio/admin/v3/set-config-kv", { body })).status).toBe(200);
  const { headers } = await fetch(url);
  expect(
    ["strict-transport-security", "referrer-policy", "content-security-policy"].map((name) => headers.get(name)),
  ).toEqual(["max-age=600; preload", "same-origin", "default-src 'self'"]);
  expect((await gateway("GET", "/bucket")).headers.get("content-security-policy")).toBe("sandbox; default-src 'none'");
  await gateway("DELETE", "/minio/admin/v3/del-config-kv", { body: await sealedWith(SECRET, "browser") });
});

test("only the expiring key of a link may sign for more than a week, and its use is noted", async () => {
  const expiration = new Date(Date.now() + 30 * 86_400_000).toISOString();
  const statusWith = async (user: string, account: object) => {
    const keys = { ...ROOT, user, secret: "secret-of-the-key" };
    await admin.call("PUT", "add-service-account", { sealed: { accessKey: user, secretKey: keys.secret, ...account } });
    return (await gateway("GET", "/bucket", { keys, presignSeconds: 30 * 86_400 })).status;
  };
  expect(await statusWith("of-link", { name: "link-abcd1234", expiration })).toBe(200);
  expect(await statusWith("for-ever", { name: "link-abcd1235" })).toBe(400);
  expect(await statusWith("of-backup", { name: "backup", expiration })).toBe(400);
  await admin.call("PUT", "add-service-account", { sealed: { accessKey: "idle", secretKey: "secret-of-the-key" } });
  expect((await admin.call("GET", "sherd/key-uses")).json).toMatchObject({
    "of-link": { usedMs: expect.any(Number) },
    idle: { usedMs: null },
  });
});

test("the gateway refuses an unsigned form, even for a bucket that anyone may write to", async () => {
  await server.client.put("/inbox", "");
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:PutObject", Resource: "arn:aws:s3:::inbox/*" }];
  await gateway("PUT", "/inbox", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });
  const body = new FormData();
  body.append("key", "a");
  body.append("file", new Blob(["content"]));
  expect((await fetch(`${server.url}/inbox`, { method: "POST", body })).status).toBe(204);
  expect((await fetch(`${url}/-/s3?t=${btoa("/inbox")}`, { method: "POST", body })).status).toBe(403);
});

test("a policy keeps its last 20 documents until it is removed", async () => {
  const query = "name=changing";
  const put = (Sid: string) =>
    admin.call("PUT", "add-canned-policy", {
      query,
      plain: {
        Version: "2012-10-17",
        Statement: [{ Sid, Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::a"] }],
      },
    });
  const history = async () => (await admin.call("GET", "sherd/policy-history", { query })).json;
  for (let i = 0; i < 23; i++) await put(`v${Math.min(i, 21)}`);
  const revisions = await history();
  expect(revisions).toHaveLength(20);
  expect(revisions[0]).toMatchObject({ replacedBy: USER, document: { Statement: [{ Sid: "v20" }] } });
  await admin.call("DELETE", "remove-canned-policy", { query });
  expect(await history()).toEqual([]);
});

/** Returns root's client for the S3 port. */
function adminOf({ url }: ServerProcess): AdminClient {
  const at = { host: "127.0.0.1", port: Number(new URL(url).port) };
  return new AdminClient(
    { call: (method, path, more) => callAt(at, method, path, { keys: ROOT, ...more }) },
    USER,
    SECRET,
  );
}

test("a console without administration lets even root manage only its own account [slow]", async () => {
  const env = { MINIO_BROWSER: "on", SHERD_CONSOLE_ADMIN: "off" };
  await using other = await ServerProcess.start({ cwd: folder, endpoints: ["./no-admin"], env });
  const call = async (method: string, path: string, options?: Options) => ({
    ...(await gateway(method, path, options, consoleUrlOf(other))),
    code: "",
  });
  const root = new AdminClient({ call }, USER, SECRET);
  const sealed = { secretKey: "secret-of-anna" };
  expect((await adminOf(other).call("PUT", "add-user", { query: "accessKey=anna", sealed })).status).toBe(200);

  const refused = [
    await root.call("GET", "list-users"),
    await root.call("GET", "export-iam"),
    await call("GET", "/minio/kms/v1/status"),
    await root.call("PUT", "add-user", { query: "accessKey=anna", sealed }),
    await root.call("PUT", "add-service-account", { sealed: { targetUser: "anna" } }),
    await root.call("GET", "list-service-accounts", { query: "user=anna" }),
    await root.call("POST", "revoke-tokens/builtin", { query: "user=anna&fullRevoke=true" }),
  ];
  expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));

  expect(Object.keys((await root.call("GET", "sherd/summary")).json)).toEqual(["state"]);
  expect((await root.call("PUT", "add-service-account", { sealed: {} })).status).toBe(200);
  expect((await call("POST", "/", { headers: FORM, body: ASSUME_ROLE })).status).toBe(200);
  expect((await call("PUT", "/bucket")).status).toBe(200);
});

test("after a start, administrators are told which stored settings have no effect [slow]", async () => {
  const options = { cwd: folder, endpoints: ["./restarted"] };
  await using first = await ServerProcess.start(options);
  expect((await adminOf(first).call("PUT", "config", { sealed: "api gzip_objects=on" })).status).toBe(200);
  await first.stop();
  await using second = await ServerProcess.start(options);
  const report = await waitFor("the complete report", async () => {
    const { json } = await adminOf(second).call("GET", "sherd/takeover");
    return json.isComplete === true && json;
  });
  expect(report).toEqual({
    isComplete: true,
    isFromMinio: false,
    ignored: [{ settings: expect.stringMatching(/^api gzip_objects /) }],
  });
});

test("accountinfo can be limited to one bucket, or to none", async () => {
  const bucketsOf = async (query: string) => (await admin.call("GET", "accountinfo", { query })).json.Buckets;
  expect(await bucketsOf("bucket=bucket")).toMatchObject([{ name: "bucket" }]);
  expect([await bucketsOf("bucket="), await bucketsOf("bucket=missing")]).toEqual([null, null]);
});
