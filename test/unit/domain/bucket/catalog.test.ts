/** The catalog answers from memory for a bounded time, without a call to the drives. */
import { expect, test } from "bun:test";
import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { BucketCatalog } from "#domain/bucket/catalog.ts";
import { encodeBucketMetadata, newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { DocumentChange, Store } from "#store/erasure/store.ts";

const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };

function catalogOf(name: string, files: ReadonlyMap<string, Uint8Array> = new Map()) {
  const clock = { ms: 0, yields: 0 };
  const store = {
    listBuckets: () => Promise.resolve([{ name }]),
    statBucket: (asked: string) => Promise.resolve(asked === name ? 1n : null),
    readDocument: (path: string) => Promise.resolve(files.get(path) ?? null),
    hasStrayCopy: () => Promise.resolve(false),
    changeDocument: async (_: string, change: DocumentChange) => {
      await change(null, 0n);
      return null;
    },
  };
  const yieldNow = (): Promise<void> => {
    clock.yields++;
    return Promise.resolve();
  };
  const times = { elapsedMs: () => clock.ms, nowNs: () => 1n, yieldNow };
  const documents = store as Partial<Store> as Store;
  const nowhere = { peers: NO_PEERS, clock: times as Partial<Clock> as Clock, log: SILENT };
  const register = new ChangeRegister({ pools: [], ...nowhere, loops: new Loops(nowhere.clock, SILENT) });
  return { catalog: new BucketCatalog(documents, nowhere.clock, register), clock };
}

test("a bucket stays known for two seconds after a lookup", async () => {
  const { catalog, clock } = catalogOf("b");
  expect(catalog.known("b")).toBeNull();
  const looking = catalog.get("b");
  expect(catalog.known("b")).toBeNull();
  const bucket = await looking;
  expect(bucket?.name).toBe("b");
  expect(catalog.known("b")).toBe(bucket);
  clock.ms = 1_999;
  expect(catalog.known("b")).toBe(bucket);
  clock.ms = 2_000;
  expect(catalog.known("b")).toBeNull();
});

test("a changed or absent bucket is not known", async () => {
  const { catalog } = catalogOf("b");
  const bucket = await catalog.get("b");
  if (bucket === null) throw new Error("the bucket is not there");
  await catalog.setDocument(bucket, "policy", Buffer.from("{}"));
  expect(catalog.known("b")).toBeNull();
  expect(await catalog.get("c")).toBeNull();
  expect(catalog.known("c")).toBeNull();
});

test("many lifecycle rules are parsed with pauses, and again only when they have changed", async () => {
  const rule = "<Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>";
  const files = new Map<string, Uint8Array>();
  const store = (rules: number): void => {
    const document = Buffer.from(`<LifecycleConfiguration>${rule.repeat(rules)}</LifecycleConfiguration>`);
    const metadata = withDocument(newBucketMetadata("b", 1n), "lifecycle", document, 1n);
    files.set("buckets/b/.metadata.bin", encodeBucketMetadata(metadata));
  };
  store(1000);
  const { catalog, clock } = catalogOf("b", files);
  const first = await catalog.get("b");
  expect(first?.lifecycle).toHaveLength(1000);
  expect(clock.yields).toBeGreaterThan(1);
  clock.ms += 2_000;
  expect((await catalog.get("b"))?.lifecycle).toBe(first?.lifecycle);
  store(2);
  clock.ms += 2_000;
  expect((await catalog.get("b"))?.lifecycle).toHaveLength(2);
});
