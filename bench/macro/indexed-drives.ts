/**
 * Key indexes of many keys, written directly to drives that a server formatted. The objects themselves do not exist.
 * Startup and listings do not notice that; reads and heals would.
 */

import { CachedReads } from "#base/codec/cached-reads.ts";
import { loadCodec } from "#base/codec/native.ts";
import type { TableChange } from "#base/sys/ordered-table.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { FOLDERS } from "#store/storage/index/drive-index.ts";
import { indexRow } from "#store/storage/index/index-row.ts";
import { KeyIndex } from "#store/storage/index/key-index.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { setVersion } from "../../test/support/set-version.ts";

export const PREFIXES = 100;
const ROWS_AT_ONCE = 8_192;

function object(metaSys: ReadonlyMap<string, Uint8Array>): XlMeta {
  const meta = XlMeta.empty();
  setVersion(meta, {
    type: 1,
    versionId: "null",
    dataDir: "0b9a3d2e-4b2c-4d5e-8f60-718293a4b5c6",
    dataShards: 2,
    parityShards: 2,
    blockSizeBytes: 1_048_576,
    erasureIndex: 1,
    distribution: [1, 2, 3, 4],
    partNumbers: [1],
    partEtags: null,
    partSizes: [4096],
    partActualSizes: [4096],
    partIndices: null,
    sizeBytes: 4096,
    modTime: 1_764_000_000_123_456_789n,
    metaSys,
    metaUsr: new Map([
      ["etag", "d41d8cd98f00b204e9800998ecf8427e"],
      ["content-type", "binary/octet-stream"],
    ]),
  });
  return meta;
}

/**
 * Writes the indexes of the bucket `listed`, which the server created. The server must be stopped.
 * Every object has the entries `metaSys`. The keys are spread over `prefixes` folders.
 */
export async function writeIndexes(
  drives: readonly string[],
  keys: number,
  metaSys: ReadonlyMap<string, Uint8Array> = new Map(),
  prefixes = PREFIXES,
): Promise<void> {
  const meta = object(metaSys);
  const rowCache = new RowCache();

  await addIndexRows(drives, keys, (number) => {
    const prefix = String(Math.floor((number * prefixes) / keys)).padStart(3, "0");
    const path = `prefix-${prefix}/object-${String(number).padStart(9, "0")}`;
    return indexRow({ bucket: "listed", path }, meta, 1n, rowCache);
  });
}

/** Adds the rows with the numbers 0 to `count` - 1 to the index of each drive. The server must be stopped. */
export async function addIndexRows(
  drives: readonly string[],
  count: number,
  rowOf: (number: number) => TableChange,
): Promise<void> {
  const tables = new SqliteTables(new CachedReads(loadCodec()));
  const failed = (error: unknown): never => {
    throw error;
  };
  const indexes: KeyIndex[] = [];
  for (const drive of drives) {
    const opened = await KeyIndex.open(tables, `${drive}/.minio.sys/sherd/index.db`, failed);
    if (typeof opened === "string") throw new Error(`${drive}: the index is ${opened}`);
    indexes.push(opened);
  }

  for (let from = 0; from < count; from += ROWS_AT_ONCE) {
    const rows = Array.from({ length: Math.min(ROWS_AT_ONCE, count - from) }, (_, i) => rowOf(from + i));
    for (const index of indexes) index.note(rows, index.position());
    for (const index of indexes) await index.flushed();
  }
  for (const index of indexes) {
    // The server would otherwise rebuild the index if the caller has added files to a bucket.
    index.setNote(FOLDERS, "");
    await index.sync();
    await index.close();
  }
  await tables.close();
}
