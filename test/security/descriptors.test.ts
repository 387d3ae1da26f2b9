/** Idle connections never take the file descriptors that the drives need. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { join } from "node:path";
import { startServer } from "../s3/server.ts";
import { Tally } from "./tally.ts";

test("a server with 400 descriptors stores an object beside 450 idle connections", async () => {
  const s3 = await startServer({ BUN_OPTIONS: `--preload ${join(import.meta.dir, "few-descriptors.ts")}` });
  const closed = new Tally();
  const idle = Array.from({ length: 450 }, () => connect(s3.port, s3.host).resume());
  for (const socket of idle) socket.on("error", () => undefined).on("close", () => closed.add());
  await closed.reaches(250);
  await s3.call("PUT", "/bucket");
  expect((await s3.call("PUT", "/bucket/k", { body: new Uint8Array(3_000_000) })).status).toBe(200);
  await s3.stop();
});
