/** A node gives back the buffers that a burst has left in its pools. */
import { expect, test } from "bun:test";
import { BlockPool } from "../../../src/core/memory/block-pool.ts";
import { World } from "./world.ts";

test("a minute after a burst, no pool of the store or the transforms keeps its blocks", async () => {
  const world = new World();
  const site = await world.add("main");
  const { resources } = site.parts.store;
  const { transforms } = site.server.objects;

  const owners = [resources, resources.senders, transforms, transforms.senders];
  const pools = owners.flatMap((owner) => Object.values(owner)).filter((part) => part instanceof BlockPool);
  const buffers = pools.map((pool) => {
    using block = pool.tryAcquire(256 * 1024);
    return block?.bytes.buffer as ArrayBuffer;
  });
  const kept = (): number => buffers.filter(({ detached }) => !detached).length;
  expect(kept()).toBe(9);

  await world.time.pass(65_000);
  expect(kept()).toBe(0);
  world.end();
});
