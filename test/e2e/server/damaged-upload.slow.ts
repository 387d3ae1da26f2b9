/** An upload whose xl.meta is destroyed takes no other upload out of the listings. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { uploadParent } from "#store/storage/drive/paths.ts";
import { ServerProcess } from "../../support/server-process.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-damaged-upload-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

test("ListMultipartUploads leaves out an upload that is damaged on all drives", async () => {
  const options = { cwd, flags: ["--allow-root-drive"] };
  {
    await using server = await ServerProcess.start(options);
    for (const bucket of ["first", "second"]) await server.client.put(`/${bucket}`, "");
    for (const path of ["/first/bad", "/first/good", "/second/other"])
      expect((await server.client.call("POST", path, { query: "uploads=" })).status).toBe(200);
    expect(await server.stop()).toBe(0);
  }
  for (const drive of ["d1", "d2", "d3", "d4"]) {
    const folder = join(cwd, drive, ".minio.sys/multipart", uploadParent("first", "bad"));
    for (const upload of readdirSync(folder)) truncateSync(join(folder, upload, "xl.meta"), 20);
  }
  await using server = await ServerProcess.start(options);
  const listed = async (path: string, query: string): Promise<unknown[]> => {
    const { status, text } = await server.client.get(path, query);
    return [status, ...[...text.matchAll(/<Key>([^<]*)/g)].map((match) => match[1])];
  };
  expect(await listed("/first", "uploads=")).toEqual([200, "good"]);
  expect(await listed("/first", "prefix=bad&uploads=")).toEqual([200]);
  expect(await listed("/second", "uploads=")).toEqual([200, "other"]);
});
