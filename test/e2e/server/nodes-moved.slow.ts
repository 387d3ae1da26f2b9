/** What an operator changes about a stopped cluster: the names of its hosts, and the places of its drives. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-moved-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const LARGE = Buffer.alloc(3_000_000, "large ");

async function stopAll(nodes: NodeProcesses): Promise<void> {
  expect(await Promise.all(nodes.numbers.map((number) => nodes.node(number).stop()))).toEqual([0, 0, 0, 0]);
}

function exchange(one: string, other: string): void {
  renameSync(one, `${one}-out`);
  renameSync(other, one);
  renameSync(`${one}-out`, other);
}

test("hosts can be renamed, and drives swapped between two nodes are reported with both positions", async () => {
  await using before = await NodeProcesses.create(root, { drivesEach: 2 });
  await before.start(1, 2, 3, 4);
  await before.client(1).put("/bucket", "");
  expect((await before.client(2).put("/bucket/large", LARGE)).status).toBe(200);
  await stopAll(before);

  const network = before.hostOf(1).replace(/^127\.\d+(\.\d+)\.1$/, "127.251$1");
  await using nodes = await NodeProcesses.create(root, { drivesEach: 2, network });
  const cables = [nodes.foldersOf(1)[0], nodes.foldersOf(3)[1]] as [string, string];
  exchange(...cables);
  await nodes.start(1, 2, 3, 4);
  const logged = JSON.stringify(await nodes.said(1, "drive", "in the position of another drive"));
  for (const place of [`${nodes.urlOf(1)}/proc/self/cwd/1`, `${nodes.urlOf(3)}/proc/self/cwd/2`])
    expect(logged).toContain(place);
  for (const number of [1, 3])
    await waitFor(
      "a write quorum",
      async () => (await nodes.client(number).get("/minio/health/cluster")).status === 200,
    );
  expect(LARGE.equals((await nodes.client(3).get("/bucket/large")).bytes)).toBe(true);
  expect((await nodes.client(1).put("/bucket/meanwhile", "meanwhile")).status).toBe(200);
  await stopAll(nodes);
  if (!IS_LONG) return;

  exchange(...cables);
  await nodes.start(1, 2, 3, 4);
  for (const number of nodes.numbers) expect(await nodes.said(number, "node ready", "")).not.toBeNull();
  // Nodes that start together do not wait for their drives to catch up.
  for (const place of [`${nodes.urlOf(1)}/proc/self/cwd/1`, `${nodes.urlOf(3)}/proc/self/cwd/2`])
    expect(await nodes.said(1, "missed writes replayed", place)).not.toBeNull();
  await Promise.all([nodes.node(2).kill(), nodes.node(4).kill()]); // no drive is left to spare
  expect(LARGE.equals((await nodes.client(1).get("/bucket/large")).bytes)).toBe(true);
  expect((await nodes.client(3).get("/bucket/meanwhile")).text).toBe("meanwhile");
});
