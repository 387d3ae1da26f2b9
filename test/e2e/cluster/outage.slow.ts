/** Nodes and drives that return or are replaced are fully healed, without any client reading meanwhile. */
import { expect, test } from "bun:test";
import { mkdirSync, renameSync } from "node:fs";
import { each, pathsOf, size, Trial, tell } from "./trial.ts";

const content = (i: number, words: string): string => `${i % 20 === 0 ? 2_000_000 : 3_000} ${words} ${i}`;

for (const writer of ["lives", "is dead by then"])
  test(`7: two minutes after an outage of two minutes nothing is missing, if the writer ${writer}`, async () => {
    await using trial = await Trial.start();
    const written = pathsOf("written", size(1_200, 60));
    const deleted = pathsOf("deleted", 20);
    await each([...written.slice(0, 40), ...deleted], 4, (path, i) => trial.put(1, path, content(i, "old")));
    await trial.nodes.node(4).kill();
    const outage = Bun.sleep(size(120_000, 3_000));
    for (const path of deleted) expect((await trial.insist(2, "DELETE", path)).status).toBe(204);
    await trial.makeBucket("/later");
    await each(written, 1, (path, i) => trial.put(2, path, content(i, "new")));
    await outage;
    await trial.put(2, "/later/last", "900 last"); // too late for any hint to be persisted
    if (writer !== "lives") await trial.nodes.node(2).kill();
    await trial.nodes.start(4);
    const paths = [...written, ...deleted, "/later/last"];
    tell(`${paths.length} keys whole after ${await trial.becomesWhole(paths, [1, 3, 4])} s`);
    await trial.nodes.node(2).kill();
    await each(written, 2, async (path, i) => void (await trial.shows([4], path, content(i, "new"))));
    for (const path of deleted) expect((await trial.insist(4, "GET", path)).status).toBe(404);
  });

function replace(folder: string): void {
  renameSync(folder, `${folder}.old`);
  mkdirSync(folder);
}

test("a drive is replaced while its node runs, then a whole node: both are rebuilt, and another may die", async () => {
  await using trial = await Trial.start();
  const paths = pathsOf("kept", size(300, 30));
  await each(paths, 4, (path, i) => trial.put(1, path, content(i, "kept")));
  await trial.becomesWhole(paths);
  const traffic = trial.traffic([2, 3, 4]);
  replace(trial.nodes.foldersOf(3)[1] as string);
  expect(await trial.nodes.said(3, "rebuild started", "")).not.toBeNull();
  tell(`the drive is whole after ${await trial.becomesWhole(paths)} s`);
  await trial.nodes.node(1).kill(); // the node that formats a new store
  for (const folder of trial.nodes.foldersOf(1)) replace(folder);
  await trial.keepsAlive(traffic);
  await trial.nodes.start(1);
  tell(`the node is whole after ${await trial.becomesWhole(paths)} s`);
  await trial.audit();
  await trial.nodes.node(2).kill();
  await each(paths, 2, async (path, i) => void (await trial.shows([1], path, content(i, "kept"))));
});
