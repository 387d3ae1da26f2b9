/** A pool is drained under load while a node is killed every few seconds. DRAIN_OBJECTS=n sets the size. */
import { expect, test } from "bun:test";
import type { PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import type { NodeProcesses } from "../../support/node-processes.ts";
import { randomOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { ALL, each, size, TestCluster, tell } from "./test-cluster.ts";

const OBJECTS = Number(process.env["DRAIN_OBJECTS"] ?? size(100_000, 1_500));
/** The admin API demands the hash of the body, here an empty one. */
const SIGNED = { headers: { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") } };
const KILL_MS = 3_000;

/** Most objects are inline, one in a hundred has files. */
const contentOf = (i: number): string => `${i % 100 === 0 ? 1_200_000 : 700} object-${i}`;
const pathOf = (i: number): string => `/still/${i % 97}/${i}`;

test(
  `${OBJECTS} objects are drained while a node is killed every few seconds: none is missing, twice or changed`,
  async () => {
    // Every node has one drive in each pool, so every kill hits the source and the target.
    let pools = [1];
    const argumentOf = (nodes: NodeProcesses, pool: number): string =>
      `http://${nodes.hostOf(1).replace(/1$/, "{1...4}")}:${nodes.port}/proc/self/cwd/${pool}`;
    await using cluster = await TestCluster.start({
      drivesEach: 2,
      options: (_, nodes) => ({ program: undefined, endpoints: pools.map((pool) => argumentOf(nodes, pool)) }),
    });
    const restartWith = async (...named: number[]): Promise<void> => {
      await Promise.all(ALL.map((node) => cluster.nodes.node(node).stop()));
      pools = named;
      await cluster.nodes.start(...ALL);
    };
    const admin = (node: number, method: string, path: string, query = "") =>
      cluster.insist(node, method, `/minio/admin/v3/${path}`, { query, ...SIGNED });
    const firstPool = async (node: number): Promise<PoolMoveFacts> =>
      JSON.parse((await admin(node, "GET", "pools/moves")).text).pools[0];
    await cluster.makeBucket("/still");
    const numbers = Array.from({ length: OBJECTS }, (_, i) => i);
    await each(numbers, 32, (i) => cluster.put(1 + (i % 4), pathOf(i), contentOf(i)));
    const before = await listing(cluster, 1);
    expect(before).toHaveLength(numbers.length);

    tell(`${OBJECTS} objects written`);
    await restartWith(1, 2);
    await waitFor("two open pools", async () =>
      /("state":"open".*){2}/.test((await admin(4, "GET", "pools/moves")).text),
    );

    const traffic = cluster.traffic(ALL, 3, 100);
    const random = randomOf(process.pid);
    const began = performance.now();
    const seconds = (): number => Math.round((performance.now() - began) / 1000);
    expect((await admin(4, "POST", "pools/decommission", "by-id=true&pool=0")).text).toBe("");
    let kills = 0;
    for (; (await firstPool(4)).state !== "drained"; kills++) {
      const victim = ALL[Math.floor(random() * ALL.length)] as number;
      await cluster.nodes.node(victim).kill();
      await cluster.nodes.start(victim);
      await Bun.sleep(KILL_MS);
      if (kills % 10 !== 0) continue;
      expect(await listing(cluster, victim)).toEqual(before);
      tell(`${seconds()} s: ${(await firstPool(4)).drain?.versions} versions moved`);
    }
    const moved = (await firstPool(4)).drain?.versions;
    tell(`${moved} versions moved in ${seconds()} s, ${kills} kills`);

    await traffic.stop();
    await restartWith(2);
    expect(await listing(cluster, 1)).toEqual(before);
    await each(numbers, 32, async (i) => void (await cluster.shows([1 + (i % 4)], pathOf(i), contentOf(i))));
    expect(traffic.wrong).toEqual([]);
    expect(await traffic.audit(ALL.map((node) => cluster.client(node)))).toEqual([]);
  },
  4 * 3_600_000,
);

/** Key, time, ETag and size of every object. */
async function listing(cluster: TestCluster, node: number): Promise<string[]> {
  const rows: string[] = [];
  for (let after = ""; ; ) {
    const query = `list-type=2&start-after=${encodeURIComponent(after)}`;
    const { status, text } = await cluster.insist(node, "GET", "/still", { query });
    expect(status, text).toBe(200);
    for (const [row = "", key = ""] of text.matchAll(/<Contents><Key>([^<]*).*?<\/Contents>/g)) {
      rows.push(row);
      after = key;
    }
    if (!text.includes("<IsTruncated>true")) return rows;
  }
}
