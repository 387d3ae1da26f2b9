/** Real servers drain their first pool, through the admin API and `sherd pool`, and continue without it. */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fixturePath } from "../../support/fixtures.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import type { Answer, S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { completion, uploadOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";

const [OLD, NEW] = ["d{1...4}", "d{5...12}"];
const ENV = {
  MINIO_ERASURE_SET_DRIVE_COUNT: "4",
  MINIO_KMS_SECRET_KEY: `key:${Buffer.alloc(32, "k").toString("base64")}`,
  MINIO_COMPRESSION_ENABLE: "on",
};
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const UNSTABLE_HEADERS = /^(date|x-amz-request-id|x-amz-id-2)$/;
/** The admin API requires the hash of the body, here an empty one. */
const SIGNED = { headers: { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") } };
const root = mkdtempSync(join(tmpdir(), "sherd-drain-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const start = (cwd: string, ...endpoints: string[]) => ServerProcess.start({ cwd, endpoints, env: ENV });
const texts = (xml: string, name: string): string[] =>
  [...xml.matchAll(new RegExp(`<${name}>([^<]*)`, "g"))].map(([, text = ""]) => text);

function admin({ client }: ServerProcess, method: string, path: string, query = ""): Promise<Answer> {
  return client.call(method, `/minio/admin/v3/${path}`, { query, ...SIGNED });
}
const json = async (answer: Promise<Answer>) => JSON.parse((await answer).text);
const FIRST = "by-id=true&pool=0";

async function pool(server: ServerProcess, verb: string, ...operands: string[]): Promise<[number, string]> {
  const env = { ...process.env, SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET };
  const child = Bun.spawn([...PROGRAM, "pool", verb, server.url, ...operands], { env, stdout: "pipe", stderr: "pipe" });
  return [await child.exited, (await child.stdout.text()) + (await child.stderr.text())];
}

/** Everything that a client can see of buckets and versions. */
async function everything(client: S3Client): Promise<unknown[]> {
  const buckets = (await client.get("/")).text;
  const seen: unknown[] = [buckets];
  for (const bucket of texts(buckets, "Name")) {
    const listing = (await client.get(`/${bucket}`, "encoding-type=url&versions")).text;
    seen.push(listing, (await client.get(`/${bucket}`, "versioning")).text);
    for (const [version = ""] of listing.matchAll(/<Version>.*?<\/Version>/gs)) {
      const path = `/${bucket}/${texts(version, "Key")[0]?.replaceAll("+", "%20")}`;
      const query = `versionId=${texts(version, "VersionId")[0]}`;
      const got = await client.call("GET", path, { query, headers: { "x-amz-checksum-mode": "ENABLED" } });
      expect([path, got.status]).toEqual([path, 200]);
      const headers = [...got.headers].filter(([name]) => !UNSTABLE_HEADERS.test(name));
      seen.push([path, query, headers, createHash("md5").update(got.bytes).digest("hex")]);
    }
  }
  return seen;
}

async function fill(client: S3Client): Promise<void> {
  const ok = async (answer: Promise<Answer>) => expect((await answer).status).toBeLessThan(300);
  await ok(client.put("/empty", ""));
  await ok(client.put("/bucket", "", { "x-amz-bucket-object-lock-enabled": "true" }));
  await ok(client.call("PUT", "/empty", { query: "versioning", body: VERSIONING }));
  for (const size of [0, 100, 300_000, 2_100_000]) {
    const body = Buffer.alloc(size, `${size} `);
    const checksum = createHash("sha256").update(body).digest("base64");
    const kept = { "x-amz-meta-a": "b", "x-amz-tagging": "c=d", "x-amz-checksum-sha256": checksum };
    await ok(client.put("/bucket/versions", body, { ...kept, "x-amz-object-lock-legal-hold": "ON" }));
    await ok(client.put(`/bucket/encrypted/${size}`, body, { "x-amz-server-side-encryption": "AES256" }));
    await ok(client.put(`/bucket/${size}.txt`, body, { "x-amz-storage-class": "REDUCED_REDUNDANCY" }));
  }
  for (const key of ["folder/", "folder/below", "a//b", "x".repeat(300)]) await ok(client.put(`/bucket/${key}`, ""));
  await ok(client.delete("/bucket/versions"));
}

test("a drain moves every kind of version and waits for an upload; then the pool can be deleted", async () => {
  const cwd = mkdtempSync(join(root, "own-"));
  let upload = "";
  let part: Answer;
  {
    await using alone = await start(cwd, OLD);
    await fill(alone.client);
    upload = uploadOf(await alone.client.call("POST", "/bucket/upload", { query: "uploads" }));
    const body = Buffer.alloc(5 * 1024 * 1024, "1");
    part = await alone.client.call("PUT", "/bucket/upload", { query: `partNumber=1&${upload}`, body });
    expect((await admin(alone, "POST", "pools/decommission", FIRST)).status).toBe(501);
    expect(await alone.stop()).toBe(0);
  }
  await using both = await start(cwd, OLD, NEW);
  const before = await everything(both.client);
  expect((await admin(both, "GET", "rebalance/status")).status).toBe(404);
  expect((await admin(both, "POST", "pools/decommission", "pool=other")).text).toContain("XMinioAdminInvalidArgument");
  expect((await admin(both, "POST", "pools/decommission", "by-id=true&pool=0%2C1")).text).toContain("NotAllowed");

  await admin(both, "POST", "pools/bandwidth", "bytes=1");
  expect((await admin(both, "POST", "pools/decommission", `pool=${encodeURIComponent(OLD)}`)).status).toBe(200);
  expect((await admin(both, "POST", "rebalance/start")).text).toContain("XMinioRebalanceNotAllowed");
  expect((await admin(both, "POST", "pools/cancel", FIRST)).status).toBe(200);
  expect((await json(admin(both, "GET", "pools/status", FIRST))).decommissionInfo).toMatchObject({
    canceled: true,
    complete: false,
    startTime: "0001-01-01T00:00:00Z",
  });

  await admin(both, "POST", "pools/decommission", FIRST);
  await admin(both, "POST", "pools/bandwidth", "bytes=default"); // at one byte per second it would never end
  await both.until(({ event }) => event === "a drain waits for uploads");
  expect(await everything(both.client)).toEqual(before);
  await waitFor("the drain to report the upload", async () => {
    const { pools } = await json(admin(both, "GET", "pools/moves"));
    return pools[0].drain.uploads !== 0;
  });
  const [, waiting] = await pool(both, "status");
  expect(waiting).toContain('waits for 1 open upload: "bucket/upload"');
  const expiresMs = Date.parse(/expires at (.* UTC).*SHERD_API_STALE_UPLOADS_EXPIRY/.exec(waiting)?.[1] ?? "");
  expect(Math.round((expiresMs - Date.now()) / 86_400_000)).toBe(1);
  const last = await both.client.call("PUT", "/bucket/upload", { query: `partNumber=2&${upload}`, body: "2" });
  const complete = (client: S3Client) =>
    client.call("POST", "/bucket/upload", { query: upload, body: completion([part, last]) });
  expect((await complete(both.client)).text).toContain("<ETag>");
  const completed = await everything(both.client);
  expect(await pool(both, "drain", "1")).toEqual([0, expect.stringContaining(`pool 1  ${OLD}  drained`)]);
  expect((await json(admin(both, "GET", "pools/list")))[0].decommissionInfo.complete).toBe(true);
  expect((await admin(both, "POST", "pools/cancel", FIRST)).status).toBe(400);
  await both.until(({ event }) => event === "a pool is drained");
  expect(both.log().filter(({ event }) => /^drain |is drained$/.test(event))).toMatchObject([
    { event: "drain started", pool: 1, user: USER },
    { event: "drain stopped", pool: 1, user: USER },
    { event: "drain started", pool: 1, user: USER },
    { event: "a pool is drained", pool: 1 },
  ]);
  await both.kill();

  for (const drive of [1, 2, 3, 4]) rmSync(join(cwd, `d${drive}`), { recursive: true });
  await using rest = await start(cwd, NEW);
  expect(await everything(rest.client)).toEqual(completed);
  expect((await complete(rest.client)).text).toContain("<ETag>"); // a client that repeats it finds the moved version
});

test("the caches that MinIO keeps in every set do not block a drain, even if damaged", async () => {
  const cwd = mkdtempSync(join(root, "caches-"));
  await using first = await start(cwd, "d{1...8}");
  await first.client.put("/bucket", "");
  await first.client.put("/bucket/key", "content");
  expect(await first.stop()).toBe(0);

  // Copies of the object stand in for the caches.
  const caches = [".usage-cache.bin", "bucket/.usage-cache.bin.bkp", "bucket/.metacache/id/block-0.s2"];
  const firstHolder = existsSync(`${cwd}/d1/bucket/key`) ? 1 : 5;
  for (let i = 0; i < 8; i++) {
    const source = `${cwd}/d${firstHolder + (i % 4)}/bucket/key`;
    const system = `${cwd}/d${i + 1}/.minio.sys`;
    for (const cache of caches) cpSync(source, `${system}/buckets/${cache}`, { recursive: true });

    // A power failure can leave the state of MinIO's scanner empty.
    for (const name of [".usage.json", ".usage.json.bkp", ".bloomcycle.bin", ".background-heal.json"]) {
      mkdirSync(`${system}/buckets/${name}`);
      writeFileSync(`${system}/buckets/${name}/xl.meta`, "");
    }

    // MinIO empties this folder when it starts, which makes sherd rebuild its key index.
    rmSync(`${system}/tmp`, { recursive: true });
  }

  await using both = await start(cwd, "d{1...8}", "d{9...12}");
  expect((await admin(both, "POST", "pools/decommission", FIRST)).text).toBe("");

  const outcome = await both.until(({ event }) => event === "a pool is drained" || event.includes("failed on a key"));
  expect(outcome).toMatchObject({ event: "a pool is drained" });
  expect((await both.client.get("/bucket/key")).text).toBe("content");
});

const RECORDINGS: [name: string, state: string][] = [["pools-decom", "closed"]];
if (IS_LONG) RECORDINGS.push(["pools", "open"]);

test.each(RECORDINGS)(
  "MinIO's drives %s: nothing moves by itself, and a drain changes nothing for clients",
  async (name, state) => {
    const cwd = mkdtempSync(join(root, `${name}-`));
    expect(Bun.spawnSync(["tar", "xzf", fixturePath(`takeover/${name}.tar.gz`), "-C", cwd]).exitCode).toBe(0);
    // The uploads in the recording are stale by now, but their files may be as recent as this test.
    for (const drive of [1, 2, 3, 4]) rmSync(join(cwd, `d${drive}/.minio.sys/multipart`), { recursive: true });
    await using both = await ServerProcess.start({
      cwd,
      endpoints: [OLD, NEW],
      env: { MINIO_ERASURE_SET_DRIVE_COUNT: "4" },
    });
    const before = await everything(both.client);
    expect(before.length).toBeGreaterThan(20);
    expect((await json(admin(both, "GET", "pools/moves"))).pools).toMatchObject([{ state }, { state: "open" }]);
    expect((await admin(both, "POST", "pools/decommission", FIRST)).text).toBe("");
    await both.until(({ event }) => event === "a pool is drained");
    expect(await everything(both.client)).toEqual(before);
    expect(await both.stop()).toBe(0);
    const env = { ...process.env, MINIO_ERASURE_SET_DRIVE_COUNT: "4" };
    const plan = Bun.spawnSync([...PROGRAM, "plan", OLD, NEW], { cwd, env }).stdout.toString();
    expect(plan).toContain(`allow a return to MinIO, with ${OLD} left out`);
  },
);
