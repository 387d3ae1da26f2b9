/** What the comparison with a replication target makes of a key whose metadata is damaged. */
import { expect, test } from "bun:test";
import { readStoredLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { gapsOf } from "#features/replication/comparison/gaps.ts";
import { PLACEHOLDER } from "#store/erasure/repair/clear-damage.ts";

test("the target's lifecycle rules do not explain a damaged key away", async () => {
  const rule = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>";
  const noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
  const rules = `${rule}<Rule><Status>Enabled</Status><Filter/>${noncurrent}</Rule>`;
  const document = Buffer.from(`<LifecycleConfiguration>${rules}</LifecycleConfiguration>`);
  const lifecycle = await readStoredLifecycle(document, () => Promise.resolve());

  const gaps = gapsOf({ key: "bad", versions: PLACEHOLDER }, [], { lifecycle, nowMs: Date.UTC(2027, 0) });
  expect(gaps.map(({ kind }) => kind)).toEqual(["missing"]);
});
