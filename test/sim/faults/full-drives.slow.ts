/** A full store always lets its users delete, and takes writes again afterwards (ADR 0062). No delete is retried. */
import { expect, spyOn, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { Errno } from "#base/sys/disk.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { doubtsOn, listRequest } from "../simulated-store.ts";
import { FillingStore, isFull, MIB, type Workload, WRITERS } from "./filling-store.ts";

const SHAPES = {
  "one node": {},
  "folders of one file system": { sharesFileSystem: true },
  "four nodes": { nodes: 4, drivesEach: 1, hasMaintenance: true, hasIndex: true, scanIntervalMs: 3_600_000 },
};
const WORKLOADS = {
  "inline versions": { sizes: [24_000, 100_000, 200_000], versionsPerKey: 6 },
  "large inline objects": { sizes: [200_000], versionsPerKey: 1 },
  "shard files": { sizes: [300_000, 3 * MIB], versionsPerKey: 2 },
  "deep keys": { sizes: [10], versionsPerKey: 1, suffix: "/below".repeat(15) },
  "all sizes": { sizes: [10, 24_000, 200_000, 600_000], versionsPerKey: 8 },
} satisfies Record<string, Workload>;
const EVENTS = {
  "nothing else": () => undefined,
  "another program": (store) => store.occupyAll(),
  "a power cut": (store) => store.cutPowerAndRestart(),
  "another program and a power cut": async (store) => {
    store.occupyAll();
    await store.cutPowerAndRestart();
  },
  "a dead node": (store) => store.cluster.nodes[3]?.kill(),
} satisfies Record<string, (store: FillingStore) => unknown>;

/**
 * 2: a relocation without space made drives read-only. 8: deep keys took more than was reserved. 93809879: a batch of
 * the log outgrew its segment.
 */
const FOUND = [2, 8, 93_809_879];

for (const seed of seedsToRun(IS_LONG ? 40 : 0, FOUND)) {
  const rng = seededRng(seed);
  const draw = <T>(table: Record<string, T>): [string, T] => {
    const rows = Object.entries(table);
    return rows[Math.floor(rng.next() * rows.length)] as [string, T];
  };
  const [shapeName, shape] = draw(SHAPES);
  const [workloadName, workload] = draw<Workload>(WORKLOADS);
  const [eventName, event] = draw(EVENTS);

  test(`seed ${seed}: ${shapeName}, full of ${workloadName}, with ${eventName}`, async () => {
    const store = await FillingStore.start(seed, shape);
    await store.fill(workload, store.pick([8, WRITERS]));
    await event(store);

    await store.underPressure(workload, async () => {
      await store.addMarker(store.pick(store.versions).key);
      await store.removeSome(60, store.pick([1, 8, 32]));
    });
    await expectRecovery(store);
  });
}

/** Everything can be deleted, no drive has stopped, and the very next write succeeds. */
async function expectRecovery(store: FillingStore): Promise<void> {
  await store.run(store.removeSome(Number.POSITIVE_INFINITY, 32));
  const left = await store.run(store.pools.list(listRequest({ allVersions: true })));
  expect(left.entries).toEqual([]);

  for (const files of store.fileSystems) files.vacate();
  expect(await store.run(store.put("again", MIB))).toBe(true);
  expect(store.cluster.log.filter((line) => line.includes("rejects writes"))).toEqual([]);
}

test.each(["one node", "folders of one file system"] as const)("%s: 64 writers never meet ENOSPC", async (shape) => {
  const store = await FillingStore.start(1, SHAPES[shape]);
  await store.fill({ sizes: [200_000, 3 * MIB], versionsPerKey: 1 }, WRITERS);

  expect(store.fileSystems.map(({ refusals }) => refusals)).toEqual([0, 0, 0, 0]);
});

test("writes in doubt that fill the logs of different drives do not wait for each other", async () => {
  const store = await FillingStore.start(20, SHAPES["four nodes"]);
  await store.fill(WORKLOADS["large inline objects"], store.pick([8, WRITERS]));

  expect(store.cluster.time.now).toBeLessThan(5_000);
});

test("concurrent deletes whose images exceed the reserve take turns", async () => {
  const store = await FillingStore.start(1, { nodes: 4, drivesEach: 1 });
  await store.fill({ sizes: [200_000], versionsPerKey: 3 }, 1);
  store.occupyAll();

  await expectRecovery(store);
});

test("a key whose xl.meta is larger than the reserve keeps its space, also over a restart", async () => {
  const store = await FillingStore.start(1, { driveBytes: 32 * MIB, inlineBytesMax: MIB });
  for (let count = 0; count < 6; count++) await store.run(store.put("huge", MIB));
  const [oldest] = store.versions;
  expect(store.versions).toHaveLength(6);

  await store.run(store.cluster.node(1).stop());
  await store.cutPowerAndRestart();
  await store.fill(WORKLOADS["large inline objects"], 1);

  await store.run(store.remove(oldest));
  await store.run(store.removeSome(Number.POSITIVE_INFINITY, 1));
  await store.cluster.time.pass(1_000);
  expect(store.cluster.node(1).disk.tree("/n1d1/.minio.sys/sherd/reserve").join()).not.toContain("oversized");
});

test("hints leave the space of delete markers, and delete markers that of removals", async () => {
  const store = await FillingStore.start(1);
  for (let count = 0; count < 3; count++) await store.run(store.put("large", 200_000));
  const [oldest] = store.versions;
  await store.fill(WORKLOADS["large inline objects"], 1);

  const hints = new Uint8Array(64 * 1024);
  for (const drive of store.drives) {
    let count = 0;
    while ((await store.run(drive.maintenance.writeNote(`test/${count}`, hints, false))).ok) count++;
    expect(count).toBeGreaterThan(16);
  }

  let markers = 0;
  const addMarkers = async (): Promise<void> => {
    for (; markers < 200; markers++) await store.addMarker(`marker-${markers}${WORKLOADS["deep keys"].suffix}`);
  };
  expect(await store.run(addMarkers().catch(isFull))).toBe(true);
  expect(markers).toBeGreaterThan(16);

  await store.run(store.remove(oldest));
  await expectRecovery(store);
});

test.each([
  ["a low drive", 64 * MIB, 200],
  ["a drive without a ballast", 1_200 * MIB, 20],
])("another program fills %s while acknowledged writes are only in the log", async (_, driveBytes, keys) => {
  const store = await FillingStore.start(1, { driveBytes });
  await store.run(store.write(WORKLOADS["deep keys"], () => store.versions.length === keys));
  store.occupyAll();
  await store.fill(WORKLOADS["large inline objects"], 1);

  await store.run(store.addMarker(store.pick(store.versions).key));
  await expectRecovery(store);
});

test("a write that stays in doubt does not keep the images of later deletes", async () => {
  const store = await FillingStore.start(1);
  await store.fill({ sizes: [120_000], versionsPerKey: 5 }, 1);

  const lost = store.drives.map((drive) => spyOn(drive, "settle").mockResolvedValue(good(undefined)));
  await store.run(store.addMarker("in doubt"));
  await store.cluster.time.pass(100);
  for (const settle of lost) settle.mockRestore();
  store.versions.pop();

  await store.run(store.removeSome(Number.POSITIVE_INFINITY, 1));
  expect(await store.run(doubtsOn(store.drives))).toHaveLength(4);
});

test("shards that cannot be moved for lack of space do not take their drive offline", async () => {
  const store = await FillingStore.start(1);
  const { disk, endpoints } = store.cluster.node(1);
  const lifts = endpoints.map((drive) => disk.fail({ prefix: `${drive}/bucket`, effect: Errno.ENOSPC }));

  await store.fill({ sizes: [300_000], versionsPerKey: 1 }, 16);
  for (const lift of lifts) lift();
  await expectRecovery(store);
});

test("a checkpoint without space is repeated, as a copy-on-write file system needs", async () => {
  const store = await FillingStore.start(1);
  const { disk, endpoints } = store.cluster.node(1);
  for (const drive of endpoints)
    disk.fail({ prefix: `${drive}/.minio.sys/sherd/log/checkpoint`, effect: Errno.ENOSPC, times: 1 });

  await store.fill(WORKLOADS["large inline objects"], 1);
  await expectRecovery(store);
});

test("the build of a key index waits while it would take the reserve", async () => {
  const store = await FillingStore.start(1, { hasIndex: true });
  const hasIndex = async (): Promise<boolean> => {
    await store.cluster.time.pass(60_000);
    const usage = await store.run(store.pick(store.drives).usage("bucket"));
    return usage.ok && usage.value !== null;
  };

  await store.run(store.put("key", 10));
  store.occupyAll();
  await store.cutPowerAndRestart();
  expect(await hasIndex()).toBe(false);

  for (const files of store.fileSystems) files.vacate();
  expect(await hasIndex()).toBe(true);
});
