/** A listing over many sets moves little more than its page, in few rounds, and lists what a walk lists. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { realClock } from "#base/sys/clock.ts";
import type { ListRequest } from "#store/erasure/store.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { seededRng, turns } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { listRequest, mounts, NO_SIGNAL, putBytes, simulatedStore, walked } from "../simulated-store.ts";

const codec = loadCodec();
const SETS = 16;
const BODY = Buffer.from("x");

/** Pools of sets with two drives, of which a listing asks one. */
async function storeOf(setCounts: readonly number[]) {
  const layouts = setCounts.map((setCount, pool) => {
    const endpoints = mounts(2 * setCount, `pool${pool}-`);
    return { argument: endpoints.join(" "), endpoints, setSize: 2, setCount };
  });
  const disk = SimulatedDisk.create(
    codec,
    1,
    layouts.flatMap(({ endpoints }) => endpoints),
  );
  const clock = { ...realClock(), sleep: () => Promise.resolve() };
  const index = { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn: () => undefined };
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(1), index }, { layouts, parity: 1 });

  for (const drive of store.drives) await drive?.indexed();
  await store.pools.makeBucket("bucket");
  return store;
}
type Store = Awaited<ReturnType<typeof storeOf>>;

async function fill({ pools }: Store, keys: readonly string[]): Promise<void> {
  await Promise.all(keys.map((key) => putBytes(pools, key, BODY)));
  await pools.background.idle();
}

/** Lists a page, and counts the rows that drives return. Calls that are in flight together make one round. */
async function costOf({ pools, sets }: Store, part: Partial<ListRequest>) {
  const cost = { listed: 0, rows: 0, rounds: 0 };
  let inFlight = 0;
  for (const drive of sets.flatMap(({ drives }) => drives as Drive[])) {
    const list = drive.list.bind(drive);
    drive.list = async (request) => {
      if (inFlight === 0) cost.rounds++;
      inFlight++;
      await turns();
      const response = await list(request);
      inFlight--;

      if (response.ok) cost.rows += present(response.value, "an index").entries.length;
      return response;
    };
  }

  const { entries, commonPrefixes } = await pools.list(listRequest(part));
  return { ...cost, listed: entries.length + commonPrefixes.length };
}

function names(count: number, name: (n: string) => string): string[] {
  return Array.from({ length: count }, (_, n) => name(String(n).padStart(4, "0")));
}

function inFirstSet({ pools, set }: Store, keys: readonly string[]): string[] {
  return keys.filter((path) => pools.setsOf({ bucket: "bucket", path }).includes(set));
}

test("each set is asked once, for its share of the page and a margin", async () => {
  const store = await storeOf([SETS]);
  await fill(
    store,
    names(640, (n) => n),
  );

  const { listed, rows, rounds } = await costOf(store, { limit: 100 });
  expect([listed, rounds]).toEqual([100, 1]);
  expect(rows).toBeLessThan(3 * listed);
});

test("sets that run out at different places are refilled together", async () => {
  const store = await storeOf([SETS]);
  await fill(
    store,
    names(40, (n) => n).flatMap((folder) => names(12, (n) => `${folder}/${n}`)),
  );

  const { listed, rounds } = await costOf(store, { limit: 40, delimiter: "/" });
  expect([listed, rounds]).toEqual([40, 2]);
});

test("a set that has the whole page is the only one to be asked again", async () => {
  const store = await storeOf([SETS]);
  const skewed = inFirstSet(
    store,
    names(2400, (n) => `a${n}`),
  );
  await fill(store, [...skewed, ...names(320, (n) => `b${n}`)]);

  const { listed, rows, rounds } = await costOf(store, { limit: 100 });
  expect([listed, rounds]).toEqual([100, 2]);
  expect(rows).toBeLessThan(4 * listed);
});

test.each([[[8]], [[6, 1, 3]]])(
  "pools of %j sets list what a walk lists, however keys are spread",
  async (setCounts) => {
    const store = await storeOf(setCounts);
    const { pools } = store;
    const { next, uuid } = seededRng(2);
    const pick = <T>(from: readonly T[]): T => from[Math.floor(next() * from.length)] as T;

    const folders = names(12, (n) => `f${n}`).flatMap((folder) => names(5, (n) => `${folder}/${n}`));
    const deleted = names(40, (n) => `d${n}`);
    const keys = [
      ...inFirstSet(
        store,
        names(300, (n) => `a${n}`),
      ),
      ...deleted,
      ...folders,
    ];
    await fill(store, keys);

    for (const key of [...deleted, ...names(15, () => pick(folders))]) {
      const decide = () => ({ kind: "delete-marker", versionId: uuid() }) as const;
      await pools.commit({ bucket: "bucket", key, reads: "latest", signal: NO_SIGNAL, decide });
    }
    for (const key of names(15, () => pick(keys))) await putBytes(pools, key, BODY, uuid());

    for (let i = 0; i < 24; i++) {
      const asked = listRequest({
        prefix: pick(["", "", "", "a", "f"]),
        delimiter: pick(["", "/", "/", "1"]),
        after: pick(["", pick(keys)]),
        limit: pick([1, 10, 30, 60]),
        allVersions: pick([false, true]),
      });
      expect({ asked, page: await pools.list(asked) }).toEqual({ asked, page: await walked(pools, asked) });
    }
  },
);
