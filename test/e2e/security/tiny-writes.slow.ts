/**
 * Thousands of minimal messages on one connection: pipelined requests, and pieces of a body. Other clients do not wait
 * until all of them are done. Steps per turn are counted (`count-steps.ts`), nothing is timed.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import { join } from "node:path";
import { ONE_PROCESS, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";

const STEPS_MAX = 500_000;

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS, // steps are counted for one event loop
    BOUND: String(STEPS_MAX),
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "count-steps.ts")}`,
  });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

/**
 * Sends everything, and reads until the server closes or this many responses have arrived. Returns the step counts that
 * they report.
 */
function answersTo(text: string, enough = Number.POSITIVE_INFINITY): Promise<number[]> {
  return new Promise((resolve) => {
    let received = "";
    const steps = (): number[] => Array.from(received.matchAll(/x-steps: (\d+)/g), ([, count]) => Number(count));
    const socket = connect(s3.port, s3.host, () => socket.write(text));
    socket.on("data", (chunk: Buffer) => {
      received += chunk.toString("latin1");
      if (steps().length >= enough) socket.destroy();
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve(steps()));
  });
}

const REQUEST = "GET /bucket/k HTTP/1.1\r\nHost: a\r\n\r\n";

test("pipelined requests yield to other clients", async () => {
  await longestTurn();
  const steps = await answersTo(REQUEST.repeat(50_000), 500);
  expect(steps.length).toBeGreaterThanOrEqual(500);
  expect(Math.max(...steps)).toBeLessThan(STEPS_MAX);
});

/** The steps of the longest turn since the previous response. */
async function longestTurn(): Promise<number> {
  return Number((await s3.call("GET", "/bucket")).headers.get("x-steps"));
}

test("concurrent listings yield to other clients", async () => {
  const body = tarOf(Array.from({ length: 600 }, (_, i) => ({ name: `key-${i}`, content: "" })));
  await s3.call("PUT", "/listed");
  await s3.call("PUT", "/listed/a.tar", { headers: { "x-amz-meta-snowball-auto-extract": "true" }, body });
  const lists = await Promise.all(Array.from({ length: 64 }, () => s3.call("GET", "/listed")));
  expect(lists[0]?.text).toContain("key-299");
  expect(Math.max(...lists.map(({ headers }) => Number(headers.get("x-steps"))))).toBeLessThan(STEPS_MAX);
});

test("a body of one-byte chunks yields to other clients", async () => {
  const size = 100_000;
  const body = new Uint8Array(size);
  const payload = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";
  const chunked = { chunkBytes: 1, signed: false, trailer: {} };
  await longestTurn();
  const answer = await s3.call("PUT", "/bucket/crumbs", { body, payload, chunked });
  expect(answer.status).toBe(200);
  expect(Number(answer.headers.get("x-steps"))).toBeLessThan(STEPS_MAX);
  expect((await s3.call("GET", "/bucket/crumbs")).body.length).toBe(size);
});

test.each([
  ["nobody wants", "PUT /no-such-bucket/k HTTP/1.1"],
  ["is a form", "POST / HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded"],
])("so does one that %s and comes in pieces of a byte", async (_, head) => {
  const pieces = `${"1\r\na\r\n".repeat(400_000)}0\r\n\r\n`;
  const connection = "Host: a\r\nConnection: close\r\nTransfer-Encoding: chunked";
  const steps = await answersTo(`${head}\r\n${connection}\r\n\r\n${pieces}`);
  expect(steps).toHaveLength(1);
  expect(Math.max(...steps, await longestTurn())).toBeLessThan(STEPS_MAX);
});

test("concurrent long statements yield to other clients", async () => {
  await s3.call("PUT", "/bucket/csv", { body: "a\n" });
  const body =
    `<SelectObjectContentRequest><Expression>select _1 from s3object where ${"_1=1 or ".repeat(1_000)}_1=1</Expression>` +
    "<ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization>" +
    "<OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>";
  await longestTurn();
  const select = () => s3.call("POST", "/bucket/csv", { query: "select&select-type=2", body });
  const answers = await Promise.all(Array.from({ length: 24 }, select));
  expect(answers[0]?.status).toBe(200);
  expect(Math.max(...answers.map(({ headers }) => Number(headers.get("x-steps"))))).toBeLessThan(3 * STEPS_MAX);
});
