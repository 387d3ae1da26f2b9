/** What a node reports about itself and its drives while peers stall for a moment, as on a busy machine. */
import { expect, test } from "bun:test";
import type { BuiltNode } from "#app/node/assembly/build-node.ts";
import { startTakeoverNotice } from "#app/node/takeover/takeover-notice.ts";
import { loadCodec } from "#base/codec/native.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { WiredCluster, type WiredNode } from "./wired-cluster.ts";

async function offlineDrives(node: WiredNode): Promise<number> {
  const { body } = await node.client.call({ method: "GET", path: "/minio/admin/v3/info" });
  return JSON.parse(Buffer.from(body).toString()).backend.offlineDisks;
}

test.each([
  [1_000, 0],
  [3_000, 4],
])("a peer that stalls for %d ms has %d drives offline in the server info", async (stallMs, offline) => {
  const { time, nodes } = await WiredCluster.start(loadCodec(), 4);
  const [asked, stalled] = nodes as [WiredNode, WiredNode];

  stalled.freeze();
  const counting = offlineDrives(asked);
  await time.pass(stallMs);
  stalled.thaw();

  expect(await time.finish(counting)).toBe(offline);
});

test("the check of the stored settings goes on when a lost quorum is back", async () => {
  const { time, nodes, warnings } = await WiredCluster.start(loadCodec(), 4);
  const [first, ...peers] = nodes as [WiredNode, ...WiredNode[]];
  const config = { stored: () => Promise.resolve(new Map()) } as unknown as ConfigStore;

  const report = startTakeoverNotice(first.running?.node as BuiltNode, config, () => {
    for (const peer of peers) peer.freeze();
    return Promise.resolve();
  });
  await time.pass(3_500);
  expect(warnings.join()).toContain("no read quorum");

  for (const peer of peers) peer.thaw();
  await time.pass(30_000);
  expect(report.isComplete).toBe(true);
  expect(warnings.filter((line) => line.includes("not checked"))).toEqual([]);
});
