/* The one resolver: resolve-doubt.ts in the code. It has fenced the drives in `seen`, and decides the write w. */

hidden byte targets, isAble, lost, isOtherStuck;
/* Without the drives under rebuild: the holders, and the holders together with the targets. */
hidden byte survivors, overlap;

/* S2 rivals: a put in doubt on a drive without the version may depend on that version, so it is decided first. */
#define HAS_RIVAL (IS_REMOVAL && R.doubt && R.prevMeta == 0 && R.meta != 0 && RULE(rival_first))

/* S3 sources: no write is rolled forward from fewer drives. Its writer needs no shards from them. */
#define SOURCES_MIN (IS_PUT -> HALF : (N >= 4 -> 2 : 1))
#define SOURCES (IS_PUT && !ROUND.isOfWriter -> K : SOURCES_MIN)

/* S4 targets: the drive is free, has nothing newer than a holder had before, nor lacks a version that few had. */
#define H seen[j].state
inline mayRollForward() {
  isAble = false;
  for (j : 0 .. N - 1) {
    found = (R.meta != 0 && R.meta == H.prevMeta) || MAX(R.stamp, R.meta) <= MAX(H.prevStamp, H.prevMeta);
    own = holders >= HALF || H.prevMeta == 0 || VERSION(R.meta) == VERSION(H.prevMeta);

    found = (found || !RULE(target_has_nothing_newer)) && (own || !RULE(target_missed_no_removal));
    isAble = isAble || (found && seen[j].isFenced && HAS_IN_DOUBT(H))
  }
  isAble = isAble && !R.doubt && R.stamp < WRITE.stamp && !LACKS(R.meta)
}

/* S1 verdict: only drives that have promised count, but any drive can show the write settled or superseded. */
inline evaluate() {
  clearTally();
  targets = 0;
  lost = 0;
  for (i : 0 .. N - 1) {
    evidenceOf(R);
    if
    :: seen[i].isThere && (evidence <= SUPERSEDED || (seen[i].isFenced && !HAS_RIVAL)) ->
      count(R);
      targets = targets | ((evidence >= NOT) << i);
      lost = lost | ((evidence == INCONCLUSIVE) << i)
    :: else
    fi
  }
  tally();
  holders = taken + absent;

  for (i : 0 .. N - 1) {
    if
    :: HAS(targets, i) -> mayRollForward(); targets = targets & ~(!isAble << i)
    :: else
    fi
  }

  survivors = holders;
  overlap = holders + SIZE(targets);
  for (i : 0 .. N - 1) {
    found = seen[i].isFenced && R.isRebuilding;
    survivors = survivors - (found && HAS_IN_DOUBT(R));
    overlap = overlap - (found && (HAS_IN_DOUBT(R) || HAS(targets, i)))
  }
}

#define HAS_HEARD_ALL (holders + lacking + SIZE(lost) == N)

/*
 * S5 survivors: a replaced drive has forgotten what it took before, so it must not be the only overlap with another
 * write. It also keeps no evidence of a removal, so S7 must later find enough other holders. survivorsNeeded.
 */
#define MAY_MISS_RIVAL ((!HAS_HEARD_ALL || verdict != UNDECIDED) && RULE(replaced_is_no_overlap))
#define SURVIVORS_NEEDED (MAY_MISS_RIVAL -> HALF : (IS_REMOVAL && RULE(removal_needs_survivors) -> QUORUM - 1 : 0))
#define OVERLAPS (overlap >= SURVIVORS_NEEDED)

#define CAN_COMMIT (superseded == 0 && holders >= SOURCES && holders + SIZE(targets) >= QUORUM && OVERLAPS)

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

/* A precommit from a drive under rebuild counts only if it leaves room for the survivors that are still needed. */
inline countSurvivor() {
  if
  :: S.isRebuilding -> isDone = ROUND.needed > ROUND.survivors
  :: else -> ROUND.survivors--
  fi
}

