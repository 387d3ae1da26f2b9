/** Truth tables of the quorum rules: which votes count, and what is committed, ignored or unknown. */
import { describe, expect, test } from "bun:test";
import { mergeVersions } from "#store/erasure/protocol/merge-versions.ts";
import { type CommitVote, evaluateCommit, evaluateTally, tallyOf, voteOfError } from "#store/erasure/protocol/tally.ts";
import { majorityOf, versionReadQuorum, writeQuorum } from "#store/erasure/set/quorum.ts";
import { applyChange } from "#store/storage/commit/commit-rules.ts";
import { DriveError, type DriveErrorCode, PRECOMMITTED, UNKNOWN_BASIS } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { put } from "../../drive-contract/changes.ts";

describe("quorums", () => {
  test.each([
    // k  m  write
    [1, 0, 1],
    [1, 1, 2],
    [2, 1, 2],
    [2, 2, 3],
    [3, 1, 3],
    [4, 4, 5],
    [6, 2, 6],
    [12, 4, 12],
    [8, 8, 9],
  ])("%p data and %p parity shards need %p drives for a write", (k, m, write) => {
    expect(writeQuorum(k, m)).toBe(write);
    expect(write).toBeGreaterThan((k + m) / 2); // two write quorums overlap
    expect(k + write).toBeGreaterThan(k + m); // any k answers hold a copy
  });

  test.each([
    [1, 1, 1],
    [2, 2, 1],
    [4, 3, 2],
    [5, 3, 3],
    [8, 5, 4],
    [16, 9, 8],
  ])("of %p drives a delete needs %p, and a marker counts with %p", (drives, needed, counts) => {
    expect(majorityOf(drives)).toBe(needed);
    expect(versionReadQuorum({ type: 2, ecM: 0 }, drives, 3)).toBe(counts);
    expect(versionReadQuorum({ type: 1, ecM: 2 }, drives, 3)).toBe(2);
    expect(versionReadQuorum({ type: 1, ecM: 0 }, drives, 3)).toBe(3);
  });
});

describe("evaluateCommit", () => {
  const ok = "accepted";
  const none = "missing";
  const no = "refused";
  const gone = "untouched";
  const lost = "unknown";
  test.each<[CommitVote, CommitVote, CommitVote, CommitVote, string]>([
    // d1    d2    d3    d4     verdict of 2+2, W = 3
    [ok, ok, ok, ok, "committed"],
    [ok, ok, ok, gone, "committed"],
    [ok, ok, ok, lost, "committed"],
    [ok, ok, ok, no, "committed"],
    [ok, none, none, gone, "committed"],
    [none, none, none, none, "committed"],
    [ok, ok, gone, gone, "no-quorum"],
    [ok, ok, no, gone, "no-quorum"],
    [ok, no, no, ok, "no-quorum"],
    [no, no, no, no, "no-quorum"],
    [gone, gone, gone, gone, "no-quorum"],
    [no, gone, lost, lost, "no-quorum"],
    [ok, ok, lost, lost, "undecided"],
    [ok, ok, no, lost, "undecided"],
    [ok, lost, lost, gone, "undecided"],
    [lost, lost, lost, lost, "undecided"],
  ])("%p %p %p %p is %s", (a, b, c, d, verdict) => {
    expect(evaluateCommit([a, b, c, d], 3)).toBe(verdict as "committed");
  });

  test("one more acceptance never makes the verdict worse", () => {
    const votes = [ok, none, no, gone, lost] as const;
    const rank = { "no-quorum": 0, undecided: 1, committed: 2 };
    for (let code = 0; code < 5 ** 4; code++) {
      const row = [0, 1, 2, 3].map((i) => votes[Math.floor(code / 5 ** i) % 5] as CommitVote);
      for (const quorum of [3, 4]) {
        const before = evaluateCommit(row, quorum);
        for (const i of row.keys())
          expect(rank[evaluateCommit(row.with(i, ok), quorum)]).toBeGreaterThanOrEqual(rank[before]);
      }
    }
  });

  test.each<[DriveErrorCode, CommitVote]>([
    ["Io", "unknown"],
    ["Timeout", "unknown"],
    ["NoSpace", "untouched"],
    ["ReadOnly", "untouched"],
    ["Faulty", "untouched"],
    ["NotFound", "untouched"],
    ["Denied", "untouched"],
  ])("a drive that fails with %s has an %s vote", (code, vote) => {
    expect(voteOfError(new DriveError(code, "x"))).toBe(vote);
  });
});

