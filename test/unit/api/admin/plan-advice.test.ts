/**
 * What `sherd plan` says about drives that MinIO wrote: that they can be taken over, or why not. It does not change the
 * drives, which are real ones.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { planAdvice } from "#app/node/takeover/plan-advice.ts";
import { planSettings } from "#app/node/takeover/plan-settings.ts";
import { returnAdvice } from "#app/node/takeover/pool-advice.ts";
import { loadCodec } from "#base/codec/native.ts";
import { driveFiles, inspectDrive } from "#base/sys/drive-facts.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { realRng } from "#base/sys/rng.ts";
import { fixturePath } from "../../../support/fixtures.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-plan-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const codec = loadCodec();

async function plan(
  drives: readonly string[],
  env: Readonly<Record<string, string>> = {},
  unmounted: string | null = null,
  argument = "./d",
  inspect = inspectDrive,
) {
  const command = parseCommandLine(["plan", "./d"], env);
  if (command.name !== "plan") throw new Error(JSON.stringify(command));
  const inspections = { files: driveFiles, inspect, whyNotFormatted: () => Promise.resolve(unmounted) };
  const deps = {
    codec,
    rng: realRng(),
    trust: new TrustStore({ elapsedMs: () => 0 }, {}, []),
    ...inspections,
    options: command.options,
  };
  const settings = await planSettings(drives, deps);
  return await planAdvice([{ argument, drives, setSize: drives.length }], { ...deps, settings });
}

/** Drives of a fixture, without the ones that are not wanted. */
function drivesOf(set: string): string[] {
  const folder = join(root, set);
  mkdirSync(folder, { recursive: true });
  expect(Bun.spawnSync(["tar", "xzf", fixturePath(`takeover/${set}.tar.gz`), "-C", folder]).exitCode).toBe(0);
  return readdirSync(folder)
    .sort()
    .map((name) => join(folder, name));
}

describe("drives of MinIO", () => {
  test("that need a KMS are taken over only with the right key", async () => {
    const drives = drivesOf("s2");
    const state = readdirSync(root, { recursive: true }).map(String).sort();
    const key = "s2-key:RU0/rMXQ0l5gC/sybQyUw9RGenIdAD1FmkeW4mbFC+w=";
    expect(await plan(drives, { MINIO_KMS_SECRET_KEY: key })).toMatchObject({ isPossible: true });
    const without = await plan(drives);
    expect(without.isPossible).toBe(false);
    expect(without.text).toContain("is encrypted by a KMS");
    expect((await plan(drives, { MINIO_KMS_SECRET_KEY: key.replace("+w=", "+A=") })).isPossible).toBe(false);
    expect(readdirSync(root, { recursive: true }).map(String).sort()).toEqual(state);
  });

  test("are not taken over without the key that users are sealed with, also if the settings are not sealed", async () => {
    const drives = drivesOf("s2");
    for (const drive of drives) rmSync(join(drive, ".minio.sys/config/config.json"), { recursive: true });
    const { text, isPossible } = await plan(drives);
    expect(isPossible).toBe(false);
    expect(text).toMatch(/users and access keys cannot be read \(such as \S+\): .* is encrypted by a KMS/);
  });

  test("that need MinIO's root name it [slow]", async () => {
    const drives = drivesOf("set4");
    const env = { MINIO_ROOT_USER: "root-s4", MINIO_ROOT_PASSWORD: "root-secret-s4" };
    const own = await plan(drives, env);
    expect(own.text).toContain("4 users, 2 groups, 2 policies, 4 access keys\n");
    expect(own.text).not.toContain("set MINIO_ROOT_USER");
    expect((await plan(drives)).text).toContain("1 access key of root-s4, which is not a user here");
  });

  test("are taken over with all their pools only", async () => {
    const drives = drivesOf("pools").filter((drive) => /d[1-4]$/.test(drive));
    expect((await plan(drives, {}, null, "d{1...4}")).text).toContain("also has objects in d{5...12}");
  });

  test("whose objects are in a form that is not known are not taken over", async () => {
    const [drive = ""] = drivesOf("single");
    const [meta = ""] = readdirSync(join(drive, "plain"), { recursive: true })
      .map((name) => join(drive, "plain", String(name)))
      .filter((name) => name.endsWith("xl.meta"));
    writeFileSync(meta, "XL3 something newer");
    const { text, isPossible } = await plan([drive]);
    expect([isPossible, text]).toEqual([false, expect.stringContaining("in a form that this release cannot read")]);
  });

  test("can be taken over with their replication, also with drives missing", async () => {
    const [first, second, ...gone] = drivesOf("repl");
    for (const drive of gone) rmSync(drive, { recursive: true });
    const { text, isPossible } = await plan([first as string, second as string, ...gone]);
    expect(text).not.toContain("bucket replicated:");
    expect(text).toEndWith("can be taken over\n");
    expect(isPossible).toBe(true);
  });

  test("are refused if one is empty and too few of the others are intact to rebuild it", async () => {
    const drives = drivesOf("s2");
    const [first = "", second = "", empty = ""] = drives;
    for (const drive of [first, second]) {
      mkdirSync(join(drive, ".minio.sys/sherd"));
      writeFileSync(join(drive, ".minio.sys/sherd/rebuild"), "");
    }
    rmSync(join(empty, ".minio.sys"), { recursive: true });

    const refused = await plan(drives);
    expect(refused.text).toContain(`${empty} has no format, and too few drives of its set are intact to rebuild it`);
    expect(refused.text).not.toContain("is rebuilt from the others");
    expect(refused.isPossible).toBe(false);

    const accepted = await plan(drives, { SHERD_ACCEPT_LOSS: "on" });
    expect(accepted.text).toContain(`${empty} has no format: it is formatted, and the objects of its set may be lost`);
  });
});

