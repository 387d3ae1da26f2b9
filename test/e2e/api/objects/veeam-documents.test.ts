/** The documents from which Veeam learns the capacity of a bucket. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../../support/admin-client.ts";
import { type S3Server, startServer, texts } from "../../../support/server.ts";

const FOLDER = "/bucket/.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/backup", { body: "x".repeat(1000) });
});
afterAll(() => s3.stop());

async function capacity(): Promise<number[]> {
  const { text } = await s3.call("GET", `${FOLDER}/capacity.xml`);
  return ["Capacity", "Available", "Used"].map((name) => Number(texts(text, name)[0]));
}

test("system.xml says that the capacity can be asked for, to those who may read the bucket", async () => {
  const path = `${FOLDER}/system.xml`;
  const { text } = await s3.call("GET", path);
  expect([texts(text, "ProtocolVersion"), texts(text, "CapacityInfo")]).toEqual([["&#34;1.0&#34;"], ["true"]]);
  expect((await s3.call("HEAD", path)).headers.get("content-length")).toBe(String(text.length));
  expect((await s3.call("GET", path, { headers: { range: "bytes=2-4" } })).text).toBe("xml");
  expect((await s3.call("GET", path, { anonymous: true })).status).toBe(403);
  expect(texts((await s3.call("GET", "/bucket")).text, "Key")).toEqual(["backup"]);
});

test("capacity.xml shows the drives, or the bucket's quota", async () => {
  const [total = 0, available = 0, used] = await capacity();
  expect([available > 0, available < total, used]).toEqual([true, true, 1000]);
  const plain = { size: 5000, quotatype: "hard" };
  await new AdminClient(s3).call("PUT", "set-bucket-quota", { query: "bucket=bucket", plain });
  expect(await capacity()).toEqual([5000, 4000, 1000]);
});
