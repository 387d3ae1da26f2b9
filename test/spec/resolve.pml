/* The one resolver: resolve-doubt.ts in the code. It has fenced the drives in `seen`, and decides the write w. */

hidden byte targets, isAble;

/* S2 rivals: a put in doubt on a drive without the version may depend on that version, so it is decided first. */
#define HAS_RIVAL (IS_REMOVAL && R.doubt && R.prevMeta == 0 && R.meta != 0 && RULE(rival_first))

/* S3 sources: no write is rolled forward from fewer drives. Its writer needs no shards from them. */
#define SOURCES_MIN (IS_PUT -> HALF : (N >= 4 -> 2 : 1))
#define SOURCES (IS_PUT && !ROUND.isOfWriter -> K : SOURCES_MIN)

/* S4 targets: the drive has nothing newer than a holder had before, nor lacks a version that few holders had. */
#define H seen[j].state
inline mayRollForward() {
  isAble = false;
  for (j : 0 .. N - 1) {
    found = (R.meta != 0 && R.meta == H.prevMeta) || MAX(R.stamp, R.meta) <= MAX(H.prevStamp, H.prevMeta);
    own = holders >= HALF || H.prevMeta == 0 || VERSION(R.meta) == VERSION(H.prevMeta);

    found = (found || !RULE(target_has_nothing_newer)) && (own || !RULE(target_missed_no_removal));
    isAble = isAble || (found && seen[j].isFenced && HAS_IN_DOUBT(H))
  }
}

/* S1 verdict: only drives that have promised count, but any drive can show that the write is settled or replaced. */
inline evaluate() {
  clearTally();
  targets = 0;
  for (i : 0 .. N - 1) {
    evidenceOf(R);
    if
    :: seen[i].isThere && (evidence <= REPLACED || (seen[i].isFenced && !HAS_RIVAL)) ->
      count(R);
      targets = targets | ((evidence == NOT) << i)
    :: else
    fi
  }
  tally();
  holders = taken + absent;

  for (i : 0 .. N - 1) {
    mayRollForward();
    targets = targets & ~(!isAble << i)
  }
}

#define CAN_COMMIT (replaced == 0 && holders >= SOURCES && holders + SIZE(targets) >= QUORUM)
#define ALL_HAVE_VOTED (holders + lacking == N && holders < QUORUM)

/*
 * S5 precommit: W drives record the write under this fence. Drives without the version count for its removal, but not
 * under the fence of a roll-forward. Its targets have promised as much as they, so W2 takes those for guards.
 */
#define NEEDS_FENCE 7
inline sendPrecommit() {
  own = ROUND.precommits;
  ROUND.precommits = 0;

  if
  :: own == NEEDS_FENCE -> skip
  :: own > 0 && own != NEEDS_FENCE && RULE(commit_needs_precommit) -> send(PRECOMMIT, ALL, own)
  :: else -> conclude()
  fi
}

/* The writer gives the write to every drive that can take it, and others to as many as it needs. */
inline sendForward() {
  ROUND.precommits = (absent < QUORUM -> QUORUM - absent : 0);
  own = (holders < QUORUM -> QUORUM - holders : 0);
  ROUND.precommits = (own > 0 && absent > 0 && RULE(fence_after_forward) -> NEEDS_FENCE : ROUND.precommits);
  targets = (own > 0 || ROUND.isOfWriter -> targets : 0);
  send(ROLL_FORWARD, targets, own);

  if
  :: own == 0 -> sendPrecommit()
  :: else
  fi
}

/* One drive that is away, or that has missed the version, does not keep a lone write in doubt. A put needs F > k. */
inline assertProgress() {
  responded = 0;
  for (i : 0 .. N - 1) { responded = responded + (seen[i].isFenced && (IS_PUT || SETTLED_META(R) != 0)) }

  found = writes[1 - w].phase == IDLE && slot == 1 + (secondSlot == 1) && !WRITE.hasMissed && !WRITE.isSettling;
  assert(isUseful || !found || taken == 0 || responded < N - 1 || (IS_PUT && fastQuorum == K))
}
