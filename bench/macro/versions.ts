/**
 * What operations on a key with many versions cost the server: CPU time, and the bytes that it writes.
 * `bun bench/macro/versions.ts --start dist/sherd --where DIR [--count 400] [--bytes 4096] [--repeats 50]`. `--start`
 * takes minio too. `--planted N` writes N older versions straight into xl.meta first, since as many PUTs take hours.
 * `--deleted N`: the versions that one DeleteObjects names.
 */
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { present } from "#base/core/assert.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, InlineSection, writeContainer } from "#store/storage/xl-meta/xl-meta-container.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { S3Client } from "../../test/support/s3-client.ts";
import { serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    count: { type: "string", default: "400" },
    bytes: { type: "string", default: "4096" },
    repeats: { type: "string", default: "50" },
    deleted: { type: "string", default: "1000" },
    planted: { type: "string", default: "0" },
  },
});
const COUNT = Number(values.count);
/** How often an operation on one version is repeated. */
const REPEATS = Number(values.repeats);
const QUIET_SECONDS = 4;
const IDLE_SHARE = 0.02;
const BODY = crypto.getRandomValues(new Uint8Array(Number(values.bytes)));
const CREDENTIALS = { user: "bench-user", password: "bench-password" };

const folder = mkdtempSync(join(resolve(values.where), "bench-"));
const drives = [1, 2, 3, 4].map((i) => join(folder, `d${i}`));
for (const drive of drives) mkdirSync(drive);

let server = await serve(values.start, drives, CREDENTIALS);
let client = new S3Client(server.endpoint, CREDENTIALS.user, CREDENTIALS.password);

/** Restarts the server with `count` versions of the key, which are copies of its only one. Returns their ids. */
async function plant(count: number): Promise<string[]> {
  await send("PUT", "/bucket/key", "", BODY.subarray(0, 1));
  await server.stop();

  const ids = Array.from({ length: count }, () => crypto.randomUUID());
  for (const drive of drives) {
    const path = join(drive, "bucket/key/xl.meta");
    const first = XlMeta.decode(readFileSync(path));
    const version = decodedVersion(present(first.latest(), "a version"));
    const shard = first.inlineData(version.versionId);

    const copies = ids.map((versionId, n) => ({ ...version, versionId, modTime: version.modTime - BigInt(count - n) }));
    const versions = copies.toReversed().map((copy) => ({ header: headerOf(copy), body: encodeVersion(copy) }));
    const inline = new InlineSection(new Uint8Array(0));
    for (const id of ids) inline.set(id, present(shard, "an inline shard"));
    writeFileSync(path, writeContainer(versions, inline));
  }

  server = await serve(values.start, drives, CREDENTIALS);
  client = new S3Client(server.endpoint, CREDENTIALS.user, CREDENTIALS.password);
  await untilIdle();
  return ids;
}

/** The server's jobs visit the planted key first. */
async function untilIdle(): Promise<void> {
  for (let before = 0; usageOf(server.pid).cpuSeconds - before > IDLE_SHARE * QUIET_SECONDS; ) {
    before = usageOf(server.pid).cpuSeconds;
    await Bun.sleep(1000 * QUIET_SECONDS);
  }
}

async function send(method: string, path: string, query = "", body?: string | Uint8Array): Promise<Headers> {
  const headers = typeof body === "string" ? { "content-md5": createHash("md5").update(body).digest("base64") } : {};
  const answer = await client.call(method, path, { query, headers, ...(body === undefined ? {} : { body }) });
  if (answer.status === 0 || answer.status >= 300 || answer.code !== "") throw new Error(answer.text);
  return answer.headers;
}

/** Bytes that the server has passed to write(2) and its like, answers included. */
function writtenBytes(): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${server.pid}/io`, "utf8"))?.[1]);
}

async function measure(what: string, times: number, work: () => Promise<unknown>): Promise<void> {
  const [cpuSeconds, bytes] = [usageOf(server.pid).cpuSeconds, writtenBytes()];
  for (let i = 0; i < times; i++) await work();
  await Bun.sleep(300); // what the server put off until after the last answer counts, too
  const ms = ((usageOf(server.pid).cpuSeconds - cpuSeconds) * 1000) / times;
  const kib = (writtenBytes() - bytes) / 1024 / times;
  console.log(`${what.padEnd(44)} ${ms.toFixed(1).padStart(8)} ms CPU ${kib.toFixed(0).padStart(8)} KiB written`);
}

try {
  const ids: string[] = [];
  const put = async (): Promise<void> =>
    void ids.push((await send("PUT", "/bucket/key", "", BODY)).get("x-amz-version-id") ?? "");
  const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
  await send("PUT", "/bucket");
  await send(
    "PUT",
    "/bucket",
    "versioning",
    "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
  );
  if (values.planted !== "0") ids.push(...(await plant(Number(values.planted))));
  await measure(`PutObject, versions ${ids.length + 1} to ${ids.length + COUNT}`, COUNT, put);
  await measure("PutObject, one more version", REPEATS, put);
  await measure("GetObject, the latest version", REPEATS, () => send("GET", "/bucket/key"));
  await measure("GetObject, the oldest version", REPEATS, () => send("GET", "/bucket/key", `versionId=${ids[0]}`));
  await measure("PutObjectTagging", REPEATS, () => send("PUT", "/bucket/key", "tagging", tags));
  await measure("DeleteObject, one version", REPEATS, () => send("DELETE", "/bucket/key", `versionId=${ids.pop()}`));
  const named = ids
    .slice(0, Number(values.deleted))
    .map((id) => `<Object><Key>key</Key><VersionId>${id}</VersionId></Object>`);
  const request = `<Delete>${named.join("")}</Delete>`;
  await measure(`DeleteObjects, ${named.length} versions`, 1, () => send("POST", "/bucket", "delete", request));
} finally {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
}
