/** A download is judged again after a change and only then, and only a denial ends it. */
import { expect, test } from "bun:test";
import { denied } from "#api/s3/auth/access.ts";
import { DownloadWatch, type Judged } from "#api/s3/auth/download-watch.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { newBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { ANONYMOUS } from "#domain/iam/principal.ts";
import { nextTurn } from "../../base/http/bare-server.ts";

function judged(createdNs = 1n, principal = ANONYMOUS): Judged {
  return { principal, bucket: { metadata: newBucketMetadata("bucket", createdNs) } as Bucket };
}

test.each<[string, Judged | null, Error, boolean]>([
  ["the bucket was only read again", judged(), denied(), false],
  ["the key has expired", null, denied(), false],
  ["the bucket has changed", judged(2n), denied(), true],
  ["the caller has changed", judged(1n, { ...ANONYMOUS }), denied(), true],
  ["the node cannot tell", judged(2n), new QuorumError("ReadQuorum", "too few drives"), false],
])("%s", async (_, present, error, isDenied) => {
  const deps = { present: () => Promise.resolve(present), authorize: () => Promise.reject(error) };
  const watch = new DownloadWatch(deps, judged());

  watch.look();
  await nextTurn();
  expect(watch.isDenied).toBe(isDenied);
});
