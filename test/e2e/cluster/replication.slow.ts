/** Two clusters replicate a bucket both ways, while clients write to both, nodes are killed and the link is cut. */
import { expect, test } from "bun:test";
import { connect, createServer, type Socket } from "node:net";
import { sum } from "#base/core/sum.ts";
import { makeVersionedBucket, replicateBucket, type Site } from "../../../scripts/replicate-bucket.ts";
import { PROGRAM } from "../../support/program.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { bytesOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { ALL, contentOf, each, size, TestCluster, tell } from "./test-cluster.ts";

const KEYS = 24;
const PROGRESS_MS = 30_000;
const SHAPE = { drivesEach: size(4, 2), options: () => ({ program: PROGRAM }) };
const LOCAL = { "x-minio-source-proxy-request": "false" };

const pick = <T>(items: readonly T[]): T => items[Math.floor(Math.random() * items.length)] as T;
const siteAt = (url: string): Site => ({ url, accessKey: USER, secretKey: SECRET });

/** A load balancer in front of a cluster, as the other site sees it. When it is cut, bytes vanish without an error. */
class Link implements Disposable {
  private isCut = false;
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer((socket) => this.accept(socket)).listen(0, "127.0.0.1");

  constructor(private readonly to: TestCluster) {}

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as { port: number }).port}`;
  }

  cut(): void {
    this.isCut = true;
    for (const socket of this.sockets) socket.unpipe().resume();
  }

  restore(): void {
    this.isCut = false;
    for (const socket of this.sockets) socket.destroy();
  }

  private accept(client: Socket): void {
    const { nodes } = this.to;
    const node = this.isCut ? null : connect(nodes.port, nodes.hostOf(pick(ALL)));
    for (const [socket, other] of [
      [client, node],
      [node, client],
    ]) {
      if (!socket) continue;
      this.sockets.add(
        socket.on("error", () => this.isCut || other?.destroy()).on("close", () => this.sockets.delete(socket)),
      );
      if (other) socket.pipe(other);
      else socket.resume();
    }
  }

  [Symbol.dispose](): void {
    this.restore();
    this.server.close();
  }
}

/** Clients of both sites that write the same few keys. They remember what was acknowledged. */
class Writers {
  /** Content by `path?versionId=…`, of versions that nobody has tried to delete. */
  readonly kept = new Map<string, string>();
  readonly purged = new Set<string>();
  acknowledged = 0;
  private serial = 0;

  constructor(private readonly sites: readonly TestCluster[]) {}

  async during(faults: () => Promise<void>): Promise<void> {
    const state = { isOver: false };
    const client = async (site: TestCluster): Promise<void> => {
      for (const own: string[] = []; !state.isOver; await Bun.sleep(100)) await this.write(site, own);
    };
    const clients = [...this.sites, ...this.sites].map(client);
    await faults().finally(() => (state.isOver = true));
    await Promise.all(clients);
  }

  async goOn(writes = 20): Promise<void> {
    const wanted = this.acknowledged + writes;
    await waitFor("more acknowledged writes", () => this.acknowledged >= wanted);
  }

  /** `own` has the versions that this client has written, so its site is known to have them. */
  private async write(site: TestCluster, own: string[]): Promise<void> {
    const client = site.client(pick(ALL));
    const dice = Math.random();
    const path = `/both/k${Math.floor(Math.random() * KEYS)}`;
    let status: number;
    if (dice < 0.1 && own.length > 0) {
      const version = own.shift() as string;
      this.kept.delete(version);
      ({ status } = await client.delete(...(version.split("?") as [string, string])));
      if (status === 204) this.purged.add(version);
    } else if (dice < 0.2) ({ status } = await client.delete(path));
    else if (dice < 0.4) {
      const body = `<Tagging><TagSet><Tag><Key>n</Key><Value>${this.serial++}</Value></Tag></TagSet></Tagging>`;
      ({ status } = await client.call("PUT", path, { query: "tagging=", body }));
    } else {
      const content = `${dice < 0.45 ? 2_000_000 : 900} version ${this.serial++}`;
      const answer = await client.put(path, bytesOf(content));
      ({ status } = answer);
      const version = `${path}?versionId=${answer.headers.get("x-amz-version-id")}`;
      if (status === 200) this.kept.set(version, content);
      if (status === 200) own.push(version);
    }
    if (status === 200 || status === 204) this.acknowledged++;
  }
}

async function lagOf(site: TestCluster, bucket: string, node: number = pick(ALL)) {
  const { text } = await site.insist(node, "GET", `/${bucket}`, { query: "replication-metrics=2" });
  const { queued, isBacklogComplete } = JSON.parse(text).currStats;
  return { ...(queued.curr as { count: number; bytes: number }), isComplete: isBacklogComplete as boolean };
}

/** Waits until no site has a backlog. Fails if the backlog stops shrinking, because its rate depends on the machine. */
async function waitForNoLag(sites: readonly TestCluster[], bucket: string, name: string): Promise<void> {
  let pending = Number.POSITIVE_INFINITY;
  let toldMs = performance.now();

  while (pending > 0) {
    pending = await waitFor(`fewer than ${pending} pending versions (${name})`, async () => {
      const lags = await Promise.all(sites.map((site) => lagOf(site, bucket)));
      const count = sum(lags, (lag) => lag.count);
      return lags.every((lag) => lag.isComplete) && count < pending ? count : null;
    });

    if (performance.now() - toldMs < PROGRESS_MS) continue;
    toldMs = performance.now();
    tell(`${name}: ${pending} versions are pending`);
  }
}

async function verify(a: TestCluster, b: TestCluster, bucket: string): Promise<string> {
  const places = [a, b].map((site) => `${site.nodes.urlOf(pick(ALL))}/${bucket}`);
  const env = { SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET };
  return await Bun.spawn([...PROGRAM, "replicate", "verify", "--deep", ...places], {
    env,
    stderr: "inherit",
  }).stdout.text();
}

test("two clusters converge after kills and a cut link, and their lag is 0 exactly when they have", async () => {
  await using a = await TestCluster.start(SHAPE);
  await using b = await TestCluster.start(SHAPE);
  using toA = new Link(a);
  using toB = new Link(b);
  const sites = [a, b];
  const links = [toA, toB];
  for (const bucket of ["both", "counted"]) {
    for (const site of sites) await makeVersionedBucket(siteAt(site.nodes.urlOf(1)), bucket);
    await replicateBucket(siteAt(a.nodes.urlOf(1)), siteAt(toB.url), bucket);
    await replicateBucket(siteAt(b.nodes.urlOf(1)), siteAt(toA.url), bucket);
  }
  const writers = new Writers(sites);
  const killAndStart = async (site: TestCluster, ...numbers: number[]): Promise<void> => {
    await Promise.all(numbers.map((number) => site.nodes.node(number).kill()));
    await writers.goOn();
    await site.nodes.start(...numbers);
    tell(`site ${sites.indexOf(site) + 1}: killed and started node ${numbers.join(", ")}`);
  };
  /** The link is cut as soon as both say 0, so that nothing can arrive between that and the comparison. */
  const converges = async (name: string, bucket = "both"): Promise<void> => {
    const began = performance.now();
    await waitForNoLag(sites, bucket, name);
    for (const link of links) link.cut();
    const seconds = Math.round((performance.now() - began) / 1000);
    const verdict = await verify(a, b, bucket);
    expect(verdict).toEndWith("no difference.\n");
    for (const link of links) link.restore();
    tell(`${name}: lag 0 after ${seconds} s. ${verdict.trim()}`);
  };

  await writers.during(async () => {
    for (let round = 0; round < size(4, 1); round++) {
      await writers.goOn();
      await Promise.all(sites.map((site) => killAndStart(site, pick(ALL))));
    }
    await killAndStart(b, ...ALL);
    await writers.goOn();
  });
  await converges("nodes killed on both sites, then all of one");

  await writers.during(async () => {
    await writers.goOn();
    for (const link of links) link.cut();
    const lasting = Bun.sleep(size(180_000, 0));
    for (let i = 0; i < 30; i++) await a.put((i % 4) + 1, `/counted/k${i}`, "1000 counted");
    await killAndStart(a, ...ALL);
    await lasting;
    for (const node of ALL)
      await waitFor("an exact lag", async () =>
        Bun.deepEquals(await lagOf(a, "counted", node), { count: 30, bytes: 30_000, isComplete: true }),
      );
    for (const link of links) link.restore();
    await Promise.all(sites.map((site) => killAndStart(site, pick(ALL))));
  });
  await converges("link cut, backlog kept over a kill of all nodes", "counted");
  await converges("writes on both sides of the cut");

  for (const site of sites)
    await each([...writers.kept.keys(), ...writers.purged], 8, async (version) => {
      const [path = "", query = ""] = version.split("?");
      const answer = await site.insist(pick(ALL), "GET", path, { query, headers: LOCAL });
      const content = writers.kept.get(version);
      expect(content === undefined ? answer.status : contentOf(answer, content), version).toBe(content ?? 404);
    });
  tell(
    `${writers.acknowledged} changes acknowledged; ${writers.kept.size} versions kept, ${writers.purged.size} deleted`,
  );
});
