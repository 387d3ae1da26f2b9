/**
 * Bugs in the rules for one key, each with a script of test/search/scripts.ts that fails with it. `make search
 * PLANT=name` looks for such a script.
 */
import type { Plant } from "./plants.ts";

const RULES = "src/storage/commit/commit-rules.ts";
const MEMORY = "src/storage/drive/key-memory.ts";
const BASIS = "src/erasure/protocol/basis.ts";
const DOUBTS = "src/erasure/protocol/doubts.ts";
const RESOLVE = "src/erasure/protocol/resolve-doubt.ts";
const OTHER_POOLS = "src/erasure/protocol/other-pools.ts";
const OUTCOME = "src/erasure/protocol/write-outcome.ts";

const EDITS: readonly Omit<Plant, "by">[] = [
  {
    name: "floor-at-promise",
    file: MEMORY,
    find: "shown === 0n ? 0n : shown + 1n",
    replace: "shown",
    test: "a drive that forgets a roll-forward shows a higher promise",
  },
  {
    name: "fence-forgotten",
    file: MEMORY,
    find: "fenced: this.floor,",
    replace: "fenced: 0n,",
    test: "a drive that forgets a fence still refuses an older rollback",
  },
  {
    name: "removal-of-some",
    file: RULES,
    find: "held > 0 && held < named.size",
    replace: "false",
    test: "no drive takes a part of a removal",
  },
  {
    name: "precommit-not-kept",
    file: RULES,
    find: 'PRECOMMITTED ? "there" : "mark"',
    replace: 'PRECOMMITTED ? "there" : "there"',
    test: "a precommitted write is not found short",
  },
  {
    name: "precommit-not-fenced",
    file: RULES,
    find: "state.stamp !== request.stamp || fenced !== request.fence",
    replace: "state.stamp !== request.stamp",
    test: "a precommit is refused after a later fence",
  },
  {
    name: "rollback-leaves-no-trace",
    file: RULES,
    find: 'if (stamp === expect) return "never";',
    replace: 'return "never";',
    test: "after a drive has forgotten it",
  },
  {
    name: "promises-not-covered",
    file: "src/erasure/protocol/send-commit.ts",
    find: "reading.isGuess === true ? null : state.promised",
    replace: "null",
    test: "a condition does not hold on drives that have forgotten a change",
  },
  {
    name: "quorum-is-majority",
    file: DOUBTS,
    find: "Math.max(majorityOf(drives), ...quorums)",
    replace: "majorityOf(drives)",
    test: "a reader does not take a majority for a commit if the shards need more",
  },
  {
    name: "one-later-patch",
    file: DOUBTS,
    find: 'put.every(isOutlived)) return "replaced";',
    replace: 'put.some(isOutlived)) return put.length > 1 ? "settled" : "replaced";',
    test: "a later change of one version does not prove a patch of several",
  },
  {
    name: "patched-one-ignored",
    file: DOUBTS,
    find: "put.some((version) => changedAt(version) === stamp && hasCopy(version))",
    replace: "false",
    test: "one version that still has its stamp proves a patch of several",
  },
  {
    name: "reader-skips-precommit",
    file: DOUBTS,
    find: 'if (verdict === "committed") continue;',
    replace: 'if (verdict === "committed" || holders.length >= quorumOf(doubt)) continue;',
    test: "a reader does not take W holders for a commit if F is greater",
  },
  {
    name: "reader-ignores-precommit",
    file: DOUBTS,
    find: "evaluateTally(tallyOf({ drives: states.length, quorum: quorumOf(doubt), holders, without }))",
    replace:
      "evaluateTally({ ...tallyOf({ drives: states.length, quorum: quorumOf(doubt), holders, without }), notPrecommitted: holders.length })",
    test: "a reader does not disregard a write that W drives may have precommitted",
  },
  {
    name: "reader-counts-roll-forward",
    file: "src/erasure/protocol/tally.ts",
    find: " && basis !== UNKNOWN_BASIS",
    replace: "",
    test: "undercuts",
  },
  {
    name: "help-patches-one",
    file: "src/erasure/protocol/roll-forward.ts",
    find: '{ kind: "patch-versions", patches }',
    replace: '{ kind: "patch-versions", patches: patches.slice(0, 1) }',
    test: "a roll-forward patches every version",
  },
  {
    name: "absence-is-against",
    file: OUTCOME,
    find: 'if (past !== "never") return false;',
    replace: 'return past === "never";',
    test: "a drive that never had the version does not count against its removal",
  },
  {
    name: "writer-abandons-holders",
    file: OUTCOME,
    find: " && isBeyondHelp(hearing, bound)",
    replace: "",
    test: "a short write is not gone while a resolver can roll it forward",
  },
  {
    name: "writer-helps-from-few",
    file: "src/erasure/protocol/resolve-doubt.ts",
    find: "const areFew = holders < readQuorum(set.size);",
    replace: "const areFew = holders < readQuorum(set.size) && writer === undefined;",
    test: "a writer does not roll forward what the other pool has not seen",
  },
  {
    name: "fence-without-version",
    file: OTHER_POOLS,
    find: "copies.filter((at) => unchanged.has(at)).length >= needed",
    replace: "true",
    test: "a drive without the version does not guard it against a removal",
  },
  {
    name: "fence-by-stamps",
    file: OTHER_POOLS,
    find: "return state.meta === null || before.meta === null\n",
    replace: "return true;\n  state.meta === null\n",
    test: "a mover notices a tag whose stamp is forgotten",
  },
  {
    name: "few-without-fence",
    file: BASIS,
    find: "drive.fence(key, fence));\n    const states = responses.flatMap((response) => (response.ok ? [response.value.state] : []));",
    replace:
      "drive.read(key));\n    const states = responses.flatMap((response) => (response.ok ? [{ ...response.value, promised: fence }] : []));",
    test: "a roll-forward from few drives stops a write in the other pool",
  },
  {
    name: "moved-is-removed",
    file: "src/erasure/pools/pools.ts",
    find: " === true && !hasSeveralPools",
    replace: " === true",
    test: "its version has moved",
  },
  {
    name: "resolver-undoes-unsure",
    file: RESOLVE,
    find: 'if (holders + votes.not.length + lost < set.size) return "waiting";',
    replace: "",
    test: "a resolver does not roll back what silent drives may have completed",
  },
  {
    name: "rival-is-evidence",
    file: DOUBTS,
    find: "const own = versionsOf(settledOf(state));",
    replace: "const own = versionsOf(state.meta);",
    test: "a write in doubt does not replace an earlier one",
  },
  {
    name: "credit-by-one-drive",
    file: OUTCOME,
    find: "needsCredit(plan) ? readQuorum(votes.length) : 1",
    replace: "1",
    test: "of two conditional removals that are both settled only one succeeds",
  },
  {
    name: "final-is-clean",
    file: OUTCOME,
    find: "(one.isFenced ? !one.isInDoubt : isAgainst(proposal, one))",
    replace: "!one.isInDoubt",
    test: "a removal is not gone if a later resolver has settled it",
  },
  {
    name: "restored-needs-one-look",
    file: "src/erasure/protocol/read-version.ts",
    find: "if (states.some(isRestored)) return true;",
    replace: "",
    test: "on which it was rolled back",
  },
  {
    name: "restored-agrees",
    file: "src/erasure/protocol/reconcile-key.ts",
    find: " || state.isRestored === true",
    replace: "",
    test: "on which it was rolled back",
  },
  {
    name: "old-responses-count",
    file: "src/erasure/protocol/send-commit.ts",
    find: 'counted === "committed" && isOld',
    replace: "false",
    test: "a frozen writer",
  },
  {
    name: "replaced-votes-against",
    file: "src/erasure/protocol/merge-versions.ts",
    find: "isRebuilding === true || ",
    replace: "",
    test: "against a version that it lacks",
  },
  {
    name: "replaced-fills-quorum",
    file: "src/erasure/protocol/reconcile-key.ts",
    find: "mayHideNewer || ",
    replace: "",
    test: "does not complete a read quorum",
  },
  {
    name: "replaced-against-removal",
    file: DOUBTS,
    find: 'if (state.isIncomplete === true) return "inconclusive";',
    replace:
      'if (state.isIncomplete === true && !isAgainstRemoval(versionsOf(state.meta), removed, stamp)) return "inconclusive";',
    test: "against a removal that it has lost",
  },
  {
    name: "lost-drive-rolls-back",
    file: RESOLVE,
    find: "holders + lost < quorum ||",
    replace: "true ||",
    test: "stays if no other drive",
  },
  {
    name: "rebuild-passes-over",
    file: "src/erasure/repair/heal-version.ts",
    find: " || isPassedOver(i)",
    replace: "",
    test: "a rebuild does not pass over",
  },
  {
    name: "lost-drive-is-witness",
    file: OUTCOME,
    find: " || state.isIncomplete === true",
    replace: "",
    test: "not gone for its writer",
  },
  {
    name: "lost-drive-needs-no-precommit",
    file: RESOLVE,
    find: "!(await precommit(set, resolving, acceptors.length))",
    replace: "false",
    test: "not gone for its writer",
  },
  {
    name: "precommit-only-for-spares",
    file: RESOLVE,
    find: "!(await precommit(set, resolving, quorum",
    replace: "acceptors.some((one) => one.fastQuorum !== undefined) && !(await precommit(set, resolving, quorum",
    test: "a roll-forward leaves a precommit also if F is W",
  },
  {
    name: "forwarded-is-duplicate",
    file: MEMORY,
    find: " && stamp > memory.forwarded",
    replace: "",
    test: "arrives after its roll-forward",
  },
  {
    name: "low-promise-is-against",
    file: DOUBTS,
    find: 'removed.length > 0 ? "absent"',
    replace: 'removed.length > 0 && state.promised >= stamp ? "absent"',
    test: "a rebuilt drive does not vote",
  },
  {
    name: "rewritten-is-clean",
    file: OUTCOME,
    find: "!one.isInDoubt : isAgainst(proposal, one)",
    replace: '!one.isInDoubt : one.past === "never"',
    test: "got its id only later",
  },
  {
    name: "healed-is-target",
    file: DOUBTS,
    find: " || state.stamp > stamp",
    replace: "",
    test: "healed after it",
  },
  {
    name: "healed-is-lost",
    file: DOUBTS,
    find: "state.isIncomplete === true || changedAt",
    replace: "changedAt",
    test: "healed after it",
  },
  {
    name: "tagged-is-lost",
    file: DOUBTS,
    find: " || changedAt(version) > doubt.stamp",
    replace: "",
    test: "has been tagged since",
  },
  {
    name: "old-rollback-counts",
    file: "src/erasure/protocol/commit-version.ts",
    find: " && set.clock.elapsedMs() - proposal.sentMs < EVIDENCE_MS",
    replace: "",
    test: "does not take its write back",
  },
  {
    name: "doubt-keeps-version",
    file: OUTCOME,
    find: "versionIdsOf(settledOf(state))",
    replace: "[settledOf(state), state.meta].flatMap(versionIdsOf)",
    test: "a put in doubt does not keep a drive from counting for a removal later",
  },
];

export const SCRIPT_PLANTS: readonly Plant[] = EDITS.map((edit) => ({
  ...edit,
  name: `scripts: ${edit.name}`,
  by: "test/search/scripts.test.ts",
}));
