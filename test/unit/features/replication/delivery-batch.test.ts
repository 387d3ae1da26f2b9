import { expect, test } from "bun:test";
import { Semaphore } from "#base/core/semaphore.ts";
import { DeliveryBatch } from "#features/replication/delivery-batch.ts";
import type { KeyContext } from "#features/replication/status-edits.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

test("keys with many versions wait for each other, but not for one that hangs, and small keys never wait", async () => {
  const clock = new SimulatedClock();
  const context = { objects: { clock }, signal: new AbortController().signal } as unknown as KeyContext;
  const slots = new Semaphore(256);
  const admitted: number[] = [];
  const batches = [200, 10_000, 3, 100].map((versions) => {
    const batch = new DeliveryBatch(context);
    batch.acquireSlots(slots, versions).then(() => admitted.push(versions), String);
    return batch;
  });
  await clock.advance(4_000);
  expect(admitted).toEqual([200, 3]);
  await clock.advance(1_500);
  expect(admitted).toEqual([200, 3, 10_000]);
  await batches[1]?.commit();
  await clock.advance(0);
  expect(admitted).toEqual([200, 3, 10_000, 100]);
  for (const batch of batches) batch[Symbol.dispose]();
  expect(slots.inUse).toBe(0);
});
