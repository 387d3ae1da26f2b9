/* The writer: commit-version.ts and write-outcome.ts in the code. */

/*
 * W1 condition. Every write but a plain put reads first, and goes only to the drives that it has read.
 *
 * W2 guards. A removal leaves only a promise on a drive that lacks the version, which could then count for the removal
 * and for a write that depends on the version. So half of the drives must have the version, and have promised as much.
 */
inline mayWrite() {
  isAble = answer != NO_ANSWER && (answer != 0 || IS_PUT);
  own = 0;
  for (i : 0 .. N - 1) {
    isAble = isAble && (!seen[i].isThere || MAX(R.promised, R.stamp) < WRITE.stamp);
    own = (seen[i].isThere && VERSION(V.meta) != VERSION(answer) -> MAX(own, MAX(R.promised, R.stamp)) : own)
  }

  holders = 0;
  agreeing = 0;
  for (i : 0 .. N - 1) {
    agreeing = agreeing + (seen[i].isThere && V.meta == answer);
    found = seen[i].isThere && VERSION(V.meta) == VERSION(answer) && MAX(R.promised, R.stamp) >= own;
    holders = holders + (found && !(R.doubt && R.meta == 0 && RULE(remover_is_no_guard)))
  }
  isAble = isAble && (answer == 0 || agreeing == responded || holders >= HALF || !RULE(guards))
}

/* W3: a drive under rebuild keeps no evidence of a removal, so F grows by all such drives but one. quorumsOfRemoval. */
inline planRemoval() {
  WRITE.extraVotes = (incomplete > 1 && RULE(removal_quorum_grows) -> incomplete - 1 : 0);
  WRITE.sawDifference = slow == SLOW_READ && agreeing < responded
}

/* `seen` has what the writer has read. Its COMMIT also settles what that shows to be committed. */
inline sendCommit() {
  writer = w;
  reconcile();
  w = writer;
  mayWrite();

  if
  :: WRITE.kind == PUT ->
    WRITE.phase = SENT;
    for (d : 0 .. N - 1) { C.fate = ON_ITS_WAY }
  :: WRITE.kind != PUT && isAble ->
    printf("  write %d has read %d\n", WRITE.stamp, answer);
    WRITE.phase = SENT;
    WRITE.basis = answer;
    if
    :: IS_REMOVAL -> planRemoval()
    :: else
    fi;

    for (d : 0 .. N - 1) {
      C.fate = (seen[d].isThere -> ON_ITS_WAY : REFUSED);
      C.prior = view[d].stamp;
      C.promised = S.promised;
      C.hadVersion = IS_REMOVAL && VERSION(view[d].meta) == VERSION(answer);
      writes[1 - w].isSettling = writes[1 - w].isSettling || view[d].doubt
    }
  :: else -> isPruned = true
  fi
}

/* W3 acknowledge: F drives have accepted, or lack the version that is removed. steps.pml offers this step. */

#define VOTE (knowsVotes -> drives[i].commits[w].fate : ON_ITS_WAY)

/* W4 take back: a write with no quorum is aborted if all drives that may have it roll it back before any fence. */
inline takeBack() {
  targets = 0;
  for (i : 0 .. N - 1) { targets = targets | ((VOTE == ACCEPTED || VOTE == ON_ITS_WAY) << i) }

  if
  :: targets == 0 -> tell(ABORTED)
  :: else -> send(ROLL_BACK, targets, SIZE(targets))
  fi
}

/* W5 committed: a drive has settled it. Resolvers settle every removal of a version that is gone, so one needs half. */
inline judgeCommitted() {
  settled = 0;
  for (i : 0 .. N - 1) { settled = settled + (seen[i].isThere && seen[i].past == HELD && !HAS_IN_DOUBT(R)) }
  isCommitted = settled >= (WRITE.kind == REMOVE_IF && RULE(removal_needs_credit) -> HALF : 1)
}

/* A drive that has settled the write, or something newer, cannot change its answer. */
#define IS_FINAL (seen[i].isThere && SETTLED_STAMP(R) >= WRITE.stamp)
#define IS_WITNESS (IS_FINAL || (RULE(witnesses_are_fenced) -> seen[i].isFenced : seen[i].isThere))
#define HAS_MOVED_ON (!IS_PUT && (SETTLED_META(R) == 0 || SETTLED_META(R) > WRITE.stamp))
#define KEEPS(meta) (meta != 0 && VERSION(meta) < WRITE.stamp)
#define IS_KEEPER (!IS_REMOVAL || drives[i].commits[w].hadVersion || KEEPS(R.meta) || KEEPS(SETTLED_META(R)))

/* W6 no quorum: it had neither F drives nor W precommits. A drive that lacks the version is not against its removal. */
inline judgeShort(countsAll) {
  notFast = 0;
  notPrecommitted = 0;
  for (i : 0 .. N - 1) {
    found = (countsAll -> IS_WITNESS : IS_FINAL && (HAS_MOVED_ON || !RULE(final_has_moved_on)));
    own = found && seen[i].past == NEVER && (IS_KEEPER || !RULE(only_keepers_are_against));

    notFast = notFast + (own || VOTE == REFUSED);
    found = found && (seen[i].past == UNDONE || (HAS_IN_DOUBT(R) && R.doubt != PRECOMMITTED));
    notPrecommitted = notPrecommitted + (own || found)
  }
  lacksQuorum = notFast > N - FAST_QUORUM && notPrecommitted > N - QUORUM + (!countsAll && RULE(spare_witness))
}

/* A replaced drive may have stood in for a patch (S7), whose holders have forgotten it. Rebuilt, it says "never". */
inline distrustStandIns() {
  found = false;
  for (i : 0 .. N - 1) { found = found || (seen[i].isThere && seen[i].past == UNKNOWN && !R.isRebuilding) }
  for (i : 0 .. N - 1) {
    own = found && WRITE.kind == PATCH && seen[i].past != HELD && RULE(stand_in_is_no_witness);
    seen[i].past = (own -> UNKNOWN : seen[i].past)
  }
}

/* W7 aborted: it has no quorum by final witnesses that have moved on, with one to spare, or it lacks sources. */
inline judgeGone() {
  distrustStandIns();
  judgeShort(false);
  isAborted = lacksQuorum;
  judgeShort(true);

  own = 0;
  holders = N;
  for (i : 0 .. N - 1) {
    found = seen[i].isFenced || (seen[i].past == NEVER && IS_KEEPER) || !RULE(late_settle_is_not_clean);
    found = found && IS_WITNESS && !HAS_IN_DOUBT(R);
    own = own + found;
    isAble = SETTLED_META(R) != 0 || (R.meta != 0 && !RULE(doubt_keeps_nothing));
    holders = holders - (found && (!IS_REMOVAL || isAble))
  }
  isAborted = isAborted || (lacksQuorum && (own == N || holders < SOURCES_MIN || !RULE(aborted_lacks_sources)))
}
