/**
 * A store starts with exactly half of its drives, serves reads to root and to users, and accepts writes again later.
 */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-half-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const LARGE = Buffer.alloc(600_000, "large");

function folder(name: string): string {
  mkdirSync(join(root, name));
  return join(root, name);
}
const anna = ({ endpoint }: S3Client): S3Client => new S3Client(endpoint, "anna", "anna-secret");

async function fill(client: S3Client): Promise<void> {
  const admin = async (what: string, query: string, body: string | Uint8Array): Promise<number> => {
    const headers = { "x-amz-content-sha256": createHash("sha256").update(body).digest("hex") };
    return (await client.call("PUT", `/minio/admin/v3/${what}`, { query, headers, body })).status;
  };
  const user = Buffer.from('{"secretKey":"anna-secret","status":"enabled"}');
  const sealed = await new PasswordEnvelope(loadCodec(), realRng()).seal(SECRET, user);
  expect(await admin("add-user", "accessKey=anna", sealed)).toBe(200);
  expect(await admin("set-user-or-group-policy", "isGroup=false&policyName=readwrite&userOrGroup=anna", "")).toBe(200);
  await client.put("/bucket", "");
  await client.put("/bucket/a/small", "small");
  await client.put("/bucket/large", LARGE);
}

async function expectReadOnly(server: ServerProcess, client: S3Client): Promise<void> {
  for (const one of [client, anna(client)]) {
    expect((await one.get("/bucket/a/small")).text).toBe("small");
    expect((await one.get("/bucket/large")).bytes.equals(LARGE)).toBe(true);
    expect((await one.get("/bucket")).text).toContain("<Key>a/small</Key>");
    expect((await one.get("/")).text).toContain("<Name>bucket</Name>");
    expect((await one.put("/bucket/new", "x")).status).toBe(503);
  }
  expect(server.log().filter(({ level, event }) => level === "error" && event !== "request failed")).toEqual([]);
}

async function expectWritable(client: S3Client): Promise<void> {
  await waitFor("a write to be accepted", async () => (await anna(client).put("/bucket/new", "new")).status !== 503);
  expect((await client.get("/bucket/new")).text).toBe("new");
}

test("one of two nodes", async () => {
  await using nodes = await NodeProcesses.create(folder("nodes"), { count: 2, drivesEach: 2 });
  await nodes.start(1, 2);
  await fill(nodes.client(1));
  await nodes.node(1).stop();
  await nodes.node(2).kill();
  await nodes.start(1);
  await expectReadOnly(nodes.node(1), nodes.client(1));
  await nodes.start(2);
  for (const number of [1, 2]) await expectWritable(nodes.client(number));
});

test("two of the four drives of a single node", async () => {
  const options = { cwd: folder("alone"), flags: ["--allow-root-drive"] };
  const move = (from: string, to: string): void => {
    for (const n of [1, 3]) renameSync(join(options.cwd, from + n), join(options.cwd, to + n));
  };
  {
    await using first = await ServerProcess.start(options);
    await fill(first.client);
    await first.stop();
  }
  move("d", "away");
  for (const n of [1, 3]) writeFileSync(join(options.cwd, `d${n}`), "no folder, so that none is made");
  await using server = await ServerProcess.start(options);
  await expectReadOnly(server, server.client);
  for (const n of [1, 3]) rmSync(join(options.cwd, `d${n}`));
  move("away", "d");
  await expectWritable(server.client);
});
