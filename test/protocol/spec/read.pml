/* What the responses in `seen` prove: doubts.ts, tally.ts, merge-versions.ts and read-version.ts in the code. */

hidden Response seen[N];
#define R seen[i].state

/* ---- what one drive's state proves about the write w, which another drive has in doubt */

#define SETTLED 1
#define SUPERSEDED 2
#define TAKEN 3
#define ABSENT 4
#define NOT 5
#define INCONCLUSIVE 6

/*
 * E1 settled: stamps are forgotten, so the version itself is evidence too, unless it is in doubt.
 * E2 superseded: a later put or patch makes the write moot. That does not say whether it was committed.
 * E3 absent: a drive without the version may have settled its removal.
 * E4 inconclusive: a replaced drive may have had the write.
 */
inline evidenceOf(shown) {
  own = (RULE(rival_is_no_evidence) -> SETTLED_META(shown) : shown.meta);
  found = !IS_REMOVAL && own != 0 && RULE(version_is_evidence);

  if
  :: HAS_IN_DOUBT(shown) -> evidence = TAKEN
  :: SETTLED_STAMP(shown) == WRITE.stamp -> evidence = SETTLED
  :: found && (own == WRITE.stamp || VERSION(own) == WRITE.stamp) -> evidence = SETTLED
  :: found && (VERSION(own) == VERSION(WRITE.stamp) -> own : VERSION(own)) > WRITE.stamp ->
    evidence = (RULE(superseded_is_not_settled) -> SUPERSEDED : SETTLED)
  :: shown.isRebuilding && RULE(replaced_is_inconclusive) -> evidence = INCONCLUSIVE
  :: IS_REMOVAL && own == 0 && RULE(absence_counts) -> evidence = ABSENT
  :: else -> evidence = NOT
  fi
}

/* ---- T1 tally. A write is chosen by F drives that took it from its writer, or by W precommits under one fence. */

hidden byte settled, superseded, taken, fromWriter, precommitted, absent, lacking, verdict;

#define UNDECIDED 0
#define NO_QUORUM 1
/* and COMMITTED */

inline clearTally() {
  settled = 0; superseded = 0; taken = 0; fromWriter = 0; precommitted = 0; absent = 0; lacking = 0
}

inline count(shown) {
  settled = settled + (evidence == SETTLED);
  superseded = superseded + (evidence == SUPERSEDED);
  absent = absent + (evidence == ABSENT);
  lacking = lacking + (evidence == NOT);

  taken = taken + (evidence == TAKEN);
  fromWriter = fromWriter + (evidence == TAKEN && (shown.doubt == FROM_WRITER || !RULE(forwarded_are_not_fast)));
  precommitted = precommitted + (evidence == TAKEN && shown.doubt == PRECOMMITTED && RULE(precommits_are_not_short))
}

/* Only the drives that took the write from its writer know F. */
#define KNOWN_F (fromWriter > 0 -> FAST_QUORUM : QUORUM)

inline tally() {
  if
  :: settled > 0 || fromWriter >= KNOWN_F -> verdict = COMMITTED
  :: superseded > 0 || (lacking > N - KNOWN_F && lacking + taken - precommitted > N - QUORUM) -> verdict = NO_QUORUM
  :: else -> verdict = UNDECIDED
  fi
}

/* ---- the reader */

#define NO_ANSWER 255

/* The drives' states without the writes that the reader disregards. */
hidden KeyState view[N];
hidden byte answer, disregarded, copies, holders, responded, unheard, version, isUndecided, hasRemnants;
/* Of the drives under rebuild: how many have responded with a version, and how many without. */
hidden byte incomplete, blank;
#define V view[i]

inline judgeDoubt() {
  clearTally();
  for (i : 0 .. N - 1) {
    if
    :: seen[i].isThere -> evidenceOf(V); count(V)
    :: else
    fi
  }
  fromWriter = fromWriter + (RULE(reader_skips_absent) -> 0 : absent);
  tally();

  answer = (verdict == UNDECIDED -> NO_ANSWER : 0);
  disregarded = disregarded | ((verdict == NO_QUORUM) << w);
  for (i : 0 .. N - 1) {
    if
    :: verdict == NO_QUORUM && HAS_IN_DOUBT(V) -> V.stamp = V.prevStamp; V.meta = V.prevMeta; V.doubt = 0
    :: else
    fi
  }
}

/* R1 doubts, newest first: a committed write counts, one with no quorum is undone, an undecided one has no answer. */
inline judgeDoubts() {
  disregarded = 0;
  for (j : 0 .. 1) {
    w = 1 - j;
    found = false;
    for (i : 0 .. N - 1) { found = found || HAS_IN_DOUBT(V) }

    if
    :: found && answer != NO_ANSWER -> judgeDoubt()
    :: else
    fi
  }
}

/* R4 hints. A node knows only the hints of its own writes. `knownHints` is a set of writes, and `behind` of drives. */
hidden byte knownHints, behind;
#define HAS_HINT(w) HAS(drives[i].missed & knownHints, w)
#define MISSED_REMOVAL(w) (HAS_HINT(w) && writes[w].kind >= REMOVE_IF && \
  (VERSION(V.meta) < writes[w].stamp || !RULE(hint_spares_later_put)))

