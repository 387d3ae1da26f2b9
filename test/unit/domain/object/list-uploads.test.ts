/** Pages of uploads, from a store that has many more of them than a page, each in two pools. */
import { expect, test } from "bun:test";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { listUploads } from "#domain/object/list-uploads.ts";
import type { UploadState } from "#store/erasure/store.ts";

const COUNT = 90;
/** In the order of a listing: three uploads of each key, and five keys in each folder. */
const UPLOADS = Array.from({ length: COUNT }, (_, i) => {
  const ref = { bucket: "bucket", key: `${Math.floor(i / 15)}/${Math.floor(i / 3) % 5}`, uploadId: `id-${i}` };
  return { ref, initiatedNs: BigInt(i), metaUsr: new Map(), metaSys: new Map() } as unknown as UploadState;
});

const ctx = {
  buckets: { get: () => Promise.resolve({ storedCreated: 0n }) },
  store: {
    openUpload: (_: string, __: string, id: string) => Promise.resolve(UPLOADS.find(({ ref }) => ref.uploadId === id)),
    async *listUploads(_: string, __: string, pause: () => Promise<void>, skips: (key: string) => boolean) {
      for (let first = 0; first < COUNT; first += 3)
        for (let pool = 0; pool < 2 && !skips(UPLOADS[first]?.ref.key ?? ""); pool++) {
          await pause();
          yield* [2, 0, 1].map((i) => UPLOADS[first + i]);
        }
    },
  },
} as unknown as ObjectContext;
const FIRST = { bucket: "bucket", prefix: "", delimiter: "", keyMarker: "", uploadIdMarker: "", maxUploads: 4 };

async function allPages(delimiter: string): Promise<string[]> {
  const listed: string[] = [];
  for (let request = { ...FIRST, delimiter }; ; ) {
    const page = await listUploads(ctx, request, () => Promise.resolve());
    listed.push(...page.commonPrefixes, ...page.uploads.map(({ uploadId }) => uploadId));
    if (!page.isTruncated) return listed;
    request = { ...request, keyMarker: page.nextKeyMarker, uploadIdMarker: page.nextUploadIdMarker };
  }
}

test("the pages have each upload once, in order", async () => {
  expect(await allPages("")).toEqual(UPLOADS.map(({ ref }) => ref.uploadId));
});

test("the pages have each common prefix once, in order", async () => {
  expect(await allPages("/")).toEqual(["0/", "1/", "2/", "3/", "4/", "5/"]);
});

test("a listing ends when its client has gone", async () => {
  await expect(listUploads(ctx, FIRST, () => Promise.reject(new Error("gone")))).rejects.toThrow("gone");
});

test("a page reads the uploads of its own keys only", async () => {
  let reads = 0;
  const pause = (): Promise<void> => {
    reads++;
    return Promise.resolve();
  };
  await listUploads(ctx, { ...FIRST, keyMarker: "3/0" }, pause);
  await listUploads(ctx, { ...FIRST, delimiter: "/", maxUploads: 1 }, pause);
  expect(reads).toBe(4 + 2);
});
