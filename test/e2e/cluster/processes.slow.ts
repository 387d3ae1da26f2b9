/** Nodes with several processes: workers are killed under load, and the number changes node by node. */
import { expect, test } from "bun:test";
import { randomOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { ALL, pathsOf, size, TestCluster, tell } from "./test-cluster.ts";

const EMPTY_BODY = { headers: { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") } };

function withProcesses(processes: number) {
  return { program: undefined, flags: ["--processes", String(processes)] };
}

async function restart(cluster: TestCluster, number: number, processes: number): Promise<void> {
  expect(await cluster.nodes.node(number).stop()).toBe(0);
  const node = cluster.nodes.spawn(number, withProcesses(processes));
  expect(await node.until(({ event }) => event === "listening")).not.toBeNull();

  // The node is ready once it has caught up with the writes that it missed, which can outlast a client's retries.
  await waitFor(`node ${number} to be ready`, async () => {
    const probe = await cluster.client(number).call("GET", "/minio/health/ready", {});
    return probe.status === 200;
  });

  // A node that makes no progress for five minutes reports ready too.
  expect(node.log().map(({ event }) => event)).not.toContain("node ready with lagging drives");
}

test("workers that are killed under load are restarted, and nothing is lost", async () => {
  await using cluster = await TestCluster.start({ options: () => withProcesses(2) });
  const traffic = cluster.traffic(ALL, 6, 20);
  const random = randomOf(process.pid);
  const kills = size(20, 4);
  for (let i = 0; i < kills; i++) {
    const node = cluster.nodes.node(1 + Math.floor(random() * 4));
    const served = node.log().filter(({ event }) => event === "worker process serving");
    process.kill(node.children()[Math.floor(random() * 2)] as number, "SIGKILL");
    const restarted = await node.until(
      ({ event, pid }) => event === "worker process serving" && served.every((one) => one["pid"] !== pid),
    );
    expect(restarted, node.lines.join("\n")).not.toBeNull();
    await cluster.keepsAlive(traffic);
  }
  tell(`${kills} workers killed`);
  await cluster.audit();
});

test("the number of processes changes node by node, and the cluster still counts machines", async () => {
  await using cluster = await TestCluster.start({ options: (number) => withProcesses(number === 1 ? 4 : 1) });
  const traffic = cluster.traffic(ALL, 6, 20);
  for (const [number, processes] of [
    [2, 5], // one more than its drives
    [1, 2],
    [3, 2],
    [2, 1],
  ] as const) {
    await restart(cluster, number, processes);
    await cluster.keepsAlive(traffic);
  }
  await cluster.audit();
  const { servers } = JSON.parse((await cluster.insist(1, "GET", "/minio/admin/v3/info", EMPTY_BODY)).text);
  expect(servers).toMatchObject(ALL.map(() => ({ state: "online", drives: { length: 4 } })));
});

test("a node that restarts with fewer processes replays the hints of all of them", async () => {
  await using cluster = await TestCluster.start({ options: (number) => withProcesses(number === 1 ? 3 : 1) });
  await cluster.nodes.node(4).kill();
  const paths = pathsOf("missed", 20);
  await Promise.all(paths.map((path) => cluster.put(1, path, "300000 missed"))); // on several connections
  // One process has at most two drives, which the set could spare. The node has four.
  const probe = await cluster.client(1).get("/minio/health/cluster", "maintenance=true");
  expect(probe.status).toBe(412);
  await restart(cluster, 1, 1);
  await cluster.nodes.start(4);
  await cluster.becomesWhole(paths);
});
