/**
 * Bugs that can be planted in the model. Each removes one rule, at the place that names it. That the model catches them
 * shows that its runs reach the rule, and that the rule is needed.
 */

/** For each bug, a seed whose run is not linearizable with it. */
export const CAUGHT_BY = {
  "commit-over-doubt": 90_750,
  "doubt-as-settled": 14_587,
  "fence-without-version": 1_001_525,
  "few-are-helped": 1_002_238,
  "few-pass-removal": 5_000_982,
  "few-without-basis": 5_000_679,
  "few-without-fence": 1_008_757,
  "few-copies-suffice": 62_669,
  "floor-at-promise": 215_845_865,
  "forgotten-is-gone": 124,
  "half-fence": 1_000_823,
  "help-any": 14_587,
  "help-late": 126,
  "help-passes-removal": 126,
  "help-patches-the-holder": 82_288,
  "help-with-planned-patch": 3_860_886_793,
  "looks-by-stamps": 136,
  "no-second-look": 238,
  "old-metadata-win": 14_587,
  "one-copy-counts": 90_750,
  "one-later-patch": 6_001_292,
  "one-quorum": 4_085,
  "patch-of-some": 6_007_177,
  "patch-on-old-metadata": 2_059,
  "precommit-not-kept": 3_000_156,
  "prior-as-blind": 48,
  "prior-as-seen": 10_990,
  "promises-not-covered": 946,
  "read-no-quorum": 43,
  "reader-counts-absence": 18_718,
  "reader-skips-precommit": 3_000_027,
  "refusal-is-proof": 1_198,
  "refusal-not-kept": 126,
  "removal-of-some": 2_000_613,
  "removal-takes-credit": 181,
  "removal-takes-two": 130,
  "remover-is-guard": 12_049_806,
  "resolver-skips-precommit": 3_015_868,
  "resolver-undoes-unsure": 58,
  "retry-unclean": 16_706,
  "rival-is-evidence": 943,
  "rollback-at-first-look": 3_153_527_098,
  "settled-once": 68,
  "time-for-stamp": 4_000_027,
  "undo-not-fenced": 1_736,
  "unread-is-asked": 10_465,
  "write-overtakes-removal": 17_665,
  "writer-undoes-unsure": 242,
} as const;

/** Each of these has a run in schedules.ts that is not linearizable with it. */
export const CAUGHT_BY_SCHEDULE = [
  "help-patches-one",
  "marker-from-few",
  "patched-one-ignored",
  "rewrite-undoes-removal",
] as const;
export type DirectedPlant = (typeof CAUGHT_BY_SCHEDULE)[number];

/** No seed is known to catch these. Their rules rest on reasoning, and most have a test in test/sim/cluster. */
const NOT_CAUGHT = [
  "absence-is-against",
  "fence-by-stamps",
  "fence-forgotten",
  "heal-overtakes-removal",
  "help-by-stamps",
  "help-without-holder",
  "precommit-not-fenced",
  "question-undoes-help",
  "reader-ignores-precommit",
  "removal-passes-rival",
  "undo-overtakes-commit",
  "writer-abandons-holders",
  "writer-helps-from-few",
] as const;

export type Plant = keyof typeof CAUGHT_BY | DirectedPlant | (typeof NOT_CAUGHT)[number];

export function isPlant(name: string): name is Plant {
  return name in CAUGHT_BY || [...CAUGHT_BY_SCHEDULE, ...NOT_CAUGHT].some((known) => known === name);
}
