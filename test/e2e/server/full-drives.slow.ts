/** Drives that are full to the last block: the store starts, its users delete, and it accepts data again. */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { MountedDrive, mountRefusal } from "../../support/mounted-drive.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import type { Answer, S3Client } from "../../support/s3-client.ts";
import { completeDocument, texts } from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-full-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const MIB = 1024 * 1024;
const DRIVE_BYTES = 18 * MIB;
const FLAGS = ["--allow-root-drive"];
const LARGE = randomBytes(2 * MIB);
const INLINE = randomBytes(200_000);
const SMALL = randomBytes(24_000);
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

const shortTest = test.skipIf(mountRefusal() !== null);
/** CI has these cases in the simulator: test/sim/faults/full-drives.slow.ts. */
const longTest = IS_LONG ? shortTest : () => undefined;

class Drives implements Disposable {
  readonly cwd = mkdtempSync(join(root, "store-"));
  private readonly mounted: MountedDrive[] = [];

  constructor(private readonly driveBytes = DRIVE_BYTES) {}

  mount(...names: readonly string[]): void {
    for (const name of names) this.mounted.push(new MountedDrive(join(this.cwd, name), this.driveBytes));
  }
  fill(): void {
    for (const drive of this.mounted) drive.fill();
  }
  makeRoom(): void {
    for (const drive of this.mounted) drive.makeRoom();
  }
  [Symbol.dispose](): void {
    for (const drive of this.mounted) drive[Symbol.dispose]();
  }
}

/** Puts objects until one is refused. Returns the paths of those that were stored. */
async function putUntilFull(client: S3Client, prefix: string, body: Uint8Array): Promise<string[]> {
  const paths: string[] = [];
  for (;;) {
    const path = `${prefix}-${paths.length}`;
    const { status } = await client.put(path, body);
    if (status === 507) return paths;
    expect(status).toBe(200);
    paths.push(path);
  }
}

interface Contents {
  readonly plain: readonly string[];
  /** The number of versions of one key, so that its xl.meta is too large for a log record. */
  readonly versions: readonly string[];
}

/** Creates the buckets, and returns the ids of the versions of `/versioned/key`. */
async function putVersions(client: S3Client): Promise<string[]> {
  for (const bucket of ["/plain", "/versioned", "/empty"])
    await waitFor("a quorum", async () => (await client.put(bucket, "")).status === 200);
  await client.call("PUT", "/versioned", { query: "versioning", body: VERSIONING });
  const versions: string[] = [];
  for (const bytes of [LARGE, ...new Array<Buffer>(12).fill(SMALL)])
    versions.push((await client.put("/versioned/key", bytes)).headers.get("x-amz-version-id") ?? "");
  return versions;
}

async function fillStore(client: S3Client, body: Uint8Array): Promise<Contents> {
  const versions = await putVersions(client);
  const plain = await putUntilFull(client, "/plain/many", body);
  expect(plain.length).toBeGreaterThan(2);
  return { plain, versions };
}

async function deleteAll(client: S3Client, { plain, versions }: Contents, body: Uint8Array): Promise<void> {
  expect((await client.get(plain.at(-1) as string)).bytes.equals(body)).toBe(true);
  const marker = await client.delete("/versioned/key");
  expect([marker.status, (await client.get("/versioned/key")).status]).toEqual([204, 404]);
  expect((await client.delete("/empty")).status).toBe(204);
  for (const id of [...versions.toReversed(), marker.headers.get("x-amz-version-id")])
    expect((await client.delete("/versioned/key", `versionId=${id}`)).text).toBe("");
  expect((await client.get("/versioned", "versions")).text).not.toContain("<Key>");
  for (const path of plain) expect((await client.delete(path)).text).toBe("");
  expect((await client.get("/plain", "list-type=2")).text).not.toContain("<Key>");
}

shortTest("one node that is full of inline objects, after a kill and after a stop (needs mounts)", async () => {
  using drives = new Drives();
  drives.mount("d1", "d2", "d3", "d4");
  const options = { cwd: drives.cwd, flags: FLAGS };
  await using first = await ServerProcess.start(options);
  const contents = await fillStore(first.client, INLINE);
  await first.kill();
  drives.fill();
  await using second = await ServerProcess.start(options);
  expect((await second.client.put("/plain/more", LARGE)).status).toBe(507);
  await second.stop();
  drives.fill();
  await using third = await ServerProcess.start(options);
  await deleteAll(third.client, contents, INLINE);
  expect((await third.client.put("/plain/again", LARGE)).text).toBe("");
});

