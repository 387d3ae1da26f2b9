/** A node gives back the buffers that a burst has left in its pools. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { WiredCluster, type WiredNode } from "../growth/wired-cluster.ts";
import { World } from "./world.ts";

const BURST_BYTES = 256 * 1024;

test("a minute after a burst, no pool of the store or the transforms keeps its blocks", async () => {
  const world = new World();
  const site = await world.add("main");
  const { resources } = site.parts.store;
  const { transforms } = site.server.objects;

  const owners = [resources, resources.senders, transforms, transforms.senders];
  const pools = owners.flatMap((owner) => Object.values(owner)).filter((part) => part instanceof BlockPool);
  const buffers = pools.map((pool) => {
    using block = pool.tryAcquire(BURST_BYTES);
    return block?.bytes.buffer as ArrayBuffer;
  });
  const kept = (): number => buffers.filter(({ detached }) => !detached).length;
  expect(kept()).toBe(9);

  await world.time.pass(65_000);
  expect(kept()).toBe(0);
  world.end();
});

test("a minute after a burst, the spare buffers of the store and of the peers are gone", async () => {
  const { time, nodes } = await WiredCluster.start(loadCodec(), 4);
  const { running, peerNodes } = nodes[0] as WiredNode;
  const lists = [running?.node.store.resources.spare as SpareBuffers, peerNodes.spareBuffers];
  const given = lists.map((list) => {
    const region = list.take(BURST_BYTES);
    list.give(region);
    return region.buffer;
  });

  await time.pass(65_000);
  expect(lists.map((list, i) => list.take(BURST_BYTES).buffer === given[i])).toEqual([false, false]);
});
