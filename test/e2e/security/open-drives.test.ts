/** Drives that other local users can read, as MinIO leaves them. */

import { afterAll, expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { planAdvice } from "#app/node/takeover/plan-advice.ts";
import { planSettings } from "#app/node/takeover/plan-settings.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { type DriveDisk, Op } from "#base/sys/disk.ts";
import { driveFiles, inspectDrive } from "#base/sys/drive-facts.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { shortPaths } from "#base/sys/open-folders.ts";
import { realRng } from "#base/sys/rng.ts";
import { closeSystemFolder, hasOpenBuckets } from "#store/storage/slot/drive-modes.ts";
import { ServerProcess } from "../../support/server-process.ts";

const codec = loadCodec();
const pool = new NativePool(codec, { threads: 1, threadsMax: 2 });
const root = mkdtempSync(join(tmpdir(), "sherd-open-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const permissions = (path: string): number => statSync(path).mode & 0o7777;

/** A drive with one bucket, whose folders have these modes. */
function drive(name: string, top: number, system: number, bucket: number): string {
  const path = join(root, name);
  for (const [folder, mode] of [
    [path, top],
    [join(path, ".minio.sys"), system],
    [join(path, "bucket"), bucket],
  ] as const) {
    mkdirSync(folder);
    chmodSync(folder, mode);
  }
  return path;
}

test("startup restricts the directories that hold keys, warns once about readable buckets, and leaves the operator's files alone [slow]", async () => {
  const cwd = join(root, "server");
  mkdirSync(cwd);
  {
    await using first = await ServerProcess.start({ cwd });
    expect((await first.client.put("/bucket", "")).status).toBe(200);
    expect(await first.stop()).toBe(0);
  }
  const paths = readdirSync(cwd, { recursive: true, encoding: "utf8" }).map((path) => join(cwd, path));
  for (const path of paths) chmodSync(path, statSync(path).isDirectory() ? 0o755 : 0o644);
  await using second = await ServerProcess.start({ cwd });
  const drives = ["d1", "d2", "d3", "d4"].map((name) => join(cwd, name));
  expect(drives.map((path) => permissions(join(path, ".minio.sys")))).toEqual([0o700, 0o700, 0o700, 0o700]);
  expect(drives.map(permissions)).toEqual([0o755, 0o755, 0o755, 0o755]);
  // Workers repeat the warning for their own drives.
  const ofNode = second.log().filter((line) => line["process"] === undefined);
  const logged = ofNode.filter(({ message }) => String(message).includes("other users"));
  expect(logged.map(({ message }) => message)).toEqual([
    `other users of this machine can access the buckets on ${shortPaths(drives)}: chmod o-rwx ${shortPaths(drives)}`,
  ]);
});

test("buckets are open where others can pass through the drive's folder and read them, or replace them", async () => {
  const open = async (name: string, top: number, bucket: number): Promise<boolean[]> => {
    const path = drive(name, top, 0o700, bucket);
    return [await hasOpenBuckets(pool.lane(), path), inspectDrive(path).hasOpenBuckets];
  };
  expect(await open("as-minio", 0o755, 0o755)).toEqual([true, true]);
  expect(await open("as-sherd", 0o755, 0o700)).toEqual([false, false]);
  expect(await open("closed-above", 0o700, 0o755)).toEqual([false, false]);
  expect(await open("for-a-group", 0o750, 0o755)).toEqual([false, false]);
  expect(await open("written-by-all", 0o777, 0o700)).toEqual([true, true]);
  expect(await open("as-tmp", 0o1777, 0o700)).toEqual([false, false]);
});

test("a system directory that stays readable despite chmod is reported with the command that fixes it", async () => {
  const path = drive("without-modes", 0o755, 0o755, 0o700);
  const lane = pool.lane();
  const withoutModes: DriveDisk = {
    get ended() {
      return lane.ended;
    },
    run: (steps, light) => lane.run(steps[0]?.op === Op.chmod ? [] : steps, light),
  };
  expect(await closeSystemFolder(withoutModes, path)).toContain(`chmod 700 ${path}/.minio.sys`);
  expect(await closeSystemFolder(lane, path)).toBeNull();
  expect(permissions(join(path, ".minio.sys"))).toBe(0o700);
  expect(await closeSystemFolder(lane, join(root, "none"))).toBeNull();
});

test("`sherd plan` reports both and changes nothing", async () => {
  const path = drive("planned", 0o755, 0o755, 0o755);
  const command = parseCommandLine(["plan", path], {});
  if (command.name !== "plan") throw new Error(JSON.stringify(command));
  const inspections = { files: driveFiles, inspect: inspectDrive, whyNotFormatted: () => Promise.resolve(null) };
  const deps = {
    codec,
    rng: realRng(),
    trust: new TrustStore({ elapsedMs: () => 0 }, {}, []),
    ...inspections,
    options: command.options,
  };
  const settings = await planSettings([path], deps);
  const { text } = await planAdvice([{ argument: "./d", drives: [path], setSize: 1 }], { ...deps, settings });
  expect(text).toContain(`can read keys and passwords in .minio.sys on ${path}: startup will restrict access`);
  expect(text).toContain(`chmod o-rwx ${path}`);
  expect([path, join(path, ".minio.sys"), join(path, "bucket")].map(permissions)).toEqual([0o755, 0o755, 0o755]);
});