describe("the tally of an operation in doubt, on six drives with W = 4", () => {
  // A digit: a holder, with the F that it names; 0 = none. "p": a holder that has precommitted. "f": one that was
  // rolled forward. "-": a drive without the operation. "?": no response, or the drive lacks the version of a removal.
  test.each([
    ["0000--", "committed"],
    ["00??--", "undecided"],
    ["000f--", "undecided"],
    ["000--?", "undecided"],
    ["000---", "no-quorum"],
    ["0??---", "no-quorum"],
    ["55555-", "committed"],
    ["5555f-", "undecided"],
    ["5555-?", "undecided"],
    ["5555--", "no-quorum"],
    ["555?--", "no-quorum"],
    ["ppp5--", "no-quorum"],
    ["pp5?--", "no-quorum"],
    ["pp??--", "undecided"],
    ["pppp--", "undecided"],
    ["ppp---", "no-quorum"],
  ])("%s is %s", (row, verdict) => {
    const drives = [...row];
    const holders = drives
      .filter((one) => /[\dpf]/.test(one))
      .map((one) => ({
        meta: null,
        stamp: 2n,
        prev: null,
        promised: 2n,
        fastQuorum: one === "p" ? PRECOMMITTED : Number(one) || 0,
        basis: one === "f" ? UNKNOWN_BASIS : 0,
      }));
    const count = (sign: string): number => drives.filter((one) => one === sign).length;

    const tally = tallyOf({ drives: 6, quorum: 4, holders, without: count("-") });
    expect<string>(evaluateTally(tally)).toBe(verdict);
  });
});

describe("mergeVersions", () => {
  const metaOf = (...changes: Parameters<typeof applyChange>[1][]): XlMeta => {
    let bytes: Uint8Array | null = null;
    for (const change of changes) bytes = applyChange(bytes, change)?.meta ?? null;
    return bytes === null ? XlMeta.empty() : XlMeta.decode(bytes);
  };
  const one = metaOf(put(10n, "one"));
  const two = metaOf(put(20n, "two"));
  const patched = metaOf(put(10n, "one"), {
    kind: "patch",
    versionId: "null",
    writeStamp: 10n,
    metaUsr: new Map([["a", "b"]]),
    metaSys: new Map(),
  });
  const merge = (metas: (XlMeta | null | undefined)[]) =>
    mergeVersions(
      metas.flatMap((meta, drive) => (meta === undefined ? [] : [{ drive, stamp: 0n, meta }])),
      metas.length,
      2,
    );
  test.each<[string, (XlMeta | null | undefined)[], bigint[], number, number[]]>([
    // what                                      drives                        times    undecided  differing
    ["all agree", [one, one, one, one], [10n], 0, []],
    ["all absent", [null, null, null, null], [], 0, []],
    ["two have it", [one, one, null, null], [10n], 0, [2, 3]],
    ["one has it, three do not", [one, null, null, null], [], 0, [0]],
    ["one has it, one is silent", [one, null, null, undefined], [], 0, [0]],
    ["one has it, two are silent", [one, null, undefined, undefined], [], 1, [0]],
    ["an overwrite that three have", [two, two, two, one], [20n], 0, [3]],
    ["two and two: the newer one", [two, two, one, one], [20n], 0, [2, 3]],
    ["one and three: the older one", [two, one, one, one], [10n], 0, [0]],
    ["a change of metadata that three have", [patched, patched, patched, one], [10n], 0, [3]],
  ])("%s", (_, metas, times, undecided, differing) => {
    const merged = merge(metas);
    expect(merged.versions.map((v) => v.header.modTime)).toEqual(times);
    expect(merged.undecided).toHaveLength(undecided);
    expect([...merged.differing]).toEqual(differing);
  });

  test("a drive that missed a change of metadata holds the version's data, and not the version", () => {
    const [version] = merge([patched, patched, patched, one]).versions;
    expect({ holders: version?.holders, copies: version?.copies }).toEqual({
      holders: [0, 1, 2],
      copies: [0, 1, 2, 3],
    });
  });
});