longTest("writes that are stuck in the log leave the space that deletes need (needs mounts)", async () => {
  using drives = new Drives();
  drives.mount("d1", "d2", "d3", "d4");
  const options = { cwd: drives.cwd, flags: FLAGS };
  await using first = await ServerProcess.start(options);
  const versions = await putVersions(first.client);
  await first.stop();
  await using second = await ServerProcess.start(options);
  // As if another program had taken the space of the ballast at the instant when it was released.
  for (const name of ["d1", "d2", "d3", "d4"]) rmSync(join(drives.cwd, name, ".minio.sys/sherd/reserve/ballast-0"));
  drives.fill();

  // Larger objects need a file beside their log record, so a full drive refuses them at once.
  const plain = await putUntilFull(second.client, "/plain/many", SMALL);
  expect(plain.length).toBeGreaterThan(0);
  await deleteAll(second.client, { plain, versions }, SMALL);
});

longTest(
  "inline versions are deleted one by one from drives that many clients have filled (needs mounts)",
  async () => {
    using drives = new Drives();
    drives.mount("d1", "d2", "d3", "d4");
    await using server = await ServerProcess.start({ cwd: drives.cwd, flags: FLAGS });
    const { client } = server;
    await client.put("/versioned", "");
    await client.call("PUT", "/versioned", { query: "versioning", body: VERSIONING });
    const stored: (readonly [path: string, id: string])[] = [];
    const write = async (writer: number): Promise<void> => {
      for (let n = 0; ; n++) {
        const path = `/versioned/${writer}-${Math.floor(n / 12)}`;
        const { status, headers } = await client.put(path, SMALL);
        if (status !== 200) return;
        stored.push([path, headers.get("x-amz-version-id") ?? ""]);
      }
    };
    await Promise.all(Array.from({ length: 8 }, (_, writer) => write(writer)));
    // One version of each key in turn, so that no key goes as a whole.
    for (const [path, id] of new Map(stored)) expect((await client.delete(path, `versionId=${id}`)).text).toBe("");
    for (const [path, id] of stored.slice(0, 40)) expect((await client.delete(path, `versionId=${id}`)).text).toBe("");
    for (const path of new Map(stored).keys())
      expect((await client.call("DELETE", path, { headers: { "x-minio-force-delete": "true" } })).text).toBe("");
    expect((await client.put("/versioned/again", SMALL)).text).toBe("");
  },
);

longTest("deletes succeed while 64 writers take every byte that they free (needs mounts)", async () => {
  using drives = new Drives();
  drives.mount("d1", "d2", "d3", "d4");
  await using server = await ServerProcess.start({ cwd: drives.cwd, flags: FLAGS });
  const { client } = server;
  const { plain, versions } = await fillStore(client, INLINE);

  let isOver = false;
  const press = async (writer: number): Promise<void> => {
    const body = [SMALL, INLINE, LARGE][writer % 3] as Buffer;
    while (!isOver) await putUntilFull(client, `/versioned/writer-${writer}`, body);
  };
  const remove = async (): Promise<void> => {
    for (const id of versions) expect((await client.delete("/versioned/key", `versionId=${id}`)).text).toBe("");
    for (const path of plain) expect((await client.delete(path)).text).toBe("");
    isOver = true;
  };
  await Promise.all([...Array.from({ length: 64 }, (_, writer) => press(writer)), remove()]);
});

longTest("concurrent deletes of inline versions leave the space that applying them needs (needs mounts)", async () => {
  using drives = new Drives();
  drives.mount("d1", "d2", "d3", "d4");
  await using server = await ServerProcess.start({ cwd: drives.cwd, flags: FLAGS });
  const { client } = server;
  await client.put("/versioned", "");
  await client.call("PUT", "/versioned", { query: "versioning", body: VERSIONING });
  const paths = Array.from({ length: 20 }, (_, n) => `/versioned/${n}`);
  const ids = new Map(paths.map((path): [string, string[]] => [path, []]));
  for (const path of paths)
    for (let n = 0; n < 14; n++)
      ids.get(path)?.push((await client.put(path, SMALL)).headers.get("x-amz-version-id") ?? "");
  await putUntilFull(client, "/versioned/many", INLINE);
  drives.fill();
  // Together, the images of these deletes are larger than all reserves.
  for (let round = 0; round < 2; round++) {
    const answers = await Promise.all(paths.map((path) => client.delete(path, `versionId=${ids.get(path)?.pop()}`)));
    expect(answers.map(({ text }) => text).join("")).toBe("");
  }
});

