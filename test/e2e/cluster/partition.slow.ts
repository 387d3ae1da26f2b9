/** Packets between nodes are dropped, while clients reach all of them. */
import { expect, test } from "bun:test";
import { Namespaces, NETWORK } from "./namespaces.ts";
import { ALL, size, TestCluster, tell } from "./test-cluster.ts";

interface Cut {
  readonly name: string;
  /** For each node: the nodes whose packets it drops. */
  readonly deaf: readonly (readonly number[])[];
  readonly writers: readonly number[];
}
const CUTS: readonly Cut[] = [
  { name: "one node is cut off", deaf: [[2, 3, 4], [1], [1], [1]], writers: [2, 3, 4] },
  {
    name: "two halves",
    deaf: [
      [3, 4],
      [3, 4],
      [1, 2],
      [1, 2],
    ],
    writers: [],
  },
  { name: "one node hears nobody", deaf: [[], [], [1, 2, 4], []], writers: [1, 2, 4] },
  { name: "two nodes do not reach each other", deaf: [[2], [1], [], []], writers: ALL },
];

if (!Namespaces.arePossible) tell("partitions are skipped: they need unshare --net, nsenter, ip and nft");

test.skipIf(!Namespaces.arePossible)(
  "the side with a quorum writes, no side serves stale data, later all agree (needs network namespaces)",
  async () => {
    using spaces = await Namespaces.create(ALL);
    await using cluster = await TestCluster.start({
      network: NETWORK,
      options: (one) => ({ through: spaces.enter(one) }),
    });
    const traffic = cluster.traffic(ALL, 4, 100);
    for (const [i, { name, deaf, writers }] of CUTS.slice(0, size(CUTS.length, 2)).entries()) {
      const path = `/bucket/cut-${i}`;
      await cluster.put(1, path, "900 before");
      await cluster.becomesWhole([path]);
      await cluster.keepsAlive(traffic);
      for (const number of ALL) spaces.deafen(number, deaf[number - 1] ?? []);
      const lasting = Bun.sleep(size(15_000, 0));
      for (const number of writers) await cluster.put(number, path, "900 meanwhile");
      for (const number of ALL.filter((one) => !writers.includes(one))) {
        const answers = [cluster.client(number).get(path), cluster.client(number).put(`${path}-refused`, "")];
        for (const { status } of await Promise.all(answers)) expect(status, `${name}: node ${number}`).toBe(503);
      }
      await lasting;
      for (const number of ALL) spaces.deafen(number, []);
      const began = performance.now();
      await cluster.shows(ALL, path, writers.length > 0 ? "900 meanwhile" : "900 before");
      tell(`${name}: all serve again after ${Math.round(performance.now() - began)} ms`);
      await cluster.becomesWhole([path, `${path}-refused`]);
    }
    await cluster.audit();
  },
);
