/* A drive is exchanged for an empty one, and rebuilt: docs/internals/special-cases.md §4 and §10. */

/* The exchange outlasts every call to the drive, and every writer's trust in its responses. */
inline replace() {
  S.stamp = 0; S.meta = 0; S.doubt = 0; S.promised = 0; S.isRestored = false;
  S.isRebuilding = true;
  sync();

  D.fenced = 0; D.last = 0; D.forgotten = 0; D.calls = 0; D.forwards = 0;
  for (w : 0 .. 1) {
    D.past[w] = NEVER;
    C.fate = REFUSED;
    WRITE.isOrphan = WRITE.phase == SENT
  }

  for (slot : 0 .. SLOTS - 1) {
    ROUND.needed = (ROUND.isOfWriter && ROUND.call == ROLL_BACK -> 0 : ROUND.needed);
    ROUND.isOfWriter = false
  }
  rebuild = BEFORE_KEY
}

/*
 * The rebuild heals the key on the drives in `seen`, at one instant, if none has a doubt. Its stamp is above what they
 * show, and in the variant above every write that has been sent. It then never looks at the key again.
 */
inline heal() {
  version = 0;
  isAble = false;
  for (i : 0 .. N - 1) {
    isAble = isAble || (seen[i].isThere && R.isRebuilding);
    version = (seen[i].isThere -> MAX(version, MAX(R.stamp, R.promised)) : version)
  }
  for (w : 0 .. 1) { version = (isVariant && WRITE.phase != IDLE -> MAX(version, WRITE.stamp) : version) }
  for (i : 0 .. N - 1) { isAble = isAble && !(seen[i].isThere && R.doubt) }
  f = version | 1;

  reconcile();
  isPruned = !isAble || answer == NO_ANSWER || (answer != 0 && copies < K);
  rebuild = PAST_KEY;

  /* A heal does not overtake a removal: if a drive has promised more than the holders, they are fenced first. */
  own = 0;
  for (d : 0 .. N - 1) { own = (HAS(some, d) && S.meta != answer -> MAX(own, S.promised) : own) }
  for (d : 0 .. N - 1) {
    if
    :: HAS(some, d) && answer != 0 && S.meta != answer ->
      S.meta = answer; S.stamp = f; S.promised = f; D.last = f;
      D.directories = DIRECTORY(answer);
      sync()
    :: HAS(some, d) && answer != 0 && S.meta == answer && S.promised < own -> fence()
    :: else
    fi
  }
}

inline endRebuild() {
  S.isRebuilding = false;
  rebuild = NO_REBUILD;
  for (d : 0 .. N - 1) { rebuild = (S.isRebuilding -> PAST_KEY : rebuild) }
}
