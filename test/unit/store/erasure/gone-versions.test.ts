/** Which versions are proven to be gone from a drive, on four drives, 2+2. */
import { expect, test } from "bun:test";
import { mergeVersions } from "#store/erasure/protocol/merge-versions.ts";
import type { KeyReading } from "#store/erasure/protocol/reconcile-key.ts";
import { goneVersions } from "#store/erasure/repair/gone-versions.ts";
import { applyChange } from "#store/storage/commit/commit-rules.ts";
import type { KeyState } from "#store/storage/drive/drive.ts";
import { readMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { put } from "../../drive-contract/changes.ts";

const OLD = "11111111-1111-4111-8111-111111111111";
const NEW = "22222222-2222-4222-8222-222222222222";
const older = applyChange(null, put(10n, "old", { versionId: OLD }))?.meta ?? null;
const newer = applyChange(null, put(20n, "new", { versionId: NEW }))?.meta ?? null;
const settled = (meta: Uint8Array | null, stamp: bigint): KeyState => ({ meta, stamp, prev: null, promised: 0n });

/** The possible answers of a drive. */
const ANSWERS = {
  both: settled(applyChange(older, put(20n, "new", { versionId: NEW }))?.meta ?? null, 20n),
  new: settled(newer, 20n),
  none: settled(null, 30n),
  lost: settled(null, 0n),
  bad: settled(Uint8Array.of(88, 76, 50, 32, 0), 1n),
  doubt: { ...settled(newer, 25n), prev: { meta: newer, stamp: 20n } },
  offline: undefined,
} satisfies Record<string, KeyState | undefined>;
type Answer = keyof typeof ANSWERS;

function readingOf(answers: readonly Answer[]): KeyReading {
  const states = answers.map((answer): KeyState | undefined => ANSWERS[answer]);
  const parsed = states.map((state) => (state === undefined ? undefined : readMeta(state.meta)));
  const views = parsed.flatMap((meta, drive) =>
    meta === undefined || meta === "unreadable" ? [] : [{ drive, stamp: 0n, meta: meta === "absent" ? null : meta }],
  );
  return {
    key: { bucket: "bucket", path: "k" },
    states,
    metas: parsed.map((meta) => (typeof meta === "string" ? null : meta)),
    merged: mergeVersions(views, answers.length, 2),
    highest: 0n,
    rolledBack: new Set(),
    partial: false,
  };
}

test.each<[readonly Answer[], readonly number[], bigint | null, readonly string[]]>([
  // what the drives say              rebuilt  hint   gone from the first
  [["both", "new", "new", "new"], [], null, []], // perhaps a loss
  [["both", "new", "new", "new"], [0], null, [OLD]],
  [["both", "new", "new", "offline"], [0], null, [OLD]],
  [["both", "new", "offline", "offline"], [0], null, []],
  [["both", "new", "bad", "offline"], [0], null, []], // what cannot be read says nothing
  [["both", "new", "bad", "bad"], [0], null, []],
  [["both", "new", "new", "doubt"], [0], null, []],
  [["both", "new", "new", "offline"], [0, 1], null, []], // one vote
  [["new", "new", "both", "new"], [0], null, []],
  [["both", "new", "new", "new"], [], 15n, [OLD]],
  [["both", "new", "offline", "offline"], [], 15n, [OLD]], // undecided, but the hint is proof
  [["both", "new", "new", "new"], [], 5n, []], // the version is younger than what was missed
  [["both", "none", "none", "none"], [], null, [NEW, OLD]],
  [["both", "none", "none", "offline"], [], null, []],
  [["both", "lost", "lost", "lost"], [], null, []], // nothing says when
  [["both", "none", "none", "bad"], [0], null, [NEW, OLD]],
])("drives that say %p, rebuilt %p, hint up to %p: gone is %p", (answers, rebuilt, hinted, gone) => {
  const removed = hinted === null ? null : new Map([[OLD, hinted]]);
  expect(goneVersions(readingOf(answers), 0, { removed, rebuilding: new Set(rebuilt) })).toEqual([...gone]);
});
