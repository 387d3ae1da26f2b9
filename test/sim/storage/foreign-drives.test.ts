/** Drives that MinIO has used are compared and healed; drives that only sherd has used are not. */
import { expect, test } from "bun:test";
import { step } from "#base/sys/disk.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { clock, codec, type ManagedStore, managedStore, signal, unlike } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, putBytes } from "../simulated-store.ts";

test.each([
  ["for the first time", ["tmp", "sherd"]],
  ["again", ["tmp"]],
])("drives that come from MinIO %s are compared, also if the first startup is interrupted", async (_, removed) => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const gentle = { ...clock, sleep: () => Promise.resolve() };
  const index = { tables: new MemoryTables(), clock: gentle, rowCache: new RowCache(), warn: () => undefined };
  let starts = 0;
  const start = (): Promise<ManagedStore> => managedStore(disk, ++starts, { index });
  const fresh = await start();
  expect(fresh.hintStore.needsComparison(0)).toBe(false);
  await fresh.pools.makeBucket("bucket");
  for (const key of ["a", "b"]) await putBytes(fresh.pools, key, Buffer.alloc(900));
  await fresh.close();
  const own = await start();
  expect(own.hintStore.needsComparison(0)).toBe(false);
  await own.close();

  for (const drive of DRIVES) await disk.run(removed.map((name) => step.removeTree(`${drive}/.minio.sys/${name}`)));
  await disk.run([step.removeTree("/d4/bucket/a")]);
  await (await start()).close();
  const taken = await start();
  expect([taken.hintStore.hasForeignWrites, await unlike(taken, ["a", "b"])]).toEqual([true, ["a"]]);
  await taken.replay.round(signal);
  expect([taken.hintStore.hasForeignWrites, await unlike(taken, ["a", "b"])]).toEqual([false, []]);
  await taken.close();
  const later = await start();
  expect(later.hintStore.needsComparison(0)).toBe(false);
  await later.close();
});
