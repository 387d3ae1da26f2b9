/**
 * A running server finds and repairs damaged files by itself, and reports them in log and metrics. Quarantined versions
 * are handled from the command line.
 */
import { afterAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROGRAM } from "../../support/program.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-upkeep-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const BIG = Buffer.alloc(900_000, "big ");
const SMALL = Buffer.alloc(3_000, "small ");
const UUID = "77777777-7777-4777-8777-777777777777";
const EAGER = {
  SHERD_DEBUG: "on", // logs the passes that find nothing
  SHERD_SCANNER_SPEED: "fastest",
  SHERD_SCANNER_INTERVAL: "500ms",
  SHERD_SCANNER_GRACE: "2s",
  SHERD_SCRUB_BANDWIDTH: "1GiB",
  SHERD_PROMETHEUS_AUTH_TYPE: "public",
};
const LONG_AGO = new Date(Date.now() - 3_600_000);

/** A server with a few objects, stopped again: everything is in the trees. */
async function filled(name: string): Promise<string> {
  const cwd = join(root, name);
  mkdirSync(cwd);
  // its first scan has not run yet
  await using server = await ServerProcess.start({ cwd, env: { SHERD_SCRUB_DAYS: "0" } });
  expect((await server.client.put("/bucket", "")).status).toBe(200);
  for (const key of ["big", "dir/big"]) expect((await server.client.put(`/bucket/${key}`, BIG)).status).toBe(200);
  expect((await server.client.put("/bucket/small", SMALL)).status).toBe(200);
  expect(await server.stop()).toBe(0);
  return cwd;
}

/** The path of part 1 in the key's only data directory. */
function partOf(cwd: string, drive: string, key: string): string {
  const directory = join(cwd, drive, "bucket", key);
  const [dataDir] = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return join(directory, dataDir?.name ?? "", "part.1");
}

/** A line of the metrics, without its labels; NaN = it is not there. */
async function metric(server: ServerProcess, name: string): Promise<number> {
  const response = await fetch(`${server.url}/minio/v2/metrics/node`);
  const line = (await response.text())
    .split("\n")
    .find((text) => text.startsWith(`${name} `) || text.startsWith(`${name}{`));
  return Number(line?.split(" ").at(-1));
}

test("a running server repairs a flipped bit, a lost data directory and a lost key by itself", async () => {
  const cwd = await filled("damage");
  const flipped = partOf(cwd, "d1", "big");
  const before = readFileSync(flipped);
  const damaged = Buffer.from(before);
  damaged[40_000] = (damaged[40_000] as number) ^ 1;
  writeFileSync(flipped, damaged);
  const lost = partOf(cwd, "d2", "dir/big");
  const lostBytes = readFileSync(lost);
  rmSync(join(lost, ".."), { recursive: true });
  rmSync(join(cwd, "d3/bucket/small"), { recursive: true });
  await using server = await ServerProcess.start({ cwd, env: EAGER });
  expect(await server.until((line) => line.event === "scrub found damage" && line["key"] === "big")).not.toBeNull();
  for (const key of ["big", "dir/big"])
    expect([key, await server.until((line) => line.event === "healed" && line["key"] === key)]).not.toEqual([
      key,
      null,
    ]);
  expect(await server.until((line) => line.event === "scan finished")).toMatchObject({ pool: 1, set: 1 });
  expect(await metric(server, "sherd_scrub_damaged_total")).toBeGreaterThan(0);
  // A key that was reported again during its heal counts until its cooldown has passed and it was rechecked.
  expect(await metric(server, "sherd_objects_below_full_redundancy")).toBeLessThanOrEqual(2);
  expect((await server.client.get("/bucket/big")).bytes.equals(BIG)).toBe(true);
  expect(await server.stop()).toBe(0);
  expect(readFileSync(flipped).equals(before)).toBe(true);
  expect(readFileSync(lost).equals(lostBytes)).toBe(true);
  expect(existsSync(join(cwd, "d3/bucket/small/xl.meta"))).toBe(true);
});

