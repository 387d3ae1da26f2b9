/** An expiry begins with tombstones if a drive does not show its versions. That must not keep it from succeeding. */
import { expect, test } from "bun:test";
import { expireVersions } from "../simulated-store.ts";
import { FillingStore, isFull } from "./filling-store.ts";

const VERSIONS = 60;
const MARKERS_MAX = 900;

test("with a dead node, versions expire on drives that have no room even for a delete marker", async () => {
  const store = await FillingStore.start(1, { nodes: 4, drivesEach: 1 });
  for (let n = 0; n < VERSIONS; n++) {
    await store.run(store.put("k", 10));
    // Nothing heals here, so no drive may miss a version. With a dead node, a read could not decide that version.
    await store.cluster.time.pass(100);
  }
  const noncurrent = store.versions.map(({ versionId }) => versionId).slice(0, -1);

  await store.fill({ sizes: [200_000], versionsPerKey: 1 }, 1);
  store.cluster.node(4).kill();
  await store.cluster.time.pass(15_000);

  const addMarkers = async (suffix: string): Promise<void> => {
    for (let n = 0; n < MARKERS_MAX; n++) await store.addMarker(`m${n}${suffix}`);
  };
  for (const suffix of ["/below".repeat(15), "-flat"]) {
    expect(await store.run(addMarkers(suffix).catch(isFull))).toBe(true);
  }

  const removed = await store.run(expireVersions(store.pools, "k", noncurrent));
  expect(removed.length).toBe(noncurrent.length);
  expect(await store.run(store.pools.readAllVersions("bucket", "k"))).toHaveLength(VERSIONS - removed.length);
});
