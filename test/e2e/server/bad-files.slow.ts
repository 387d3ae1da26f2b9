/** A server indexes drives that have a damaged xl.meta or an unreadable folder: what clients and the operator see. */
import { afterAll, expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { STATUS_SUMMARY, type StatusSummary } from "#base/observe/status/status-summary.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import type { Answer, S3Client } from "../../support/s3-client.ts";
import { texts } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { sha256 } from "../../support/signer.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-bad-files-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Root ignores file permissions unless these capabilities are dropped. */
const DROPPED = "-dac_override,-dac_read_search";
const through = process.getuid?.() === 0 ? ["setpriv", `--bounding-set=${DROPPED}`, `--inh-caps=${DROPPED}`] : [];

const LAYOUTS = [
  { name: "one drive", drives: ["d1"], processes: 1 },
  { name: "four drives and two processes", drives: ["d1", "d2", "d3", "d4"], processes: 2 },
];

function storeOf({ drives, processes }: (typeof LAYOUTS)[number]) {
  const cwd = mkdtempSync(join(root, "store-"));
  const flags = ["--allow-root-drive", `--processes=${processes}`, "--scrub-days=0"];
  const start = (): Promise<ServerProcess> => ServerProcess.start({ cwd, endpoints: drives, flags, through });

  /** Copies each drive to a new folder, as a move to another disk does. The next start rebuilds the key indexes. */
  const move = async (): Promise<void> => {
    for (const drive of drives) await Bun.$`mv ${drive} old-${drive} && cp -r old-${drive} ${drive}`.cwd(cwd).quiet();
  };
  return { cwd, start, move, pathsOf: (path: string) => drives.map((drive) => join(cwd, drive, path)) };
}

function admin(client: S3Client, method: string, path: string, query = "", body = ""): Promise<Answer> {
  const headers = { "x-amz-content-sha256": sha256(body) };
  return client.call(method, `/minio/admin/v3/${path}`, { query, body, headers });
}

async function statusOf(client: S3Client): Promise<StatusSummary> {
  return STATUS_SUMMARY.parse(JSON.parse((await client.adminGet("sherd/summary")).text));
}

async function keysOf(client: S3Client, query = ""): Promise<string[]> {
  return texts((await client.get("/photos", query)).text, "Key");
}

/** Adds a rule that expires every object of the bucket `photos`, and waits for a pass that has removed `count`. */
async function expireAll(server: ServerProcess, count: number): Promise<void> {
  const expiration = "<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>";
  const body = `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>${expiration}</Rule></LifecycleConfiguration>`;
  expect((await server.client.call("PUT", "/photos", { query: "lifecycle", body })).status).toBe(200);

  const pass = await server.until(({ event }) => event === "lifecycle pass finished");
  expect(pass).toMatchObject({ level: "info", versions: count });
}

test.each(LAYOUTS)("$name: a key with a bad bit survives a move, and so does its backup", async (layout) => {
  const { cwd, start, move, pathsOf } = storeOf(layout);
  const mirror = async ({ client }: ServerProcess, ...flags: string[]): Promise<number> => {
    const env = { HOME: cwd, MC_HOST_store: client.endpoint.replace("//", `//${USER}:${SECRET}@`) };
    const command = Bun.$`${PROGRAM} client mirror --remove ${flags} store/photos backup`;
    return (await command.cwd(cwd).env(env).quiet().nothrow()).exitCode;
  };

  await using first = await start();
  await first.client.put("/photos", "");
  for (const key of ["a", "bad", "z"]) await first.client.put(`/photos/${key}`, "content");
  expect(await mirror(first)).toBe(0);
  await first.stop();

  for (const file of pathsOf("photos/bad/xl.meta")) {
    const bytes = readFileSync(file);
    bytes.writeUInt8(bytes.readUInt8(40) ^ 1, 40);
    writeFileSync(file, bytes);
  }
  await move();

  // Nobody has listed or read the key yet.
  await using server = await start();
  const { client } = server;
  await waitFor("the loss in the status", async () => (await statusOf(client)).state === "data-lost");
  expect((await client.adminGet("lost-versions")).text).toContain('"bad"');

  for (const query of ["", "list-type=2", "delimiter=%2F", "versions="]) {
    expect(await keysOf(client, query)).toEqual(["a", "bad", "z"]);
  }
  expect((await client.get("/photos/bad")).status).toBe(503);

  await mirror(server);
  if (IS_LONG) expect(await mirror(server, "--overwrite")).not.toBe(0); // it retries the download for half a minute
  expect(readFileSync(join(cwd, "backup/bad"), "utf8")).toBe("content");

  // Neither a batch job nor a lifecycle rule takes the date of the placeholder for the key's age.
  const job = "expire: {apiVersion: v1, bucket: photos, rules: [{type: object, olderThan: 24h}]}";
  const { id } = JSON.parse((await admin(client, "POST", "start-job", "", job)).text);
  const outcome = await waitFor("the end of the job", async () => {
    const { LastMetric } = JSON.parse((await admin(client, "GET", "status-job", `jobId=${id}`)).text);
    return (LastMetric.complete || LastMetric.failed) && LastMetric;
  });
  expect(outcome).toMatchObject({ complete: true, failed: false });

  await expireAll(server, 2);
  expect(await keysOf(client)).toEqual(["bad"]);

  expect((await client.delete("/photos/bad")).status).toBe(204);
  expect(await keysOf(client, "versions=")).toEqual([]);
});

test.each(LAYOUTS)("$name: an unreadable folder stops only its own bucket's listings and quota", async (layout) => {
  const { start, pathsOf } = storeOf(layout);
  const quota = JSON.stringify({ quota: 2 ** 20, quotatype: "hard" });
  const body = "x".repeat(600_000);

  await using first = await start();
  for (const bucket of ["photos", "uploads"]) {
    await first.client.put(`/${bucket}`, "");
    await admin(first.client, "PUT", "set-bucket-quota", `bucket=${bucket}`, quota);
    expect((await first.client.put(`/${bucket}/first`, body)).status).toBe(200);
  }
  await first.stop();

  // The second folder looks like a bucket.
  const folders = [...pathsOf("photos/backup"), ...pathsOf("postgres")];
  for (const folder of folders) mkdirSync(folder, { mode: 0 });

  await using server = await start();
  const { client } = server;
  const problems = async (): Promise<string> => JSON.stringify((await statusOf(client)).problems);
  try {
    await waitFor("the quota in the status", async () => (await problems()).includes("The quota of photos is not"));
    expect(await problems()).toContain("cannot read photos/backup: permission denied");
    expect((await client.put("/uploads/second", body)).code).toBe("XMinioAdminBucketQuotaExceeded");

    const listing = await client.get("/photos");
    expect([listing.status, listing.text]).toEqual([503, expect.stringContaining("photos/backup: permission denied")]);
    expect(await keysOf(client, "prefix=f")).toEqual(["first"]);

    await expireAll(server, 1);
  } finally {
    for (const folder of folders) chmodSync(folder, 0o700);
  }

  await waitFor("a status without problems", async () => (await problems()) === "[]");
  expect((await client.put("/photos/large", body + body)).code).toBe("XMinioAdminBucketQuotaExceeded");
});

test.each(LAYOUTS)("$name: the status names a bucket with damaged settings until they are restored", async (layout) => {
  const { start, pathsOf } = storeOf(layout);
  await using first = await start();
  await first.client.put("/photos", "");
  await first.stop();

  const files = pathsOf(".minio.sys/buckets/photos/.metadata.bin/xl.meta");
  const intact = new Map(files.map((path) => [path, readFileSync(path)]));
  for (const path of files) writeFileSync(path, "damaged");

  await using server = await start();
  const isReported = async (): Promise<boolean> =>
    (await statusOf(server.client)).problems.some(({ text }) => text.includes("settings of photos are damaged"));
  await waitFor("the status to name the bucket", isReported);
  expect((await statusOf(server.client)).state).not.toBe("safe");

  for (const [path, bytes] of intact) writeFileSync(path, bytes);
  await waitFor("the status to forget the bucket", async () => !(await isReported()));
});