/* The writer gives the write to every drive that can take it, and others to as many as it needs. */
inline sendForward() {
  ROUND.precommits = (absent < QUORUM -> QUORUM - absent : 0);

  /* Survivors are counted only if W precommits can include too few. Otherwise the count would only add states. */
  own = 0;
  for (i : 0 .. N - 1) { own = own + drives[i].state.isRebuilding }
  ROUND.survivors = (QUORUM - own < SURVIVORS_NEEDED -> MAX(0, SURVIVORS_NEEDED - absent) : 0);

  own = MAX(0, QUORUM - holders);
  own = MAX(own, SURVIVORS_NEEDED - survivors);
  ROUND.precommits = (own > 0 && absent > 0 && RULE(fence_after_forward) -> NEEDS_FENCE : ROUND.precommits);
  targets = (own > 0 || ROUND.isOfWriter -> targets : 0);
  send(ROLL_FORWARD, targets, own);

  if
  :: own == 0 -> sendPrecommit()
  :: else
  fi
}

/* A drive that has the other write in doubt becomes free, unless that write is undecided and lacks W holders. */
inline judgeOther() {
  w = 1 - w;
  evaluate();
  isOtherStuck = verdict == UNDECIDED && holders < QUORUM;
  w = 1 - w
}

/* S7: half of the drives exclude a rival. Drives under rebuild do not count for a removal. excludesRivals. */
#define EXCLUDES_RIVALS ((IS_REMOVAL && RULE(survivors_exclude_rivals) -> survivors : holders) >= SPARE_MAJORITY - 1)

/*
 * S7 after a loss: the write is undecided only because of a replaced drive. That drive counts if it lacks the version.
 * Otherwise it must take the write, and if it never can, the write is rolled back. A patch that the drive does not take
 * is left to the rebuild, whose end would turn the drive against it.
 */
inline decideAfterLoss() {
  targets = 0;
  own = MAX(0, QUORUM - holders);
  isAble = holders >= SOURCES_MIN && EXCLUDES_RIVALS;
  for (i : 0 .. N - 1) {
    found = IS_REMOVAL && SETTLED_META(R) != 0 && VERSION(SETTLED_META(R)) < WRITE.stamp;
    isAble = isAble && !(found && SETTLED_META(R) > WRITE.stamp);

    found = (LACKS(R.meta) && LACKS(SETTLED_META(R)) && RULE(replaced_stands_in)) || !RULE(replaced_takes_it);
    own = own - (own > 0 && HAS(lost, i) && found);
    found = !found && !LACKS(R.meta) && SETTLED_STAMP(R) < WRITE.stamp && !(R.doubt && isOtherStuck);
    targets = targets | ((HAS(lost, i) && found) << i)
  }

  if
  :: isAble && own == 0 ->
    ROUND.precommits = (IS_REMOVAL || rebuild == BEFORE_KEY || !RULE(patch_waits_for_rebuild) -> taken : NEEDS_FENCE);
    sendPrecommit()
  :: isAble && own > 0 && own <= SIZE(targets) -> ROUND.precommits = NEEDS_FENCE; send(ROLL_FORWARD, targets, own)
  :: else -> send(ROLL_BACK, ALL, 0)
  fi
}

/* One drive that is away, or that has missed the version, does not keep a lone write in doubt. A put needs F > k. */
inline assertProgress() {
  responded = 0;
  for (i : 0 .. N - 1) { responded = responded + (seen[i].isFenced && (IS_PUT || SETTLED_META(R) != 0)) }

  found = writes[1 - w].phase == IDLE && slot == 1 + (secondSlot == 1) && !WRITE.hasMissed && !WRITE.isSettling;
  found = found && !HAS_REPLACED_DRIVES;
  assert(isUseful || !found || taken == 0 || responded < N - 1 || (IS_PUT && fastQuorum == K))
}
