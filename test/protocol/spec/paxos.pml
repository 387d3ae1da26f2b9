/*
 * The rejected rare path (ADR 0148): "commit" or "abort" is a value that the drives choose, as in Paxos Commit.
 *
 * An abort is accepted under a fence, and undone only once a majority has. The writer infers nothing: it resolves like
 * anybody else. If the drives have forgotten the decision, the write is cleared without one, by the evidence of its version.
 */

#define TAKES_BACK false
#define ASKS_FOR_PAST true

/* P1 vote. It replaces a precommit, as a precommit replaces the vote. */
inline abort() {
  fence();
  isDone = D.fenced == f && (!IS_HELD || HAS_IN_DOUBT(S));
  D.aborts = D.aborts | (isDone << w);
  S.doubt = (isDone && HAS_IN_DOUBT(S) -> FORWARDED : S.doubt)
}

/* P2 learn. A chosen abort needs no fence, and is remembered. A write that is cleared without a decision is forgotten. */
inline undoAndNote() {
  if
  :: HAS_IN_DOUBT(S) && (ROUND.call == UNDO || f >= D.fenced) ->
    D.past[w] = (ROUND.call == UNDO -> UNDONE : NEVER);
    D.forgotten = (ROUND.call == UNDO -> D.forgotten : MAX(D.forgotten, S.stamp));
    undo()
  :: else
  fi
}

inline deliver() {
  if
  :: ROUND.call == ROLL_FORWARD -> rollForward()
  :: ROUND.call == PRECOMMIT -> precommit()
  :: ROUND.call == ABORT -> abort()
  :: else -> undoAndNote()
  fi
}

inline concludeAbort() {
  if
  :: ROUND.isOfWriter && WRITE.phase == SENT -> tell(ABORTED)
  :: else
  fi;
  send(UNDO, ALL, 0)
}

inline proceed() {
  if
  :: ROUND.call == ROLL_FORWARD -> sendPrecommit()
  :: ROUND.call == PRECOMMIT -> conclude()
  :: ROUND.call == ABORT -> concludeAbort()
  fi
}

/* P3 propose. Commit only if no abort can have been chosen, and abort only if no commit can have been. */
inline decide() {
  judgeCommitted();
  knowsVotes = false;
  judgeShort(true);
  knowsVotes = true;

  isAborted = false;
  agreeing = 0;
  for (i : 0 .. N - 1) {
    isAborted = isAborted || (seen[i].isThere && seen[i].past == UNDONE);
    found = seen[i].past != UNKNOWN || !RULE(abort_voters_remember);
    agreeing = agreeing + (seen[i].isFenced && !seen[i].votesForAbort && found)
  }
  evaluate();

  if
  :: isCommitted && ROUND.isOfWriter && WRITE.phase == SENT -> isUseful = true; tell(COMMITTED)
  :: verdict == COMMITTED -> conclude()
  :: isAborted -> concludeAbort()
  :: lacksQuorum -> own = MAJORITY; send(ABORT, ALL, own)
  :: verdict == UNDECIDED && CAN_COMMIT && agreeing >= HALF -> sendForward()
  :: verdict == NO_QUORUM || (HAS_HEARD_ALL && holders < QUORUM) -> send(ROLL_BACK, ALL, 0)
  :: else
  fi;
  assertProgress()
}
