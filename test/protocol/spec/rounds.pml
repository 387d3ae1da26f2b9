/* Rounds of calls under one stamp, and the three calls by which a write in doubt is decided. commit-rules.ts. */

#define ROLL_BACK 1
#define ROLL_FORWARD 2
#define PRECOMMIT 3
#define ABORT 4 /* paxos.pml only */
#define UNDO 5  /* paxos.pml only */

typedef Round {
  bit write;
  bit isOfWriter;
  unsigned call : 3;
  unsigned needed : 3;     /* the confirmations that it still waits for */
  unsigned survivors : 3;  /* the precommits that must still come from drives that are not being rebuilt (S5) */
  unsigned precommits : 3  /* those that it will need when it has rolled forward */
}
Round rounds[SLOTS_MAX];
#define ROUND rounds[slot]

inline send(what, recipients, confirmations) {
  isUseful = true;
  for (i : 0 .. N - 1) {
    found = ROUND.call == ROLL_FORWARD && HAS(drives[i].calls, slot);
    drives[i].forwards = drives[i].forwards | (found << slot);
    drives[i].calls = (drives[i].calls & ~(1 << slot)) | (HAS(recipients, i) << slot)
  }

  ROUND.call = what;
  ROUND.needed = confirmations
}

/* The write is chosen. A removal that must know who removed the version asks again (W5). */
inline conclude() {
  isUseful = isUseful || ROUND.isOfWriter || !WRITE.isSettling;
  WRITE.isSettling = true;

  if
  :: ROUND.isOfWriter && WRITE.phase == SENT && (WRITE.kind != REMOVE_IF || !RULE(removal_needs_credit)) ->
    tell(COMMITTED)
  :: else
  fi
}

/* ---- on the drive. `f` is the caller's fence, and `isDone` says whether the drive confirms. */

hidden byte isDone;

/* D4 roll back. The writer's own call has the write's stamp for a fence, and leaves no trace. */
inline rollBack() {
  isDone = f >= D.fenced || !RULE(rollback_is_fenced);

  if
  :: isDone && HAS_IN_DOUBT(S) ->
    markRestored(f != S.stamp);
    found = f != S.stamp && RULE(undone_is_remembered);
    D.past[w] = (found -> UNDONE : NEVER);
    found = found && S.doubt == PRECOMMITTED && RULE(undone_precommit_is_unknown);
    D.forgotten = (found -> MAX(D.forgotten, S.stamp) : D.forgotten);
    undo()
  :: isDone && !IS_HELD && WRITE.stamp > D.forgotten -> promise()
  :: else -> isDone = false
  fi
}

/* D5 roll forward. A promise above the fence may be the only trace of a removal that found nothing. */
inline rollForward() {
  isDone = (D.fenced == f && (S.promised <= f || S.stamp == WRITE.stamp)) || !RULE(forward_is_fenced);

  if
  :: isDone && S.stamp < WRITE.stamp && !S.doubt && !LACKS_VERSION -> apply(FORWARDED)
  :: else -> isDone = isDone && S.stamp == WRITE.stamp
  fi
}

/* D6 precommit. The fence itself may have been late, and arrive just before. */
inline precommit() {
  fence();
  isDone = S.stamp == WRITE.stamp && (D.fenced == f || !RULE(precommit_is_fenced));

  S.doubt = (isDone && S.doubt -> PRECOMMITTED : S.doubt);
  D.aborts = D.aborts & ~(isDone << w)
}
