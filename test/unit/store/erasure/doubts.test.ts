/** What drives report about operations in doubt: truth tables. */
import { describe, expect, test } from "bun:test";
import {
  doubtQuorum,
  type Evidence,
  evaluateDoubts,
  evidenceOf,
  refutesRemoval,
} from "#store/erasure/protocol/doubts.ts";
import { applyChange } from "#store/storage/commit/commit-rules.ts";
import type { Change, KeyState } from "#store/storage/drive/drive.ts";
import { STAMP_KEY, stampEntry } from "#store/storage/xl-meta/version-stamp.ts";
import { marker, put, remove } from "../../drive-contract/changes.ts";

function state(stamp: bigint, prev: bigint | null): KeyState {
  return { meta: null, stamp, prev: prev === null ? null : { meta: null, stamp: prev }, promised: stamp };
}

describe("evaluateDoubts", () => {
  const old = state(10n, null);
  const doubt = state(20n, 10n);
  const settled = state(20n, null);
  const newer = state(30n, null);
  const other = state(15n, 10n);
  const quiet = undefined;
  test.each<[string, (KeyState | undefined)[], string]>([
    ["nobody doubts", [old, old, old, old], "clear"],
    ["held by W", [doubt, doubt, doubt, old], "clear"],
    ["held by W, one silent", [doubt, doubt, doubt, quiet], "clear"],
    ["settled on one", [doubt, settled, old, old], "clear"],
    ["a newer one elsewhere proves nothing", [doubt, newer, newer, newer], "behind 20"],
    ["never acknowledged", [doubt, old, old, old], "behind 20"],
    ["held by two, nobody silent", [doubt, doubt, old, old], "behind 20"],
    ["held by two, one silent", [doubt, doubt, old, quiet], "unknown"],
    ["held by one, two silent", [doubt, old, quiet, quiet], "unknown"],
    ["held by one, one silent", [doubt, old, old, quiet], "behind 20"],
    ["two failed writes", [doubt, other, old, old], "behind 20 15"],
    ["a failed write beside a committed one", [doubt, doubt, doubt, other], "behind 15"],
    ["a newer failed write that found the older one settled", [state(30n, 20n), doubt, old, old], "behind 30"],
  ])("%s", (_, states, verdict) => {
    const found = evaluateDoubts(states, () => 3);
    const shown =
      found.kind === "unknown"
        ? "unknown"
        : found.rollBack.size === 0
          ? "clear"
          : `behind ${[...found.rollBack].join(" ")}`;
    expect(shown).toBe(verdict);
  });

  test("a drive with an older version of the id that is deleted did not accept the delete, one without any may have", () => {
    const meta = (stamp: bigint): Uint8Array | null => applyChange(null, put(stamp, "x"))?.meta ?? null;
    const [stale, found] = [meta(10n), meta(20n)];
    const deleted: KeyState = { meta: null, stamp: 30n, prev: { meta: found, stamp: 20n }, promised: 30n };
    const holds = (bytes: Uint8Array | null, stamp: bigint): KeyState => ({
      meta: bytes,
      stamp,
      prev: null,
      promised: stamp,
    });
    const verdict = (other: KeyState): unknown => evaluateDoubts([deleted, holds(found, 20n), other], () => 2);
    expect(verdict({ ...holds(stale, 10n), promised: 30n })).toEqual({ kind: "clear", rollBack: new Set([30n]) });
    expect(verdict(holds(found, 20n))).toEqual({ kind: "clear", rollBack: new Set([30n]) });
    expect(verdict({ ...holds(null, 0n), promised: 30n })).toEqual({ kind: "unknown", stamp: 30n });
  });
});

