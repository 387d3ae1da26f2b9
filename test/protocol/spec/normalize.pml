/* No rule of the protocol is here. States with equal futures are made equal, so that the checker has fewer to visit. */

#define DRIVES (int)(sizeof now.drives / sizeof now.drives[0])
#define MAY_FENCE_AGAIN (nextSlot < SLOTS || slowRound < READ)
#define NO_PROMISE 255

/* A number matters only by how it compares with the stamps in `live`, which can still meet it. */
hidden int live;
inline blur(number) {
  do
  :: number > 0 && !HAS(live, number) && !HAS(live, number - 1) -> number--
  :: else -> break
  od
}

/* What only a waiting writer can learn goes when it has its answer. A COMMIT that can only be refused has been. */
inline clearCommit() {
  found = WRITE.phase == SENT;
  C.hadVersion = C.hadVersion && found && MAY_FENCE_AGAIN;
  D.past[w] = (found && (MAY_FENCE_AGAIN || D.past[w] == HELD) || !TAKES_BACK -> D.past[w] : NEVER);

  own = C.fate == ON_ITS_WAY && WRITE.stamp > S.promised;
  C.fate = (own || (found && C.fate != ON_ITS_WAY) -> C.fate : REFUSED);

  own = own && WRITE.kind != PUT;
  found = own && C.promised == S.promised;
  C.prior = (found -> C.prior : 0);
  C.promised = (found -> C.promised : NO_PROMISE * own)
}

/* A call that a later fence has overtaken is lost, and so is a rollback that nobody awaits and that changes nothing. */
inline clearCall() {
  w = ROUND.write;
  found = STAMP(slot) < D.fenced && RULE(rollback_is_fenced) && RULE(forward_is_fenced) && RULE(precommit_is_fenced);
  D.forwards = D.forwards & ~(found << slot);

  own = (ROUND.call == ROLL_BACK || ROUND.call == UNDO) && ROUND.needed == 0;
  own = own && D.calls == 1 << slot && D.forwards == 0 && slowRound >= READ;
  found = (found && ROUND.call != UNDO) || (own && S.promised >= WRITE.stamp && !HAS_IN_DOUBT(S));
  D.calls = D.calls & ~(found << slot)
}

inline clearRound() {
  found = ROUND.isOfWriter && writes[ROUND.write].phase != SENT;
  ROUND.isOfWriter = ROUND.isOfWriter && !found;
  ROUND.needed = (found && ROUND.call == ROLL_BACK -> 0 : ROUND.needed);

  holders = 0;
  copies = slowRound == slot;
  for (d : 0 .. N - 1) {
    clearCall();
    holders = holders + HAS(D.calls, slot);
    copies = copies + HAS(D.calls | D.forwards, slot)
  }

  ROUND.needed = (ROUND.needed > holders -> 0 : ROUND.needed);
  ROUND.precommits = (ROUND.needed > 0 -> ROUND.precommits : 0);
  ROUND.survivors = (ROUND.needed > 0 -> ROUND.survivors : 0);
  ROUND.isOfWriter = ROUND.isOfWriter && (ROUND.needed > 0 || slowRound == slot);
  ROUND.call = (holders > 0 -> ROUND.call : 0);
  ROUND.write = ROUND.write && copies > 0
}

inline blurDrive() {
  live = 0;
  for (slot : 0 .. SLOTS - 1) {
    found = HAS(D.calls | D.forwards, slot) || ROUND.precommits > 0 || slot == slowRound;
    live = live | ((found || (slot >= nextSlot && slot != secondSlot)) << STAMP(slot))
  }
  for (w : 0 .. 1) { live = live | ((WRITE.phase <= SENT && !WRITE.hasMissed) << WRITE.stamp) }
  blur(D.fenced);
  blur(D.last);

  /* A condition compares the promise for equality. */
  found = false;
  for (w : 0 .. 1) {
    live = live | ((WRITE.phase <= SENT || C.fate == ON_ITS_WAY || IS_REMOVAL || !TAKES_BACK) << WRITE.stamp);
    found = found || (WRITE.kind != PUT && (WRITE.phase == IDLE || C.promised == S.promised))
  }
  blur(D.forgotten);
  if
  :: !found -> blur(S.promised)
  :: else
  fi
}

/* The drives are alike, so their order says nothing. */
inline normalize() {
  for (slot : 0 .. SLOTS - 1) { clearRound() }
  for (d : 0 .. N - 1) {
    S.isRestored = S.isRestored && slowRound == READ;
    for (w : 0 .. 1) { clearCommit() }
    blurDrive()
  }

  c_code {
    for (int n = 1; n < DRIVES; n++) {
      for (int m = n; m > 0 && memcmp(&now.drives[m - 1], &now.drives[m], sizeof now.drives[0]) > 0; m--) {
        struct Drive moved = now.drives[m];
        now.drives[m] = now.drives[m - 1];
        now.drives[m - 1] = moved;
      }
    }
  }
}

/* Equal drives are next to each other. Of subsets that differ only by such twins, one is enough. */
hidden byte twins;
#define IS_FIRST_OF_ITS_KIND(set) (((set) & twins & ~((set) << 1)) == 0)

inline findTwins() {
  c_code {
    twins = 0;
    for (int n = 1; n < DRIVES; n++) twins |= !memcmp(&now.drives[n - 1], &now.drives[n], sizeof now.drives[0]) << n;
  }
}

/* Ends a run that is outside of the bounds. */
inline prune() {
  orders = 0;
  rebuild = NO_REBUILD;
  c_code {
    memset(now.drives, 0, sizeof now.drives);
    memset(now.rounds, 0, sizeof now.rounds);
    memset(now.writes, 0, sizeof now.writes);
  }
}
