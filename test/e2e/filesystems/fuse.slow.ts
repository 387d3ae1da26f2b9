/**
 * A real server on the folders of a NAS: bindfs and mergerfs over XFS, and a bucket that is a link to another disk. A
 * power cut is a shutdown of XFS without a flush of its journal. The suite `power-cuts` tries many more moments.
 */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mountRefusal, must } from "../../support/mounted-drive.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-fuse-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const PROGRAMS = ["bindfs", "mergerfs", "mkfs.xfs", "xfs_io"];
const canRun = mountRefusal() === null && existsSync("/dev/fuse") && PROGRAMS.every((name) => Bun.which(name));
const NEEDS = "(needs mounts, bindfs, mergerfs, xfsprogs)";
/** Inline, with an unaligned end, and with several blocks. */
const SIZES = [1_000, 140_000, 1_048_576 - 32, 5_000_001];

/** Two XFS disks, `disk1` and `disk2`, and a FUSE program that mounts `share` over them. */
class Nas implements Disposable {
  readonly cwd = mkdtempSync(join(root, "nas-"));
  private readonly disks = [`${this.cwd}/disk1`, `${this.cwd}/disk2`];
  private readonly share = `${this.cwd}/share`;

  constructor(private readonly command: (disks: readonly string[]) => readonly string[]) {
    mkdirSync(this.share);
    for (const disk of this.disks) {
      mkdirSync(disk);
      must("truncate", "-s", "2G", `${disk}.img`);
      must("mkfs.xfs", "-q", `${disk}.img`);
    }
    this.mount();
  }

  /** Loses everything that is not on the disks, and mounts them again. */
  cutPower(): void {
    for (const disk of this.disks) must("xfs_io", "-x", "-c", "shutdown", disk);
    this[Symbol.dispose]();
    this.mount();
  }

  private mount(): void {
    for (const disk of this.disks) must("mount", "-o", "loop,nouuid", `${disk}.img`, disk);
    const [program = "", ...words] = this.command(this.disks);
    must(program, ...words, this.share);
  }

  [Symbol.dispose](): void {
    for (const folder of [this.share, ...this.disks]) must("umount", "-l", folder);
  }
}

const SHARES: Record<string, (disks: readonly string[]) => readonly string[]> = {
  bindfs: ([first = ""]) => ["bindfs", first],
  mergerfs: ([first = ""]) => ["mergerfs", "-o", "minfreespace=1M", first],
  "mergerfs over two disks": (disks) => ["mergerfs", "-o", "minfreespace=1M,category.create=rand", disks.join(":")],
};

async function putAll(client: S3Client, objects: ReadonlyMap<string, Buffer>): Promise<void> {
  for (const [path, bytes] of objects) expect([path, (await client.put(path, bytes)).status]).toEqual([path, 200]);
}

async function expectAll(client: S3Client, objects: ReadonlyMap<string, Buffer>): Promise<void> {
  for (const [path, bytes] of objects) {
    const found = await client.get(path);
    expect([path, found.status, found.bytes.equals(bytes)]).toEqual([path, 200, true]);
  }
}

function objectsIn(folder: string, sizes: readonly number[]): Map<string, Buffer> {
  return new Map(sizes.map((size) => [`${folder}/${size}`, randomBytes(size)]));
}

test.skipIf(!canRun).each(Object.keys(SHARES))(
  `on %s, a power cut after a stop loses nothing ${NEEDS}`,
  async (name) => {
    using nas = new Nas(SHARES[name] as (typeof SHARES)[string]);
    const options = { cwd: nas.cwd, endpoints: ["share/data"] };
    {
      await using server = await ServerProcess.start(options);
      await server.client.put("/bucket", "");
      await putAll(server.client, objectsIn("/bucket/replaced", SIZES));
      await putAll(server.client, objectsIn("/bucket/deleted", SIZES));
      await server.stop();
    }
    must("sync");

    const objects = new Map([...objectsIn("/bucket/replaced", SIZES), ...objectsIn("/bucket/new", SIZES)]);
    {
      await using server = await ServerProcess.start(options);
      await putAll(server.client, objects);
      for (const size of SIZES) await server.client.delete(`/bucket/deleted/${size}`);
      await server.stop();
    }
    nas.cutPower();

    await using server = await ServerProcess.start(options);
    await expectAll(server.client, objects);
    for (const size of SIZES) expect((await server.client.get(`/bucket/deleted/${size}`)).status).toBe(404);
  },
);

test.skipIf(!canRun)(`a power cut loses nothing in a bucket that is a link to another disk ${NEEDS}`, async () => {
  using nas = new Nas(SHARES["bindfs"] as (typeof SHARES)[string]);
  const options = { cwd: nas.cwd, endpoints: ["disk1/data"] };
  {
    await using server = await ServerProcess.start(options);
    await server.client.put("/bucket", "");
    await server.stop();
  }
  renameSync(`${nas.cwd}/disk1/data/bucket`, `${nas.cwd}/disk1/unused`);
  symlinkSync(`${nas.cwd}/disk2`, `${nas.cwd}/disk1/data/bucket`);
  must("sync");

  const objects = objectsIn("/bucket/new", [10, 1_000, 100_000]);
  {
    await using server = await ServerProcess.start(options);
    await putAll(server.client, objects);
    await server.stop();
  }
  nas.cutPower();

  await using server = await ServerProcess.start({ ...options, flags: ["--apply-after", "1s"] });
  await expectAll(server.client, objects);

  // An overwrite needs a rename from tmp, which cannot reach the other disk.
  await putAll(server.client, objectsIn("/bucket/new", [10]));
  const isExplained = async (): Promise<boolean> =>
    (await server.client.adminGet("sherd/summary")).text.includes("Move the folder to the drive's own file system");
  await waitFor("the status to explain the stuck key", isExplained);
});

test.skipIf(!canRun)(`four nodes on mergerfs store every shard of large uploads ${NEEDS}`, async () => {
  using nas = new Nas(SHARES["mergerfs"] as (typeof SHARES)[string]);
  await using nodes = await NodeProcesses.create(`${nas.cwd}/share`);
  await nodes.start(1, 2, 3, 4);
  await nodes.client(1).put("/bucket", "");

  const objects = objectsIn("/bucket/new", [...SIZES, 20_000_001]);
  await putAll(nodes.client(1), objects);
  await expectAll(nodes.client(2), objects);
});
