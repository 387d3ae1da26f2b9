/** The catalog answers from memory for a bounded time, without a call to the drives. */
import { expect, test } from "bun:test";
import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { BucketCatalog } from "#domain/bucket/catalog.ts";
import {
  type BucketDocument,
  decodeBucketMetadata,
  encodeBucketMetadata,
  newBucketMetadata,
  withDocument,
} from "#domain/bucket/metadata-format.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { DocumentChange, Store } from "#store/erasure/store.ts";
import { bucketDocumentPath } from "#store/erasure/store.ts";

const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };

function catalogOf(name: string, files = new Map<string, Uint8Array>()) {
  const clock = { ms: 0, ns: 1n, yields: 0 };
  const store = {
    listBuckets: () => Promise.resolve([{ name }]),
    statBucket: (asked: string) => Promise.resolve(asked === name ? 1n : null),
    readDocument: (path: string) => Promise.resolve(files.get(path) ?? null),
    hasStrayCopy: () => Promise.resolve(false),
    changeDocument: async (path: string, change: DocumentChange) => {
      const bytes = await change(files.get(path) ?? null, 0n);
      if (bytes === null) files.delete(path);
      else files.set(path, bytes);
      return null;
    },
  };
  const yieldNow = (): Promise<void> => {
    clock.yields++;
    return Promise.resolve();
  };
  const times = { elapsedMs: () => clock.ms, nowNs: () => clock.ns++, yieldNow };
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

const NOTHING = new Uint8Array(0);

/** A bucket whose settings both servers change. */
function sharedBucket() {
  const files = new Map([[bucketDocumentPath("b"), encodeBucketMetadata(newBucketMetadata("b", 1n))]]);
  const { catalog, clock } = catalogOf("b", files);
  clock.ns = 100n;

  // MinIO drops the keys that it does not know. Its clock is behind.
  const changeOnMinio = (which: BucketDocument, text: string): void => {
    const before = decodeBucketMetadata(files.get(bucketDocumentPath("b")) ?? NOTHING);
    const after = withDocument({ ...before, unknownKeys: new Map() }, which, Buffer.from(text), 50n);
    files.set(bucketDocumentPath("b"), encodeBucketMetadata(after));
  };
  const ownNames = async () => [...((await catalog.readCurrent("b"))?.metadata.own.keys() ?? [])];
  return { files, catalog, changeOnMinio, ownNames };
}

test.each([
  ["ownPolicy", "policy", ""],
  ["ownPolicy", "policy", "{}"],
  ["ownTagging", "tagging", ""],
  ["ownTagging", "tagging", "<Tagging/>"],
  ["transitionMinimum", "lifecycle", ""],
] as const)("%s ends for good when MinIO sets %s to %p, and outlasts its other changes", async (own, which, text) => {
  const { catalog, changeOnMinio, ownNames } = sharedBucket();
  await catalog.setDocument({ name: "b" }, which, NOTHING, new Map([[own, Buffer.from("x")]]));
  changeOnMinio("quota", "{}");
  await catalog.setOwnDocuments({ name: "b" }, new Map([["website", Buffer.from("x")]]));
  changeOnMinio("quota", "");
  expect(await ownNames()).toEqual([own, "website"]);

  changeOnMinio(which, text);
  expect(await ownNames()).toEqual(["website"]);

  await catalog.setOwnDocuments({ name: "b" }, new Map([["acl", Buffer.from("x")]]));
  expect(await ownNames()).toEqual(["website", "acl"]);

  await catalog.setDocument({ name: "b" }, which, NOTHING, new Map([[own, Buffer.from("y")]]));
  expect(await ownNames()).toContain(own);
});

test("a policy counts if the server died between the writes of the two files", async () => {
  const { files, catalog, changeOnMinio, ownNames } = sharedBucket();
  await catalog.setDocument({ name: "b" }, "policy", NOTHING, new Map([["ownPolicy", Buffer.from("old")]]));
  const metadata = files.get(bucketDocumentPath("b")) ?? NOTHING;
  await catalog.setDocument({ name: "b" }, "policy", NOTHING, new Map([["ownPolicy", Buffer.from("new")]]));
  files.set(bucketDocumentPath("b"), metadata);

  changeOnMinio("quota", "{}");
  expect(await ownNames()).toEqual(["ownPolicy"]);
});
