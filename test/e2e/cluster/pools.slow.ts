/**
 * The steps of docs/operate/pools.md on real nodes: start a cluster, add a pool, drain the first one and remove it.
 * Clients run all the time, through a load balancer and with the retries of an SDK, and must see no error.
 */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { type Answer, type CallOptions, S3Client } from "../../support/s3-client.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { each, paceOf, pathsOf, size, tell } from "./test-cluster.ts";

/** The AWS SDKs make three attempts, and wait up to a second and then up to two. */
const BACKOFF_MS = [500, 1_000];

/** An SDK in front of a load balancer, which sends each attempt to the next node that is in service. */
class Balancer extends S3Client {
  readonly inService = new Set<S3Client>();
  retries = 0;
  private turn = 0;

  override async call(method: string, path: string, options: CallOptions = {}): Promise<Answer> {
    for (let attempt = 0; ; attempt++) {
      const node = [...this.inService][this.turn++ % this.inService.size] as S3Client;
      const answer = await node.call(method, path, options);
      const backoffMs = BACKOFF_MS[attempt];
      if ((answer.status !== 0 && answer.status !== 503) || backoffMs === undefined) return answer;
      this.retries++;
      await Bun.sleep(backoffMs);
    }
  }
}

/** A pool has two drives, `NAME1` and `NAME2`, on each of the nodes `first` to `last`. */
interface PoolShape {
  readonly name: string;
  readonly first: number;
  readonly last: number;
}
const nodesOf = ({ first, last }: PoolShape): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);

class Operator implements AsyncDisposable {
  readonly balancer = new Balancer("http://balancer", USER, SECRET);
  private readonly clients = new Map<number, S3Client>();

  constructor(
    private readonly nodes: NodeProcesses,
    private readonly folder: string,
    /** Of the first node; "" = as for the others. */
    private readonly processes = "",
  ) {}

  argumentOf({ name, first, last }: PoolShape): string {
    const hosts = this.nodes.hostOf(1).replace(/1$/, `{${first}...${last}}`);
    return `http://${hosts}:${this.nodes.port}/proc/self/cwd/${name}{1...2}`;
  }
  foldersOf(pool: PoolShape): string[] {
    return nodesOf(pool).flatMap((node) => [1, 2].map((drive) => `${this.folder}/d${node}/${pool.name}${drive}`));
  }

  launch(node: number, pools: readonly PoolShape[]): void {
    const env = node === 1 && this.processes !== "" ? { SHERD_PROCESSES: this.processes } : {};
    this.nodes.spawn(node, { endpoints: pools.map((pool) => this.argumentOf(pool)), env });
    if (!this.clients.has(node)) this.clients.set(node, this.nodes.client(node));
  }
  async putInService(node: number): Promise<void> {
    const client = this.clients.get(node) as S3Client;
    await waitFor(`node ${node} to be ready`, async () => {
      expect(this.nodes.node(node).errorText.value).toBe("");
      return (await client.get("/minio/health/ready")).status === 200;
    });
    this.balancer.inService.add(client);
  }
  async stop(node: number): Promise<void> {
    const stopped = this.nodes.node(node).stop();
    await Bun.sleep(200); // the balancer notices late
    this.balancer.inService.delete(this.clients.get(node) as S3Client);
    expect(await stopped).toBe(0);
  }
  async roll(nodes: readonly number[], pools: readonly PoolShape[]): Promise<void> {
    for (const node of nodes) {
      const client = this.clients.get(node) as S3Client;
      await waitFor(
        `permission to stop node ${node}`,
        async () => (await client.get("/minio/health/cluster", "maintenance=true")).status === 200,
      );
      await this.stop(node);
      this.launch(node, pools);
      await this.putInService(node);
    }
  }

