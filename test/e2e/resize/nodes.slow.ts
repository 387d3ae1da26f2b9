/** Resizes of real nodes, by rolling restarts and under load. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "../../support/node-processes.ts";
import type { ServerProcess, StartOptions } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { paceOf } from "../cluster/test-cluster.ts";
import { abortUploads, expectFilled, expectPlain, fill, HELD, logged, makeDrives, noted, release } from "./stores.ts";

const FOUR = [1, 2, 3, 4];
const FIVE = [1, 2, 3, 4, 5];
/** Leaves the processor to the servers. */
const PACE = paceOf(200);

const root = mkdtempSync(join(tmpdir(), "sherd-resize-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Five machines with three drives each, which have the same paths on all of them. */
class Machines implements AsyncDisposable {
  env: StartOptions["env"] = {};
  readonly loads: Traffic[] = [];

  private constructor(readonly nodes: NodeProcesses) {}

  static async create(): Promise<Machines> {
    return new Machines(await NodeProcesses.create(mkdtempSync(join(root, "nodes-")), { count: 5, drivesEach: 3 }));
  }

  shape(hosts: number, drives: number): string {
    const url = this.nodes.urlOf(1).replace(/1(?=:\d+$)/, `{1...${hosts}}`);
    return `${url}/proc/self/cwd/{1...${drives}}`;
  }

  drives(number: number, count: number): readonly string[] {
    return this.nodes.foldersOf(number).slice(0, count);
  }

  servers(numbers: readonly number[]): ServerProcess[] {
    return numbers.map((number) => this.nodes.node(number));
  }

  spawn(number: number, to: string, from = ""): ServerProcess {
    return this.nodes.spawn(number, { endpoints: [to], env: { SHERD_RESIZE_FROM: from, ...this.env } });
  }

  async start(numbers: readonly number[], to: string, from = ""): Promise<void> {
    for (const number of numbers) this.spawn(number, to, from);
    for (const number of numbers) await this.ready(number);
  }

  async ready(number: number): Promise<void> {
    await logged("listening", this.nodes.node(number));
    const probe = () => this.nodes.client(number).get("/minio/health/ready");
    await waitFor(`node ${number} to be ready`, async () => (await probe()).status === 200);
  }

  async roll(numbers: readonly number[], to: string, from = ""): Promise<void> {
    for (const number of numbers) {
      const probe = () => this.nodes.client(number).get("/minio/health/cluster", "maintenance=true");
      await waitFor(`the cluster to do without node ${number}`, async () => (await probe()).status === 200);
      expect(await this.nodes.node(number).stop()).toBe(0);
      await this.start([number], to, from);
    }
  }

  /** Resolves when all of these nodes know that the resize has ended. */
  async ended(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) await noted(this.drives(number, 1)[0] as string);
  }

  async stop(numbers: readonly number[]): Promise<void> {
    await Promise.all(this.servers(numbers).map((server) => server.stop()));
  }

  /** Clients write during `work`. Their uploads that a restart has broken off would hold up the drain. */
  async underLoad(work: () => Promise<void>): Promise<void> {
    const through = FOUR.map((number) => this.nodes.client(number));
    await using traffic = new Traffic({ through, below: `/traffic/${this.loads.length}`, clients: 2, pace: PACE });
    this.loads.push(traffic);
    await work();
    await traffic.stop();
    await abortUploads(this.nodes.client(1));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.nodes[Symbol.asyncDispose]();
  }
}

test.each(["1", "2", "3"])("one node becomes four, with %s processes each", async (processes) => {
  await using machines = await Machines.create();
  const { nodes } = machines;
  machines.env = { SHERD_PROCESSES: processes };
  const alone = "/proc/self/cwd/{1...2}";
  const cluster = machines.shape(4, 2);

  await machines.start([1], alone);
  await fill(nodes.client(1));
  await machines.stop([1]);

  await machines.start([1], cluster, alone);
  await expectFilled(nodes.client(1));
  await machines.start([2, 3, 4], cluster, alone);
  await machines.ended(FOUR);
  await expectFilled(nodes.client(3));

  await machines.roll([1], cluster, alone);
  await nodes.node(2).kill();
  await expectFilled(nodes.client(1));
  await machines.stop([1, 3, 4]);
  expectPlain(8, ...FOUR.flatMap((number) => machines.drives(number, 2)));
});

test("a fifth node, then a third drive in each, then back to the first shape, each by a rolling restart", async () => {
  await using machines = await Machines.create();
  const { nodes } = machines;
  const first = machines.shape(4, 2);
  const second = machines.shape(5, 2);
  const third = machines.shape(5, 3);

  await machines.start(FOUR, first);
  await fill(nodes.client(1));

  machines.env = HELD;
  machines.spawn(5, second, first);
  await machines.underLoad(async () => {
    await machines.roll(FOUR, second, first);
    await logged("resize started", ...machines.servers(FIVE));
    await nodes.node(2).kill();
    await machines.start([2], second);
  });
  await release(nodes.client(1));
  await machines.underLoad(() => machines.ended(FIVE));

  await machines.underLoad(() => machines.roll(FIVE, third, second));
  await machines.underLoad(() => machines.ended(FIVE));

  await machines.roll(FIVE, first, third);
  await machines.ended(FIVE);
  for (const traffic of machines.loads) expect(await traffic.audit([nodes.client(1)])).toEqual([]);
  await expectFilled(nodes.client(4));

  await machines.stop(FIVE);
  expectPlain(8, ...FOUR.flatMap((number) => machines.drives(number, 2)));
  expect(machines.drives(5, 3).flatMap((drive) => readdirSync(drive))).toEqual(Array(3).fill(".sherd-resize"));
});

test("there and back again while the neighbours still name the first pool, and a node loses all drives", async () => {
  await using machines = await Machines.create();
  const { nodes } = machines;
  const small = machines.shape(4, 2);
  const large = machines.shape(4, 3);

  await machines.start(FOUR, small);
  await fill(nodes.client(1));
  await machines.roll(FOUR, large, small);
  await machines.ended(FOUR);

  await machines.roll(FOUR, small, large);
  await machines.ended(FOUR);
  await machines.roll([1, 2], small, large);

  await nodes.node(4).kill();
  for (const drive of machines.drives(4, 3)) {
    rmSync(drive, { recursive: true });
    makeDrives(drive, ".");
  }
  await machines.start([4], small, large);
  await expectFilled(nodes.client(4));
  await noted(`${machines.drives(4, 1)[0]}/.sherd-resize/new`);

  await machines.roll([4], small, large);
  await machines.stop(FOUR);
  expectPlain(8, ...FOUR.flatMap((number) => machines.drives(number, 2)));
});

test("nodes that disagree move nothing, and a resize is turned back before the join and during the drain", async () => {
  await using machines = await Machines.create();
  const { nodes } = machines;
  const old = machines.shape(4, 2);
  const wanted = machines.shape(4, 3);
  const mistyped = machines.shape(5, 2);

  await machines.start(FOUR, old);
  await fill(nodes.client(1));
  machines.env = HELD;
  await machines.roll([1], mistyped, old);
  await machines.roll([2], wanted, old);
  await nodes.said(2, "resize is waiting", `${nodes.hostOf(1)}:${nodes.port}: started for a resize from`);

  // Node 3 has never heard of that resize.
  await machines.roll([1, 3], old, mistyped);
  await logged("resize canceled before it began", nodes.node(1));
  await machines.ended([1]);

  await machines.roll([1, 3, 4], wanted, old);
  await logged("resize started", ...machines.servers(FOUR));
  expect((await nodes.client(1).put("/traffic/new", "in the new pool")).status).toBe(200);

  await machines.roll(FOUR, old, wanted);
  await release(nodes.client(1));
  await machines.ended(FOUR);
  await expectFilled(nodes.client(2));
  expect((await nodes.client(3).get("/traffic/new")).text).toBe("in the new pool");

  await machines.stop(FOUR);
  expectPlain(8, ...FOUR.flatMap((number) => machines.drives(number, 2)));
});
