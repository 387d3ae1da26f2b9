/** kill -9 under load. CLUSTER_SECONDS=n bounds the run. */
import { expect, test } from "bun:test";
import { randomOf } from "../../support/traffic.ts";
import { ALL, size, TestCluster, tell } from "./test-cluster.ts";

const SECONDS = Number(process.env["CLUSTER_SECONDS"] ?? size(600, 5));

test(
  `a random node is killed each second for ${SECONDS} s, and now and then all at once: nothing is lost or undone`,
  async () => {
    // The executable starts faster than the sources.
    await using cluster = await TestCluster.start({ drivesEach: 1, options: () => ({ program: undefined }) });
    const random = randomOf(process.pid);
    const traffic = cluster.traffic(ALL, 6, 50);
    let kills = 0;
    const until = performance.now() + SECONDS * 1000;
    // The second round kills all nodes at once, and a slow machine must not skip that round.
    for (; kills < 2 || performance.now() < until; kills++) {
      const second = Bun.sleep(1_000); // or as long as a start takes
      await cluster.keepsAlive(traffic, 2);
      const victims = kills % 30 === 1 ? ALL : [1 + Math.floor(random() * 4)];
      await Promise.all(victims.map((number) => cluster.nodes.node(number).kill()));
      await Promise.all([cluster.nodes.start(...victims), second]);
    }
    tell(`${kills} kills`);
    await cluster.audit();
  },
  (SECONDS + 600) * 1000,
);

test("nodes that are stopped and started one after the other under load give no wrong response", async () => {
  await using cluster = await TestCluster.start({ drivesEach: 1 });
  const traffic = cluster.traffic(ALL, 8, 5);
  for (const number of ALL.slice(0, size(4, 2))) {
    await cluster.keepsAlive(traffic, 30);
    expect(await cluster.nodes.node(number).stop()).toBe(0);
    await cluster.nodes.start(number);
  }
  await cluster.audit();
});
