/** `--read-only` and `sherd heal --dry-run` read drives without changing a byte. A copy deletes nothing elsewhere. */

import { afterEach, expect, test } from "bun:test";
import { cpSync, lstatSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ADMIN_OPERATIONS } from "#api/admin/operations.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const READ_ONLY = { SHERD_READ_ONLY: "on" };
const LARGE = "large".repeat(100_000);
const servers: S3Server[] = [];

afterEach(async () => {
  for (const server of servers.splice(0).reverse()) await server.stop();
});

async function start(environment: Record<string, string> = {}, drives?: string): Promise<S3Server> {
  const server = await startServer(environment, mkdtempSync(join(tmpdir(), "sherd-ro-")), drives);
  servers.push(server);
  await server.call("PUT", "/bucket");
  return server;
}

/** Every name below the folder, with its size and the times of its last changes. */
function stateOf(root: string): string[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .sort()
    .map((name) => {
      const { size, mtimeNs, ctimeNs } = lstatSync(join(root, name), { bigint: true });
      return `${name} ${size} ${mtimeNs} ${ctimeNs}`;
    });
}

async function listed(s3: S3Server): Promise<string[]> {
  return texts((await s3.call("GET", "/bucket")).text, "Key");
}

test.each(["./d{1...4}", "./data"])(
  "%s is served with its commit log after a crash, and is not changed",
  async (drives) => {
    const s3 = await start({}, drives);
    for (const key of ["applied", "folder/deleted"]) await s3.call("PUT", `/bucket/${key}`, { body: key });
    await s3.halt();
    await s3.restart();
    await s3.call("DELETE", "/bucket/folder/deleted");
    await s3.call("PUT", "/bucket/large", { body: LARGE });
    await s3.call("PUT", "/bucket/logged", { body: "logged" });

    let before: string[] = [];
    const remember = (): Promise<void> => {
      before = stateOf(s3.root);
      return Promise.resolve();
    };
    await s3.restart(remember, READ_ONLY);

    expect(await listed(s3)).toEqual(["applied", "large", "logged"]);
    expect(texts((await s3.call("GET", "/bucket", { query: "delimiter=%2F" })).text, "Prefix").join("")).toBe("");
    expect((await s3.call("GET", "/bucket/logged")).text).toBe("logged");
    expect((await s3.call("GET", "/bucket/large")).text === LARGE).toBe(true);
    expect((await s3.call("GET", "/bucket/folder/deleted")).status).toBe(404);

    for (const [method, path] of [
      ["PUT", "/bucket/new"],
      ["DELETE", "/bucket/logged"],
      ["PUT", "/other"],
    ] as const) {
      expect((await s3.call(method, path)).text).toContain("read-only");
    }
    expect((await new AdminClient(s3).call("GET", "sherd/summary")).json.headline).toContain("read-only");

    await s3.halt();
    expect(stateOf(s3.root)).toEqual(before);
  },
);

test("the objects of the one set that is left are listed and read", async () => {
  const s3 = await start({ SHERD_ERASURE_SET_DRIVE_COUNT: "2" }, "./d{1...6}");
  for (let i = 0; i < 24; i++) await s3.call("PUT", `/bucket/${i}`, { body: `${i}` });
  await s3.halt();

  // One of the three has the bucket's settings, and the others have not.
  for (const kept of [1, 3, 5]) {
    const lost = [1, 2, 3, 4, 5, 6].filter((n) => n !== kept && n !== kept + 1).map((n) => join(s3.root, `d${n}`));
    for (const drive of lost) renameSync(drive, `${drive}.away`);
    await s3.restart(undefined, READ_ONLY);

    const keys = await listed(s3);
    expect(keys).toEqual(readdirSync(join(s3.root, `d${kept}/bucket`)).sort());
    for (const key of keys) expect((await s3.call("GET", `/bucket/${key}`)).text).toBe(key);

    await s3.halt();
    for (const drive of lost) renameSync(`${drive}.away`, drive);
  }
});

test("a dry run of sherd heal names a flipped bit, and changes nothing", async () => {
  const s3 = await start();
  await s3.call("PUT", "/bucket/large", { body: LARGE });
  await s3.halt();
  const dryRun = () => Bun.spawnSync([...PROGRAM, "heal", "--dry-run", "./d{1...4}"], { cwd: s3.root });
  expect(dryRun().exitCode).toBe(0);

  const [part = ""] = new Bun.Glob("d2/bucket/large/*/part.1").scanSync({ cwd: s3.root, absolute: true });
  writeFileSync(part, readFileSync(part).fill(0, 100, 101));
  const before = stateOf(s3.root);

  const { exitCode, stdout } = dryRun();
  expect([exitCode, /key needs healing.*large.*d2/.test(stdout.toString())]).toEqual([1, true]);
  expect(stateOf(s3.root)).toEqual(before);
});

test("a copy deletes nothing in the tier of its original until it is accepted", async () => {
  const cold = await start({}, "./data");
  const s3 = await start({}, "./data");
  const admin = new AdminClient(s3);
  const backend = { Endpoint: `http://${cold.host}:${cold.port}`, AccessKey: KEYS.user, SecretKey: KEYS.secret };
  const sealed = { Version: "v1", Type: "minio", Name: "COLD", MinIO: { ...backend, Bucket: "bucket" } };
  expect((await admin.call("PUT", "tier", { sealed })).status).toBeLessThan(300);

  const rule =
    "<Status>Enabled</Status><Filter/><Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition>";
  const body = `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`;
  await s3.call("PUT", "/bucket", { query: "lifecycle", body });
  await s3.call("PUT", "/bucket/key", { body: LARGE });
  const classOf = async () => (await s3.call("HEAD", "/bucket/key")).headers.get("x-amz-storage-class");
  await waitFor("the transition", async () => (await classOf()) === "COLD");

  await s3.halt();
  cpSync(join(s3.root, "data"), join(s3.root, "copy"), { recursive: true });
  rmSync(join(s3.root, "data"), { recursive: true });
  renameSync(join(s3.root, "copy"), join(s3.root, "data"));

  await s3.restart();
  expect((await s3.call("GET", "/bucket/key")).text === LARGE).toBe(true);
  await s3.call("DELETE", "/bucket/key");
  await s3.logged(/this store is a copy/);
  expect(await listed(cold)).toHaveLength(1);
  expect((await admin.call("GET", "sherd/summary")).text).toContain("--accept-copy");

  await s3.restart(undefined, { SHERD_ACCEPT_COPY: "on" });
  await waitFor("the delete in the tier", async () => (await listed(cold)).length === 0);
});

test("no admin operation writes to the drives, and an ignored audit target is logged", async () => {
  const s3 = await start();
  await s3.halt();
  const before = stateOf(s3.root);
  const audit = { MINIO_AUDIT_WEBHOOK_ENABLE: "on", MINIO_AUDIT_WEBHOOK_ENDPOINT: "http://127.0.0.1:1" };
  await s3.restart(undefined, { ...READ_ONLY, ...audit });
  const root = new AdminClient(s3);

  const query = "blocksize=4096&filesize=4096&size=1&key-id=new";
  for (const { method, path } of ADMIN_OPERATIONS.filter(({ method }) => method !== "GET")) {
    await root.call(method, path.join("/").replace(/\*+/g, "bucket"), { query, plain: {} });
  }
  expect((await root.call("POST", "kms/key/create", { query })).text).toContain("read-only");

  await s3.halt();
  expect(stateOf(s3.root)).toEqual(before);
  await s3.logged(/audit targets are ignored/);
});