longTest("four nodes that are full (needs mounts)", async () => {
  using drives = new Drives();
  await using nodes = await NodeProcesses.create(drives.cwd);
  for (const number of nodes.numbers) rmdirSync(join(drives.cwd, `d${number}`));
  drives.mount("d1", "d2", "d3", "d4");
  await nodes.start(...nodes.numbers);
  const contents = await fillStore(nodes.client(1), LARGE);
  await Promise.all(nodes.numbers.map((number) => nodes.node(number).stop()));
  drives.fill();
  await nodes.start(...nodes.numbers);
  for (const number of nodes.numbers)
    await waitFor("readiness", async () => (await nodes.client(number).get("/minio/health/ready")).status === 200);
  await deleteAll(nodes.client(2), contents, LARGE);
  expect((await nodes.client(2).put("/plain/again", LARGE)).text).toBe("");
});

shortTest(
  "full drives that sherd has never used are read, and written when there is space (needs mounts)",
  async () => {
    using drives = new Drives();
    drives.mount("d1", "d2", "d3", "d4");
    const options = { cwd: drives.cwd, flags: FLAGS };
    await using first = await ServerProcess.start(options);
    await first.client.put("/plain", "");
    await first.client.put("/plain/key", LARGE);
    await first.stop();
    for (const name of ["d1", "d2", "d3", "d4"])
      rmSync(join(drives.cwd, name, ".minio.sys/sherd"), { recursive: true });
    for (const name of ["d1", "d2", "d3", "d4"]) rmSync(join(drives.cwd, name, ".minio.sys/tmp"), { recursive: true });
    drives.fill();
    await using second = await ServerProcess.start(options);
    expect((await second.client.get("/plain/key")).bytes.equals(LARGE)).toBe(true);
    drives.makeRoom();
    await waitFor("the logs to open", async () => (await second.client.put("/plain/more", LARGE)).status === 200);
  },
);

shortTest("a key of a full pool is overwritten into another pool, and frees its old copy (needs mounts)", async () => {
  using drives = new Drives();
  drives.mount("a1", "a2", "a3", "a4");
  await using alone = await ServerProcess.start({ cwd: drives.cwd, flags: FLAGS, endpoints: ["./a{1...4}"] });
  await alone.client.put("/plain", "");
  const paths = await putUntilFull(alone.client, "/plain/many", LARGE);
  await alone.stop();
  drives.fill();
  for (const number of [1, 2, 3, 4]) mkdirSync(join(drives.cwd, `b${number}`));
  await using both = await ServerProcess.start({
    cwd: drives.cwd,
    flags: FLAGS,
    endpoints: ["./a{1...4}", "./b{1...4}"],
  });
  for (const path of paths) expect((await both.client.put(path, INLINE)).text).toBe("");
  for (const path of paths) expect((await both.client.get(path)).bytes.equals(INLINE)).toBe(true);
  await both.stop();
  expect(new Bun.Glob("a*/plain/**/part.1").scanSync(drives.cwd).next().done).toBe(true);
});

// ---- drains into a pool on the same drives. CI has these cases in test/sim/shared-drives.slow.ts.

