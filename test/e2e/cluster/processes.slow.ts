/** Nodes with several processes: workers are killed under load, and the number changes node by node. */
import { expect, test } from "bun:test";
import { randomOf } from "../../support/traffic.ts";
import { ALL, pathsOf, size, Trial, tell } from "./trial.ts";

const EMPTY_BODY = { headers: { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") } };

function withProcesses(processes: number) {
  return { program: undefined, flags: ["--processes", String(processes)] };
}

async function restart(trial: Trial, number: number, processes: number): Promise<void> {
  expect(await trial.nodes.node(number).stop()).toBe(0);
  const node = trial.nodes.spawn(number, withProcesses(processes));
  expect(await node.until(({ event }) => event === "listening")).not.toBeNull();
  expect((await trial.insist(number, "GET", "/minio/health/ready")).status).toBe(200);
}

test("workers that are killed under load are restarted, and nothing is lost", async () => {
  await using trial = await Trial.start({ options: () => withProcesses(2) });
  const traffic = trial.traffic(ALL, 6, 20);
  const random = randomOf(process.pid);
  const kills = size(20, 4);
  for (let i = 0; i < kills; i++) {
    const node = trial.nodes.node(1 + Math.floor(random() * 4));
    const served = node.log().filter(({ event }) => event === "worker process serving");
    process.kill(node.children()[Math.floor(random() * 2)] as number, "SIGKILL");
    const restarted = await node.until(
      ({ event, pid }) => event === "worker process serving" && served.every((one) => one["pid"] !== pid),
    );
    expect(restarted, node.lines.join("\n")).not.toBeNull();
    await trial.keepsAlive(traffic);
  }
  tell(`${kills} workers killed`);
  await trial.audit();
});

test("the number of processes changes node by node, and the cluster still counts machines", async () => {
  await using trial = await Trial.start({ options: (number) => withProcesses(number === 1 ? 4 : 1) });
  const traffic = trial.traffic(ALL, 6, 20);
  for (const [number, processes] of [
    [2, 5], // one more than its drives
    [1, 2],
    [3, 2],
    [2, 1],
  ] as const) {
    await restart(trial, number, processes);
    await trial.keepsAlive(traffic);
  }
  await trial.audit();
  const { servers } = JSON.parse((await trial.insist(1, "GET", "/minio/admin/v3/info", EMPTY_BODY)).text);
  expect(servers).toMatchObject(ALL.map(() => ({ state: "online", drives: { length: 4 } })));
});

test("a node that restarts with fewer processes replays the hints of all of them", async () => {
  await using trial = await Trial.start({ options: (number) => withProcesses(number === 1 ? 3 : 1) });
  await trial.nodes.node(4).kill();
  const paths = pathsOf("missed", 20);
  await Promise.all(paths.map((path) => trial.put(1, path, "300000 missed"))); // on several connections
  // One process has at most two drives, which the set could spare. The node has four.
  const probe = await trial.client(1).get("/minio/health/cluster", "maintenance=true");
  expect(probe.status).toBe(412);
  await restart(trial, 1, 1);
  await trial.nodes.start(4);
  await trial.becomesWhole(paths);
});
