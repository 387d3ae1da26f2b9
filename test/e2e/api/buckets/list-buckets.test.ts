/** ListBuckets over HTTP. Source: docs/reference/s3.md §1.2. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type S3Server, startServer, texts } from "../../../support/server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  for (const name of ["beta", "alpha", "alpine"]) await s3.call("PUT", `/${name}`);
});
afterAll(() => s3.stop());

test("buckets come sorted by name, with owner and times", async () => {
  const answer = await s3.call("GET", "/");
  expect([answer.status, answer.headers.get("content-type")]).toEqual([200, "application/xml"]);
  expect(texts(answer.text, "Name")).toEqual(["alpha", "alpine", "beta"]);
  expect(texts(answer.text, "ID")).toEqual(["02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4"]);
  expect(texts(answer.text, "CreationDate")[0]).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
});

test("prefixes and pages of one bucket list every bucket once", async () => {
  expect(texts((await s3.call("GET", "/", { query: "prefix=alp" })).text, "Name")).toEqual(["alpha", "alpine"]);
  const seen: string[] = [];
  let token: string | undefined = "";
  while (token !== undefined) {
    const query: string = `max-buckets=1${token === "" ? "" : `&continuation-token=${token}`}`;
    const page = (await s3.call("GET", "/", { query })).text;
    seen.push(...texts(page, "Name"));
    token = texts(page, "ContinuationToken")[0];
  }
  expect(seen).toEqual(["alpha", "alpine", "beta"]);
});

test("an unusable page size, or any region on a server without one, lists every bucket", async () => {
  const sizes = ["0", "-1", "x", "10001", "9".repeat(400)].map((size) => `max-buckets=${size}`);

  for (const query of [...sizes, "bucket-region=eu-west-1", "bucket-region=%21"]) {
    const names = texts((await s3.call("GET", "/", { query })).text, "Name");
    expect({ query, names }).toEqual({ query, names: ["alpha", "alpine", "beta"] });
  }
});

test("an invalid token is refused", async () => {
  expect((await s3.call("GET", "/", { query: "continuation-token=%00%01" })).code).toBe("InvalidArgument");
});

test("a folder made by hand on the drives is a bucket, and folders of file systems and desktops are not", async () => {
  const drives = [1, 2, 3, 4].map((n) => join(s3.root, `d${n}`));
  const strange = ["lost+found", ".Trash-1000", "System Volume Information", ".snapshot", "$RECYCLE.BIN", "Z"];
  for (const drive of drives) {
    for (const name of [...strange, "by-hand"]) mkdirSync(join(drive, name));
    writeFileSync(join(drive, "a-file"), "x");
  }
  expect(texts((await s3.call("GET", "/")).text, "Name")).toEqual(["alpha", "alpine", "beta", "by-hand"]);
  expect((await s3.call("PUT", "/by-hand/key", { body: "x" })).status).toBe(200);
  expect((await s3.call("GET", "/lost%2Bfound")).code).toBe("InvalidBucketName");
  expect((await s3.call("PUT", "/a-file")).status).toBe(503);
  expect((await s3.call("DELETE", "/by-hand/key")).status).toBe(204);
  expect((await s3.call("DELETE", "/by-hand")).status).toBe(204);
  expect(texts((await s3.call("GET", "/")).text, "Name")).toEqual(["alpha", "alpine", "beta"]);
  for (const name of strange) expect(existsSync(join(s3.root, "d1", name))).toBe(true);
});

test("without credentials the list is refused", async () => {
  const answer = await s3.call("GET", "/", { anonymous: true });
  expect({ status: answer.status, code: answer.code }).toEqual({ status: 403, code: "AccessDenied" });
});
