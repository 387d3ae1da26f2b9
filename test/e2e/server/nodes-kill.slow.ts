/**
 * Four nodes under load are killed or frozen, in turn or all at once. No acknowledged write is lost and no deleted key
 * reappears. Each key has one writer, which sends each operation to any node. test/e2e/cluster has the long runs.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { randomOf, Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-nodes-kill-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const ROUNDS = IS_LONG ? 3 : 1;
const WRITES_BETWEEN_FAULTS = IS_LONG ? 30 : 6;
const ALL = [1, 2, 3, 4] as const;

async function moreWrites(traffic: Traffic): Promise<void> {
  const wanted = traffic.acknowledged + WRITES_BETWEEN_FAULTS;
  await waitFor("more acknowledged writes", () => traffic.acknowledged >= wanted);
}

test("nodes that are killed and frozen under load lose nothing that was acknowledged", async () => {
  const seed = Number(process.env["CLUSTER_SEED"] ?? String(process.pid));
  const random = randomOf(seed);
  await using nodes = await NodeProcesses.create(root);
  await nodes.start(...ALL);
  expect((await nodes.client(1).put("/kill", "")).status).toBe(200);
  const through = ALL.map((number) => nodes.client(number));

  for (let round = 0; round < ROUNDS; round++) {
    const victim = 1 + Math.floor(random() * ALL.length);
    const others = ALL.filter((number) => number !== victim).map((number) => nodes.client(number));
    await using traffic = new Traffic({ through, below: `/kill/all-${round}`, clients: 4, seed: seed + round });
    await moreWrites(traffic);

    // Clients that use all nodes soon wait for the frozen one, so others have to write meanwhile.
    nodes.node(victim).signal("SIGSTOP");
    await using meanwhile = new Traffic({ through: others, below: `/kill/others-${round}`, clients: 4, seed });
    await moreWrites(meanwhile);
    nodes.node(victim).signal("SIGCONT");
    await meanwhile.stop();
    await moreWrites(traffic);

    await nodes.node(victim).kill();
    await moreWrites(traffic);
    if (IS_LONG) {
      await nodes.start(victim);
      await moreWrites(traffic);
    }

    await Promise.all(ALL.map((number) => nodes.node(number).kill()));
    await traffic.stop();
    await nodes.start(...ALL);

    for (const one of [traffic, meanwhile])
      expect({ seed, wrong: await one.audit(through) }).toEqual({ seed, wrong: [] });
  }
});