test("old orphans and leftovers in tmp are removed, and recent ones and all other files stay", async () => {
  const cwd = await filled("orphans");
  const orphan = join(cwd, "d2/bucket/big", UUID);
  mkdirSync(orphan);
  writeFileSync(join(orphan, "part.1"), BIG);
  utimesSync(orphan, LONG_AGO, LONG_AGO);
  await using server = await ServerProcess.start({ cwd, env: { ...EAGER, SHERD_SCANNER_GRACE: "10m" } });
  const staged = join(cwd, "d1/.minio.sys/tmp", `${UUID}.${UUID}`); // as left by an old write
  const young = join(cwd, "d1/.minio.sys/tmp", `${UUID.replace("7", "8")}.${UUID}`);
  for (const path of [staged, young]) mkdirSync(path);
  utimesSync(staged, LONG_AGO, LONG_AGO);
  const logged = await server.until((line) => line.event === "orphaned data removed");
  expect(logged).toMatchObject({ bucket: "bucket", key: "big", directories: 1 });
  const rounds = (): number => server.log().filter((line) => line.event === "scan finished").length;
  const now = rounds();
  expect(await server.until(() => rounds() >= now + 2)).not.toBeNull();
  expect({ orphan: existsSync(orphan), staged: existsSync(staged), young: existsSync(young) }).toEqual({
    orphan: false,
    staged: false,
    young: true,
  });
  expect((await server.client.get("/bucket/big")).bytes.equals(BIG)).toBe(true);
  expect(await server.stop()).toBe(0);
});

function sherd(cwd: string, args: readonly string[]): { readonly text: string; readonly code: number } {
  const { stdout, exitCode } = Bun.spawnSync([...PROGRAM, "quarantine", ...args, "./d{1...4}"], {
    cwd,
    env: { ...process.env, SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET },
  });
  return { text: stdout.toString(), code: exitCode };
}

test("a version on a single drive is quarantined, listed, restored, and dropped by an operator", async () => {
  const cwd = await filled("quarantine");
  // Without their indexes the drives look as if they had applied a delete.
  for (const drive of ["d2", "d3", "d4"])
    for (const path of ["bucket/dir", ".minio.sys/sherd/index.db"]) rmSync(join(cwd, drive, path), { recursive: true });
  const shard = readFileSync(partOf(cwd, "d1", "dir/big"));
  expect(sherd(cwd, [])).toEqual({ text: "nothing is in quarantine\n", code: 0 });
  {
    await using server = await ServerProcess.start({ cwd, env: EAGER });
    const logged = await server.until((line) => line.event.startsWith("dangling version quarantined"));
    expect(logged).toMatchObject({ bucket: "bucket", key: "dir/big" });
    expect(await metric(server, "sherd_quarantine_versions")).toBe(1);
    expect((await server.client.get("/bucket/dir/big")).status).toBe(404);
    expect(await server.stop()).toBe(0);
  }
  expect(existsSync(join(cwd, "d1/bucket/dir"))).toBe(false);
  const listed = sherd(cwd, []);
  const id = listed.text.split(" ")[0] as string;
  expect(listed.text).toContain(`${id}  bucket/dir/big  version null`);
  expect(sherd(cwd, ["--restore", id])).toEqual({ text: "restored on 1 drive\n", code: 0 });
  expect(readFileSync(partOf(cwd, "d1", "dir/big")).equals(shard)).toBe(true);
  {
    await using server = await ServerProcess.start({ cwd, env: EAGER });
    expect(await server.until((line) => line.event.startsWith("dangling version quarantined"))).not.toBeNull();
    expect(await server.stop()).toBe(0);
  }
  expect(sherd(cwd, ["--drop", id])).toEqual({ text: "dropped on 1 drive\n", code: 0 });
  expect(sherd(cwd, ["--drop", id]).code).toBe(1);
  expect(sherd(cwd, ["--restore", id])).toEqual({ text: expect.stringContaining("was not restored"), code: 1 });
  expect(sherd(cwd, []).text).toBe("nothing is in quarantine\n");
});

test("a lost object is logged, counted, and listed by sherd lost until it is deleted", async () => {
  const cwd = await filled("lost");
  for (const drive of ["d1", "d2", "d3"]) rmSync(partOf(cwd, drive, "dir/big"));
  await using server = await ServerProcess.start({ cwd, env: EAGER });
  const lost = async (secret = SECRET): Promise<[number, string]> => {
    const env = { ...process.env, SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: secret };
    const child = Bun.spawn([...PROGRAM, "lost", server.url], { env, stderr: "pipe" });
    const [out, error] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    return [await child.exited, out + error];
  };
  expect(await server.until((line) => line.event === "object version lost")).toMatchObject({ key: "dir/big" });
  expect(await metric(server, "sherd_lost_versions")).toBe(1);
  expect(await lost()).toEqual([1, expect.stringMatching(/^"bucket\/dir\/big" {2}version null {2}written .*\n$/)]);
  expect(await lost("not-the-secret")).toEqual([
    1,
    expect.stringContaining("the credentials are from SHERD_ROOT_USER"),
  ]);
  expect((await server.client.delete("/bucket/dir/big")).status).toBe(204);
  expect(await lost()).toEqual([0, "no version is known to be lost\n"]);
  expect(await server.stop()).toBe(0);
});
