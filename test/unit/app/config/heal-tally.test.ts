/** The totals of `sherd heal`. */
import { expect, test } from "bun:test";
import { HealTally } from "#app/cli/heal-tally.ts";

test.each([
  { key: "photo", versionIds: ["v2", "v1"], objects: 1 },
  { key: "(hidden)", versionIds: ["null", "null"], objects: 2 },
])("two results for $key count as $objects objects", ({ key, versionIds, objects }) => {
  const tally = new HealTally();
  for (const versionId of versionIds) {
    tally.add({ type: "object", bucket: "bucket", key, versionId, detail: "", before: ["ok"], after: ["ok"] });
  }

  expect(tally.counts).toMatchObject({ objects, versions: 2 });
});
