/**
 * Long operations yield to other requests, and end soon after their client disconnects. The tests count steps of the
 * server's code and tasks of its native threads; nothing is timed.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import {
  enableVersioning,
  ONE_PROCESS,
  type Options,
  requestOf,
  type S3Server,
  startServer,
} from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { zipOf } from "../../support/zip-writer.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS, // steps are counted for one event loop
    SHERD_PROMETHEUS_AUTH_TYPE: "public",
    BOUND: "1e9",
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "count-steps.ts")}`,
  });
  await s3.call("PUT", "/bucket");
  await enableVersioning(s3, "bucket"); // each delete writes a marker
  const names = Array.from({ length: 60_000 }, (_, i) => ({ name: `${i}`, method: 0 }));
  for (const [key, body] of [
    ["csv", "a0,b0,c0\n".repeat(200_000)],
    ["a.zip", zipOf(names)],
    ["large", Buffer.alloc(64 * 1024 * 1024)],
  ] as const)
    expect((await s3.call("PUT", `/bucket/${key}`, { body, payload: "UNSIGNED-PAYLOAD" })).status).toBe(200);
});
afterAll(() => s3.stop());

interface Seen {
  readonly steps: number;
  readonly tasks: number;
  readonly ended: number;
  readonly left: number;
}

async function inspect(api: string): Promise<Seen> {
  const { text, headers } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  const figure = (series: string): number =>
    Number(/ (\S+)$/.exec(text.split("\n").find((line) => line.startsWith(series)) ?? " 0")?.[1]);
  const requests = (name: string): number => figure(`minio_s3_requests_${name}{api="${api.toLowerCase()}"`);
  return {
    steps: Number(headers.get("x-steps-all")),
    tasks: figure("sherd_native_pool_tasks_total{"),
    ended: requests("total"),
    left: requests("canceled_total"),
  };
}

const select = (expression: string): string =>
  `<SelectObjectContentRequest><Expression>${expression}</Expression><ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>`;
const keys = Array.from({ length: IS_LONG ? 1000 : 500 }, (_, i) => `<Object><Key>${i}</Key></Object>`).join("");
const members = Array.from({ length: 300 }, (_, i) => ({ name: `tar/${i}`, content: "x" }));

type Case = readonly [api: string, measure: "steps" | "tasks", method: string, path: string, options: Options];
const CASES: readonly Case[] = [
  [
    "SelectObjectContent",
    "steps",
    "POST",
    "/bucket/csv",
    { query: "select&select-type=2", body: select("select count(*) from s3object s where s._1 like '%b%'") },
  ],
  ["DeleteObjects", "steps", "POST", "/bucket", { query: "delete", body: `<Delete>${keys}</Delete>` }],
  [
    "PutObjectExtract",
    "tasks",
    "PUT",
    "/bucket/a.tar",
    { headers: { "x-amz-meta-snowball-auto-extract": "true" }, body: tarOf(members) },
  ],
  ["CopyObject", "tasks", "PUT", "/bucket/copy", { headers: { "x-amz-copy-source": "bucket/large" } }],
  [
    "ListObjectsV2",
    "steps",
    "GET",
    "/bucket",
    { query: "list-type=2&prefix=a.zip/", headers: { "x-minio-extract": "true" } },
  ],
];

test.each(CASES)("%s", async (api, measure, method, path, options) => {
  const before = await inspect(api);
  expect((await s3.call(method, path, options)).status).toBe(200);
  const between = await inspect(api);
  const { head, body } = requestOf(s3, method, path, options);
  const socket = connect(s3.port, s3.host);
  socket.write(head);
  await new Promise((resolve) => socket.write(body, resolve));
  let isFulfilled = false;
  socket.on("data", () => {
    isFulfilled = true;
  });
  // It comes after the long work, and is answered between its turns.
  expect((await s3.call("GET", "/minio/health/live", { anonymous: true })).status).toBe(200);
  expect(isFulfilled).toBe(false);
  socket.destroy();
  const seen = await waitFor("the request to end", async () => {
    const now = await inspect(api);
    return now.ended > between.ended && now;
  });
  expect(seen.left).toBe(between.left + 1);
  expect(seen[measure] - between[measure]).toBeLessThan(0.7 * (between[measure] - before[measure]));
});
