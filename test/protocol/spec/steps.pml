/*
 * Which steps are possible in a state, and what each does. The bounds of a run are applied here.
 *
 * Nothing has to happen, so a call that is never delivered is lost, and a coordinator that never goes on has died.
 */

/* On one drive. */
#define COMMIT 0
#define SETTLE 1
#define CALL 2
#define LATE_FORWARD 3
#define SLOW_RESPONSE 4
#define LAST_RESPONSE 5
#define FORGET 6
#define CRASH 7
#define REPLACE 8
#define END_REBUILD 9
/* Of a coordinator, with a subset of the drives. */
#define SEND 10
#define ACKNOWLEDGE 11
#define TAKE_BACK 12
#define HEAL 13
#define LOSE_CALLS 14
#define BEGIN_SLOW_READ 15
#define FENCE_AS_RESOLVER 16
#define FENCE_AS_WRITER 17
#define FENCE_WITHOUT_VOTES 18
#define FENCE_AFTER_FAILURES 19

/* ---- responses. A round hears its drives at one instant. Only the slow round hears its slow drives later. */

inline respond(response) {
  response.isThere = true;
  response.isFenced = MAY_FENCE;
  fence();

  response.past = (f != 0 && ASKS_FOR_PAST -> PAST : 0);
  response.votesForAbort = f != 0 && HAS(D.aborts, w);
  copyState(response.state, S)
}

inline hear() {
  for (d : 0 .. N - 1) {
    if
    :: HAS(some, d) -> respond(seen[d])
    :: else -> seen[d].isThere = false; seen[d].isFenced = false
    fi
  }
}

/* Promises do not matter to a slow round. */
inline beginSlowRound(name) {
  slowLeft = 0;
  slowRound = name;
  for (i : 0 .. N - 1) { R.promised = 0 }

  c_code {
    for (int n = 0; n < DRIVES; n++) if (seen[n].isThere) now.drives[n].slow = seen[n];
  }
}

inline endSlowRound() {
  c_code {
    for (int n = 0; n < DRIVES; n++) {
      seen[n] = now.drives[n].slow;
      memset(&now.drives[n].slow, 0, sizeof seen[n]);
    }
  };
  slowRound = NO_ROUND
}

/* ---- the list of possible steps. Spin restores it when it backtracks, but it is no part of the state. */

#define OFFERS_MAX 500
hidden short offers[OFFERS_MAX];
c_track "&offers" "1000" "UnMatched";
short offered, chosen;
hidden byte step, inDoubt, slowDrives;
/* Of a fence or a read: it is the slow round. Of a prompt write: it has read all drives. See also `heal`. */
hidden byte isVariant;

inline offer(kindOfStep, isPossible) {
  if
  :: (isPossible) ->
    assert(offered < OFFERS_MAX);
    own = (kindOfStep < SEND -> d | (slot % 8) << 3 : some % 64);
    offers[offered] = kindOfStep | (w % 2) << 5 | own << 6 | isVariant << 12;
    offered++
  :: else
  fi
}

inline offerOnDrive() {
  offer(SETTLE, S.doubt && writes[WRITE_OF(S.stamp)].isSettling);
  offer(FORGET, forgetsLeft > 0);
  offer(CRASH, crashesLeft > 0 && D.unsynced);
  offer(REPLACE, rebuild == BEFORE_LOSS && slowRound == NO_ROUND);
  offer(END_REBUILD, rebuild == PAST_KEY && S.isRebuilding);
  offer(SLOW_RESPONSE, slowRound != NO_ROUND && D.isSlow && !D.slow.isThere && late > 1);
  offer(LAST_RESPONSE, slowRound != NO_ROUND && D.isSlow && !D.slow.isThere);

  for (w : 0 .. 1) { offer(COMMIT, C.fate == ON_ITS_WAY) }
  for (slot : 0 .. SLOTS - 1) {
    offer(CALL, HAS(D.calls, slot));
    offer(LATE_FORWARD, HAS(D.forwards, slot))
  }
}

hidden byte isWaiting, accepted, refused, unsent, mayLackVotes, mayBeginRound, needsSubsets;

/* The writer may have all responses so far, or none, or know that its other calls have failed. */
inline offerFences() {
  found = some != 0 && nextSlot < SLOTS && STAMP(nextSlot) > WRITE.stamp && w != prompt;
  found = found && (!isVariant || slow == SLOW_FENCE);

  offer(FENCE_AS_RESOLVER, found && HAS(inDoubt, w));
  offer(FENCE_AS_WRITER, found && isWaiting);
  offer(FENCE_WITHOUT_VOTES, found && isWaiting && !isVariant && mayLackVotes);
  offer(FENCE_AFTER_FAILURES, found && isWaiting && !isVariant && (unsent & slowDrives & ~some) != 0)
}

