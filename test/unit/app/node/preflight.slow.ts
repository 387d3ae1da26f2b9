/**
 * What a start and `sherd plan` say to changed arguments and to a resize with bad input, and that they write nothing.
 * The server runs in this process. Of a cluster only one node's drives exist.
 */
import { afterAll, describe, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { OnDrives } from "#app/cli/command.ts";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { planResize } from "#app/cli/plan-resize.ts";
import { layoutPools } from "#app/config/endpoints.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import { startServer } from "#app/node/server.ts";
import { advisePools } from "#app/node/takeover/pool-advice.ts";
import { messageOf } from "#base/core/message-of.ts";
import { createLog } from "#base/observe/log.ts";
import { realClock } from "#base/sys/clock.ts";
import { inspectDrive } from "#base/sys/drive-facts.ts";
import { processName } from "#base/sys/machine.ts";
import { realRng } from "#base/sys/rng.ts";
import { LAYOUT_DOCUMENT, NO_LAYOUT, withEntry, withPools } from "#store/erasure/layout/layout.ts";
import { encodePoolMeta } from "#store/erasure/layout/pool-meta.ts";
import { freshFormats, poolIdOf, serializeFormat } from "#store/storage/slot/format.ts";
import type { ResizeNote } from "#store/storage/slot/resize-note.ts";
import { fixturePath } from "../../../support/fixtures.ts";
import { reservePort } from "../../../support/reserve-port.ts";

const FOUR = "d{1...4}";
const FIVE = "d{1...5}";
const ENVIRONMENT = { SHERD_ALLOW_ROOT_DRIVE: "on", SHERD_BROWSER: "off" };

const root = mkdtempSync(join(tmpdir(), "sherd-preflight-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const rng = realRng();

/** A folder with drives. Relative paths are below it. */
class Machine {
  readonly cwd = mkdtempSync(join(root, "machine-"));

  /** Formats the drives of an argument, of URLs only those that begin with `origin`. Returns the id of the pool. */
  format(argument: string, origin = "", deploymentId = rng.uuid()): string {
    const [{ endpoints = [], setCount = 0, setSize = 0 } = {}] = layoutPools(argument.split(" "));
    const formats = freshFormats(deploymentId, setCount, setSize, () => rng.uuid());
    for (const [i, format] of formats.entries()) {
      const endpoint = endpoints[i] as string;
      if (!endpoint.startsWith(origin)) continue;
      this.write(`${endpoint.slice(origin.length)}/.minio.sys/format.json`, serializeFormat(format));
    }
    return formats.map(poolIdOf)[0] as string;
  }

  write(path: string, content: string | Uint8Array): void {
    mkdirSync(dirname(resolve(this.cwd, path)), { recursive: true });
    writeFileSync(resolve(this.cwd, path), content);
  }

  mkdir(...names: readonly string[]): void {
    for (const name of names) mkdirSync(join(this.cwd, name));
  }

  note(drive: string, note: Partial<ResizeNote>): void {
    const whole = {
      serial: 1,
      from: [FOUR],
      to: [FIVE],
      isTurnedBack: false,
      hasEnded: false,
      drained: [],
      filled: [],
    };
    this.write(`${drive}/.minio.sys/sherd/resize`, JSON.stringify({ version: 1, ...whole, ...note }));
  }

  /** The message with which a start is refused. */
  refusal(...words: readonly string[]): Promise<string> {
    const { options, endpoints } = parseCommandLine(["server", ...words], {
      ...ENVIRONMENT,
      SHERD_ADDRESS: "127.0.0.1:0",
    }) as OnDrives;
    return this.unchangedBy(() =>
      startServer(options, endpoints, this.runtime()).then(
        async (server) => `served: ${await server.stop()}`,
        messageOf,
      ),
    );
  }

  async plan(words: readonly string[]): Promise<{ text: string; verdict: string }> {
    const { options, endpoints } = parseCommandLine(["plan", ...words], ENVIRONMENT) as OnDrives;
    const { lines, verdict } = await this.unchangedBy(() => planResize(options, endpoints, this.runtime()));
    return { text: lines.join("\n"), verdict };
  }

  async serve(...words: readonly string[]): Promise<void> {
    const { options, endpoints } = parseCommandLine(
      ["server", "--address=127.0.0.1:0", ...words],
      ENVIRONMENT,
    ) as OnDrives;
    const server = await startServer(options, endpoints, this.runtime());
    await server.stop();
  }

  private async unchangedBy<T>(work: () => Promise<T>): Promise<T> {
    const before = this.contents();
    const result = await work();
    expect([result, this.contents()]).toEqual([result, before]);
    return result;
  }

  private contents(): string[] {
    const names = readdirSync(this.cwd, { recursive: true }).map(String).sort();
    return names.map((name) => {
      const path = join(this.cwd, name);
      const stat = statSync(path);
      return `${name} ${stat.mode} ${stat.mtimeMs} ${stat.isFile() ? Bun.hash(readFileSync(path)) : ""}`;
    });
  }

  private runtime(): Runtime {
    const clock = realClock();
    return {
      clock,
      rng,
      log: createLog({ json: true, quiet: true, clock, write: () => undefined }),
      cores: 1,
      absolute: (path) => resolve(this.cwd, path),
      owner: { ...processName(), command: "server" },
      refusesNew: false,
      driveWaitMs: 0,
    };
  }
}

function machineWith(argument: string): Machine {
  const machine = new Machine();
  machine.format(argument);
  return machine;
}

describe("a changed argument alone", () => {
  test.each([
    ["d1", FOUR, "'d{1...4}' --resize-from d1"],
    ["d3", FOUR, "'d{1...4}' --resize-from d3"],
    [FOUR, FIVE, "'d{1...5}' --resize-from 'd{1...4}'"],
    ["d{1...6}", FIVE, "'d{1...5}' --resize-from 'd{1...6}'"],
    ["d{1...6}", "d{2...6}", "'d{2...6}' --resize-from 'd{1...6}'"],
    ["d{01...08}", "d{01...12}", "'d{01...12}' --resize-from 'd{01...08}'"],
    ["a b c d", "a b c d e", "a b c d e --resize-from 'a b c d'"],
    ["a b", "c b a", "c b a --resize-from '$CWD/a $CWD/b'"],
  ])("%s to %s is refused with the line to copy", async (old, wanted, line) => {
    const machine = machineWith(old);
    const text = await machine.refusal(...wanted.split(" "));
    expect(text).toContain(`\n  sherd server ${line.replaceAll("$CWD", machine.cwd)}\n`);
    expect(text).toContain("set SHERD_RESIZE_FROM to ");
    expect(text).not.toContain("guess");
  });

  test("keeps the other flags in that line", async () => {
    const text = await machineWith(FOUR).refusal("--certs-dir", "my certs", FIVE, "--quiet");
    expect(text).toMatch(/--resize-from 'd\{1...4\}'(?=.* --certs-dir 'my certs')(?=.* --quiet)/);
  });

  test("names drives that only the records of the others know", async () => {
    const machine = machineWith("a b c");
    const record = { path: join(machine.cwd, "b"), mountPoint: "/", isOnRoot: true, device: "", model: "", serial: "" };
    expect(await machine.refusal("a", "c")).toContain("--resize-from OLD-ARGUMENTS");

    machine.write("a/.minio.sys/sherd/drives/1", JSON.stringify({ version: 1, ...record }));
    expect(await machine.refusal("a", "c")).toContain(`'${machine.cwd}/a ${machine.cwd}/b ${machine.cwd}/c'`);
  });

  test("names all pools of MinIO as it has recorded them", async () => {
    const machine = new Machine();
    const members = ["--wildcards", "*/format.json", "*/pool.bin/*"];
    const tar = Bun.spawnSync(["tar", "xzf", fixturePath("takeover/pools.tar.gz"), "-C", machine.cwd, ...members]);
    expect(tar.exitCode).toBe(0);
    expect(await machine.refusal("d{1...3}")).toContain("--resize-from 'd{1...4} d{5...12}'");
  });

  test("makes no empty store on drives that a resize has freed", async () => {
    const machine = new Machine();
    machine.mkdir("d1", "d1/.sherd-resize", "d1/.sherd-resize/freed");
    expect(await machine.refusal("d1")).toContain("to other drives: start with its new arguments");
  });

  test("is not suspected because of one stray drive", async () => {
    const machine = machineWith(FOUR);
    machine.format("d4");
    expect(await machine.refusal(FOUR)).toContain("pass the deployment's original arguments");
  });

  test.each([
    ["{1...4}", "{1...4}", "{1...5}", "{1...4}"],
    ["{1...4}", "{1...4}", "{1...4}", "{1...5}"],
    ["{1...4}", "1", "{1...4}", "{1...2}"],
    ["{1...5}", "{1...2}", "{2...5}", "{1...2}"],
  ])("from nodes %s with drives %s to %s with %s is refused by a node on its own", async (...ranges) => {
    const machine = new Machine();
    const port = reservePort();
    const [old = "", wanted] = [0, 2].map((i) => `http://127.0.0.${ranges[i]}:${port}${machine.cwd}/d${ranges[i + 1]}`);
    machine.format(old, `http://127.0.0.3:${port}`);

    const text = await machine.refusal(`--address=127.0.0.3:${port}`, wanted as string);
    expect(text).toContain(`sherd server '${wanted}' --resize-from '${old}' --address 127.0.0.3:${port}\n`);
    expect(text).toContain("a guess");
  });

  test("from one node to four names the host unless it is the first", async () => {
    const machine = machineWith(FOUR);
    const port = reservePort();
    const paths = `${machine.cwd}/${FOUR}`;
    const on = (host: string): Promise<string> =>
      machine.refusal(`--address=${host}:${port}`, `http://127.0.0.{1...4}:${port}${paths}`);

    expect(await on("127.0.0.1")).toContain(`--resize-from '${paths}'`);
    expect(await on("127.0.0.2")).toContain(`--resize-from 'http://127.0.0.2:${port}${paths}'`);
  });
});

describe("the first start of a resize, and its plan", () => {
  const cases: readonly [what: string, old: string, prepare: (machine: Machine) => unknown, said: string][] = [
    ["a drive of another store", FOUR, (m) => m.format("d5"), "d5 belongs to another store"],
    ["a drive with files", FOUR, (m) => m.write("d5/photos/a.jpg", "x"), 'not empty: it has 1 entry, such as "photos"'],
    ["a missing directory", FOUR, () => undefined, "d5 does not exist"],
    ["a file in place of a drive", FOUR, (m) => m.write("d5", "x"), "d5 cannot be used"],
    ["a second name of a drive", FOUR, (m) => symlinkSync("d2", join(m.cwd, "d5")), "are the same directory"],
    ["a mistyped path", "e{1...4}", (m) => m.mkdir("d5"), "0 of 4 drives there have its format"],
    ["a wrong count", "d{1...3}", (m) => m.mkdir("d5"), "d{1...3} names 3 drives, but d1 belongs to a pool of 4"],
    ["a wrong order", "d2 d1 d3 d4", (m) => m.mkdir("d5"), "d2 is drive 2 of its pool, but drive 1 of d2 d1 d3 d4"],
    ["an old drive of another pool", FOUR, (m) => [m.mkdir("d5"), m.format("d4")], "d4 belongs to another pool"],
  ];

  test.each(cases)("refuse %s", async (_, old, prepare, said) => {
    const machine = machineWith(FOUR);
    prepare(machine);

    const words = [FIVE, "--resize-from", old];
    const text = await machine.refusal(...words);
    expect(text).toContain(said);
    expect(text.includes("--resize-from 'd{1...4}'")).toBe(old !== FOUR);
    expect(await machine.plan(words)).toEqual({ verdict: "refused", text: expect.stringContaining(said) });
  });

  test("refuse an empty directory on the root file system, which may be a mount point", async () => {
    const machine = machineWith(FOUR);
    machine.mkdir("d5");
    const { text } = await machine.plan([FIVE, "--allow-root-drive=off"]);
    expect(text.includes("d5 is empty and on the root file system")).toBe(inspectDrive(machine.cwd).isOnRoot);
  });

  test("accept a dead drive that the resize leaves out, and what a file system keeps for itself", async () => {
    const machine = machineWith("a b c d");
    rmSync(join(machine.cwd, "d"), { recursive: true });
    machine.mkdir("e", "e/lost+found", "e/.snapshots");
    expect((await machine.plan(["a", "b", "c", "e", "--resize-from", "a b c d"])).verdict).toBe("possible");
  });

  test("do not keep a node down once it has begun", async () => {
    const machine = machineWith("d1");
    machine.mkdir("d2", "d3");
    machine.note("d1", { from: ["d1"], to: [FOUR] });
    machine.write("d4/stray", "x");
    await machine.serve(FOUR, "--resize-from=d1");
  });
});

describe("the plan", () => {
  test("shows both shapes, what moves, and the command", async () => {
    const machine = machineWith(FOUR);
    machine.mkdir("d5");
    machine.write("d1/bucket/key/xl.meta", "");
    machine.write("d1/bucket/key/data/part.1", new Uint8Array(5 * 1024));

    const { text, verdict } = await machine.plan([FIVE, "--move-bandwidth=1KiB"]);
    expect(verdict).toBe("possible");
    expect(text.replace(/ +/g, " ").split("\n")).toEqual([
      "resize from d{1...4}",
      " to d{1...5}",
      "",
      " before after",
      "drives 4 5",
      "erasure sets 1 of 4 1 of 5",
      "parity EC:2 EC:2",
      expect.stringMatching(/^usable capacity [\d.]+ .iB [\d.]+ .iB$/),
      "drives of a set that may fail 2 for reads, 1 for writes 2 for reads, 1 for writes",
      "",
      "kept 4 drives: d1 d2 d3 d4",
      "added 1 drive: d5",
      "freed no drive",
      "",
      "to move about 10.0 KiB in 1 version",
      expect.stringContaining("time about 10 s at the bandwidth limit of 1.0 KiB/s"),
      expect.stringContaining("room the fullest drive needs about 11.3 KiB and has"),
      "",
      "sherd has not served these drives yet. Check the takeover too: sherd plan 'd{1...4}'",
      "",
      "To start the resize, restart the server with:",
      " sherd server 'd{1...5}' --resize-from 'd{1...4}' --move-bandwidth 1KiB",
      "In a unit file or a container, set SHERD_RESIZE_FROM to d{1...4}",
    ]);
  });

  test("of a cluster finds its node, and extrapolates from it", async () => {
    const machine = new Machine();
    const [old = "", wanted = ""] = [8, 12].map((last) => `http://node{1...${last}}:9000${machine.cwd}/${FOUR}`);
    machine.format(old, "http://node3:9000");
    for (const drive of ["d1", "d3"]) machine.write(`${drive}/bucket/key/xl.meta`, new Uint8Array(1024));

    const { text, verdict } = await machine.plan([wanted]);
    expect(verdict).toBe("possible");
    expect(text).toMatch(/^erasure sets +2 of 16 +4 of 12$/m);
    expect(text).toMatch(/^nodes that may be offline +2 for reads, 2 for writes +4 for reads, 4 for writes$/m);
    expect(text).toContain("about 24.0 KiB in 2 versions");
    expect(text).toContain("this node, taken to be node3:9000");
    expect((await machine.plan([wanted, "--node=node3:9000"])).text).toContain(`--resize-from '${old}'\n`);
  });

  test("has figures before the new drive is there", async () => {
    expect(await machineWith(FOUR).plan([FIVE])).toEqual({
      verdict: "refused",
      text: expect.stringContaining("to move"),
    });
  });

  test("leaves unchanged arguments and new drives to the ordinary plan", async () => {
    const machine = machineWith(FOUR);
    for (const words of [[FOUR], [FOUR, "e{1...4}"], ["e{1...5}"]]) {
      expect(await machine.plan(words)).toEqual({ text: "", verdict: "plain" });
    }
  });

  test("says during a resize and after it whether MinIO can return, and plans the next one", async () => {
    const machine = new Machine();
    const store = rng.uuid();
    const drained = [machine.format(FOUR, "", store)];
    const filled = [machine.format(`${[1, 2, 3, 4].map((i) => `d${i}/.sherd-resize/new`).join(" ")} d5`, "", store)];

    machine.note("d5", {});
    expect((await machine.plan([FIVE])).text).toContain("a return to MinIO is not possible until the resize has ended");
    expect((await machine.plan([FOUR, "--resize-from", FIVE])).text).toContain("these arguments revert the resize");

    machine.note("d5", { serial: 2, hasEnded: true, drained, filled });
    expect((await machine.plan([FIVE])).text).toContain("possible after the next clean stop of the server");

    machine.mkdir("d6");
    const next = await machine.plan(["d{1...6}"]);
    expect(next).toEqual({ verdict: "possible", text: expect.stringContaining("--resize-from 'd{1...5}'") });
  });

  test("does not ask to leave out of MinIO's arguments what a resize has drained", () => {
    const pools = [FOUR, FIVE].map((argument) => ({ id: argument, argument }));
    const drained = withEntry(withPools(NO_LAYOUT, pools, 0), FOUR, { state: "drained" });
    const resize = { from: [FOUR], to: [FIVE], startedMs: 0, isTurnedBack: false };
    const report = encodePoolMeta([], LAYOUT_DOCUMENT.encode({ ...drained, resize }));
    expect(advisePools([report])).toEqual(["the pools allow a return to MinIO"]);
  });
});

test("the plan of a resize names the uploads and the quarantine that it would wait for", async () => {
  const machine = machineWith(FOUR);
  machine.mkdir("d5");
  expect((await machine.plan([FIVE])).text).not.toContain("wait for");

  const version = JSON.stringify({ version: 1, bucket: "photos", path: "cat.jpg" });
  for (const drive of ["d1", "d2"]) {
    machine.write(`${drive}/.minio.sys/multipart/parent/upload/xl.meta`, "");
    machine.write(`${drive}/.minio.sys/sherd/quarantine/id/version.json`, version);
  }
  const waits = /wait for:\n {2}1 open upload: .*\n {2}1 version in quarantine, such as photos\/cat.jpg/;
  expect(await machine.plan([FIVE])).toEqual({ verdict: "possible", text: expect.stringMatching(waits) });
});
