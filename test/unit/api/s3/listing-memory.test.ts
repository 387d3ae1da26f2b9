/** Listings and reads of parts wait for their pools, and do nothing for a client that has left meanwhile. */
import { expect, test } from "bun:test";
import { type Call, reply } from "#api/s3/call/call.ts";
import { listing } from "#api/s3/operations/list-operations.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { listParts } from "#domain/object/multipart.ts";
import { nextTurn } from "../../base/http/bare-server.ts";

/** Starts ten requests whose work hangs, lets their clients leave, and returns how many have begun to work. */
async function begunOfTen(request: (signal: AbortSignal, work: () => Promise<void>) => Promise<unknown>) {
  const clients = new AbortController();
  const hang = Promise.withResolvers<void>();
  let begun = 0;
  const work = (): Promise<void> => {
    begun++;
    return hang.promise;
  };

  const ended = Promise.allSettled(Array.from({ length: 10 }, () => request(clients.signal, work)));
  await nextTurn();
  clients.abort();
  hang.resolve();
  await ended;
  return begun;
}

test.each([
  ["1000", 4],
  ["1", 10],
])("of listings of %s keys, %d are built at once in 32 MiB", async (maxKeys, expected) => {
  const listingMemory = new Semaphore(32 * 1024 * 1024);
  const call = { query: new Map([["max-keys", maxKeys]]), objects: { transforms: { listingMemory } } };

  const begun = await begunOfTen((signal, work) => {
    const handler = listing(() => work().then(() => reply(200)));
    return handler({ ...call, signal } as unknown as Call);
  });
  expect([begun, listingMemory.inUse]).toEqual([expected, 0]);
});

test("ListParts reads the records of a few uploads at once", async () => {
  const partReads = new Semaphore(4);
  const begun = await begunOfTen((signal, work) => {
    const ctx = {
      transforms: { partReads },
      buckets: { get: () => Promise.resolve({ storedCreated: 0n }) },
      store: {
        openUpload: () => Promise.resolve({ initiatedNs: 1n, metaUsr: new Map(), metaSys: new Map() }),
        listParts: () => work().then(() => []),
      },
    } as unknown as ObjectContext;
    const page = { partNumberMarker: 9_999, maxParts: 1 };
    return listParts(ctx, { bucket: "bucket", key: "k", uploadId: "id", by: { accessKey: "", signal }, ...page });
  });
  expect([begun, partReads.inUse]).toEqual([4, 0]);
});
