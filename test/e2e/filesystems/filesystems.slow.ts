/**
 * A real server in surroundings that it must not trust: exFAT, a folder of root, read-only mounts, disks that are not
 * mounted, a wrong clock, and drives that are full when another one is added. Needs root, exfat-fuse and libfaketime.
 */

import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { chmodSync, chownSync, cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { MountedDrive, mountRefusal } from "../../support/mounted-drive.ts";
import { PROGRAM } from "../../support/program.ts";
import { seededRng } from "../../support/seeded.ts";
import { callAt, texts } from "../../support/server.ts";
import { SECRET, ServerProcess, type StartOptions, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { admin, logged, run } from "../resize/stores.ts";

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const NOBODY = 65534;
const FOUR = ["d1", "d2", "d3", "d4"];
const LARGE = randomBytes(2 * MIB);
const [FAKETIME] = new Bun.Glob("/usr/lib/*/faketime/libfaketimeMT.so.1").scanSync();

const root = mkdtempSync(join(tmpdir(), "sherd-surroundings-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
chmodSync(root, 0o755);

const canMount = mountRefusal() === null;
const hasExfat = canMount && existsSync("/dev/fuse") && ["mkfs.exfat", "mount.exfat-fuse"].every((p) => Bun.which(p));

function newFolder(): string {
  return mkdtempSync(join(root, "store-"));
}

function must(...words: string[]): string {
  const { exitCode, stdout, stderr } = Bun.spawnSync(words);
  if (exitCode !== 0) throw new Error(`${words.join(" ")}: ${stderr}`);
  return stdout.toString().trim();
}

function mountDrives(cwd: string, names: readonly string[], sizeBytes = 64 * MIB): MountedDrive[] & Disposable {
  const drives = names.map((name) => new MountedDrive(join(cwd, name), sizeBytes));
  const unmount = (): void => {
    for (const drive of drives) drive[Symbol.dispose]();
  };
  return Object.assign(drives, { [Symbol.dispose]: unmount });
}

/** What a server says that does not start. */
async function refusalOf(options: StartOptions): Promise<string> {
  await using server = ServerProcess.spawn(options);
  expect(await server.until(({ event }) => event === "listening")).toBeNull();
  expect(await server.exited()).toBe(1);
  return server.lines.join("\n") + server.errorText.value;
}

async function summaryOf({ client }: ServerProcess): Promise<{ state: string; text: string }> {
  const { text } = await admin(client, "GET", "sherd/summary");
  return { state: JSON.parse(text).state, text };
}

async function fillAndEnd(options: StartOptions, end: "stop" | "kill"): Promise<void> {
  await using server = await ServerProcess.start(options);
  await server.client.put("/bucket", "");
  expect((await server.client.put("/bucket/small", "small")).status).toBe(200);
  expect((await server.client.put("/bucket/large", LARGE)).status).toBe(200);
  await server[end]();
}

async function expectFilled({ client }: ServerProcess): Promise<void> {
  expect((await client.get("/bucket/small")).text).toBe("small");
  expect((await client.get("/bucket/large")).bytes.equals(LARGE)).toBe(true);
  expect((await client.get("/bucket", "list-type=2")).text.match(/(?<=<Key>)[^<]*/g)).toEqual(["large", "small"]);
}

/** Mounts an empty exFAT file system at `stick`. */
function mountExfat(cwd: string): Disposable {
  using cleanUp = new DisposableStack();
  must("truncate", "-s", "256M", `${cwd}/image`);
  must("mkfs.exfat", `${cwd}/image`);
  const device = must("losetup", "--find", "--show", `${cwd}/image`);
  cleanUp.defer(() => must("losetup", "--detach", device));
  mkdirSync(`${cwd}/stick`);
  must("mount.exfat-fuse", device, `${cwd}/stick`);
  cleanUp.defer(() => must("umount", "-l", `${cwd}/stick`));
  return cleanUp.move();
}

test.skipIf(!hasExfat)("several drives on exFAT are refused, but can be read (needs mounts, exfat-fuse)", async () => {
  const cwd = newFolder();
  using _stick = mountExfat(cwd);
  for (const _ of ["first", "again"]) {
    expect(await refusalOf({ cwd, endpoints: ["stick/new{1...2}"] })).toMatch(
      /ignores the case of names.*named volume/,
    );
  }

  await fillAndEnd({ cwd, endpoints: ["d{1...2}"] }, "stop");
  must("cp", "-r", `${cwd}/d1`, `${cwd}/d2`, `${cwd}/stick`);
  expect(await refusalOf({ cwd, endpoints: ["stick/d{1...2}"] })).toContain("ignores the case of names");
  for (const drives of ["stick/d{1...2}", "stick/new{1...2}"]) {
    expect(await run(cwd, "plan", drives)).toEqual({ code: 1, text: expect.stringContaining("ignores the case") });
  }
  expect((await run(cwd, "plan", "stick/one")).code).toBe(0);

  await using server = await ServerProcess.start({ cwd, endpoints: ["stick/d{1...2}"], flags: ["--read-only"] });
  await expectFilled(server);
});

test.skipIf(!hasExfat)("exFAT needs one process, and copies without links (needs mounts, exfat-fuse)", async () => {
  const options = { cwd: newFolder(), endpoints: ["stick/data"] };
  using _stick = mountExfat(options.cwd);
  await using several = ServerProcess.spawn({ ...options, flags: ["--processes", "2"] });
  expect(await several.until(({ event }) => event === "listening")).toBeNull();
  expect(await several.exited()).not.toBe(0);
  expect(several.errorText.value).toContain("--processes 1");

  await fillAndEnd(options, "stop");
  await using server = await ServerProcess.start(options);
  const headers = { "x-amz-copy-source": "/bucket/large", "x-amz-metadata-directive": "REPLACE" };
  expect((await server.client.call("PUT", "/bucket/large", { headers })).text).toContain("<CopyObjectResult");
  await expectFilled(server);
});

/**
 * Whether exFAT would keep the two keys, or two of their prefixes, in one folder although they are spelled differently.
 */
function collide(one: string, other: string): boolean {
  const [names, others] = [one.split("/"), other.split("/")];
  const at = names.findIndex((name, i) => name !== others[i]);
  return at >= 0 && names[at]?.toUpperCase() === others[at]?.toUpperCase();
}

test.skipIf(!hasExfat)("random requests on exFAT never reach another spelling (needs mounts, exfat-fuse)", async () => {
  const cwd = newFolder();
  using _stick = mountExfat(cwd);
  const keys = ["a", "A", "a/b", "a/B", "A/b", "dir/x", "Dir/y", "\u00e9", "\u00c9", "e\u0301"];
  const rng = seededRng(1);
  const stored = new Map<string, string>();

  for (const end of ["kill", "stop"] as const) {
    await using server = await ServerProcess.start({ cwd, endpoints: ["stick/data"] });
    const { client } = server;
    await client.put("/bucket", "");

    for (let i = 0; i < 60; i++) {
      for (const key of i % 5 === 0 ? keys : []) {
        const { status, text } = await client.get(`/bucket/${encodeURI(key)}`);
        expect([key, status === 404 ? undefined : text.trim()]).toEqual([key, stored.get(key)]);
      }

      const key = keys[Math.floor(rng.next() * keys.length)] as string;
      const path = `/bucket/${encodeURI(key)}`;
      if (rng.next() < 0.5) {
        expect((await client.delete(path)).status).toBe(204);
        stored.delete(key);
        continue;
      }

      const content = rng.uuid();
      const isTaken = [...stored.keys()].some((other) => collide(key, other));
      const { status } = await client.put(path, content.padEnd(rng.next() < 0.3 ? 200_000 : 0));
      expect([key, status]).toEqual([key, isTaken ? 400 : 200]);
      if (!isTaken) stored.set(key, content);
    }

    expect(texts((await client.get("/bucket")).text, "Key")).toEqual([...stored.keys()].sort());
    await server[end]();
  }
});

test.skipIf(!hasExfat)("exFAT: races, uploads, buckets and impossible names (needs mounts, exfat-fuse)", async () => {
  const cwd = newFolder();
  using _stick = mountExfat(cwd);
  await fillAndEnd({ cwd, endpoints: ["stick/data"] }, "stop");
  await using server = await ServerProcess.start({ cwd, endpoints: ["stick/data"] });
  const { client } = server;

  for (const key of ["12%3A30", "small/XL.META", "LARGE"]) {
    expect([key, (await client.put(`/bucket/${key}`, "x")).status]).toEqual([key, 400]);
    expect((await client.call("POST", `/bucket/${key}`, { query: "uploads" })).status).toBe(400);
    expect((await client.get(`/bucket/${key}`)).status).toBe(404);
    expect((await client.delete(`/bucket/${key}`)).status).toBe(204);
  }
  expect((await client.delete("/BUCKET/small")).status).toBeWithin(400, 405);
  await expectFilled(server);

  const race = await Promise.all(["ab", "aB", "Ab", "AB"].map((key) => client.put(`/bucket/${key}`, key)));
  expect(race.map(({ status }) => status).sort()).toEqual([200, 400, 400, 400]);

  const [late, alone] = [await uploadOnePart(server, "/bucket/late"), await uploadOnePart(server, "/bucket/alone")];
  expect((await client.put("/bucket/LATE", "first")).status).toBe(200);
  expect((await client.call("POST", "/bucket/late", late)).text).toContain("another spelling");
  await client.call("POST", "/bucket/alone", alone);
  expect((await client.get("/bucket/alone")).text).toBe("part");

  const policy = {
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::*" }],
  };
  const at = { host: "127.0.0.1", port: Number(new URL(server.url).port) };
  const asRoot = new AdminClient({ call: (method, path, more = {}) => callAt(at, method, path, more) }, USER, SECRET);
  const addPolicy = (name: string) =>
    asRoot.call("PUT", "add-canned-policy", { query: `name=${name}`, body: JSON.stringify(policy) });
  expect((await addPolicy("team")).text).toBe("");
  expect(await addPolicy("Team")).toMatchObject({ status: 400, text: expect.stringContaining("another spelling") });
});

/** Returns the query and the body that complete the upload. */
async function uploadOnePart({ client }: ServerProcess, path: string): Promise<{ query: string; body: string }> {
  const query = `uploadId=${texts((await client.call("POST", path, { query: "uploads" })).text, "UploadId")[0]}`;
  await client.call("PUT", path, { query: `partNumber=1&${query}`, body: "part" });

  const part = `<Part><PartNumber>1</PartNumber><ETag>${Bun.MD5.hash("part", "hex")}</ETag></Part>`;
  return { query, body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>` };
}

test.skipIf(!canMount).each(["stop", "kill"] as const)(
  "a store that was baked into an image after a %s can be read and changed (needs mounts)",
  async (end) => {
    const cwd = newFolder();
    using _layers = mountDrives(cwd, ["layers"], 256 * MIB);
    for (const name of ["layers/lower", "layers/upper", "layers/work", "merged"]) mkdirSync(`${cwd}/${name}`);

    const image = { cwd, endpoints: ["layers/lower/data"], env: { HOME: cwd } };
    await fillAndEnd(image, end);
    await using builder = await ServerProcess.start(image);
    const completed = await uploadOnePart(builder, "/bucket/completed");
    const { query } = await uploadOnePart(builder, "/bucket/aborted");
    await builder[end]();

    using mounts = new DisposableStack();
    const layers = ["lower", "upper", "work"].map((name) => `${name}dir=${cwd}/layers/${name}`);
    must("mount", "-t", "overlay", "overlay", "-o", `${layers.join()},redirect_dir=off`, `${cwd}/merged`);
    mounts.defer(() => must("umount", "-l", `${cwd}/merged`));

    await using server = await ServerProcess.start({ ...image, endpoints: ["merged/data"] });
    const { client } = server;
    await expectFilled(server);
    await client.call("POST", "/bucket/completed", completed);
    expect((await client.get("/bucket/completed")).text).toBe("part");
    expect((await client.call("DELETE", "/bucket/aborted", { query })).status).toBe(204);

    for (const path of ["/small", "/large", "/completed", ""]) {
      expect((await client.delete(`/bucket${path}`)).status).toBe(204);
    }
    expect(await server.stopForWarnings()).toEqual([]);
  },
);

test.skipIf(!canMount)("a folder of root keeps its key in the log, and stops no other (needs mounts)", async () => {
  const cwd = newFolder();
  chownSync(cwd, NOBODY, NOBODY);
  // The user may read everything, because the sources may be in the home of root.
  const rights = ["--clear-groups", "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"];
  const through = ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, ...rights];
  const options = { cwd, endpoints: ["data"], through, env: { HOME: cwd } };
  await fillAndEnd(options, "stop");
  mkdirSync(`${cwd}/data/bucket/restored`);

  await using first = await ServerProcess.start(options);
  expect((await first.client.put("/bucket/restored/key", "stuck")).status).toBe(200);
  await admin(first.client, "POST", "sherd/flush");
  for (let i = 0; i < 300; i++)
    expect((await first.client.put(`/bucket/${i}`, LARGE.subarray(0, 99_999))).status).toBe(200);
  await first.kill();

  await using second = await ServerProcess.start(options);
  await admin(second.client, "POST", "sherd/flush");
  expect((await second.client.get("/bucket/restored/key")).text).toBe("stuck");
  expect(await summaryOf(second)).toEqual({ state: "degraded", text: expect.stringMatching(/restored\/key.*EACCES/) });

  chownSync(`${cwd}/data/bucket/restored`, NOBODY, NOBODY);
  await admin(second.client, "POST", "sherd/flush");
  await waitFor("the key in its folder", () => existsSync(`${cwd}/data/bucket/restored/key/xl.meta`));
  await waitFor("a safe store", async () => !(await summaryOf(second)).text.includes("EACCES"));
});

test.skipIf(!canMount)("read-only mounts are served with what their logs hold (needs mounts)", async () => {
  const cwd = newFolder();
  using drives = mountDrives(cwd, FOUR);
  await fillAndEnd({ cwd, env: { HOME: cwd } }, "kill");
  for (const drive of drives) drive.makeReadOnly();

  expect(await refusalOf({ cwd, env: { HOME: cwd } })).toContain("--read-only");
  await using server = await ServerProcess.start({ cwd, flags: ["--read-only"] });
  await expectFilled(server);
  expect((await server.client.delete("/bucket/small")).status).toBeGreaterThan(400);
  expect((await summaryOf(server)).state).toBe("no-write");
  expect((await server.stopForWarnings()).map(({ event }) => event)).toEqual(["request failed"]);
});

test.skipIf(!canMount)("old folders below disks that are not mounted are not served (needs mounts)", async () => {
  const cwd = newFolder();
  const options = { cwd, env: { HOME: cwd } };
  await fillAndEnd({ ...options, flags: ["--allow-root-drive"] }, "stop");

  {
    // The operator copies the drives to disks, and mounts those over the folders.
    using _disks = mountDrives(cwd, ["e1", "e2", "e3", "e4"]);
    using mounts = new DisposableStack();
    for (const number of [1, 2, 3, 4]) {
      cpSync(`${cwd}/d${number}`, `${cwd}/e${number}`, { recursive: true });
      must("mount", "--bind", `${cwd}/e${number}`, `${cwd}/d${number}`);
      mounts.defer(() => must("umount", "-l", `${cwd}/d${number}`));
    }
    await using server = await ServerProcess.start(options);
    await expectFilled(server);
    await server.stop();
  }

  const isOnRoot = must("stat", "-c", "%m", cwd) === "/";
  if (!isOnRoot) return;
  const refusal = await refusalOf({ ...options, flags: ["--allow-root-drive"] });
  expect(refusal).toContain("a stale copy on the root file system");
  expect(refusal).toContain(`remove the file ${cwd}/.sherd/mounted/`);

  await using reader = await ServerProcess.start({ ...options, flags: ["--read-only"] });
  expect(JSON.stringify(await reader.stopForWarnings())).toContain("is served, but it is a stale copy");

  rmSync(`${cwd}/.sherd/mounted`, { recursive: true });
  await using moved = await ServerProcess.start(options);
  await expectFilled(moved);
});

test.skipIf(!canMount)("a drive behind a link is not formatted without its disk (needs mounts)", async () => {
  const cwd = newFolder();
  const options = { cwd, endpoints: ["link/store"], env: { HOME: cwd } };
  symlinkSync("disk", `${cwd}/link`);

  {
    using _disk = mountDrives(cwd, ["disk"]);
    await fillAndEnd(options, "stop");
  }

  mkdirSync(`${cwd}/disk`, { recursive: true });
  const isOnRoot = must("stat", "-c", "%m", cwd) === "/";
  if (isOnRoot) expect(await refusalOf(options)).toContain(`nothing is mounted at ${cwd}/disk`);
});

test.skipIf(FAKETIME === undefined)(
  "a fast clock expires nothing and misdates nothing (needs libfaketime)",
  async () => {
    const options = { cwd: newFolder(), endpoints: ["data"] };
    const rule = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>";
    await using first = await ServerProcess.start(options);
    await first.client.put("/bucket", "");
    const body = `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`;
    expect((await first.client.call("PUT", "/bucket", { query: "lifecycle", body })).status).toBe(200);
    await first.client.put("/bucket/before", "x");
    await first.stop();

    const env = { LD_PRELOAD: FAKETIME, FAKETIME: "+360d", FAKETIME_DONT_FAKE_MONOTONIC: "1" };
    await using fast = await ServerProcess.start({ ...options, env });
    const ask = (command: string): string => {
      const keys = { SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET };
      return Bun.spawnSync([...PROGRAM, command, fast.url], { env: { ...env, ...keys } }).stdout.toString();
    };
    expect(ask("status")).toMatch(/The clock of .* has jumped/);
    expect(ask("clock")).toContain('"before"');
    await fast.stop();

    await using third = await ServerProcess.start(options);
    await third.client.put("/bucket/after", "x");
    const dates = (await third.client.get("/bucket", "list-type=2")).text.match(/(?<=<LastModified>)[^<]*/g) ?? [];
    expect(dates.map((date) => Math.abs(Date.parse(date) - Date.now()) < DAY_MS)).toEqual([true, true]);
  },
);

test.skipIf(!canMount).each([
  { processes: 1, body: LARGE },
  { processes: 2, body: LARGE },
  { processes: 1, body: LARGE.subarray(0, 99_999) },
])("a full store takes a fifth drive, with $processes processes (needs mounts)", async ({ processes, body }) => {
  const cwd = newFolder();
  const env = { HOME: cwd, SHERD_PROCESSES: String(processes) };
  using _drives = mountDrives(cwd, [...FOUR, "d5"], 32 * MIB);
  await using full = await ServerProcess.start({ cwd, env });
  await full.client.put("/bucket", "");
  let count = 0;
  while ((await full.client.put(`/bucket/${count}`, body)).status === 200) count++;
  await full.stop();
  expect((await run(cwd, "plan", "./d{1...5}")).text).not.toContain("once you have deleted");

  const flags = ["--resize-from", "./d{1...4}"];
  await using server = await ServerProcess.start({ cwd, endpoints: ["./d{1...5}"], flags, env });
  await logged("resize finished", server);
  for (let i = 0; i < count; i++) expect((await server.client.get(`/bucket/${i}`)).bytes.equals(body)).toBe(true);
  expect((await server.client.put("/bucket/more", body)).status).toBe(200);
});

test.skipIf(!canMount)("a full disk sends an alert, and another when it has room again (needs mounts)", async () => {
  const alerts: string[] = [];
  const receive = async (request: Request): Promise<Response> => {
    alerts.push(await request.text());
    return new Response();
  };
  await using hook = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: receive });

  const cwd = newFolder();
  using _drives = mountDrives(cwd, ["data"]);
  const env = { HOME: cwd, SHERD_ALERT_WEBHOOK_ENDPOINT: hook.url.href, SHERD_ALERT_WEBHOOK_DELAY: "1s" };
  await using server = await ServerProcess.start({ cwd, endpoints: ["data"], env });
  await server.client.put("/bucket", "");

  let count = 0;
  while ((await server.client.put(`/bucket/${count}`, LARGE)).status === 200) count++;
  await waitFor("the alert", () => alerts.some((text) => /(ATTENTION|DEGRADED).*are free/.test(text)));

  for (let i = 0; i < count; i++) await server.client.delete(`/bucket/${i}`);
  await waitFor("the all-clear", () => alerts.at(-1)?.includes("[HEALTHY]") === true);
});
