/** Idle connections and slow clients never take the file descriptors that the drives need. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { ONE_PROCESS, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { Tally } from "./tally.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS, // the limit on descriptors is that of one process
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "few-descriptors.ts")}`,
  });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

/** Its content does not repeat. */
const CONTENT = Buffer.from(Uint32Array.from({ length: 750_000 }, (_, i) => i).buffer);
/** What an upload to four drives gathers at most before it writes. */
const RUN_BYTES = 2 * 1024 * 1024;

test("a server with 400 descriptors stores an object beside 450 idle connections", async () => {
  const closed = new Tally();
  const idle = Array.from({ length: 450 }, () => connect(s3.port, s3.host).resume());
  for (const socket of idle) socket.on("error", () => undefined).on("close", () => closed.add());
  await closed.reaches(250);
  expect((await s3.call("PUT", "/bucket/k", { body: CONTENT })).status).toBe(200);
  for (const socket of idle) socket.destroy();
});

test("it stores and reads an object beside 80 uploads that have begun a file on every drive", async () => {
  const { head } = requestOf(s3, "PUT", "/bucket/slow", { body: CONTENT, payload: "UNSIGNED-PAYLOAD" });
  const answered = new Tally();
  const slow = Array.from({ length: 80 }, () => connect(s3.port, s3.host).on("error", () => undefined));
  for (const socket of slow) {
    socket.on("data", () => answered.add()).write(head);
    await new Promise((resolve) => socket.write(CONTENT.subarray(0, RUN_BYTES), resolve));
  }
  const staged = (): number => readdirSync(join(s3.root, "d4/.minio.sys/tmp")).length;
  await waitFor("a file of each upload", () => staged() > slow.length || answered.all > 0);
  expect(answered.all).toBe(0);
  expect((await s3.call("PUT", "/bucket/other", { body: CONTENT })).status).toBe(200);
  expect((await s3.call("GET", "/bucket/other")).body.equals(CONTENT)).toBe(true);
  for (const socket of slow) socket.destroy();
});
