import { expect, test } from "bun:test";
import { encodedKey } from "#base/core/formats/msgpack.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { WRITE_STAMP_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { metaOf } from "./index-model.ts";

function stampAfterReading(isDeleteMarker: boolean, user: [string, string][], system: [string, Uint8Array][]) {
  const meta = metaOf([{ versionId: "null", isDeleteMarker, sizeBytes: 1, modTime: 100n }]);
  meta.patchMeta("null", new Map(user), new Map(system));
  return XlMeta.decode(meta.encode()).versions[0]?.header.writeStamp;
}

test("the write stamp is found in the MetaSys of objects and delete markers, if it is a number above their time", () => {
  for (const isMarker of [false, true])
    for (const [text, stamp] of [
      ["200", 200n],
      ["99", 100n],
      ["2e9", 100n],
      ["", 100n],
      ["1".repeat(20), 100n],
    ] as const)
      expect(stampAfterReading(isMarker, [], [[WRITE_STAMP_KEY, Buffer.from(text)]])).toBe(stamp);
});

test("metadata that look like a write stamp are none", () => {
  const lookalike = Buffer.concat([encodedKey(WRITE_STAMP_KEY), Buffer.from("\xc4\x03200", "latin1")]);
  expect(stampAfterReading(false, [[WRITE_STAMP_KEY, "200"]], [["x-sherd-acl", lookalike]])).toBe(100n);
});
