/** What the clients of other nodes notice when one dies or freezes. Needs an idle machine. */
import { expect, test } from "bun:test";
import { TestCluster, tell } from "./test-cluster.ts";

// With 12 + 4 a write needs every node for its spare shards, so it waits until a frozen one is offline (ADR 0057).
for (const [signal, limitMs] of [
  ["SIGKILL", 500],
  ["SIGSTOP", 3_000],
] as const)
  test(`9: when a node gets ${signal}, no request to another one fails or takes ${limitMs} ms`, async () => {
    await using cluster = await TestCluster.start();
    const warming = cluster.traffic([1, 2, 3, 4], 3, 0);
    await cluster.keepsAlive(warming, 50);
    await cluster.audit();
    const traffic = cluster.traffic([2, 3, 4], 4, 100);
    await Bun.sleep(2_000);
    const beforeMs = traffic.slowest.ms;
    cluster.nodes.node(1).signal(signal);
    await Bun.sleep(5_000);
    await traffic.stop();
    tell(`slowest request: ${beforeMs} ms before, ${traffic.slowest.ms} ms with the fault`);
    expect(traffic.refused).toEqual([]);
    expect(traffic.slowest.ms, traffic.slowest.request).toBeLessThan(limitMs);
    await cluster.audit([2, 3, 4]);
  });
