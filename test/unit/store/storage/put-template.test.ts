/** A put is the same bytes whether it is copied from the template of its set or encoded for one drive. */
import { expect, test } from "bun:test";
import { applyChange } from "#store/storage/commit/commit-rules.ts";
import type { Change, DataSource, PutChange } from "#store/storage/drive/drive.ts";
import { PutTemplate, ReceivedPuts } from "#store/storage/drive/put-template.ts";
import { indexRow } from "#store/storage/index/index-row.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { versionsIn, XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { INLINE_DATA_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { seededRng } from "../../../support/seeded.ts";

const PUTS = 100;

interface Drawn {
  readonly template: PutTemplate;
  readonly dataOf: () => DataSource;
}

/** A version as uploads make them, of any length, id and metadata. */
function draw(seed: number): Drawn {
  const rng = seededRng(seed);
  const below = (n: number): number => Math.floor(rng.next() * n);
  const dataShards = 1 + below(12);
  const parityShards = 1 + below(dataShards);
  const isInline = below(3) > 0;
  const inlineBytes = below(3) === 0 ? below(400) : below(5_000);
  const metaSys = new Map<string, Uint8Array>(isInline ? [[INLINE_DATA_KEY, new TextEncoder().encode("true")]] : []);
  const metaUsr = new Map([["etag", "0123456789abcdef".repeat(2)]]);
  for (let i = below(4); i > 0; i--) metaUsr.set(`X-Amz-Meta-${i}`, "wörd ".repeat(below(80)));
  const version: ObjectVersion = {
    type: 1,
    versionId: below(2) === 0 ? "null" : rng.uuid(),
    dataDir: rng.uuid(),
    dataShards,
    parityShards,
    blockSizeBytes: 1_048_576,
    erasureIndex: 1,
    distribution: Array.from({ length: dataShards + parityShards }, (_, i) => i + 1),
    partNumbers: [1],
    partEtags: null,
    partSizes: [inlineBytes],
    partActualSizes: [inlineBytes],
    partIndices: null,
    sizeBytes: inlineBytes,
    modTime: 1_700_000_000_000_000_000n + BigInt(below(1e9)),
    metaSys,
    metaUsr,
  };
  const dataOf = (): DataSource =>
    isInline ? { kind: "inline", bytes: rng.fill(new Uint8Array(inlineBytes)) } : { kind: "staged", op: "op" };
  return { template: new PutTemplate(version), dataOf };
}

/** Makes the change without the template that all drives share. */
function plain(change: Change): PutChange {
  if (change.kind !== "put") throw new Error("a put");
  const { kind, body, versionId, dataDir, data } = change;
  return { kind, body, versionId, dataDir, data };
}

test("a template writes a new key, and replaces a key's only version", () => {
  for (let seed = 1; seed <= PUTS; seed++) {
    const { template, dataOf } = draw(seed);
    const { dataShards, parityShards, versionId } = template.version;
    for (let shard = 1; shard <= dataShards + parityShards; shard++) {
      const change = template.changeFor(shard, dataOf());
      const fresh = applyChange(null, change);
      const encoded = applyChange(null, plain(change));
      expect({ seed, shard, meta: fresh?.meta }).toEqual({ seed, shard, meta: encoded?.meta });
      expect(fresh?.freedDirs).toEqual([]);
      const other = new PutTemplate({ ...draw(seed + PUTS).template.version, versionId });
      const before = applyChange(null, other.changeFor(shard, { kind: "staged", op: "before" }))?.meta ?? null;
      const over = applyChange(before, change);
      const encodedOver = applyChange(before, plain(change));
      expect({ seed, meta: over?.meta, freedDirs: over?.freedDirs }).toEqual({
        seed,
        meta: encodedOver?.meta,
        freedDirs: encodedOver?.freedDirs,
      });
      const record = new Uint8Array(over?.single?.length ?? 0).fill(0xaa);
      over?.single?.writeTo(record, 0);
      expect(record).toEqual(over?.meta as Uint8Array<ArrayBuffer>);
      expect(XlMeta.decode(over?.meta as Uint8Array).versions[0]?.header.signature).toBe(template.header.signature);
    }
  }
});

test("a template keeps the other versions of a key", () => {
  const first = draw(1).template;
  const second = new PutTemplate({ ...draw(2).template.version, versionId: "11111111-2222-4333-8444-555555555555" });
  const before = applyChange(null, first.changeFor(1, { kind: "inline", bytes: new Uint8Array(9) }))?.meta ?? null;
  const change = second.changeFor(1, { kind: "inline", bytes: new Uint8Array(5) });
  const both = applyChange(before, change);
  expect(both?.meta).toEqual(applyChange(before, plain(change))?.meta as Uint8Array);
  expect([versionsIn(both?.meta ?? null)?.versions.length, both?.single]).toEqual([2, null]);
});

test("the template gives the index the same row as the bytes", () => {
  for (let seed = 1; seed <= PUTS; seed++) {
    const { template, dataOf } = draw(seed);
    const applied = applyChange(null, template.changeFor(1, dataOf()));
    const key = { bucket: "b", path: `k${seed}` };
    const reported = indexRow(key, applied?.parsed ?? "absent", 7n, new RowCache());
    const read = indexRow(key, XlMeta.decode(applied?.meta as Uint8Array), 7n, new RowCache());
    expect(reported).toEqual(read);
    // Another key or another stamp is another row.
    expect(indexRow({ ...key, path: "other" }, applied?.parsed ?? "absent", 7n, new RowCache()).key).toBe("other");
    expect(indexRow(key, applied?.parsed ?? "absent", 8n, new RowCache()).own).toBe("8");
  }
});

test("puts of another node share a template if they differ in the shard's number alone, and keep their bytes", () => {
  const puts = new ReceivedPuts();
  for (let seed = 1; seed <= PUTS; seed++) {
    const { template, dataOf } = draw(seed);
    const later = new PutTemplate({ ...template.version, modTime: template.version.modTime + 1n });
    const sent = [template.changeFor(2, dataOf()), template.changeFor(1, dataOf()), later.changeFor(1, dataOf())].map(
      plain,
    );
    const received = sent.map((put) => puts.complete(put));
    const stored = (put: Change): unknown => applyChange(null, put)?.meta;
    expect(received.map(stored)).toEqual(sent.map(stored));
    expect(received.map(({ header }) => header === received[0]?.header)).toEqual([true, true, false]);
  }
});
