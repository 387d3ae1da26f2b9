/** Changes of the layout: operators' commands, and what is taken over from MinIO. */
import { expect, test } from "bun:test";
import { type Layout, NO_LAYOUT, withPools } from "#store/erasure/layout/layout.ts";
import { withRebalanceStopped } from "#store/erasure/layout/minio-rebalance.ts";
import { type PoolDocuments, readReports, withMinioReport, writeReport } from "#store/erasure/layout/pool-report.ts";
import { cancelDrain, finishDrain, sealPool, startDrain } from "#store/erasure/move/layout-changes.ts";

const POOLS = ["a", "b", "c"].map((id) => ({ id, argument: `/${id}{1...4}` }));
const OPEN = withPools({ ...NO_LAYOUT, revision: 1 }, POOLS, 0);
const NOTHING = { versions: 0, bytes: 0 };
/** Written by MinIO 2025-10-15 while its first pool was a rebalance source. */
const REBALANCING = Buffer.from(
  [
    "AQABAISmc3RvcFRzxwwF////8YhuCQAAAAAAomlktjlwY2RhM0pTNnB4SDVVTGtrYWFBblOicGbLP+gB+SxfksajcnNzkoujaWZzziWKAACiaW",
    "POSwAAAKNidXORo2JrdKNyYnOQomJ1oKJvYqCibm8Aom52AKJicwCjcGFyw6NpbmaDp3N0YXJ0VHPHDAUAAAAAay99xC9CsBCmc3RvcFRzxwwF",
    "////8YhuCQAAAAAApnN0YXR1cwGLo2lmc85K/0AAomljzksAAACjYnVzkaNia3SjcmJzkKJidaCib2Kgom5vAKJudgCiYnMAo3BhcsKjaW5mg6",
    "dzdGFydFRzxwwF////8YhuCQAAAAAApnN0b3BUc8cMBf////GIbgkAAAAAAKZzdGF0dXMA",
  ].join(""),
  "base64",
);

const drain = (layout: Layout, id: string, ...pools: string[]): Layout =>
  startDrain(layout, pools, { id, nowMs: 1, sizes: new Map() });
const states = ({ pools }: Layout): string => pools.map(({ state }) => state).join();

function onePool(): PoolDocuments {
  let stored: Uint8Array | null = null;
  return {
    readDocument: () => Promise.resolve(stored),
    async changeDocument(_, change) {
      stored = await change(stored, 0n);
      return null;
    },
  };
}

test("one pool stays open, and repeating a command changes nothing", () => {
  const two = drain(OPEN, "first", "a", "b");
  expect(states(two)).toBe("draining,draining,open");
  expect(drain(two, "again", "a")).toBe(two);
  expect(() => drain(two, "last", "c")).toThrow("No open pool");
});

test("the mover of a canceled drain seals nothing, and a sealed pool cannot be opened", () => {
  const restarted = drain(cancelDrain(drain(OPEN, "old", "a"), "a", NOTHING, 2), "new", "a");
  expect(sealPool(restarted, "a", "old", 3)).toBe(restarted);
  expect(finishDrain(restarted, "a", NOTHING, 3)).toBe(restarted);
  expect(() => cancelDrain(sealPool(restarted, "a", "new", 3), "a", NOTHING, 4)).toThrow("sealed");
});

test("an older report does not replace a newer one", async () => {
  const [pool, newer] = [onePool(), { ...drain(OPEN, "id", "a"), revision: 2 }];
  for (const layout of [newer, OPEN]) await writeReport(pool, layout);
  expect((await readReports([onePool(), pool])).layout).toEqual(newer);
});

test("MinIO's pool.bin closes a pool once, and never opens a sealed one", async () => {
  const pool = onePool();
  await writeReport(pool, drain(OPEN, "id", "a"));
  const minio = { ...(await readReports([pool])), layout: null, minioHash: "hash" };
  const imported = withMinioReport(sealPool(drain(OPEN, "id", "b"), "b", "id", 1), minio, 2);
  expect(states(imported)).toBe("closed,sealed,open");
  expect(states(withMinioReport(drain(imported, "next", "a"), minio, 3))).toBe("draining,sealed,open");
});

test("MinIO's running rebalance is marked as stopped, once", () => {
  const stopped = withRebalanceStopped(REBALANCING, 10n ** 18n);
  const statuses = (bytes: Uint8Array): number[] =>
    [
      ...Buffer.from(bytes)
        .toString("latin1")
        .matchAll(/status(.)/gs),
    ].map(([, byte = ""]) => byte.charCodeAt(0));
  expect([statuses(REBALANCING), statuses(stopped)]).toEqual([
    [1, 0],
    [3, 0],
  ]);
  expect(withRebalanceStopped(stopped, 0n)).toBe(stopped);
});
