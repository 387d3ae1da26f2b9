/** What the lifecycle job keeps in memory. Its passes are tested in the simulator. */
import { expect, test } from "bun:test";
import type { Buckets } from "#domain/bucket/catalog.ts";
import { newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import { BucketsWithRules } from "#features/lifecycle/buckets-with-rules.ts";
import { LifecycleJob, type LifecycleJobDeps } from "#features/lifecycle/lifecycle-job.ts";
import { reachableSize } from "../../../support/reachable-size.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

test("a process without a lease keeps no names of changed buckets, and lists all when it gets one", async () => {
  const calls: string[] = [];
  const list = (): never[] => {
    calls.push("list");
    return [];
  };
  const get = (name: string): null => {
    calls.push(name);
    return null;
  };
  const bucketsWithRules = new BucketsWithRules({ list, get } as unknown as Buckets, new SimulatedClock());
  const job = new LifecycleJob({ bucketsWithRules } as LifecycleJobDeps);
  await bucketsWithRules.current();

  bucketsWithRules.invalidate("deleted");
  await job.due({ ownsAny: () => false, owns: () => false, isBusy: () => false });
  await bucketsWithRules.current();
  expect(calls).toEqual(["list", "list"]);
});

test("what is kept of a bucket with rules does not grow with its settings", async () => {
  const metadata = withDocument(newBucketMetadata("bucket", 1n), "lifecycle", new Uint8Array(100_000), 1n);
  const settings = { createdNs: 1n, metadata, lifecycle: [{ isEnabled: true, transitions: [] }] };
  const buckets = { list: () => [{ name: "bucket", settings }] } as unknown as Buckets;

  const known = await new BucketsWithRules(buckets, new SimulatedClock()).current();
  expect([...known.keys()]).toEqual(["bucket"]);
  expect(reachableSize(known)).toBeLessThan(200);
});