test("a drive in file system mode, a file and new drives are distinguished", async () => {
  const folder = join(root, "fs");
  mkdirSync(join(folder, ".minio.sys"), { recursive: true });
  const format = { version: "1", format: "fs", id: "6e8f0ac0-9d1b-4c3c-8b8a-9b6b8cfb2f11", fs: { version: "2" } };
  writeFileSync(join(folder, ".minio.sys/format.json"), JSON.stringify(format));
  const old = await plan([folder]);
  expect([old.isPossible, inspectDrive(folder).state]).toEqual([false, "in file system mode"]);
  expect(old.text).toContain("mc mirror");
  expect((await plan([join(folder, ".minio.sys/format.json")])).text).toContain("not a directory");
  expect(await plan([join(root, "new")])).toEqual({
    text: expect.stringMatching(/^new drives: they will be formatted at startup\n$/m),
    isPossible: true,
  });
  const text = "startup would reject these drives:\n  they are not mounted\n";
  expect(await plan([join(root, "new")], {}, "they are not mounted")).toEqual({ text, isPossible: false });
});

test("drives that are not mounted would be created on the root file system", async () => {
  const { text } = await plan(["/sherd-unmounted/disk1", "/sherd-unmounted/disk2"]);
  expect(text).toContain("/sherd-unmounted/disk{1..2} would be created on the root file system");
});

test("only another user is a reason to change the server's user, and another group is not", async () => {
  const uid = process.getuid?.() ?? 0;
  const planFor = (owner: string) =>
    plan([join(root, "new")], {}, null, "./d", (path) => ({ ...inspectDrive(path), owner }));

  expect((await planFor(`${uid}:54321`)).text).not.toContain("run the server as");
  expect((await planFor(`${uid + 1}:54321`)).text).toContain("run the server as");
});

test("an object below another object is named, because MinIO does not list it", async () => {
  const [drive = ""] = drivesOf("single");
  const [meta = ""] = new Bun.Glob("plain/**/xl.meta").scanSync({ cwd: drive, absolute: true });
  for (const key of ["x", "x/y"]) cpSync(meta, join(drive, "a-bucket", key, "xl.meta"));

  expect((await plan([drive])).text).toContain("below another object (such as a-bucket/x/y)");
});

test("a pool without an ellipsis allows a return to MinIO only if it is the only one", () => {
  const adviceFor = (state: string): string =>
    returnAdvice([
      { argument: "/data", state },
      { argument: "/d{1...4}", state: "open" },
    ]);

  expect(adviceFor("open")).toContain("which /data is not");
  expect(adviceFor("drained")).toContain("allow a return");
});
