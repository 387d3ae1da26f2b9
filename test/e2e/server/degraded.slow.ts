/**
 * Drives become full, read-only or absent while clients read and write. While a quorum is left, clients notice nothing.
 * Without one, writes fail with the reason and reads continue. When the drives are back, everything works again.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { MountedDrive, mountRefusal } from "../../support/mounted-drive.ts";
import { PROGRAM } from "../../support/program.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-degraded-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const CLIENTS = 6;
const OPERATIONS = 18;
const DRIVE_BYTES = 64 * 1024 * 1024;
const FLAGS = ["--allow-root-drive"];
const ENV = { MINIO_PROMETHEUS_AUTH_TYPE: "public" };
const OFFLINE = "minio_cluster_drive_offline_total";
const refusal = mountRefusal();

interface Fault {
  /** Injects the fault into one drive. */
  begin(drive: "d3" | "d4"): void;
  end(drive: "d3" | "d4"): void;
  /**
   * The status and code of operations refused without a quorum: of a write, and of a key whose write the fault
   * interrupted.
   */
  readonly refusals: readonly [write: string, inDoubt?: string];
  /** The number of offline drives in the metrics while two drives have the fault. */
  readonly offline: number;
}

/** d4 fails, then d3 too, then both are back; all under load. */
async function failAndComeBack(cwd: string, fault: Fault): Promise<void> {
  await using server = await ServerProcess.start({ cwd, flags: FLAGS, env: ENV });
  expect((await server.client.put("/load", "")).status).toBe(200);
  await using load = new Traffic({ through: [server.client], below: "/load/keys", clients: CLIENTS, mayBeFull: true });
  const quiet = { refused: [], wrong: [] };
  expect(await load.observe(OPERATIONS)).toMatchObject(quiet);
  fault.begin("d4");
  expect(await load.observe(OPERATIONS)).toMatchObject(quiet);
  expect((await fetch(`${server.url}/minio/health/cluster`)).status).toBe(200);
  fault.begin("d3");
  const below = await load.observe(OPERATIONS);
  expect(below.wrong).toEqual([]);
  expect(below.refused).toContain(fault.refusals[0]);
  for (const refused of below.refused) expect(fault.refusals).toContain(refused);
  expect(below.reads).toBeGreaterThan(CLIENTS);
  expect((await fetch(`${server.url}/minio/health/live`)).status).toBe(200);
  expect(await metric(server, "minio_cluster_drive_total")).toBe(4);
  expect(await metric(server, OFFLINE)).toBe(fault.offline);
  fault.end("d3");
  fault.end("d4");
  // An offline drive is probed again after a while, and free space is measured every few seconds.
  await waitFor("the end of refusals", async () => (await load.observe(OPERATIONS)).refused.length === 0);
  await load.stop();
  await waitFor("the drives to be online", async () => (await metric(server, OFFLINE)) === 0);
  expect(await load.auditWithoutRetries(server.client)).toEqual([]);
  expect(await server.stop()).toBe(0);
  await healed(cwd, load);
}

/** After `sherd heal` the drives that missed writes are complete: two replaced drives are rebuilt from them. */
async function healed(cwd: string, load: Traffic): Promise<void> {
  const heal = Bun.spawnSync([...PROGRAM, "heal", "--json", "./d{1...4}"], { cwd });
  expect([heal.exitCode, heal.stderr.toString()]).toEqual([0, ""]);
  for (const drive of ["d1", "d2"]) renameSync(join(cwd, drive), join(cwd, `${drive}-away`));
  for (const drive of ["d1", "d2"]) mkdirSync(join(cwd, drive));
  await using alone = await ServerProcess.start({ cwd, flags: FLAGS });
  expect(await alone.until((line) => line.event.startsWith("rebuild finished"))).not.toBeNull();
  expect(await load.auditWithoutRetries(alone.client, "deleted or in doubt")).toEqual([]);
}

async function metric(server: ServerProcess, name: string): Promise<number> {
  const answer = await fetch(`${server.url}/minio/v2/metrics/cluster`);
  expect(answer.status).toBe(200);
  return Number(new RegExp(`^${name}\\{.*\\} (\\S+)$`, "m").exec(await answer.text())?.[1]);
}

function mounted(name: string): { cwd: string; drive: Record<"d3" | "d4", MountedDrive> } & Disposable {
  const cwd = join(root, name);
  mkdirSync(cwd);
  const drive = {
    d3: new MountedDrive(join(cwd, "d3"), DRIVE_BYTES),
    d4: new MountedDrive(join(cwd, "d4"), DRIVE_BYTES),
  };
  return {
    cwd,
    drive,
    [Symbol.dispose]: () => {
      for (const one of Object.values(drive)) one[Symbol.dispose]();
    },
  };
}

if (IS_LONG)
  test.skipIf(refusal !== null)("full drives under load (needs mounts)", async () => {
    using at = mounted("full");
    await failAndComeBack(at.cwd, {
      begin: (drive) => at.drive[drive].fill(),
      end: (drive) => at.drive[drive].makeRoom(),
      refusals: ["507 XMinioStorageFull"],
      offline: 0,
    });
  });

if (IS_LONG)
  test.skipIf(refusal !== null)("read-only drives under load (needs mounts)", async () => {
    using at = mounted("read-only");
    await failAndComeBack(at.cwd, {
      begin: (drive) => at.drive[drive].makeReadOnly(),
      end: (drive) => at.drive[drive].makeWritable(),
      refusals: ["503 SlowDownWrite", "503 SlowDownRead"],
      offline: 0,
    });
  });

test.skipIf(refusal !== null)("a drive without inodes is reported as such (needs mounts)", async () => {
  using _ = new MountedDrive(join(root, "few-inodes"), 900 * 1024 * 1024, 200);
  await using server = await ServerProcess.start({ cwd: root, endpoints: ["./few-inodes/drive"], flags: FLAGS });
  await server.client.put("/bucket", "");

  let count = 0;
  const upload = () => server.client.put(`/bucket/${count++}`, Buffer.alloc(150_000));
  await waitFor("the drive to fill up", async () => (await upload()).status === 507);

  const warnings = JSON.stringify(await server.stopForWarnings());
  expect(warnings).toContain("It has run out of inodes: see df -i");
});

test("drives whose folders vanish under load", async () => {
  const cwd = join(root, "vanished");
  mkdirSync(cwd);
  const away = (drive: string): [string, string] => [join(cwd, drive), join(cwd, `${drive}-away`)];
  await failAndComeBack(cwd, {
    begin: (drive) => renameSync(...away(drive)),
    end: (drive) => renameSync(...(away(drive).reverse() as [string, string])),
    refusals: ["503 SlowDownWrite", "503 SlowDownRead"],
    offline: 2,
  });
});