/** The admin API requires the hash of the body, here an empty one. */
const SIGNED = { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") };

class GrowingStore implements Disposable {
  private readonly drives = new Drives(200 * MIB);
  private readonly objects = new Map<string, Buffer>();

  constructor(private readonly env: Record<string, string> = {}) {
    this.drives.mount(...Array.from({ length: 8 }, (_, i) => `d${i + 1}`));
  }

  /** The pool of n drives lies in their folder n. */
  private start(...pools: readonly number[]): Promise<ServerProcess> {
    const { cwd } = this.drives;
    for (const count of pools) for (let i = 1; i <= count; i++) mkdirSync(`${cwd}/d${i}/${count}`, { recursive: true });

    const endpoints = pools.map((count) => (count === 1 ? "d1/1" : `d{1...${count}}/${count}`));
    return ServerProcess.start({ cwd, endpoints, flags: FLAGS, env: this.env });
  }

  private async put({ client }: ServerProcess, body: Buffer): Promise<void> {
    const path = `/bucket/${this.objects.size}`;
    expect((await client.put(path, body)).text).toBe("");
    this.objects.set(path, body);
  }

  /** A third of the bytes are inline. */
  async fill(pool: number, share: number): Promise<void> {
    await using server = await this.start(pool);
    await server.client.put("/bucket", "");

    const usedShare = (): number => {
      const { bavail, blocks } = statfsSync(join(this.drives.cwd, "d1"));
      return 1 - bavail / blocks;
    };
    while (usedShare() < share) await this.put(server, this.objects.size % 6 === 0 ? LARGE : INLINE);
    await server.stop();
  }

  /** Returns the refusal, or "" when all has moved. A client writes meanwhile. */
  async move(from: number, to: number): Promise<string> {
    await using server = await this.start(from, to);
    const order = { query: "by-id=true&pool=0", headers: SIGNED };
    const { text } = await server.client.call("POST", "/minio/admin/v3/pools/decommission", order);
    if (text !== "") return text;

    await waitFor("the drain", async () => {
      await this.put(server, SMALL);
      return server.log().some(({ event }) => event === "a pool is drained");
    });
    for (const [path, body] of this.objects) expect((await server.client.get(path)).bytes.equals(body)).toBe(true);
    expect(await server.stopForWarnings()).toEqual([]);

    for (let i = 1; i <= from; i++) rmSync(`${this.drives.cwd}/d${i}/${from}`, { recursive: true });
    return "";
  }

  [Symbol.dispose](): void {
    this.drives[Symbol.dispose]();
  }
}

longTest("a store that is 90 % full grows from one drive to four, five and eight (needs mounts)", async () => {
  using store = new GrowingStore();
  for (const [from, to] of [
    [1, 4],
    [4, 5],
    [5, 8],
  ] as const) {
    await store.fill(from, 0.9);
    expect(await store.move(from, to)).toBe("");
  }
});

longTest("six drives become five if the data fit (needs mounts)", async () => {
  using fitting = new GrowingStore({ SHERD_STORAGE_CLASS_STANDARD: "EC:2" });
  await fitting.fill(6, 0.6);
  expect(await fitting.move(6, 5)).toBe("");

  await fitting.fill(5, 0.85);
  expect(await fitting.move(5, 4)).toMatch(/The drain moves .* have room for /);
});

const MEDIUM = randomBytes(600_000);
const COPY = { "x-amz-copy-source": "/plain/source", "x-amz-metadata-directive": "REPLACE" };

/** Prepares one request of each kind that stages shard files. */
async function writesWithShards(client: S3Client): Promise<Record<string, () => Promise<Answer>>> {
  await client.put("/plain", "");
  await client.put("/plain/source", MEDIUM);

  const created = await client.call("POST", "/plain/parts", { query: "uploads" });
  const query = `uploadId=${texts(created.text, "UploadId")[0]}`;
  const putPart = () => client.call("PUT", "/plain/parts", { query: `partNumber=1&${query}`, body: MEDIUM });
  const body = completeDocument([{ number: 1, etag: (await putPart()).headers.get("etag") ?? "" }]);

  return {
    put: () => client.put("/plain/other", MEDIUM),
    copy: () => client.put("/plain/other", "", COPY),
    "metadata copy": () => client.put("/plain/source", "", COPY),
    part: putPart,
    completion: () => client.call("POST", "/plain/parts", { query, body }),
  };
}

// A commit that fails for lack of space marks the drive as failing, and only a successful commit clears the mark.
shortTest.each([1, 4])("any write can be the first after %d drives were full (needs mounts)", async (count) => {
  using drives = new Drives(32 * MIB);
  const endpoints = ["./d1", "./d2", "./d3", "./d4"].slice(0, count);
  drives.mount(...endpoints);
  await using server = await ServerProcess.start({ cwd: drives.cwd, endpoints, flags: FLAGS });
  const { client } = server;

  const hasFullDrives = async (wanted: number): Promise<boolean> => {
    const { text } = await client.adminGet("sherd/summary");
    return (text.match(/"state":"full"/g) ?? []).length === wanted;
  };

  const errors: string[] = [];
  for (const [name, write] of Object.entries(await writesWithShards(client))) {
    drives.fill();
    await waitFor("full drives", () => hasFullDrives(count));
    await putUntilFull(client, "/plain/small", SMALL);

    drives.makeRoom();
    await waitFor("free space", () => hasFullDrives(0));

    const { status, text } = await write();
    if (status !== 200 || text.includes("<Error>")) errors.push(`${name}: ${text}`);
  }
  expect(errors).toEqual([]);
});
