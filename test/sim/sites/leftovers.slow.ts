/** A request fails after its commit. What it has left is neither acknowledged unchecked, nor kept for ever. */
import { expect, spyOn, test } from "bun:test";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { BUCKET } from "./site.ts";
import { Sites } from "./sites.ts";

const HOUR_MS = 3_600_000;
const outage = (): Promise<never> => Promise.reject(new QuorumError("WriteQuorum", "an outage"));

test("a repeated Complete succeeds only if its version is durable", async () => {
  const [site] = (await Sites.start({ rules: "none" })).all;
  const calls = spyOn(site, "call");
  await site.putParts("k", [Buffer.from("part")]);
  const complete = calls.mock.lastCall as Parameters<typeof site.call>;

  spyOn(site.server.objects.store, "ensureDurable").mockImplementationOnce(outage);
  expect(await site.call(...complete).catch(String)).toContain("an outage");
  expect((await site.call(...complete)).status).toBe(200);
});

test("the tombstones of an expiry go after an hour, also in a bucket without replication", async () => {
  const sites = await Sites.start({ rules: "none", shapes: [{ nodes: 4, drivesEach: 1 }] });
  const [site] = sites.all;
  site.cluster.node(4).kill();
  const noncurrent = await site.put("k", "old");
  await site.put("k", "new");

  const pools = site.server.objects.store as Pools;
  const commitLocked = pools.commitLocked.bind(pools);
  spyOn(pools, "commitLocked").mockImplementationOnce(commitLocked).mockImplementationOnce(outage);
  const decide = () => ({ kind: "delete-versions", versionIds: [noncurrent] }) as const;
  await site.do(pools.commit({ bucket: BUCKET, key: "k", reads: "latest", decide, signal: NEVER_ABORTED }));
  expect(await site.entries("k")).toMatchObject([{ isPurged: false }, { isPurged: true }]);

  await sites.time.pass(1.1 * HOUR_MS);
  expect(await site.entries("k")).toMatchObject([{ isPurged: false }]);
});
