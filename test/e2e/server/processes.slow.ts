/** A node with several processes is one server. test/e2e/cluster/processes.slow.ts has clusters, TLS and load. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { machineMemoryBytes } from "#base/sys/machine.ts";
import { cgroupMemoryLimit } from "#base/sys/memory-limit.ts";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { type Answer, callAt, type Options, texts } from "../../support/server.ts";
import { isRunning, SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { notifySocket } from "./notify-socket.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-processes-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const TWO = ["--processes", "2"];
const EMPTY_BODY = { headers: { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") } };
const KEYS = Array.from({ length: 8 }, (_, i) => `/bucket/key-${i}`);

async function metric(server: ServerProcess, name: string): Promise<number> {
  const { text } = await server.client.get("/minio/v2/metrics/node");
  return Number(
    text
      .split("\n")
      .find((line) => line.startsWith(name))
      ?.split(" ")
      .at(-1),
  );
}

/** Each way to take a right away holds in both processes once it is acknowledged, although both have cached it. */
async function expectRevocationEverywhere({ url }: ServerProcess): Promise<void> {
  const at = { host: "127.0.0.1", port: Number(new URL(url).port) };
  const admin = new AdminClient({ call: (method, path, more = {}) => callAt(at, method, path, more) }, USER, SECRET);
  const change = async (method: string, path: string, options: AdminOptions): Promise<void> =>
    expect((await admin.call(method, path, options)).status, path).toBeWithin(200, 205);

  /** Each request has a connection of its own, so they reach both processes. */
  async function expectStatus(status: number, user: string, secret = "first-secret"): Promise<void> {
    const keys = { user, secret, region: "us-east-1" };
    const responses = await Promise.all(KEYS.map(() => callAt(at, "HEAD", "/bucket", { keys })));
    expect(new Set(responses.map((response) => response.status))).toEqual(new Set([status]));
  }
  const setSecret = (secretKey: string) =>
    change("PUT", "add-user", { query: "accessKey=user", sealed: { secretKey, status: "enabled" } });
  const setStatus = (status: string) => change("PUT", "set-user-status", { query: `accessKey=user&status=${status}` });
  const setPolicy = (Effect: string) => {
    const Statement = [{ Effect, Action: ["s3:ListBucket"], Resource: ["arn:aws:s3:::bucket"] }];
    return change("PUT", "add-canned-policy", { query: "name=lister", plain: { Version: "2012-10-17", Statement } });
  };

  await change("PUT", "add-service-account", { sealed: { accessKey: "revoked", secretKey: "first-secret" } });
  await expectStatus(200, "revoked");
  await change("DELETE", "delete-service-account", { query: "accessKey=revoked" });
  await expectStatus(403, "revoked");

  await setSecret("first-secret");
  await setPolicy("Allow");
  await change("PUT", "set-user-or-group-policy", { query: "isGroup=false&policyName=lister&userOrGroup=user" });
  await expectStatus(200, "user");
  await setPolicy("Deny");
  await expectStatus(403, "user");

  await setPolicy("Allow");
  await expectStatus(200, "user");
  await setStatus("disabled");
  await expectStatus(403, "user");

  await setStatus("enabled");
  await expectStatus(200, "user");
  await setSecret("second-secret");
  await expectStatus(403, "user");

  await expectStatus(200, "user", "second-secret");
  await change("DELETE", "remove-user", { query: "accessKey=user" });
  await expectStatus(403, "user", "second-secret");
}

