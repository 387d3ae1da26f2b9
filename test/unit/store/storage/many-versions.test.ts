/** A request for one of many versions does little for the others, and finds what a full decoding finds. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { mergeVersions } from "#store/erasure/protocol/merge-versions.ts";
import { agreeing } from "#store/erasure/protocol/reconcile-key.ts";
import { combine, findVersion, indexedById, type LocatedKey } from "#store/erasure/read/locate.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { InlineSection, writeContainer } from "#store/storage/xl-meta/xl-meta-container.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { type AnyVersion, encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { seededRng } from "../../../support/seeded.ts";

const rng = seededRng(1);
const IDS = [...Array.from({ length: 400 }, () => rng.uuid()), "null", "00000000-0000-4000-8000-000000000001"];
const SET = { size: 1, dataShards: 1, rebuilding: new Set<number>() } as ErasureSet;

afterEach(() => mock.restore());

/** Each version has its id as its inline data. */
function fileOf(ids: readonly string[]): Uint8Array {
  const inline = new InlineSection(new Uint8Array(0));
  const versions = ids.map((versionId, i) => {
    const marker: AnyVersion = { type: 2, versionId, modTime: BigInt(1000 - i), metaSys: new Map() };
    inline.set(versionId, Buffer.from(versionId));
    return { header: headerOf(marker), body: encodeVersion(marker) };
  });
  return writeContainer(versions, inline);
}

function locate(meta: Uint8Array): LocatedKey {
  const reading = agreeing(SET, { bucket: "bucket", path: "key" }, [{ meta, stamp: 1n, prev: null, promised: 0n }], 1);
  return combine([SET], [present(reading, "a reading")]);
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString();
}

test("a read of an old version makes the texts of few ids", () => {
  const file = fileOf(IDS);
  const wanted = IDS[399] as string;
  const ids = spyOn(Uint8Array.prototype, "toHex");
  const inlineKeys = spyOn(Buffer.prototype, "toString");

  const found = findVersion(locate(file), wanted);
  const data = XlMeta.shared(file).inlineData(wanted);
  expect(ids.mock.calls.length + inlineKeys.mock.calls.length).toBeLessThan(IDS.length / 4);
  expect([found?.merged.header.versionId, textOf(data)]).toEqual([wanted, wanted]);
});

test("a search finds each version and its inline data, and nothing for other texts", () => {
  const ids = IDS.slice(-40);
  const file = fileOf(ids);

  for (const id of [...ids, "", "nul", "0", rng.uuid(), (ids[0] as string).toUpperCase()]) {
    const meta = XlMeta.decode(file);
    const expected = ids.includes(id) ? id : undefined;
    expect(findVersion(indexedById(locate(file)), id)?.merged.header.versionId).toBe(expected);
    expect([meta.find(id)?.header.versionId, textOf(meta.inlineData(id))]).toEqual([expected, expected]);
  }
});

test("an id that a file has twice is shown once", () => {
  const { versions } = locate(fileOf(["null", ...IDS]));
  expect(versions.map(({ merged }) => merged.header.versionId)).toEqual([...new Set(["null", ...IDS])]);
});

test("a change reuses the decoding that readers share, and leaves it as it was", () => {
  const file = fileOf(IDS);
  const removed = IDS[1] as string;
  const shared = XlMeta.shared(file);

  const own = XlMeta.decode(file);
  expect(own.latest()).toBe(shared.latest());
  own.removeVersion(removed);

  expect([own.find(removed), own.inlineData(removed)]).toEqual([undefined, undefined]);
  expect([shared.encode(), textOf(shared.inlineData(removed))]).toEqual([file, removed]);
});

test("a merge makes the text of each id once, and not once for each drive", () => {
  const file = fileOf(IDS);
  const views = Array.from({ length: 16 }, (_, drive) => ({ drive, stamp: 1n, meta: XlMeta.decode(file) }));
  const ids = spyOn(Uint8Array.prototype, "toHex");

  expect(mergeVersions(views, 16, 12).versions).toHaveLength(IDS.length);
  expect(ids.mock.calls.length).toBeLessThanOrEqual(IDS.length);
});