/* The steps that begin a round. */
inline offerRounds() {
  found = (w == prompt -> SIZE(some) >= FAST_QUORUM : (WRITE.kind == PUT -> some == 0 : SIZE(some) >= MAJORITY));
  offer(SEND, WRITE.phase == IDLE && found);
  isVariant = true;
  offer(SEND, WRITE.phase == IDLE && found && w == prompt && WRITE.kind != PUT && some != ALL);
  isVariant = false;

  offerFences();

  if
  :: slowLeft && (slowDrives & ~some) != 0 ->
    isVariant = true;
    offer(BEGIN_SLOW_READ, slow == SLOW_READ && w == 0 && some != 0);
    offerFences();
    isVariant = false
  :: else
  fi
}

inline offerWithinRound() {
  found = (some & ~unsent) == 0 && refused + SIZE(some) > N - FAST_QUORUM;
  offer(TAKE_BACK, TAKES_BACK && isWaiting && !WRITE.hasMissed && found);

  found = rebuild == BEFORE_KEY && w == 0 && SIZE(some) > HALF;
  offer(HEAL, found);
  isVariant = true;
  offer(HEAL, found);
  isVariant = false
}

inline offerWithSubset() {
  if
  :: mayBeginRound -> offerRounds()
  :: else
  fi;

  if
  :: !isRoundDue -> offerWithinRound()
  :: else
  fi
}

inline offerForWrite() {
  accepted = 0;
  refused = 0;
  unsent = 0;
  mayLackVotes = FAST_QUORUM > QUORUM;
  for (d : 0 .. N - 1) {
    accepted = accepted + (C.fate == ACCEPTED || C.fate == MISSING);
    refused = refused + (C.fate == REFUSED);
    unsent = unsent | ((C.fate == ON_ITS_WAY) << d)
  }

  isWaiting = WRITE.phase == SENT && WRITE.hasBegun && !WRITE.isOrphan;
  found = accepted >= FAST_QUORUM;
  offer(ACKNOWLEDGE, isWaiting && found && !isRoundDue);

  needsSubsets = mayBeginRound || (isWaiting && !WRITE.hasMissed) || rebuild == BEFORE_KEY;
  for (some : 0 .. (needsSubsets -> ALL : 0)) {
    if
    :: IS_FIRST_OF_ITS_KIND(some) -> offerWithSubset()
    :: else
    fi
  }
}

/*
 * Before a round begins, the calls that are still on their way to a drive that is not slow are lost. LOSE_CALLS is a
 * step of its own, and only the beginning of a round can follow that step. Many states differ only in the calls that
 * are lost, so the checker tries the many ways to begin a round once for all of these states.
 */
inline offerLoss() {
  found = false;
  for (d : 0 .. N - 1) {
    own = D.calls || D.forwards || D.commits[0].fate == ON_ITS_WAY || D.commits[1].fate == ON_ITS_WAY;
    found = found || (own && !D.isSlow)
  }

  isAble = nextSlot < SLOTS || slowLeft || writes[0].phase == IDLE || writes[1].phase == IDLE;
  mayBeginRound = isAble && !found;
  offer(LOSE_CALLS, isAble && found)
}

inline offerSteps() {
  isVariant = false;
  offerLoss();

  slowDrives = 0;
  inDoubt = 0;
  for (d : 0 .. N - 1) {
    slowDrives = slowDrives | (D.isSlow << d);
    inDoubt = inDoubt | ((S.doubt != 0) << WRITE_OF(S.stamp));
    if
    :: !HAS(twins, d) && !isRoundDue -> offerOnDrive()
    :: else
    fi
  }

  for (w : 0 .. 1) { offerForWrite() }
}

/* ---- taking a step */

/* These calls have failed before they changed anything. */
inline failCommits(failed) {
  for (d : 0 .. N - 1) { C.fate = (C.fate == ON_ITS_WAY && HAS(failed, d) -> REFUSED : C.fate) }
}

inline loseCalls() {
  for (d : 0 .. N - 1) {
    D.calls = (D.isSlow -> D.calls : 0);
    D.forwards = (D.isSlow -> D.forwards : 0);
    for (j : 0 .. 1) {
      D.commits[j].fate = (!D.isSlow && D.commits[j].fate == ON_ITS_WAY -> REFUSED : D.commits[j].fate)
    }
  }
}