test("two processes are one server, also in revocations, survive a crash of one, end with their supervisor, and become one", async () => {
  const cwd = mkdtempSync(join(root, "node-"));
  const socket = `@sherd-processes-${process.pid}`;
  const systemd = notifySocket(socket);
  const env = { MINIO_PROMETHEUS_AUTH_TYPE: "public", NOTIFY_SOCKET: socket };
  await using server = await ServerProcess.start({ cwd, flags: TWO, env });
  expect(systemd.received().filter((state) => state.startsWith("READY=1"))).toHaveLength(1);
  const { client } = server;
  expect((await client.put("/bucket", "")).status).toBe(200);
  for (const { status } of await Promise.all(KEYS.map((key) => client.put(key, key)))) expect(status).toBe(200);

  // Each process reads the other's shard files itself.
  const large = Buffer.alloc(3 * 1024 * 1024, "0123456789abcdef-");
  expect((await client.put("/bucket/large", large)).status).toBe(200);
  expect((await client.get("/bucket/large")).bytes.equals(large)).toBe(true);

  const info = await client.call("GET", "/minio/admin/v3/info", EMPTY_BODY);
  expect(JSON.parse(info.text).servers).toMatchObject([{ state: "online", drives: { length: 4 } }]);
  const puts = 'minio_s3_requests_total{api="putobject"';
  const arePutsCounted = async (): Promise<boolean> => (await metric(server, puts)) === KEYS.length + 1;
  await waitFor("the count of PUTs", arePutsCounted); // a request is counted after its response
  expect(await metric(server, "minio_node_drive_total{")).toBe(4);
  await expectRevocationEverywhere(server);

  const showsBrief = async () => (await client.get("/minio/v2/metrics/bucket")).text.match(/^.*requests.*"brief"/m);
  expect((await client.put("/brief", "")).status).toBe(200);
  await Promise.all(KEYS.map(() => client.get("/brief")));
  await waitFor("the counts of a bucket", showsBrief);

  const first = server.log().find((line) => line.event === "worker process serving" && line["process"] === 0);
  process.kill(Number(first?.["pid"]), "SIGKILL");
  const isRestarted = (line: Record<string, unknown>): boolean =>
    line["event"] === "worker process serving" && line["process"] === 0 && line["pid"] !== first?.["pid"];
  expect(await server.until(isRestarted)).not.toBeNull();
  // The client's idle connections to the old process fail once, and the other process may still have to reconnect.
  for (const key of KEYS) await waitFor(`a read of ${key}`, async () => (await client.get(key)).text === key);
  await waitFor("the count of restarts", async () => (await metric(server, "sherd_worker_restarts_total")) === 1);
  await waitFor("the count of PUTs after the restart", arePutsCounted);

  expect((await client.call("DELETE", "/brief")).status).toBe(204);
  await waitFor("both processes and the supervisor to forget the bucket", async () => (await showsBrief()) === null);

  const workers = server.children();
  expect(workers).toHaveLength(2);
  for (const pid of workers) process.kill(pid, "SIGSTOP"); // so that only the kernel can end them
  await server.kill();
  await waitFor("the workers to end", () => !workers.some(isRunning));

  const hints = `${cwd}/d1/.minio.sys/sherd/hints-10000/run`;
  expect(existsSync(hints)).toBe(true);
  await using alone = await ServerProcess.start({ cwd, flags: ["--processes", "1"] });
  expect(alone.children()).toEqual([]);
  for (const key of KEYS) expect((await alone.client.get(key)).text).toBe(key);
  expect(existsSync(hints)).toBe(false);
});

test("a start that fails has the message and the exit code of a single process", async () => {
  const env = { MINIO_STORAGE_CLASS_STANDARD: "EC:3" };
  await using server = ServerProcess.spawn({ cwd: mkdtempSync(join(root, "node-")), flags: TWO, env });
  expect(await server.exited()).toBe(2);
  await server.until(() => false);
  expect(server.errorText.value).toMatch(/^sherd: [^\n]*EC:3[^\n]*\n$/);
});

const HAS_MEMORY_FOR_FOUR = Math.min(machineMemoryBytes(), cgroupMemoryLimit()) >= 4 * 1024 ** 3;

test.if(HAS_MEMORY_FOR_FOUR)("with 16 cores, a node is four processes by default (needs 4 GiB)", async () => {
  const env = { SHERD_CORES: "16", SHERD_PROCESSES: undefined };
  await using server = await ServerProcess.start({ cwd: mkdtempSync(join(root, "node-")), env });
  const { client } = server;
  expect(server.children()).toHaveLength(4);

  expect((await client.put("/bucket", "")).status).toBe(200);
  expect((await client.put("/bucket/key", "body")).status).toBe(200);
  expect((await client.get("/bucket/key")).text).toBe("body");

  expect(await server.stopForWarnings()).toEqual([]);
  expect(server.exitCode).toBe(0);
});

test("processes without a drive serve clients, and their hints outlive them", async () => {
  const cwd = mkdtempSync(join(root, "node-"));
  const endpoints = ["./d{1...2}"];
  await using server = await ServerProcess.start({ cwd, endpoints, flags: ["--processes", "3"] });
  const { client } = server;
  expect(server.children()).toHaveLength(3);

  const large = Buffer.alloc(3 * 1024 * 1024, "0123456789abcdef-");
  expect((await client.put("/bucket", "")).status).toBe(200);
  expect((await client.put("/bucket/large", large)).status).toBe(200);
  for (const { status } of await Promise.all(KEYS.map((key) => client.put(key, key)))) expect(status).toBe(200);
  expect(await Promise.all(KEYS.map(async (key) => (await client.get(key)).text))).toEqual([...KEYS]);
  for (const { bytes } of await Promise.all(KEYS.map(() => client.get("/bucket/large")))) {
    expect(bytes.equals(large)).toBe(true);
  }

  const info = await client.call("GET", "/minio/admin/v3/info", EMPTY_BODY);
  expect(JSON.parse(info.text).servers).toMatchObject([{ state: "online", drives: { length: 2 } }]);
  expect(await server.stopForWarnings()).toEqual([]);

  const hints = `${cwd}/d1/.minio.sys/sherd/hints-20000/run`;
  expect(existsSync(hints)).toBe(true);
  await using alone = await ServerProcess.start({ cwd, endpoints, flags: ["--processes", "1"] });
  for (const key of KEYS) expect((await alone.client.get(key)).text).toBe(key);
  expect(existsSync(hints)).toBe(false);
});

