/**
 * Drives that MinIO left: the key index that is built from them lists and counts what a walk over them shows, for every
 * fixture, prefix and delimiter.
 */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { layoutPools } from "#app/config/endpoints.ts";
import { CachedReads } from "#base/codec/cached-reads.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { walkPage } from "#store/erasure/list/walk-page.ts";
import type { ListRequest } from "#store/erasure/store.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { type SimulatedStore, simulatedStore } from "../../sim/simulated-store.ts";
import { fixturePath, takeoverSets } from "../../support/fixtures.ts";
import { IS_LONG } from "../../support/long-form.ts";

const signal = new AbortController().signal;
const codec = loadCodec();
const native = new NativePool(codec, { threads: 2, threadsMax: 16 });
const tables = new SqliteTables(new CachedReads(codec));
const [rng, clock] = [realRng(), { ...realClock(), sleep: () => Promise.resolve() } satisfies Clock];
afterAll(() => tables.close());

/** The drives of a fixture, unpacked into `folder` and opened as the server would. */
async function takenOver(set: string, folder: string): Promise<SimulatedStore> {
  const tar = Bun.spawnSync(["tar", "-xzf", fixturePath(`takeover/${set}.tar.gz`), "-C", folder, "--no-same-owner"]);
  expect(tar.exitCode).toBe(0);
  const { server } = JSON.parse(readFileSync(fixturePath(`takeover/${set}.expected.json`), "utf8")) as {
    server: { args: string[]; env: Record<string, string> };
  };
  const count = server.env["MINIO_ERASURE_SET_DRIVE_COUNT"];
  const layouts = layoutPools(server.args, count === undefined ? 0 : Number(count)).map((layout) => ({
    ...layout,
    endpoints: layout.endpoints.map((path) => resolve(folder, path)),
  }));
  const index = { tables, clock, rowCache: new RowCache(), warn: () => undefined };
  const parity = Math.floor(Math.min(...layouts.map(({ setSize }) => setSize)) / 2);
  const store = await simulatedStore(codec, native, { clock, rng, index }, { layouts, parity, reducedParity: parity });
  for (const drive of store.drives) await drive?.indexed();
  return store;
}

test.each(IS_LONG ? takeoverSets() : ["pools-decom"])(
  "%s: listings from the index are those of a walk",
  async (set) => {
    const folder = mkdtempSync(join(tmpdir(), "sherd-takeover-"));
    try {
      const { pools, close } = await takenOver(set, folder);
      let keys = 0;
      for (const { name } of await pools.listBuckets()) {
        for (const delimiter of ["", "/"])
          for (const prefix of ["", "m", "dir/"])
            for (const allVersions of [false, true]) {
              const asked: ListRequest = {
                ...{ bucket: name, prefix, delimiter, after: "", inclusive: false, limit: 1000, allVersions, signal },
              };
              const walked = await walkPage(
                { ...asked, setsOf: (p) => pools.setsOf(p), activeSets: pools.activeSets },
                asked,
              );
              const listed = await pools.list(asked);
              expect({ name, prefix, delimiter, allVersions, ...listed }).toEqual({
                ...{ name, prefix, delimiter, allVersions },
                ...walked,
              });
              keys += listed.entries.length;
            }
        expect(await pools.usage(name)).not.toBeNull();
      }
      expect(keys).toBeGreaterThan(0);
      await close();
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
);
