/**
 * What operations on a key with many versions cost the server: CPU time, and the bytes that it writes.
 * `bun bench/macro/versions.ts --start dist/sherd --where DIR [--count 400] [--bytes 4096]`. `--start` takes minio too.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { S3Client } from "../../test/process/s3-client.ts";
import { startServer, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    count: { type: "string", default: "400" },
    bytes: { type: "string", default: "4096" },
  },
});
const COUNT = Number(values.count);
/** How often an operation on one version is repeated. */
const REPEATS = 50;
const DELETE_KEYS_MAX = 1000;
const BODY = crypto.getRandomValues(new Uint8Array(Number(values.bytes)));
const CREDENTIALS = { user: "bench-user", password: "bench-password" };

const server = await startServer(values.start, values.where, CREDENTIALS);
const client = new S3Client(server.endpoint, CREDENTIALS.user, CREDENTIALS.password);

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
  await measure(`PutObject, versions 1 to ${COUNT}`, COUNT, put);
  await measure("PutObject, one more version", REPEATS, put);
  await measure("GetObject, the latest version", REPEATS, () => send("GET", "/bucket/key"));
  await measure("GetObject, the oldest version", REPEATS, () => send("GET", "/bucket/key", `versionId=${ids[0]}`));
  await measure("PutObjectTagging", REPEATS, () => send("PUT", "/bucket/key", "tagging", tags));
  await measure("DeleteObject, one version", REPEATS, () => send("DELETE", "/bucket/key", `versionId=${ids.pop()}`));
  const named = ids
    .slice(0, DELETE_KEYS_MAX)
    .map((id) => `<Object><Key>key</Key><VersionId>${id}</VersionId></Object>`);
  const request = `<Delete>${named.join("")}</Delete>`;
  await measure(`DeleteObjects, ${named.length} versions`, 1, () => send("POST", "/bucket", "delete", request));
} finally {
  await server.stop();
}