const ONE_DRIVE = { endpoints: ["./data"], flags: ["--processes", "3"] };

/** Sends a request on a new connection, which the kernel may give to any process. */
function callAny({ url }: ServerProcess, method: string, path: string, options: Options = {}): Promise<Answer> {
  const at = { host: "127.0.0.1", port: Number(new URL(url).port) };
  return callAt(at, method, path, { keys: { user: USER, secret: SECRET, region: "us-east-1" }, ...options });
}

/** Of concurrent writes with the same condition, exactly one succeeds, and every process then returns that write. */
async function expectOneWinner(server: ServerProcess, path: string): Promise<void> {
  let headers: Record<string, string> = { "if-none-match": "*" };
  for (const sizeBytes of [100, 200_000, 300, 400_000, 500]) {
    const bodies = KEYS.map((key) => key.padEnd(sizeBytes));
    const writes = await Promise.all(bodies.map((body) => callAny(server, "PUT", path, { body, headers })));
    expect(writes.map(({ status }) => status).sort((a, b) => a - b)).toEqual([200, ...KEYS.slice(1).map(() => 412)]);

    const winner = writes.findIndex(({ status }) => status === 200);
    const reads = await Promise.all(KEYS.map(() => callAny(server, "GET", path)));
    expect(reads.map(({ text }) => bodies.indexOf(text))).toEqual(KEYS.map(() => winner));
    headers = { "if-match": writes[winner]?.headers.get("etag") ?? "" };
  }
}

/** Every process sees a bucket, its policy and its keys as soon as a change is acknowledged. */
async function expectFreshListings(server: ServerProcess): Promise<void> {
  async function expectListing(status: number, keys: string[]): Promise<void> {
    const listings = await Promise.all(KEYS.map(() => callAny(server, "GET", "/listed", { anonymous: true })));
    for (const listing of listings) expect([listing.status, texts(listing.text, "Key")]).toEqual([status, keys]);
  }
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:ListBucket", Resource: "arn:aws:s3:::listed" }];
  const policy = JSON.stringify({ Version: "2012-10-17", Statement });

  await callAny(server, "PUT", "/listed");
  await expectListing(403, []);
  await callAny(server, "PUT", "/listed", { query: "policy", body: policy });
  await expectListing(200, []);

  await callAny(server, "PUT", "/listed/key", { body: "body" });
  await expectListing(200, ["key"]);
  await callAny(server, "DELETE", "/listed/key");
  await expectListing(200, []);

  expect((await callAny(server, "DELETE", "/listed")).status).toBe(204);
  expect((await callAny(server, "PUT", "/listed")).status).toBe(200);
  await expectListing(403, []);
}

async function killWorker(server: ServerProcess, index: number): Promise<void> {
  const starts = () =>
    server.log().filter((line) => line.event === "worker process serving" && line["process"] === index);
  const before = starts();
  process.kill(Number(before.at(-1)?.["pid"]), "SIGKILL");
  expect(await server.untilFound(() => starts()[before.length])).not.toBeNull();
}

test("three processes on one drive agree on writes, listings, buckets and permissions", async () => {
  await using server = await ServerProcess.start({ cwd: mkdtempSync(join(root, "node-")), ...ONE_DRIVE });
  expect(server.children()).toHaveLength(3);
  expect((await server.client.put("/bucket", "")).status).toBe(200);

  await expectOneWinner(server, "/bucket/contended");
  await expectFreshListings(server);
  await expectRevocationEverywhere(server);

  const info = await server.client.call("GET", "/minio/admin/v3/info", EMPTY_BODY);
  expect(JSON.parse(info.text).servers).toMatchObject([{ state: "online", drives: { length: 1 } }]);
  expect(await server.stopForWarnings()).toEqual([]);
});

test("one drive loses nothing if its owner, another worker or the whole node is killed under load", async () => {
  const cwd = mkdtempSync(join(root, "node-"));
  await using server = await ServerProcess.start({ cwd, ...ONE_DRIVE });
  expect((await server.client.put("/bucket", "")).status).toBe(200);
  await using traffic = new Traffic({ through: [server.client], below: "/bucket/load", clients: 6 });
  expect(await traffic.observe(5)).toMatchObject({ refused: [], wrong: [] });

  for (const index of [2, 0]) {
    await killWorker(server, index);
    await waitFor("requests to succeed again", async () => (await traffic.observe(5)).refused.length === 0);
  }

  const workers = server.children();
  await server.kill();
  await traffic.stop();
  await waitFor("the workers to end", () => !workers.some(isRunning));

  for (const processes of ["2", "1"]) {
    await using restarted = await ServerProcess.start({ cwd, ...ONE_DRIVE, flags: ["--processes", processes] });
    expect(await traffic.audit([restarted.client])).toEqual([]);
    expect(await restarted.stop()).toBe(0);
  }
});
