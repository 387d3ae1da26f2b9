/**
 * docs/operate/resize.md as a reader follows it: from one drive to four drives to four nodes, with the commands of its
 * `sh` blocks. Clients write all the time, and every write that was acknowledged must be there at the end.
 */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "../../support/node-processes.ts";
import { PROGRAM } from "../../support/program.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { paceOf, tell } from "../cluster/test-cluster.ts";
import { abortUploads, expectFilled, expectPlain, fill } from "./stores.ts";

const PAGE = readFileSync(join(import.meta.dir, "../../../docs/operate/resize.md"), "utf8");
const DONE = /^ +done; .*$/m.exec(PAGE)?.[0] ?? "the page shows no end";

/** A reader with four machines. Each has its own working folder, which stands for /mnt. */
class Reader implements AsyncDisposable {
  private running: readonly number[] = [];

  constructor(
    readonly nodes: NodeProcesses,
    private readonly folder: string,
  ) {}

  /** Does what a line of the page says, and waits as a reader would. */
  async type(line: string): Promise<void> {
    const [command = "", comment = ""] = line.split(" # ");
    const [, verb = "", ...operands] = this.wordsOf(command);

    if (verb === "server") await this.restart(comment === "on node1 to node4" ? this.nodes.numbers : [1], operands);
    else if (operands.includes("--watch")) await this.watch([verb, ...operands]);
    else await this.run([verb, ...operands]);
  }

  async stop(): Promise<void> {
    for (const number of this.running) expect(await this.nodes.node(number).stop()).toBe(0);
    this.running = [];
  }

  private wordsOf(command: string): string[] {
    const hosts = `${this.nodes.hostOf(1).replace(/1$/, "{1...4}")}:${this.nodes.port}`;
    const words = command.replaceAll("'", "").trim().split(/ +/);
    return words.map((word) => word.replace("node{1...4}:9000", hosts).replace("/mnt/", "/proc/self/cwd/"));
  }

  private async restart(numbers: readonly number[], endpoints: readonly string[]): Promise<void> {
    await this.stop();
    const stoppedMs = Date.now();
    this.running = numbers;
    for (const number of numbers) this.nodes.spawn(number, { endpoints });

    for (const node of numbers.map((number) => this.nodes.node(number))) {
      const listening = await node.until(({ event }) => event === "listening");
      expect(listening, `${node.lines.join("\n")}\n${node.errorText.value}`).not.toBeNull();
    }

    // The clients give up an upload that a restart interrupts, and the resize would wait a day for it.
    await abortUploads(this.nodes.client(1), stoppedMs);
  }

  private spawn(words: readonly string[]) {
    const address = `${this.nodes.hostOf(1)}:${this.nodes.port}`;
    const env = {
      SHERD_ADDRESS: address,
      SHERD_ROOT_USER: USER,
      SHERD_ROOT_PASSWORD: SECRET,
      SHERD_ALLOW_ROOT_DRIVE: "on",
    };
    return Bun.spawn([...PROGRAM, ...words], {
      cwd: `${this.folder}/d1`,
      env: { ...process.env, ...env },
      stderr: "inherit",
    });
  }

  private async run(words: readonly string[]): Promise<void> {
    await using command = this.spawn(words);
    const said = await new Response(command.stdout).text();
    expect(await command.exited, said).toBe(0);
  }

  private async watch(words: readonly string[]): Promise<void> {
    await using command = this.spawn(words);
    let said = "";
    for await (const chunk of command.stdout) {
      said += Buffer.from(chunk).toString();
      if (said.includes(DONE)) break;
    }

    expect(said).toContain(DONE);
    expect(said).not.toContain("The resize is stuck");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.nodes[Symbol.asyncDispose]();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

test("from one drive to four drives to four nodes, no acknowledged write is lost", async () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-resize-page-"));
  await using reader = new Reader(await NodeProcesses.create(folder, { drivesEach: 4 }), folder);
  const { nodes } = reader;
  const drives = nodes.numbers.flatMap((node) => [1, 2, 3, 4].map((drive) => `${folder}/d${node}/disk${drive}`));
  for (const drive of drives) mkdirSync(drive);

  const blocks = [...PAGE.matchAll(/^```sh\n(.*?)\n```/gms)];
  const [first = "", ...lines] = blocks.flatMap(([, block = ""]) => block.split("\n"));
  const client = nodes.client(1);
  await reader.type(first);
  await fill(client);

  await using traffic = new Traffic({ through: [client], below: "/traffic/load", clients: 2, pace: paceOf(100) });
  for (const line of lines) {
    await reader.type(line);
    const wanted = traffic.acknowledged + 2;
    await waitFor(`writes after ${line}`, () => traffic.acknowledged >= wanted);
  }
  await traffic.stop();

  // The page promises that any one node may fail now, also the one that had everything.
  const mayStop = async (): Promise<boolean> =>
    (await client.get("/minio/health/cluster", "maintenance=true")).status === 200;
  await waitFor("permission to stop node 1", mayStop);
  expect(await nodes.node(1).stop()).toBe(0);
  expect(await traffic.audit([nodes.client(2)])).toEqual([]);
  await expectFilled(nodes.client(2));

  await reader.stop();
  expectPlain(16, ...drives);
  tell(`${traffic.acknowledged} writes acknowledged, ${traffic.refused.length} requests refused`);
});
