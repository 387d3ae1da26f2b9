/**
 * `make test SUITE=upgrade`: real servers roll to the next release, back, and up again, and then finish the upgrade,
 * while clients write. The next release is the build of ahead.ts. With OLD=FILE it is this build, and the older one is
 * that file.
 */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { LEVEL_FACTS, type LevelFacts } from "#base/observe/status/level-facts.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { PROGRAM } from "../../support/program.ts";
import { type Answer, type CallOptions, S3Client } from "../../support/s3-client.ts";
import { isRunning, SECRET, type ServerProcess, USER } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { paceOf, tell } from "../cluster/test-cluster.ts";
import { admin, expectFilled, fill, logged } from "../resize/stores.ts";
import { buildAhead, type Use } from "./ahead.ts";

type Program = readonly string[];

const FOUR = [1, 2, 3, 4];
/** Leaves the processor to the servers. */
const PACE = paceOf(150);
/** In a cluster, as many as the AWS SDKs make with their legacy retry mode. A single node is waited for. */
const ATTEMPTS = { cluster: 5, alone: 300 } as const;

const root = mkdtempSync(join(tmpdir(), "sherd-upgrade-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const GIVEN = process.env["OLD"] ?? "";
const IS_AHEAD = GIVEN === "";
const OLD: Program = IS_AHEAD ? PROGRAM : [resolve(GIVEN)];
const NEW: Program = IS_AHEAD ? [buildAhead(join(root, "ahead"))] : PROGRAM;

/** A client behind a load balancer: it repeats a request that got 503 or no response, at the next node. */
class RetryingClient extends S3Client {
  retries = 0;
  private turn = 0;

  constructor(private readonly nodes: readonly S3Client[]) {
    super(nodes[0]?.endpoint ?? "", USER, SECRET);
  }

  override async call(method: string, path: string, options: CallOptions = {}): Promise<Answer> {
    const attempts = this.nodes.length > 1 ? ATTEMPTS.cluster : ATTEMPTS.alone;
    const first = this.turn++;

    for (let attempt = 1; ; attempt++) {
      const node = this.nodes[(first + attempt) % this.nodes.length] as S3Client;
      const answer = await node.call(method, path, options);
      if ((answer.status !== 0 && answer.status !== 503) || attempt === attempts) return answer;

      this.retries++;
      await paceOf(Math.min(1_000, 50 * 2 ** attempt)).pause();
    }
  }
}

/** One node with four drives, or four nodes with one each. */
class Store implements AsyncDisposable {
  readonly client: RetryingClient;
  /** Every process that has served, in the order of their starts. */
  private readonly lives: ServerProcess[] = [];
  private traffic: Traffic | null = null;

  private constructor(
    readonly nodes: NodeProcesses,
    private readonly processes: number,
  ) {
    this.client = new RetryingClient(nodes.numbers.map((number) => nodes.client(number)));
  }

  static async create(count: number, processes: number): Promise<Store> {
    const shape = { count, drivesEach: count === 1 ? 4 : processes };
    return new Store(await NodeProcesses.create(mkdtempSync(join(root, "store-")), shape), processes);
  }

  /** `programs`: by node. */
  async start(programs: readonly Program[]): Promise<void> {
    for (const [i, program] of programs.entries()) this.lives.push(this.spawn(i + 1, program));
    for (const number of this.nodes.numbers) await this.ready(number);
  }

  async load(): Promise<void> {
    await fill(this.client);
    this.traffic = new Traffic({ through: [this.client], below: "/traffic/t", clients: 2, pace: PACE });
    await this.writes();
  }

  spawn(number: number, program: Program): ServerProcess {
    const env = { SHERD_PROCESSES: String(this.processes) };
    const alone = this.nodes.numbers.length === 1 ? { endpoints: this.nodes.foldersOf(1) } : {};
    return this.nodes.spawn(number, { program, env, ...alone });
  }

  /** As docs/operate/upgrade.md says, but for the signal. */
  async down(number: number, how: "stop" | "kill"): Promise<void> {
    await this.mayLose(number);
    if (how === "stop") expect(await this.nodes.node(number).stop()).toBe(0);
    else await this.kill(number);
  }

  async mayLose(number: number): Promise<void> {
    if (this.nodes.numbers.length > 1) await this.probe(number, "cluster", "maintenance=true");
  }

  async kill(number: number): Promise<void> {
    const node = this.nodes.node(number);
    const workers = node.children();
    await node.kill();
    await waitFor("the end of its workers", () => !workers.some(isRunning));
  }

  async up(number: number, program: Program): Promise<void> {
    this.lives.push(this.spawn(number, program));
    await this.ready(number);
    await this.writes();
  }

  /** Every other node is killed, the first one among them. */
  async roll(numbers: readonly number[], program: Program): Promise<void> {
    for (const [i, number] of numbers.entries()) {
      await this.down(number, i % 2 === 0 ? "kill" : "stop");
      await this.up(number, program);
    }
  }

  /** Waits until some more writes are acknowledged. */
  async writes(): Promise<void> {
    const { traffic } = this;
    const wanted = (traffic?.acknowledged ?? 0) + 5;
    await waitFor("more writes", () => traffic === null || traffic.acknowledged >= wanted);
  }

  private async ready(number: number): Promise<void> {
    await logged("listening", this.nodes.node(number));
    await this.probe(number, "ready");
  }

  private async probe(number: number, what: string, query = ""): Promise<void> {
    const status = async () => (await this.nodes.client(number).get(`/minio/health/${what}`, query)).status;
    await waitFor(`the probe ${what} of node ${number}`, async () => (await status()) === 200);
  }

  /** Runs `sherd WORDS… URL` of the newer build. */
  command(number: number, ...words: readonly string[]): Promise<{ code: number; text: string }> {
    return run([...NEW, ...words, this.nodes.urlOf(number)]);
  }

  /** The facts of a node, as soon as they are as wanted. */
  facts(number: number, isWanted: (facts: LevelFacts) => boolean): Promise<LevelFacts> {
    return waitFor(`the level that node ${number} reports`, async () => {
      const { status, text } = await admin(this.nodes.client(number), "GET", "sherd/upgrade");
      const facts = status === 200 && LEVEL_FACTS.parse(JSON.parse(text));
      return facts !== false && isWanted(facts) && facts;
    });
  }

  /** How many starts have printed the line. */
  uses(use: Use): number {
    return this.lives.filter((life) => life.log().some(({ event }) => event === use)).length;
  }

  /** No request has failed, and everything that was acknowledged can be read. */
  async audit(): Promise<void> {
    const { traffic, client } = this;
    expect(await traffic?.audit([client])).toEqual([]);
    expect(traffic?.refused).toEqual([]);
    await expectFilled(client);
    tell(`${traffic?.acknowledged} writes, ${client.retries} retries, ${this.lives.length} starts`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.traffic?.[Symbol.asyncDispose]();
    await this.nodes[Symbol.asyncDispose]();
  }
}

async function run(command: readonly string[]): Promise<{ code: number; text: string }> {
  const env = { ...process.env, SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET };
  const child = Bun.spawn([...command], { env, stdout: "pipe", stderr: "pipe" });
  const texts = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return { code: await child.exited, text: texts.join("") };
}

function allRespond({ nodes }: LevelFacts): boolean {
  return nodes.every(({ report }) => report !== null);
}

function isFinished({ level, next, nodes }: LevelFacts): boolean {
  return level === next && nodes.every(({ report }) => report?.floor === level && report.drivesBehind === 0);
}

function noteOf(drive: string): string {
  return `${drive}/.minio.sys/sherd/level`;
}

/** Every name on the drives, with the hash of each file. */
function contentOf(drives: readonly string[]): string[] {
  const entries = drives.flatMap((drive) => readdirSync(drive, { recursive: true, withFileTypes: true }));
  const lines = entries.map((entry) => {
    const path = join(entry.parentPath, entry.name);
    return entry.isFile() ? `${path} ${Bun.hash(readFileSync(path))}` : path;
  });
  return lines.sort();
}

/** The older build exits, says what to install, and leaves the drives as they are. */
async function expectRefusal(store: Store, number: number): Promise<void> {
  const drives = store.nodes.foldersOf(number);
  const before = contentOf(drives);

  const old = store.spawn(number, OLD);
  expect(await old.exited()).toBe(1);
  expect(old.errorText.value).toMatch(
    /the store is at feature level \d+, and this release supports level [\d-]+: install sherd \d/,
  );
  expect(contentOf(drives)).toEqual(before);
}

/** Kills the node that finishes, as soon as the first drive has the note. Then finishes again. */
async function finishWithKill(store: Store): Promise<void> {
  const notes = store.nodes.numbers.flatMap((number) => store.nodes.foldersOf(number)).map(noteOf);
  const read = (): string => notes.map((note) => (existsSync(note) ? readFileSync(note, "utf8") : "")).join();
  const before = read();

  await store.mayLose(1);
  await store.facts(1, allRespond);
  const finishing = admin(store.nodes.client(1), "POST", "sherd/upgrade/finish");
  await waitFor("the first note", () => read() !== before);
  await store.kill(1);
  tell(`the finish that was killed: status ${(await finishing).status}`);

  await expectRefusal(store, 1);
  await store.up(1, NEW);
  await store.facts(1, allRespond);
  for (let time = 0; time < 2; time++) {
    expect(await store.command(1, "upgrade", "finish")).toEqual({
      code: 0,
      text: expect.stringContaining("nothing to"),
    });
  }

  for (const number of store.nodes.numbers) await store.facts(number, isFinished);
  await store.writes();
}

test("four nodes roll up, back and up, and finish", async () => {
  await using store = await Store.create(4, 1);
  const { nodes } = store;
  await store.start(FOUR.map(() => OLD));
  await store.load();

  await store.roll([1, 2], NEW);
  const { level, next } = await store.facts(1, allRespond);
  const hasLevel = next > level;
  for (const number of hasLevel ? [1, 3] : []) {
    await store.facts(number, allRespond);
    const old = `${nodes.hostOf(3)}:${nodes.port}, ${nodes.hostOf(4)}:${nodes.port}: an older release`;
    expect(await store.command(number, "upgrade", "finish")).toEqual({ code: 1, text: expect.stringContaining(old) });
  }

  await store.roll([3, 4], NEW);
  await store.roll([4, 3, 2, 1], OLD);
  await store.roll([2, 1, 4, 3], NEW);
  expect(store.uses("record written")).toBe(0);
  if (IS_AHEAD) expect(hasLevel).toBe(true);
  if (!hasLevel) return await store.audit();

  await store.down(4, "kill");
  const offline = `${nodes.hostOf(4)}:${nodes.port}: offline`;
  expect(await store.command(2, "upgrade", "finish")).toEqual({ code: 1, text: expect.stringContaining(offline) });
  expect(FOUR.flatMap((number) => nodes.foldersOf(number)).some((one) => existsSync(noteOf(one)))).toBe(level > 1);
  await store.up(4, NEW);

  await store.facts(2, allRespond);
  expect((await store.command(2, "status")).text).toContain("run sherd upgrade finish");
  await finishWithKill(store);
  expect((await store.command(2, "status")).text).toMatch(new RegExp(`^Store +feature level ${next}$`, "m"));

  await store.down(2, "stop");
  await expectRefusal(store, 2);
  await store.up(2, NEW);

  await store.down(3, "kill");
  await expectRefusal(store, 3);

  // With new drives, only the peers can tell it.
  const drives = nodes.foldersOf(3);
  for (const drive of drives) renameSync(drive, `${drive}-away`);
  for (const drive of drives) mkdirSync(drive);
  await expectRefusal(store, 3);

  for (const drive of drives) renameSync(`${drive}-away`, drive);
  await store.up(3, NEW);
  await store.audit();

  const uses = ["call served", "call fell back", "member read", "record written", "record replayed"] as const;
  if (IS_AHEAD) expect(uses.filter((use) => store.uses(use) === 0)).toEqual([]);
});

test.each([1, 2])("one node with %d processes goes up, back and up, and finishes", async (processes) => {
  await using store = await Store.create(1, processes);
  await store.start([OLD]);
  await store.load();

  for (const program of [NEW, OLD, NEW]) await store.roll([1], program);
  const { level, next } = await store.facts(1, allRespond);
  if (IS_AHEAD) expect([next, store.uses("record written")]).toEqual([level + 1, 0]);
  if (next === level) return await store.audit();

  await finishWithKill(store);
  await store.down(1, "kill");
  await expectRefusal(store, 1);

  const drives = store.nodes.foldersOf(1);
  const before = contentOf(drives);
  for (const words of [
    ["plan"],
    ["heal"],
    ["quarantine", "--drop", "0011223344556677"],
    ["drive", "flush"],
    ["drive", "repair"],
  ]) {
    const refused = { code: 1, text: expect.stringContaining(`is at feature level ${next}`) };
    expect(await run([...OLD, ...words, ...drives])).toEqual(refused);
  }
  expect(contentOf(drives)).toEqual(before);

  await store.up(1, NEW);
  await store.audit();
  if (IS_AHEAD) expect(store.uses("record replayed")).toBeGreaterThan(0);
});

test("a new cluster of nodes with two processes starts at the highest level", async () => {
  await using store = await Store.create(2, 2);
  await store.start([NEW, NEW]);
  for (const number of store.nodes.numbers) await store.facts(number, isFinished);
});

test("a new cluster with an older node stays at its level, so that the others can go back", async () => {
  await using mixed = await Store.create(4, 1);
  await mixed.start([NEW, NEW, NEW, OLD]);
  await mixed.load();
  await mixed.roll([1], OLD);
  await mixed.audit();
});
