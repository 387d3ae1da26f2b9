/**
 * A lost set, or a bucket with damaged settings, does not affect anything else. Settings are never guessed (ADR 0046).
 */
import { afterAll, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-lost-set-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const FLAGS = ["--allow-root-drive"];
const TWO_SETS = { endpoints: ["./d{1...8}"], flags: FLAGS, env: { MINIO_ERASURE_SET_DRIVE_COUNT: "4" } };
const BUCKETS = Array.from({ length: 20 }, (_, i) => `bucket-${10 + i}`);
const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`);

function publicPolicy(bucket: string): string {
  const statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `arn:aws:s3:::${bucket}/*` };
  return JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
}

async function listedBuckets(client: S3Client): Promise<string[]> {
  return [...(await client.get("/")).text.matchAll(/<Name>([^<]*)/g)].map((match) => match[1] as string);
}

const FIRST_DRIVES = IS_LONG ? [1, 5] : [1];

test.each(FIRST_DRIVES)("objects of the healthy set are served while the set of drive %d is lost", async (first) => {
  const cwd = mkdtempSync(join(root, "sets-"));
  {
    await using server = await ServerProcess.start({ cwd, ...TWO_SETS });
    for (const bucket of BUCKETS) {
      await server.client.put(`/${bucket}`, "");
      await server.client.call("PUT", `/${bucket}`, { query: "policy=", body: publicPolicy(bucket) });
    }
    for (const key of KEYS) await server.client.put(`/${BUCKETS[0]}/${key}`, "probe");
    expect(await server.stop()).toBe(0);
  }
  const isLost = (path: string): boolean => existsSync(join(cwd, `d${first + 3}`, path, "xl.meta"));
  const key = KEYS.find((one) => !isLost(`${BUCKETS[0]}/${one}`)) as string;
  const lostKey = KEYS.find((one) => isLost(`${BUCKETS[0]}/${one}`)) as string;
  const orphan = BUCKETS.find((bucket) => isLost(`.minio.sys/buckets/${bucket}/.metadata.bin`)) as string;
  const moveDrives = (from: string, to: string): void => {
    for (const n of [0, 1, 2]) renameSync(join(cwd, `${from}${first + n}`), join(cwd, `${to}${first + n}`));
  };
  {
    await using server = await ServerProcess.start({ cwd, ...TWO_SETS });
    expect(await listedBuckets(server.client)).toEqual(BUCKETS);
    moveDrives("d", "away");
    for (const bucket of BUCKETS) {
      expect((await server.client.put(`/${bucket}/${key}`, "content")).status).toBe(200);
      expect(await (await fetch(`${server.url}/${bucket}/${key}`)).text()).toBe("content");
    }
    expect((await server.client.get(`/${BUCKETS[0]}/${lostKey}`)).status).toBe(503);
    expect(await listedBuckets(server.client)).toEqual(BUCKETS);
  }
  {
    await using server = await ServerProcess.start({ cwd, ...TWO_SETS });
    expect((await server.client.put(`/${orphan}/${key}`, "content")).status).toBe(200);
    expect(await (await fetch(`${server.url}/${orphan}/${key}`)).text()).toBe("content");
    expect(await server.stop()).toBe(0);
  }
  for (const standby of new Bun.Glob("d?/.minio.sys/config/*standby*").scanSync({ cwd, dot: true, onlyFiles: false }))
    rmSync(join(cwd, standby), { recursive: true });
  await using server = await ServerProcess.start({ cwd, ...TWO_SETS });
  expect(await listedBuckets(server.client)).toEqual(BUCKETS);
  for (const bucket of BUCKETS) expect((await server.client.get(`/${bucket}/${key}`)).text).toBe("content");
  // Without the standby snapshot, the policy, versioning and object lock of this bucket are now unknown.
  expect((await fetch(`${server.url}/${orphan}/${key}`)).status).toBe(503);
  expect((await server.client.put(`/${orphan}/${key}`, "other")).status).toBe(503);
  expect((await server.client.delete(`/${orphan}/${key}`, "versionId=null")).status).toBe(503);
});

test("a bucket with damaged settings is listed, read and deleted by root, and keeps its locked versions", async () => {
  const cwd = mkdtempSync(join(root, "damaged-"));
  const force = { headers: { "x-minio-force-delete": "true" } };
  {
    await using server = await ServerProcess.start({ cwd, flags: FLAGS });
    for (const bucket of ["healthy", "plain", "rotten"]) await server.client.put(`/${bucket}`, "");
    await server.client.call("PUT", "/plain", { query: "policy=", body: publicPolicy("plain") });
    await server.client.put("/plain/key", "content");
    await server.client.put("/locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
    const md5 = new Bun.CryptoHasher("md5").update("held").digest("base64");
    const held = await server.client.put("/locked/key", "held", {
      "x-amz-object-lock-legal-hold": "ON",
      "content-md5": md5,
    });
    expect(held.status).toBe(200);
    expect(await server.stop()).toBe(0);
  }
  for (const bucket of ["plain", "locked"])
    for (const drive of ["d1", "d2", "d3"]) {
      const file = join(cwd, drive, ".minio.sys/buckets", bucket, ".metadata.bin/xl.meta");
      truncateSync(file, 40);
    }
  for (const drive of ["d1", "d2", "d3"]) {
    const file = join(cwd, drive, ".minio.sys/buckets/rotten/.metadata.bin/xl.meta");
    writeFileSync(file, readFileSync(file).fill(0x55, statSync(file).size - 8)); // the end of the inline shard
  }
  await using server = await ServerProcess.start({ cwd, flags: FLAGS });
  const { client } = server;
  expect(await listedBuckets(client)).toEqual(["healthy", "locked", "plain", "rotten"]);
  expect((await client.put("/rotten/key", "other")).status).toBe(503);
  expect((await client.delete("/rotten")).status).toBe(204);
  expect((await client.get("/rotten")).code).toBe("NoSuchBucket");
  for (const call of ["accountinfo", "info", "export-bucket-metadata"]) {
    const headers = { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") };
    expect((await client.call("GET", `/minio/admin/v3/${call}`, { headers })).status).toBe(200);
  }
  expect((await client.get("/plain/key")).text).toBe("content");
  expect((await fetch(`${server.url}/plain/key`)).status).toBe(503);
  expect((await client.put("/plain/key", "other")).status).toBe(503);
  expect((await client.delete("/plain/key")).status).toBe(503);
  expect((await client.delete("/plain")).code).toBe("BucketNotEmpty");

  expect((await client.call("DELETE", "/locked", force)).status).not.toBe(204);
  expect((await client.get("/locked/key")).text).toBe("held");

  expect((await client.call("DELETE", "/plain", force)).status).toBe(204);
  expect(await listedBuckets(client)).toEqual(["healthy", "locked"]);
  expect((await client.put("/plain", "")).status).toBe(200);
  expect((await client.put("/plain/key", "new")).status).toBe(200);
});

test("settings that most drives have lost count as damaged, unlike settings that never existed or were removed", async () => {
  const cwd = mkdtempSync(join(root, "missing-"));
  const settings = (drive: string, bucket: string): string =>
    join(cwd, drive, ".minio.sys/buckets", bucket, ".metadata.bin");
  {
    await using server = await ServerProcess.start({ cwd, flags: FLAGS });
    for (const bucket of ["again", "gone", "lost", "old"])
      await server.client.put(`/${bucket}`, "", { "x-amz-bucket-object-lock-enabled": "true" });
    await server.client.put("/lost/key", "content");
    expect(await server.stop()).toBe(0);
  }
  cpSync(join(cwd, "d4"), join(cwd, "before"), { recursive: true });
  {
    await using server = await ServerProcess.start({ cwd, flags: FLAGS });
    for (const bucket of ["again", "gone"]) expect((await server.client.delete(`/${bucket}`)).status).toBe(204);
    await server.client.put("/again", "");
    expect(await server.stop()).toBe(0);
  }
  // The fourth drive has missed all that.
  rmSync(join(cwd, "d4"), { recursive: true });
  renameSync(join(cwd, "before"), join(cwd, "d4"));
  for (const drive of ["d1", "d2", "d3"]) rmSync(join(settings(drive, "lost"), "xl.meta"));
  for (const drive of ["d1", "d2", "d3", "d4"]) rmSync(settings(drive, "old"), { recursive: true });

  await using server = await ServerProcess.start({ cwd, flags: FLAGS });
  const { client } = server;
  expect(await listedBuckets(client)).toEqual(["again", "lost", "old"]);
  expect((await client.put("/lost/key", "other")).status).toBe(503);
  expect((await client.call("PUT", "/lost", { query: "policy=", body: publicPolicy("lost") })).status).toBe(503);
  expect((await client.get("/lost/key")).text).toBe("content");
  expect((await client.get("/gone")).code).toBe("NoSuchBucket");
  expect((await client.call("DELETE", "/lost", { headers: { "x-minio-force-delete": "true" } })).status).toBe(204);
  for (const bucket of ["gone", "lost"]) expect((await client.put(`/${bucket}`, "")).status).toBe(200);
  for (const bucket of ["again", "gone", "lost", "old"])
    expect((await client.put(`/${bucket}/key`, "new")).status).toBe(200);
});
