/* The rare path that ships. An abort is not recorded: a writer retries only when nothing can bring its write back. */

#define TAKES_BACK true
#define ASKS_FOR_PAST ROUND.isOfWriter

inline deliver() {
  if
  :: ROUND.call == ROLL_BACK -> rollBack()
  :: ROUND.call == ROLL_FORWARD -> rollForward()
  :: ROUND.call == PRECOMMIT -> precommit()
  fi
}

/* Enough drives have confirmed the round's call. Only a writer that takes its write back waits for a rollback. */
inline proceed() {
  if
  :: ROUND.call == ROLL_BACK -> tell(ABORTED)
  :: ROUND.call == ROLL_FORWARD -> sendPrecommit()
  :: ROUND.call == PRECOMMIT -> conclude()
  fi
}

/* S6 the writer as resolver: it also knows which drives have refused. It may prefer a precommit to a rollback. */
inline resolve() {
  if
  :: HAS_REPLACED_DRIVES -> judgeOther()
  :: else
  fi;

  evaluate();
  if
  :: verdict == COMMITTED -> conclude()
  :: CAN_COMMIT && (verdict == UNDECIDED || !knowsVotes) -> sendForward()
  :: verdict == NO_QUORUM || lacksQuorum -> send(ROLL_BACK, ALL, 0)
  :: HAS_HEARD_ALL -> decideAfterLoss()
  :: else
  fi
}

inline decide() {
  isCommitted = false;
  lacksQuorum = false;
  isAborted = false;
  if
  :: ROUND.isOfWriter && WRITE.phase == SENT -> judgeCommitted(); judgeGone()
  :: else
  fi;

  if
  :: isCommitted -> isUseful = true; tell(COMMITTED)
  :: isAborted -> isUseful = true; tell(ABORTED)
  :: else -> resolve(); assertProgress()
  fi
}
