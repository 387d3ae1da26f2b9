/** A VersionWrite reports its change: the key, the caller, and the state before and after. */
import { expect, test } from "bun:test";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { type CommitHook, CommitHooks, type CommittedChange } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import type { CommitRequest, Committed, StoredVersion, VersionChange } from "#store/erasure/store.ts";

const NO_VERSIONS = Object.assign(() => null, { all: () => [] });

const bucket = { name: "b", versioning: { status: "" }, lifecycle: [] } as unknown as Bucket;
const by = { accessKey: "who", signal: new AbortController().signal };
const there = { versionId: "v1", modTimeNs: 1n, metaSys: new Map() } as unknown as StoredVersion;
const REMOVAL = { kind: "delete-version", versionId: "v1" } as const;

/** A store in which `there` is the only version. */
function write(hook?: CommitHook, sent: VersionChange[] = []): VersionWrite {
  const commit = ({ decide, reads }: CommitRequest): Promise<Committed | null> => {
    const change = decide(reads === "none" ? null : there, NO_VERSIONS);
    if (change !== null) sent.push(change);
    return Promise.resolve(
      change === null ? null : { versionId: "versionId" in change ? change.versionId : "", modTimeNs: 2n, stamp: 2n },
    );
  };
  const hooks = new CommitHooks();
  if (hook !== undefined) hooks.add(hook);
  return new VersionWrite(
    { store: { commit }, hooks, buckets: { known: () => bucket } } as unknown as ObjectContext,
    bucket,
    { bucket: "b", key: "k", by },
  );
}

test("a change names the event, the object and the caller", async () => {
  expect(await write().commit("latest", () => REMOVAL)).toEqual({
    bucket,
    key: "k",
    by,
    origin: "client",
    kind: "delete-version",
    before: there,
    after: { versionId: "v1", modTimeNs: 2n, stamp: 2n },
    change: REMOVAL,
  });
});

test("a write without a read of the key does not report that it was absent", async () => {
  const change = await write().commit("none", () => ({ kind: "delete-marker", versionId: "v2" }));
  expect({ kind: change?.kind, before: change?.before }).toEqual({ kind: "delete-marker", before: undefined });
});

test("an operation that was decided against reports no change", async () => {
  expect(await write().commit("latest", () => null)).toBeNull();
});

test.each([
  [true, { after: { versionId: "v1" } }],
  [false, { code: "NoSuchBucket" }],
])("drives that lack a bucket which exists: %p get it, and the write is made again", async (isThere, reported) => {
  let isOnDrives = false;
  const commit = ({ decide }: CommitRequest): Promise<Committed> =>
    decide(null, NO_VERSIONS) !== null && isOnDrives
      ? Promise.resolve({ versionId: "v1", modTimeNs: 2n, stamp: 2n })
      : Promise.reject(new QuorumError("WriteQuorum", "0 of 3 needed drives", { lacksBucket: true }));
  const keep = (): Promise<boolean> => Promise.resolve((isOnDrives = isThere));
  const buckets = { keep, get: () => Promise.resolve(bucket) };
  const ctx = { store: { commit }, buckets, hooks: new CommitHooks() } as unknown as ObjectContext;
  const change = new VersionWrite(ctx, bucket, { bucket: "b", key: "k", by }).commit("latest", () => REMOVAL);
  expect(await change.catch((error: unknown) => error)).toMatchObject(reported);
});

test("a hook can replace one removal of a batch, and the listener sees what was committed", async () => {
  const [sent, seen]: [VersionChange[], CommittedChange[]] = [[], []];
  const marker = { kind: "delete-marker", versionId: "v1" } as const;
  const hook: CommitHook = {
    rewritesRemovals: () => true,
    beforeCommit: ({ change }) => (change.kind === "delete-version" ? marker : change),
    afterCommit: (change) => void seen.push(change),
  };
  await write(hook, sent).commit("latest", () => ({ kind: "delete-versions", versionIds: ["v1", "v0"] }));
  await write(hook, sent).commit("latest", () => null);
  expect(sent).toEqual([marker]);
  expect(seen).toMatchObject([{ key: "k", by, kind: "delete-versions", after: { removed: ["v1"], stamp: 2n } }]);
});