  admin(method: string, operation: string, query: string, body: Uint8Array = new Uint8Array(0)): Promise<Answer> {
    const headers = { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").update(body).digest("hex") };
    return this.balancer.call(method, `/minio/admin/v3/${operation}`, {
      query,
      headers,
      ...(body.length > 0 ? { body } : {}),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.nodes[Symbol.asyncDispose]();
    const logs = process.env["NODE_LOGS"];
    if (logs !== undefined) mkdirSync(logs, { recursive: true });
    if (logs !== undefined)
      for (const node of this.clients.keys())
        writeFileSync(`${logs}/pools.${node}`, this.nodes.node(node).lines.join("\n"));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

const OLD = { name: "old", first: 1, last: 4 };

test.each([
  ["on new hosts", { name: "new", first: 5, last: 8 }, "before"],
  ["on hosts that start last, as with Helm,", { name: "new", first: 5, last: 8 }, "after"],
  ["on the same hosts", { name: "new", first: 1, last: 4 }, "before"],
])("a pool %s replaces the first one, and no client sees an error", async (_, added, launch) => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-pools-"));
  await using operator = new Operator(await NodeProcesses.create(folder, { count: added.last, drivesEach: 2 }), folder);
  const { balancer } = operator;
  const newNodes = nodesOf(added).filter((node) => node > OLD.last);
  const began = performance.now();
  const done = (step: string): void => tell(`${Math.round((performance.now() - began) / 1000)} s: ${step}`);

  for (const node of nodesOf(OLD)) operator.launch(node, [OLD]);
  for (const node of nodesOf(OLD)) await operator.putInService(node);
  expect((await balancer.call("PUT", "/bucket")).status).toBe(200);
  const paths = pathsOf("before", size(1_000, 100));
  await each(paths, 8, async (path) => expect((await balancer.put(path, path)).status).toBe(200));
  await using traffic = new Traffic({ through: [balancer], below: "/bucket/load", clients: 4, pace: paceOf(50) });
  done("one pool");

  if (launch === "before") for (const node of newNodes) operator.launch(node, [OLD, added]);
  await operator.roll(nodesOf(OLD), [OLD, added]);
  if (launch === "after") for (const node of newNodes) operator.launch(node, [OLD, added]);
  for (const node of newNodes) await operator.putInService(node);
  let probes = 0;
  await waitFor("the new pool to take objects", async () => {
    expect((await balancer.put(`/bucket/probe-${probes++}`, Buffer.alloc(1 << 20))).status).toBe(200);
    const drive = operator.foldersOf(added)[0] as string;
    return (
      readdirSync(drive).includes("bucket") && readdirSync(`${drive}/bucket`).some((name) => name.startsWith("probe"))
    );
  });
  done("two pools");

  const first = `pool=${encodeURIComponent(operator.argumentOf(OLD))}`;
  expect((await operator.admin("POST", "pools/decommission", first)).text).toBe("");
  await waitFor("the end of the drain", async () =>
    (await operator.admin("GET", "pools/status", first)).text.includes('"complete":true'),
  );
  done("drained");

  for (const node of nodesOf(OLD)) if (node < added.first) await operator.stop(node);
  await operator.roll(nodesOf(added), [added]);
  for (const drive of operator.foldersOf(OLD)) rmSync(drive, { recursive: true });
  done("removed");

  expect(await traffic.audit([balancer])).toEqual([]);
  expect(traffic.refused).toEqual([]);
  await each(paths, 8, async (path) => expect((await balancer.get(path)).text).toBe(path));
  tell(`${traffic.acknowledged} writes acknowledged, ${balancer.retries} retries, slowest ${traffic.slowest.ms} ms`);
});

test("a node with more processes than drives serves while it is the only one to name a new pool", async () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-pools-"));
  await using operator = new Operator(await NodeProcesses.create(folder, { count: 4, drivesEach: 2 }), folder, "5");
  const { balancer } = operator;
  for (const node of nodesOf(OLD)) operator.launch(node, [OLD]);
  for (const node of nodesOf(OLD)) await operator.putInService(node);
  expect((await balancer.call("PUT", "/bucket")).status).toBe(200);

  await operator.roll([1], [OLD, { name: "new", first: 1, last: 4 }]);
  await operator.stop(2);
  const paths = pathsOf("served", 40);
  await each(paths, 16, async (path) => expect((await balancer.put(path, path)).status).toBe(200));
  await each(paths, 16, async (path) => expect((await balancer.get(path)).text).toBe(path));
});

test.each([0, 1])("while pool %d is offline, a user reads and overwrites the keys of the other one", async (down) => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-pools-"));
  const nodes = await NodeProcesses.create(folder, { count: 4, drivesEach: 2 });
  await using operator = new Operator(nodes, folder);
  const pools = [
    { name: "old", first: 1, last: 2 },
    { name: "new", first: 3, last: 4 },
  ];
  const start = async (named: readonly PoolShape[]): Promise<void> => {
    for (const node of named.flatMap(nodesOf)) operator.launch(node, named);
    for (const node of named.flatMap(nodesOf)) await operator.putInService(node);
  };
  const { balancer } = operator;
  const body = Buffer.alloc(600_000); // it has a directory at once, which shows its pool
  const [before, after] = [pathsOf("before", 20), pathsOf("after", 40)];
  await start(pools.slice(0, 1));
  expect((await balancer.call("PUT", "/bucket")).status).toBe(200);
  const secret = Buffer.from(JSON.stringify({ secretKey: "anna-secret", status: "enabled" }));
  const sealed = await new PasswordEnvelope(loadCodec(), realRng()).seal(SECRET, secret);
  expect((await operator.admin("PUT", "add-user", "accessKey=anna", sealed)).status).toBe(200);
  const attach = "isGroup=false&policyName=readwrite&userOrGroup=anna";
  expect((await operator.admin("PUT", "set-user-or-group-policy", attach)).status).toBe(200);
  await each(before, 4, async (path) => expect((await balancer.put(path, body)).status).toBe(200));
  for (const node of [1, 2]) await operator.stop(node);
  await start(pools);
  await each(after, 4, async (path) => expect((await balancer.put(path, body)).status).toBe(200));
  await waitFor("the old keys to be marked", () =>
    [1, 2].some((node) => nodes.node(node).lines.join().includes('"keys marked"')),
  );

  const [lost, live] = [pools[down], pools[1 - down]] as [PoolShape, PoolShape];
  const held = new Set(readdirSync(`${operator.foldersOf(live)[0]}/bucket`).map((name) => `/bucket/${name}`));
  const anna = new S3Client(nodes.urlOf(live.first), "anna", "anna-secret");
  const audit = (): Promise<void> =>
    each([...before, ...after], 4, async (path) => {
      const answers = [await anna.get(path), await anna.put(path, body)];
      const errors = answers.map(({ status, text }) => (status === 200 ? "" : text));
      if (held.has(path)) expect(errors).toEqual(["", ""]);
      else for (const error of errors) expect(error).toContain(`waiting for pool ${down + 1}`);
    });
  for (const node of nodesOf(lost)) await nodes.node(node).kill();
  await Bun.sleep(6_000); // longer than a node trusts its caches without the change register
  await audit();
  await operator.stop(live.first);
  operator.launch(live.first, pools);
  await operator.putInService(live.first);
  await audit();
  tell(`${held.size} of ${before.length + after.length} keys lie in the other pool, and were served`);
});
