/** Nodes and drives that return or are replaced are fully healed, without any client reading meanwhile. */
import { expect, test } from "bun:test";
import { mkdirSync, renameSync } from "node:fs";
import { each, pathsOf, size, TestCluster, tell } from "./test-cluster.ts";

const content = (i: number, words: string): string => `${i % 20 === 0 ? 2_000_000 : 3_000} ${words} ${i}`;

for (const writer of ["lives", "is dead by then"])
  test(`7: two minutes after an outage of two minutes nothing is missing, if the writer ${writer}`, async () => {
    await using cluster = await TestCluster.start();
    const written = pathsOf("written", size(1_200, 60));
    const deleted = pathsOf("deleted", 20);
    await each([...written.slice(0, 40), ...deleted], 4, (path, i) => cluster.put(1, path, content(i, "old")));
    await cluster.nodes.node(4).kill();
    const outage = Bun.sleep(size(120_000, 3_000));
    for (const path of deleted) expect((await cluster.insist(2, "DELETE", path)).status).toBe(204);
    await cluster.makeBucket("/later");
    await each(written, 1, (path, i) => cluster.put(2, path, content(i, "new")));
    await outage;
    await cluster.put(2, "/later/last", "900 last"); // too late for any hint to be persisted
    if (writer !== "lives") await cluster.nodes.node(2).kill();
    await cluster.nodes.start(4);
    const paths = [...written, ...deleted, "/later/last"];
    tell(`${paths.length} keys whole after ${await cluster.becomesWhole(paths, [1, 3, 4])} s`);
    await cluster.nodes.node(2).kill();
    await each(written, 2, async (path, i) => void (await cluster.shows([4], path, content(i, "new"))));
    for (const path of deleted) expect((await cluster.insist(4, "GET", path)).status).toBe(404);
  });

function replace(folder: string): void {
  renameSync(folder, `${folder}.old`);
  mkdirSync(folder);
}

test("a drive is replaced while its node runs, then a whole node: both are rebuilt, and another may die", async () => {
  await using cluster = await TestCluster.start();
  const paths = pathsOf("kept", size(300, 30));
  await each(paths, 4, (path, i) => cluster.put(1, path, content(i, "kept")));
  await cluster.becomesWhole(paths);
  const traffic = cluster.traffic([2, 3, 4]);
  replace(cluster.nodes.foldersOf(3)[1] as string);
  expect(await cluster.nodes.said(3, "rebuild started", "")).not.toBeNull();
  tell(`the drive is whole after ${await cluster.becomesWhole(paths)} s`);
  await cluster.nodes.node(1).kill(); // the node that formats a new store
  for (const folder of cluster.nodes.foldersOf(1)) replace(folder);
  await cluster.keepsAlive(traffic);
  await cluster.nodes.start(1);
  tell(`the node is whole after ${await cluster.becomesWhole(paths)} s`);
  await cluster.audit();
  await cluster.nodes.node(2).kill();
  await each(paths, 2, async (path, i) => void (await cluster.shows([1], path, content(i, "kept"))));
});