/* A prompt write reaches its drives at the instant at which it has read them, and has its fast quorum. */
inline commitPromptly() {
  holders = 0;
  for (d : 0 .. N - 1) {
    if
    :: WRITE.kind != PUT && HAS(some, d) && C.fate == ON_ITS_WAY && view[d].doubt -> settle()
    :: else
    fi;

    if
    :: HAS(some, d) && C.fate == ON_ITS_WAY -> commit(); holders = holders + (C.fate != REFUSED)
    :: else -> C.fate = REFUSED
    fi
  }

  if
  :: holders >= FAST_QUORUM -> tell(COMMITTED)
  :: else -> isPruned = true
  fi
}

inline takeCall() {
  w = ROUND.write;
  deliver();
  D.calls = D.calls & ~(1 << slot);

  if
  :: isDone && ROUND.call == PRECOMMIT && ROUND.survivors > 0 -> countSurvivor()
  :: else
  fi;

  if
  :: isDone && ROUND.needed == 1 -> ROUND.needed = 0; proceed()
  :: isDone && ROUND.needed > 1 -> ROUND.needed--
  :: else
  fi
}

inline beginFence() {
  own = (step == FENCE_AFTER_FAILURES -> ALL - some : 0);
  failCommits(own);

  nextSlot = (slot + 1 == secondSlot -> slot + 2 : slot + 1);
  ROUND.write = w;
  ROUND.isOfWriter = step != FENCE_AS_RESOLVER;
  WRITE.hasMissed = WRITE.hasMissed || ROUND.isOfWriter;
  hear()
}

/* A fence that leads to nothing only makes drives refuse calls, which may as well be lost. Removals are the exception. */
inline endFence() {
  isUseful = false;
  decide();

  isPruned = !isUseful && idleLeft == 0;
  idleLeft = (!isUseful && idleLeft > 0 -> idleLeft - 1 : idleLeft)
}

inline endSlowRead() {
  reconcile();
  dropIfChanging();
  if
  :: answer != NO_ANSWER && responded >= HALF ->
    printf("  the slow reader has read %d\n", answer);
    extendOrders();
    recordSlowRead()
  :: else
  fi
}

inline takeStep() {
  step = offers[chosen] % 32;
  w = HAS(offers[chosen], 5);
  some = (offers[chosen] >> 6) % 64;
  isVariant = HAS(offers[chosen], 12);
  d = some % 8;

  found = step == SLOW_RESPONSE || step == LAST_RESPONSE;
  slot = (found -> slowRound % READ : (step < SEND -> some / 8 : nextSlot));
  w = (found -> ROUND.write : w);
  f = (step == SEND || step == HEAL || step == BEGIN_SLOW_READ || (found && slowRound == READ) -> 0 : STAMP(slot));
  knowsVotes = step != FENCE_WITHOUT_VOTES;
  isPruned = false;
  isRoundDue = step == LOSE_CALLS;
  printf("step %d: write %d, stamp %d, drive %d, drives %d\n", step, WRITE.stamp, f, d, some);

  if
  :: step == COMMIT -> commit()
  :: step == SETTLE -> settle()
  :: step == CALL -> takeCall()
  :: step == LATE_FORWARD -> w = ROUND.write; rollForward(); D.forwards = D.forwards & ~(1 << slot)
  :: step == SLOW_RESPONSE -> respond(D.slow)
  :: step == LAST_RESPONSE -> respond(D.slow); endSlowRound()
  :: step == FORGET -> forgetsLeft--; forget()
  :: step == CRASH -> crashesLeft--; crash()
  :: step == REPLACE -> replace()
  :: step == END_REBUILD -> endRebuild()

  :: step == SEND ->
    some = (isVariant -> ALL : some);
    hear();
    some = (offers[chosen] >> 6) % 64;
    sendCommit()
  :: step == ACKNOWLEDGE -> tell(COMMITTED)
  :: step == TAKE_BACK ->
    failCommits(some);
    slot = SLOT(WRITE.stamp);
    WRITE.hasMissed = true;
    ROUND.write = w;
    ROUND.isOfWriter = true;
    takeBack()
  :: step == HEAL -> hear(); heal()
  :: step == LOSE_CALLS -> loseCalls()
  :: step == BEGIN_SLOW_READ -> hear(); beginSlowRound(READ)
  :: step >= FENCE_AS_RESOLVER -> beginFence()
  fi
}

inline finishStep() {
  if
  :: step == SEND && w == prompt -> commitPromptly()
  :: step == LAST_RESPONSE && f == 0 -> endSlowRead()
  :: step >= FENCE_AS_RESOLVER && isVariant -> beginSlowRound(slot)
  :: step == LAST_RESPONSE || step >= FENCE_AS_RESOLVER -> endFence()
  :: else
  fi
}
