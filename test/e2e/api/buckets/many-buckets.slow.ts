/** More buckets than a drive takes calls at once. bench/macro/many.ts has the costs. */
import { expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { startServer, texts } from "../../../support/server.ts";

test("1,100 buckets are listed, whole and by pages, and their usage is added up", async () => {
  const server = await startServer();
  try {
    // A folder on the drives is a bucket, as those of old releases of MinIO are.
    const names = Array.from({ length: 1100 }, (_, i) => `bucket-${1000 + i}`);
    for (const drive of [1, 2, 3, 4]) for (const name of names) mkdirSync(join(server.root, `d${drive}`, name));
    expect(texts((await server.call("GET", "/")).text, "Name")).toEqual(names);
    const page = await server.call("GET", "/", { query: "max-buckets=2&prefix=bucket-20" });
    expect(texts(page.text, "Name")).toEqual(["bucket-2000", "bucket-2001"]);
    expect(texts(page.text, "ContinuationToken")).toHaveLength(1);
    for (const name of ["bucket-1000", "bucket-2099"]) await server.call("PUT", `/${name}/key`, { body: "12345" });
    const info = JSON.parse((await server.call("GET", "/minio/admin/v3/info")).text);
    expect(info).toMatchObject({ buckets: { count: 1100 }, objects: { count: 2 }, usage: { size: 10 } });
  } finally {
    await server.stop();
  }
});