/* A drive never votes for a version whose removal it has missed. It is behind only if a better drive may exist. */
inline applyHints() {
  found = false;
  for (i : 0 .. N - 1) {
    V.meta = (MISSED_REMOVAL(0) || MISSED_REMOVAL(1) -> 0 : V.meta);
    behind = behind | ((HAS_HINT(0) || HAS_HINT(1)) << i);
    found = found || !(HAS(behind, i) || drives[i].state.isRebuilding)
  }
  behind = (found && responded < N -> behind : 0)
}

#define HOLDS_VERSION (V.meta != 0 && VERSION(V.meta) == version)

/* R5 lost versions: replaced drives may have had the other copies, and no drive shows a later change. isLeftByLoss. */
#define MAY_BE_LOST (copies > 0 && responded + blank == N && copies + blank > K)
inline judgeLoss() {
  found = true;
  for (i : 0 .. N - 1) {
    if
    :: seen[i].isThere && !HOLDS_VERSION && !HAS(behind, i) && RULE(leftover_is_not_lost) ->
      found = found && (R.isRebuilding -> R.stamp : MAX(R.stamp, R.promised)) <= version
    :: else
    fi
  }
}

/* The numbers of `copies` on drives that are not behind, and on drives that are not being rebuilt. */
hidden byte trusted, complete;
#define IS_DISTRUSTED (trusted == 0 && (copies < HALF || blank == 0 || responded + blank < N))
#define IS_STALE (complete == 0 && responded - incomplete >= HALF)

/* Sets `own` to the last metadata of `version`. */
inline countCopies() {
  copies = 0; trusted = 0; complete = 0; own = 0;
  for (i : 0 .. N - 1) {
    if
    :: HOLDS_VERSION ->
      copies++;
      trusted = trusted + !HAS(behind, i);
      complete = complete + !R.isRebuilding;
      own = MAX(own, V.meta)
    :: else
    fi
  }
  unheard = N - responded + incomplete - (copies - complete)
}

/* R2 versions: the newest that half of the drives have, with its last metadata. No newer one may be hidden. */
inline mergeVersions() {
  hasRemnants = false;
  isUndecided = false;

  for (j : 0 .. 2) {
    version = (j == 2 -> OLD : writes[1 - j].stamp);
    if
    :: answer == 0 ->
      countCopies();
      if
      :: copies < HALF && MAY_BE_LOST -> judgeLoss()
      :: else -> found = copies >= HALF
      fi;
      found = found && !IS_DISTRUSTED;

      answer = (found && !IS_STALE -> own : 0);
      hasRemnants = hasRemnants || (copies > 0 && copies < K);
      isUndecided = isUndecided || (copies > 0 && !found && copies + unheard >= W)
    :: else
    fi
  }

  /* A replaced drive has lost its copy of a newer version, whatever it has been given since. */
  isUndecided = isUndecided || (incomplete > 0 && responded + blank < N && responded - incomplete < HALF);

  answer = (isUndecided || (answer == 0 && N - responded >= HALF) -> NO_ANSWER : answer)
}

/* Sets `answer` to the key's xl.meta. A drive under rebuild that has no version is not heard. */
inline reconcile() {
  responded = 0; incomplete = 0; blank = 0;
  for (i : 0 .. N - 1) {
    found = seen[i].isThere && R.isRebuilding && R.meta == 0;
    blank = blank + found;
    seen[i].isThere = seen[i].isThere && !found;
    if
    :: seen[i].isThere -> responded++; incomplete = incomplete + R.isRebuilding; copyState(V, R)
    :: else -> V.stamp = 0; V.meta = 0; V.doubt = 0
    fi
  }

  answer = 0;
  judgeDoubts();

  behind = 0;
  if
  :: knownHints != 0 -> applyHints()
  :: else
  fi;

  if
  :: answer != NO_ANSWER -> mergeVersions()
  :: else
  fi
}

/* R3 second look: responses from before and after a change, or a rollback, may add up to a state that never was. */
hidden byte isNewestDifferent;
inline dropIfChanging() {
  version = 0;
  for (i : 0 .. N - 1) { version = (seen[i].isThere -> MAX(version, R.stamp) : version) }

  found = 0;
  holders = 0;
  agreeing = 0;
  own = false;
  isNewestDifferent = false;
  for (i : 0 .. N - 1) {
    own = own || (seen[i].isThere && R.isRestored);
    found = found + (seen[i].isThere && R.stamp == version);
    isNewestDifferent = isNewestDifferent || (seen[i].isThere && R.stamp == version && V.meta != answer);
    holders = holders + (V.meta == answer);
    agreeing = agreeing + (seen[i].isThere && !R.doubt && R.meta == answer)
  }

  if
  :: own && RULE(second_look_at_restored) -> answer = NO_ANSWER
  :: agreeing == responded && responded >= (answer == 0 -> N : K) -> skip
  :: RULE(second_look) && (hasRemnants || found < HALF || (answer != 0 && holders < MAJORITY)) -> answer = NO_ANSWER
  :: RULE(second_look) && RULE(second_look_at_newest) && isNewestDifferent && found < responded -> answer = NO_ANSWER
  :: RULE(second_look_at_disregarded) && disregarded != 0 -> answer = NO_ANSWER
  :: else
  fi
}
