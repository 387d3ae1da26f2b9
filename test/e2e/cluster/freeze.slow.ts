/** A node that is frozen for a long time, and one whose clock is wrong. */
import { expect, test } from "bun:test";
import { waitFor } from "../../support/wait-for.ts";
import { ALL, IS_SHORT, TestCluster } from "./test-cluster.ts";

test("9: a node that is frozen for 10, 60 and 200 s while it writes undoes nothing when it resumes", async () => {
  await using cluster = await TestCluster.start();
  const others = cluster.traffic([2, 3, 4], 2);
  for (const seconds of IS_SHORT ? [3] : [10, 60, 200]) {
    const own = cluster.traffic([1], 6, 0);
    await cluster.keepsAlive(own, 20);
    cluster.nodes.node(1).signal("SIGSTOP");
    await Promise.all([Bun.sleep(seconds * 1000), cluster.keepsAlive(others)]);
    cluster.nodes.node(1).signal("SIGCONT");
    await cluster.keepsAlive(own, 20);
    await own.stop();
  }
  await cluster.audit();
});

test("a node whose clock is ten minutes ahead refuses writes, and hides no write of others", async () => {
  await using cluster = await TestCluster.start();
  const traffic = cluster.traffic(ALL, 3, 30);
  const refusal = async (): Promise<string> => (await cluster.client(2).put("/bucket/shared", "ahead")).text;
  await cluster.keepsAlive(traffic);
  await cluster.afflict(2, { clockAheadMs: 600_000 });
  await waitFor("node 2 to refuse writes", async () => (await refusal()).includes("this node's clock"));
  await cluster.put(1, "/bucket/shared", "9 later");
  await cluster.shows(ALL, "/bucket/shared", "9 later");
  await cluster.keepsAlive(traffic, 30);
  await cluster.nodes.node(2).kill();
  await cluster.nodes.start(2);
  expect(await refusal()).toContain("this node's clock");
  await cluster.keepsAlive(traffic, 30);
  await cluster.afflict(2, {});
  await cluster.put(2, "/bucket/shared", "9 set");
  await cluster.shows(ALL, "/bucket/shared", "9 set");
  await cluster.keepsAlive(traffic, 30);
  await cluster.audit();
  for (const number of ALL) {
    await cluster.put(number, `/bucket/new-${number}`, "9 new");
    const { headers } = await cluster.insist(number, "HEAD", `/bucket/new-${number}`);
    expect(Date.parse(headers.get("last-modified") ?? "") - Date.now(), `node ${number}`).toBeLessThan(30_000);
  }
});