describe("evidenceOf", () => {
  const first = put(20n, "one");
  const patch = (stamp: bigint, of = 10n, versionId = "null"): Change => ({
    kind: "patch",
    versionId,
    writeStamp: of,
    metaUsr: new Map([["tag", `${stamp}`]]),
    metaSys: new Map([[STAMP_KEY, stampEntry(stamp)]]),
  });
  const metaOf = (...changes: Change[]): Uint8Array | null => {
    let bytes: Uint8Array | null = null;
    for (const change of changes) bytes = applyChange(bytes, change)?.meta ?? null;
    return bytes;
  };

  test("a version that was tagged after a removal in doubt refutes it, and one that was tagged before does not", () => {
    const removal = { ...state(30n, 20n), prev: { meta: metaOf(first), stamp: 20n } };
    const taggedAt = (stamp: bigint): KeyState => ({ ...state(stamp, null), meta: metaOf(first, patch(stamp, 20n)) });

    expect(refutesRemoval(taggedAt(40n), removal)).toBe(true);
    expect(refutesRemoval(taggedAt(25n), removal)).toBe(false);
  });

  const held = (meta: Uint8Array | null, stamp: bigint, prev: KeyState["prev"] = null): KeyState => ({
    meta,
    stamp,
    prev,
    promised: stamp,
  });
  const old = metaOf(put(10n, "old"));
  const over = (meta: Uint8Array | null, stamp: bigint): KeyState => held(meta, stamp, { meta: old, stamp: 10n });
  const putIt = over(metaOf(first), 20n);
  const removed = over(null, 20n);
  const patched = over(metaOf(put(10n, "old"), patch(20n)), 20n);
  const V2 = "22222222-2222-4222-8222-222222222222";
  const two = [put(10n, "old"), put(11n, "second", { versionId: V2 })];
  const both = [...two, patch(20n), patch(20n, 11n, V2)];
  const patchedBoth = held(metaOf(...both), 20n, { meta: metaOf(...two), stamp: 11n });
  test.each<[string, KeyState, KeyState, Evidence]>([
    ["the same operation in doubt", putIt, putIt, "taken"],
    ["its stamp, settled", putIt, held(null, 20n), "settled"],
    ["a later operation over it", putIt, held(null, 30n, { meta: null, stamp: 20n }), "settled"],
    ["the version that it put, after a restart", putIt, held(metaOf(first), 0n), "settled"],
    ["that version with newer metadata", putIt, held(metaOf(first, patch(30n, 20n)), 0n), "settled"],
    ["a newer version of the same id", putIt, held(metaOf(put(30n, "new")), 0n), "superseded"],
    ["the version before", putIt, held(old, 0n), "against"],
    ["nothing, and a later stamp", putIt, held(null, 30n), "against"],
    ["nothing, of a removal", removed, { ...held(null, 0n), promised: removed.stamp }, "absent"],
    ["nothing and no promise, of a removal", removed, held(null, 0n), "absent"],
    [
      "nothing, of a removal, by a drive that lacks keys",
      removed,
      { ...held(null, 0n), isRebuilding: true },
      "inconclusive",
    ],
    ["nothing, by a drive that lacks keys", putIt, { ...held(null, 0n), isRebuilding: true }, "inconclusive"],
    ["what it removed", removed, held(old, 0n), "against"],
    ["what it removed, by a drive that lacks keys", removed, { ...held(old, 0n), isRebuilding: true }, "inconclusive"],
    ["a newer version, of a removal", removed, held(metaOf(put(30n, "new")), 0n), "against"],
    ["the metadata before", patched, held(old, 0n), "against"],
    ["newer metadata", patched, held(metaOf(put(10n, "old"), patch(30n)), 0n), "superseded"],
    ["older metadata", patched, held(metaOf(put(10n, "old"), patch(15n)), 0n), "against"],
    ["one of two patched versions, and the other removed", patchedBoth, held(metaOf(...both, remove()), 0n), "settled"],
    [
      "newer metadata of only one of two patched versions",
      patchedBoth,
      held(metaOf(...two, patch(30n)), 0n),
      "against",
    ],
  ])("%s", (_, doubt, state, evidence) => {
    expect(evidenceOf(state, doubt)).toBe(evidence);
  });
});

describe("doubtQuorum", () => {
  const meta = (...changes: Parameters<typeof applyChange>[1][]): Uint8Array | null => {
    let bytes: Uint8Array | null = null;
    for (const change of changes) bytes = applyChange(bytes, change)?.meta ?? null;
    return bytes;
  };
  const V2 = "22222222-2222-4222-8222-222222222222";
  const one = put(10n, "one");
  const patch = {
    kind: "patch",
    versionId: "null",
    writeStamp: 10n,
    metaUsr: new Map([["a", "b"]]),
    metaSys: new Map(),
  } as const;
  test.each([
    ["a first put of 2+2", null, meta(one), 3],
    ["an overwrite", meta(one), meta(one, put(20n, "two")), 3],
    ["a delete", meta(one), null, 3],
    ["a marker", meta(one), meta(one, marker(20n, V2)), 3],
    ["a patch", meta(one), meta(one, patch), 3],
    ["a removal of one of two versions", meta(one, marker(20n, V2)), meta(one, marker(20n, V2), remove(V2)), 3],
  ])("%s on four drives needs %p", (_, before, after, needed) => {
    const held = { meta: after, stamp: 20n, prev: { meta: before, stamp: 10n }, promised: 20n };
    expect(doubtQuorum(held, 4, 2)).toBe(needed);
  });
});
