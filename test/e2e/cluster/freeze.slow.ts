/** A node that is frozen for a long time, and one whose clock is wrong. */
import { expect, test } from "bun:test";
import { waitFor } from "../../support/wait-for.ts";
import { ALL, IS_SHORT, Trial } from "./trial.ts";

test("9: a node that is frozen for 10, 60 and 200 s while it writes undoes nothing when it resumes", async () => {
  await using trial = await Trial.start();
  const others = trial.traffic([2, 3, 4], 2);
  for (const seconds of IS_SHORT ? [3] : [10, 60, 200]) {
    const own = trial.traffic([1], 6, 0);
    await trial.keepsAlive(own, 20);
    trial.nodes.node(1).signal("SIGSTOP");
    await Promise.all([Bun.sleep(seconds * 1000), trial.keepsAlive(others)]);
    trial.nodes.node(1).signal("SIGCONT");
    await trial.keepsAlive(own, 20);
    await own.stop();
  }
  await trial.audit();
});

test("a node whose clock is ten minutes ahead refuses writes, and hides no write of others", async () => {
  await using trial = await Trial.start();
  const traffic = trial.traffic(ALL, 3, 30);
  const refusal = async (): Promise<string> => (await trial.client(2).put("/trial/shared", "ahead")).text;
  await trial.keepsAlive(traffic);
  await trial.afflict(2, { clockAheadMs: 600_000 });
  await waitFor("node 2 to refuse writes", async () => (await refusal()).includes("this node's clock"));
  await trial.put(1, "/trial/shared", "9 later");
  await trial.shows(ALL, "/trial/shared", "9 later");
  await trial.keepsAlive(traffic, 30);
  await trial.nodes.node(2).kill();
  await trial.nodes.start(2);
  expect(await refusal()).toContain("this node's clock");
  await trial.keepsAlive(traffic, 30);
  await trial.afflict(2, {});
  await trial.put(2, "/trial/shared", "9 set");
  await trial.shows(ALL, "/trial/shared", "9 set");
  await trial.keepsAlive(traffic, 30);
  await trial.audit();
  for (const number of ALL) {
    await trial.put(number, `/trial/new-${number}`, "9 new");
    const { headers } = await trial.insist(number, "HEAD", `/trial/new-${number}`);
    expect(Date.parse(headers.get("last-modified") ?? "") - Date.now(), `node ${number}`).toBeLessThan(30_000);
  }
});
