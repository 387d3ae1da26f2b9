/**
 * What a set of four drives, 2+2, concludes about a key from the responses of its drives, some of which are
 * unresponsive, behind or being rebuilt.
 */
import { describe, expect, test } from "bun:test";
import { QuorumError } from "#base/core/quorum-error.ts";
import { agreeing, reconcileKey } from "#store/erasure/protocol/reconcile-key.ts";
import { pickVersion } from "#store/erasure/read/pick-version.ts";
import { copiesMin } from "#store/erasure/set/quorum.ts";
import { applyChange } from "#store/storage/commit/commit-rules.ts";
import type { KeyState } from "#store/storage/drive/drive.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { put, tagsOf } from "../../drive-contract/changes.ts";

const KEY = { bucket: "bucket", path: "k" };
const OLD = applyChange(null, put(10n, "old"))?.meta ?? null;
const NEW = applyChange(null, put(20n, "new"))?.meta ?? null;
const settled = (meta: Uint8Array | null, stamp: bigint): KeyState => ({ meta, stamp, prev: null, promised: stamp });

/** The possible answers of a drive. */
const SAID = {
  old: settled(OLD, 10n),
  new: settled(NEW, 20n),
  none: settled(null, 0n),
  bad: settled(Uint8Array.of(88, 76, 50, 32, 0), 1n),
  /** The drive accepted the newer version and does not know whether others did. */
  doubt: { meta: NEW, stamp: 20n, prev: { meta: OLD, stamp: 10n }, promised: 20n },
  silent: undefined,
} satisfies Record<string, KeyState | undefined>;
type Said = keyof typeof SAID;
type Four = readonly [Said, Said, Said, Said];

const shapeOf = (rebuilding: readonly number[]) => ({ size: 4, dataShards: 2, rebuilding: new Set(rebuilding) });
const statesOf = (said: readonly Said[]): (KeyState | undefined)[] =>
  said.map((one): KeyState | undefined => SAID[one]);

/** The tag of the committed version, "absent", or "unknown"; "?" after it: another one may be committed. */
function verdict(said: Four, behind: readonly number[] = [], rebuilding: readonly number[] = []): string {
  try {
    const hinted = behind.length === 0 ? null : new Set(behind);
    const { merged, metas } = reconcileKey(shapeOf(rebuilding), KEY, statesOf(said), hinted).reading;
    const [version] = merged.versions;
    const holder = version === undefined ? null : metas[version.holders[0] as number];
    const tag = holder == null ? "absent" : (tagsOf(holder.encode())?.[0] ?? "absent");
    return merged.undecided.length > 0 ? `${tag}?` : tag;
  } catch (error) {
    if (error instanceof QuorumError) return "unknown";
    throw error;
  }
}

describe("reconcileKey", () => {
  test.each<[Four, string]>([
    [["new", "new", "new", "new"], "new"],
    [["new", "new", "new", "old"], "new"],
    [["new", "new", "silent", "silent"], "new"],
    [["none", "none", "none", "none"], "absent"],
    [["none", "none", "none", "silent"], "absent"],
    [["none", "none", "silent", "silent"], "unknown"], // two copies may be with the unresponsive ones
    [["none", "none", "none", "bad"], "absent"],
    [["none", "none", "bad", "bad"], "unknown"],
    [["new", "silent", "silent", "silent"], "unknown"],
    [["doubt", "doubt", "doubt", "old"], "new"], // three are the quorum of a write
    [["doubt", "doubt", "old", "old"], "old"], // it never can have been acknowledged
    [["doubt", "doubt", "old", "silent"], "unknown"],
    [["doubt", "new", "old", "old"], "new"], // a drive knows that it was acknowledged
    [["doubt", "old", "old", "silent"], "old"],
  ])("of %p: %s", (said, answer) => {
    expect(verdict(said)).toBe(answer);
  });

  test("a forgotten removal is not taken for a loss when two of six drives are replaced", () => {
    const set = { size: 6, dataShards: 3, rebuilding: new Set([0, 1]) };
    const versionsWith = (promised: bigint): number => {
      const without = { ...SAID.none, promised };
      const states = [undefined, undefined, without, without, without, SAID.old];
      return reconcileKey(set, KEY, states, null).reading.merged.versions.length;
    };

    expect({ missed: versionsWith(0n), removed: versionsWith(21n) }).toEqual({ missed: 1, removed: 0 });
  });

  test("a drive that missed a write supports the response of others, and gives none alone", () => {
    expect(verdict(["new", "new", "old", "old"], [2, 3])).toBe("new");
    expect(verdict(["none", "none", "old", "old"], [])).toBe("old");
    expect(verdict(["none", "none", "old", "old"], [2, 3])).toBe("absent");
  });

  test("a version that only rebuilt drives show was removed", () => {
    expect(verdict(["none", "none", "old", "old"], [], [2, 3])).toBe("absent");
    expect(verdict(["none", "silent", "old", "old"], [], [2, 3])).toBe("unknown");
  });
});

