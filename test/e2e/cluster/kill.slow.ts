/** kill -9 under load. CLUSTER_SECONDS=n bounds the run. */
import { expect, test } from "bun:test";
import { randomOf } from "../../support/traffic.ts";
import { ALL, size, Trial, tell } from "./trial.ts";

const SECONDS = Number(process.env["CLUSTER_SECONDS"] ?? size(600, 5));

test(
  `a random node is killed each second for ${SECONDS} s, and now and then all at once: nothing is lost or undone`,
  async () => {
    // The executable starts faster than the sources.
    await using trial = await Trial.start({ drivesEach: 1, options: () => ({ program: undefined }) });
    const random = randomOf(process.pid);
    const traffic = trial.traffic(ALL, 6, 50);
    let kills = 0;
    for (const until = performance.now() + SECONDS * 1000; performance.now() < until; kills++) {
      const second = Bun.sleep(1_000); // or as long as a start takes
      await trial.keepsAlive(traffic, 2);
      const victims = kills % 30 === 1 ? ALL : [1 + Math.floor(random() * 4)];
      await Promise.all(victims.map((number) => trial.nodes.node(number).kill()));
      await Promise.all([trial.nodes.start(...victims), second]);
    }
    tell(`${kills} kills`);
    await trial.audit();
  },
  (SECONDS + 600) * 1000,
);

test("nodes that are stopped and started one after the other under load give no wrong response", async () => {
  await using trial = await Trial.start({ drivesEach: 1 });
  const traffic = trial.traffic(ALL, 8, 5);
  for (const number of ALL.slice(0, size(4, 2))) {
    await trial.keepsAlive(traffic, 30);
    expect(await trial.nodes.node(number).stop()).toBe(0);
    await trial.nodes.start(number);
  }
  await trial.audit();
});
