/**
 * Each startup safeguard with the danger that it catches, and the nearest harmless situation. `sherd plan` must agree
 * with the start in both. docs/internals/invariants.md names the safeguards whose tests need mounts or other servers.
 */
import { afterAll, expect, spyOn, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { CommandRuntime, OnDrives } from "#app/cli/command.ts";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { heal } from "#app/cli/heal.ts";
import { planStart } from "#app/cli/plan-start.ts";
import { startServer } from "#app/node/server.ts";
import { OperatingError } from "#base/core/errors.ts";
import { createLog } from "#base/observe/log.ts";
import { Progress } from "#base/observe/progress.ts";
import { realClock } from "#base/sys/clock.ts";
import { processName } from "#base/sys/machine.ts";
import { realRng } from "#base/sys/rng.ts";
import { MoveJob } from "#store/move/mover.ts";

const ENVIRONMENT = {
  SHERD_ADDRESS: "127.0.0.1:0",
  SHERD_BROWSER: "off",
  SHERD_ALLOW_ROOT_DRIVE: "on",
};
const [TWO, FOUR, POOLS] = ["d{1...2}", "d{1...4}", "d{1...2} e{1...2}"];

const root = mkdtempSync(join(tmpdir(), "sherd-safeguards-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** A folder with drives, on which servers run in this process. */
class Machine {
  readonly env: Record<string, string> = { ...ENVIRONMENT };
  private readonly cwd = mkdtempSync(join(root, "machine-"));

  at(path: string): string {
    return resolve(this.cwd, path);
  }

  write(path: string, content = ""): void {
    mkdirSync(dirname(this.at(path)), { recursive: true });
    writeFileSync(this.at(path), content);
  }

  remove(...paths: string[]): void {
    for (const path of paths) rmSync(this.at(path), { recursive: true });
  }

  useKeys(...keys: (readonly [name: string, fill: number])[]): void {
    this.env["SHERD_KMS_SECRET_KEY"] = keys
      .map(([name, fill]) => `${name}:${Buffer.alloc(32, fill).toBase64()}`)
      .join();
  }

  /** Runs the store once more, and then puts these drives back to their state before that run. */
  async rollBack(line: string, ...drives: string[]): Promise<void> {
    for (const drive of drives) cpSync(this.at(drive), this.at(`${drive}.old`), { recursive: true });
    expect(await this.start(line)).toBe("served");
    this.remove(...drives);
    for (const drive of drives) renameSync(this.at(`${drive}.old`), this.at(drive));
  }

  /** Serves until `until` resolves. Returns "served", or the message of the refusal. */
  async start(line: string, until?: Promise<void>): Promise<string> {
    const { options, endpoints } = this.command("server", line);
    const server = await startServer(options, endpoints, this.runtime()).catch(refusalOf);
    if (typeof server === "string") return server;

    await until;
    await server.stop();
    return "served";
  }

  /** Returns the exit code, or the message of the refusal. */
  heal(line: string): Promise<number | string> {
    return heal(this.command("heal", line), this.runtime(), () => undefined).catch(refusalOf);
  }

  async isApprovedByPlan(line: string): Promise<boolean> {
    const before = this.contents();
    const outcome = await planStart(this.command("plan", line), this.runtime(), () => undefined).catch(refusalOf);
    expect(this.contents()).toEqual(before);
    return outcome === 0;
  }

  private contents(): string[] {
    const names = readdirSync(this.cwd, { recursive: true, encoding: "utf8" }).sort();
    return names.map((name) => `${name} ${statSync(this.at(name)).ctimeMs}`);
  }

  private command(name: string, line: string): OnDrives {
    const command = parseCommandLine([name, ...line.split(" ")], this.env);
    if (command.name === "error") throw new Error(command.message);
    return command as OnDrives;
  }

  private runtime(): CommandRuntime {
    const clock = realClock();
    const write = (): void => undefined;
    return {
      clock,
      rng: realRng(),
      log: createLog({ json: true, quiet: true, clock, write }),
      progress: new Progress({ clock, columns: null, write }),
      cores: 1,
      absolute: (path) => this.at(path),
      owner: { ...processName(), command: "server" },
      refusesNew: false,
      driveWaitMs: 0,
    };
  }
}

function refusalOf(error: unknown): string {
  if (error instanceof OperatingError) return error.message;
  throw error;
}

/** The arguments of a start, and what happens before that start. */
type Situation = readonly [line: string, prepare?: (machine: Machine) => unknown];

interface Safeguard {
  readonly name: string;
  /** The arguments of the stores that exist at first. */
  readonly stores: readonly string[];
  readonly env?: Record<string, string>;
  readonly danger: Situation;
  readonly message: string;
  readonly harmless: Situation;
}

const SAFEGUARDS: Safeguard[] = [
  {
    name: "one drive under two names",
    stores: [],
    danger: [TWO, (machine) => linkDrive(machine, "d2", "d1")],
    message: "name each drive once",
    harmless: [TWO, (machine) => linkDrive(machine, "d2", "elsewhere")],
  },
  {
    name: "a new drive inside another store",
    stores: ["data"],
    danger: ["data/inner"],
    message: "cannot be formatted",
    harmless: ["data-inner"],
  },
  {
    name: "new drives inside each other",
    stores: [],
    danger: ["a a/b"],
    message: "must not contain another",
    harmless: ["a ab"],
  },
  {
    name: "too few formatted drives",
    stores: [FOUR],
    danger: [FOUR, (machine) => machine.remove("d1", "d2", "d3")],
    message: "bring more of the drives back",
    harmless: [FOUR, (machine) => machine.remove("d1")],
  },
  {
    name: "a damaged format",
    stores: ["data"],
    danger: ["data", (machine) => machine.write("data/.minio.sys/format.json")],
    message: "remove only that file",
    harmless: ["data", (machine) => machine.remove("data/.minio.sys/format.json")],
  },
  {
    name: "another set size",
    stores: [FOUR],
    danger: [FOUR, ({ env }) => Object.assign(env, { SHERD_ERASURE_SET_DRIVE_COUNT: "2" })],
    message: "original arguments",
    harmless: [FOUR, ({ env }) => Object.assign(env, { SHERD_ERASURE_SET_DRIVE_COUNT: "4" })],
  },
  {
    name: "objects of several sets without formats",
    stores: [],
    env: { SHERD_ERASURE_SET_DRIVE_COUNT: "2" },
    danger: [FOUR, (machine) => machine.write("d1/bucket/key/xl.meta")],
    message: "no drive has its .minio.sys/format.json",
    harmless: [FOUR, (machine) => machine.write("d1/bucket/notes.txt")],
  },
  {
    name: "a pool of another deployment",
    stores: [TWO, "e{1...2}"],
    danger: [POOLS],
    message: "belong to deployment",
    harmless: [`${TWO} f{1...2}`],
  },
  {
    name: "an empty pool before a formatted pool",
    stores: [TWO],
    danger: [`e{1...2} ${TWO}`],
    message: "which follows it",
    harmless: [POOLS],
  },
  {
    name: "a missing pool",
    stores: [POOLS],
    danger: [POOLS, (machine) => machine.remove("e1", "e2")],
    message: "also has objects in",
    harmless: [`${TWO} ./e{1...2}`],
  },
  {
    name: "old copies of half of a set",
    stores: [TWO],
    danger: [TWO, (machine) => machine.rollBack(TWO, "d1")],
    message: "restore deleted objects",
    harmless: [TWO, (machine) => machine.rollBack(TWO, "d1", "d2")],
  },
  {
    name: "a drive that a resize has freed",
    stores: [],
    danger: ["data", (machine) => mkdirSync(machine.at("data/.sherd-resize/freed"), { recursive: true })],
    message: "a resize has moved",
    harmless: ["data", (machine) => mkdirSync(machine.at("data/.sherd-resize"), { recursive: true })],
  },
  {
    name: "a drive of a later release",
    stores: ["data"],
    danger: ["data", (machine) => noteLevel(machine, 99)],
    message: "is at feature level 99",
    harmless: ["data", (machine) => noteLevel(machine, 1)],
  },
  {
    name: "another master key",
    stores: ["data"],
    env: { SHERD_KMS_SECRET_KEY: `first:${Buffer.alloc(32, 1).toBase64()}` },
    danger: ["data", (machine) => machine.useKeys(["first", 2])],
    message: "--accept-key-loss",
    harmless: ["data", (machine) => machine.useKeys(["second", 2], ["first", 1])],
  },
  {
    name: "an unusable certificate",
    stores: [],
    env: { SHERD_CERTS_DIR: "certs" },
    danger: ["data", (machine) => ["public.crt", "private.key"].map((name) => machine.write(`certs/${name}`, "x"))],
    message: "certs",
    harmless: ["data", (machine) => mkdirSync(machine.at("certs/CAs"), { recursive: true })],
  },
];

function linkDrive(machine: Machine, link: string, target: string): void {
  mkdirSync(machine.at(target));
  symlinkSync(target, machine.at(link));
}

function noteLevel(machine: Machine, level: number): void {
  machine.write("data/.minio.sys/sherd/level", JSON.stringify({ version: 1, level, release: "9.0.0" }));
}

/** Returns whether the plan approves, and what the start does. */
async function outcomesOf({ stores, env }: Safeguard, [line, prepare]: Situation): Promise<[boolean, string]> {
  const machine = new Machine();
  Object.assign(machine.env, env);
  for (const store of stores) expect(await machine.start(store)).toBe("served");

  await prepare?.(machine);
  return [await machine.isApprovedByPlan(line), await machine.start(line)];
}

test.each(SAFEGUARDS)("$name: the plan and the start refuse the danger", async (safeguard) => {
  expect(await outcomesOf(safeguard, safeguard.danger)).toEqual([false, expect.stringContaining(safeguard.message)]);
});

test.each(SAFEGUARDS)("$name: both accept the nearest harmless situation", async (safeguard) => {
  expect(await outcomesOf(safeguard, safeguard.harmless)).toEqual([true, "served"]);
});

test("an override that stays in the configuration accepts one incident, and can be given again", async () => {
  const machine = new Machine();
  await machine.start(TWO);
  await machine.rollBack(TWO, "d1");
  machine.env["SHERD_ACCEPT_LOSS"] = "on";
  expect([await machine.isApprovedByPlan(TWO), await machine.start(TWO)]).toEqual([true, "served"]);

  await machine.rollBack(TWO, "d1");
  expect(await machine.isApprovedByPlan(TWO)).toBe(false);
  expect(await machine.heal(TWO)).toContain("restore deleted objects");
  expect(await machine.start(TWO)).toContain("restore deleted objects");

  expect(await machine.start(`${TWO} --accept-loss=off`)).toContain("restore deleted objects");
  expect(await machine.start(TWO)).toBe("served");
});

test("a pool that was given up needs no override at later starts", async () => {
  const machine = new Machine();
  await machine.start(POOLS);
  machine.remove("e1", "e2");
  for (const _ of ["first", "again"]) expect(await machine.start(`${TWO} --accept-loss`)).toBe("served");
});

/** Stops the server after the drain's first pass. Only `MoveJob.idle` could seal the old pool and end the resize. */
async function stopDuringResize(machine: Machine, line: string): Promise<void> {
  const passed = Promise.withResolvers<void>();
  using _idle = spyOn(MoveJob.prototype, "idle").mockImplementation(() => {
    passed.resolve();
    return passed.promise;
  });
  expect(await machine.start(line, passed.promise)).toBe("served");
}

test("the dead drives of a resize's old pool need the override only once", async () => {
  const machine = new Machine();
  const line = "e{1...2}";
  await machine.start(TWO);
  for (const drive of ["e1", "e2"]) mkdirSync(machine.at(drive));
  await stopDuringResize(machine, `${line} --resize-from ${TWO}`);

  machine.remove("d1", "d2");
  for (const drive of ["d1", "d2"]) machine.write(drive);
  expect(await machine.isApprovedByPlan(line)).toBe(false);
  expect(await machine.start(line)).toContain("the resize needs the pool");

  for (const next of [`${line} --accept-loss`, `${line} --accept-loss`, line]) {
    expect([await machine.isApprovedByPlan(next), await machine.start(next)]).toEqual([true, "served"]);
  }
});
