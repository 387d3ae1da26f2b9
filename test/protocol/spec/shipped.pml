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
  :: ROUND.call == ROLL_BACK -> tell(GONE)
  :: ROUND.call == ROLL_FORWARD -> sendPrecommit()
  :: ROUND.call == PRECOMMIT -> conclude()
  fi
}

/* S6 the writer as resolver: it also knows which drives have refused. It may prefer to commit a short write. */
inline resolve() {
  if
  :: HAS_REPLACED_DRIVES -> judgeOther()
  :: else
  fi;

  evaluate();
  if
  :: verdict == COMMITTED -> conclude()
  :: CAN_COMMIT && (verdict == OPEN || !knowsVotes) -> sendForward()
  :: verdict == SHORT || isShort -> send(ROLL_BACK, ALL, 0)
  :: HAS_HEARD_ALL -> decideAfterLoss()
  :: else
  fi
}

inline decide() {
  isCommitted = false;
  isShort = false;
  isGone = false;
  if
  :: ROUND.isOfWriter && WRITE.phase == SENT -> judgeCommitted(); judgeGone()
  :: else
  fi;

  if
  :: isCommitted -> isUseful = true; tell(COMMITTED)
  :: isGone -> isUseful = true; tell(GONE)
  :: else -> resolve(); assertProgress()
  fi
}