test.each<[readonly Said[], number, string | null]>([
  [["new", "new", "silent", "silent"], 2, "new"],
  [["new", "silent", "silent", "silent"], 2, null],
  [["new", "old", "silent", "silent"], 2, null],
  [["doubt", "doubt", "silent", "silent"], 2, null],
  [["new", "bad", "silent", "silent"], 2, null],
  [["new", "none", "silent", "silent"], 2, null],
  [["none", "none", "silent", "silent"], 2, "absent"],
  [["new", "new", "new", "new"], 4, "new"],
  [["new", "new", "new", "silent"], 4, null],
])("agreeing: of %p, with %p needed: %p", (said, few, answer) => {
  const reading = agreeing(shapeOf([]), KEY, statesOf(said), few);
  const tag = reading?.merged.versions.length === 0 ? "absent" : tagsOf(reading?.metas[0]?.encode() ?? null)?.[0];
  expect(reading === null ? null : tag).toBe(answer);
});

test("the number of unresponsive drives decides whether a version may be hidden", () => {
  const buckets = { bucket: ".minio.sys", path: "buckets/b/.metadata.bin" };
  const own = { bucket: ".minio.sys", path: "buckets/b/.sherd-settings" };
  const shape = { size: 16, dataShards: 12, rebuilding: new Set<number>() };
  expect([copiesMin(shape, KEY), copiesMin(shape, buckets), copiesMin(shape, own)]).toEqual([8, 8, 9]);
});

/** "b20": a version with the id "b" of the time 20. */
function headersOf(text: string): XlHeader[] {
  return text
    .split(" ")
    .filter(Boolean)
    .map(
      (name) =>
        ({
          versionId: name.slice(0, 1),
          hasId: (versionId: string) => versionId === name.slice(0, 1),
          modTime: BigInt(name.slice(1)),
          writeStamp: BigInt(name.slice(1)),
        }) as XlHeader,
    );
}
const poolOf = (undecided: string) => ({ reading: { merged: { undecided: headersOf(undecided) } } });

test.each<[string, string, string, string | undefined, string | undefined]>([
  // what is known              committed undecided     asked      answer
  ["nothing is there", "", "", undefined, undefined],
  ["nothing is there", "", "", "a", undefined],
  ["two versions", "b20 a10", "", undefined, "b"],
  ["two versions", "b20 a10", "", "a", "a"],
  ["two versions", "b20 a10", "", "c", undefined],
  ["a newer one may be there", "b20 a10", "c30", undefined, "undecided"],
  ["a newer one may be there", "b20 a10", "c30", "a", "a"],
  ["a newer one may be there", "b20 a10", "c30", "c", "undecided"],
  ["a newer state may be there", "b20 a10", "a30", "a", "undecided"],
  ["an older one may be there", "b20 a10", "c5", undefined, "b"],
  ["an older one may be there", "b20 a10", "c5", "c", "undecided"],
  ["an older state may be there", "b20 a10", "a5", "a", "a"],
  ["one may be there, and no other is", "", "c5", undefined, "undecided"],
])("pickVersion, %s: of %p, with %p undecided, %p is %p", (_, committed, undecided, asked, answer) => {
  const versions = headersOf(committed).map((header) => ({ merged: { header } }));
  for (const pools of [[poolOf(undecided)], [poolOf(""), poolOf(undecided)]]) {
    const picked = pickVersion({ versions, pools }, asked);
    expect(picked.kind === "found" ? picked.version.merged.header.versionId : picked.kind).toBe(answer ?? "absent");
  }
});
