/**
 * Four nodes under load are killed or frozen, in turn or all at once. No acknowledged write is lost and no deleted key
 * reappears. Each key has one writer, which sends each operation to any node. test/trials has the long runs.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "./node-processes.ts";
import { randomOf, Traffic } from "./traffic.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-nodes-kill-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const SECONDS = 4;
const ALL = [1, 2, 3, 4] as const;

async function disturb(nodes: NodeProcesses, random: () => number): Promise<void> {
  const number = 1 + Math.floor(random() * 4);
  const what = random();
  if (what < 0.15) {
    await Promise.all(ALL.map((one) => nodes.node(one).kill()));
    await nodes.start(...ALL);
  } else if (what < 0.45) {
    const { pid } = nodes.node(number);
    process.kill(pid, "SIGSTOP");
    await Bun.sleep(200 + random() * 5_000);
    process.kill(pid, "SIGCONT");
  } else {
    await nodes.node(number).kill();
    await Bun.sleep(random() * 1_000);
    await nodes.start(number);
  }
}

test("nodes that are killed and frozen under load lose nothing that was acknowledged", async () => {
  const seed = Number(process.env["CLUSTER_SEED"] ?? String(process.pid));
  const random = randomOf(seed);
  await using nodes = await NodeProcesses.create(root);
  await nodes.start(...ALL);
  expect((await nodes.client(1).put("/kill", "")).status).toBe(200);
  const through = ALL.map((number) => nodes.client(number));
  await using traffic = new Traffic({ through, below: "/kill/k", clients: 8, pauseMs: 5, seed });
  for (const until = performance.now() + SECONDS * 1000; performance.now() < until || traffic.acknowledged === 0; ) {
    await Bun.sleep(200 + random() * 800);
    await disturb(nodes, random);
  }
  expect({ seed, wrong: await traffic.audit(through) }).toEqual({ seed, wrong: [] });
});
