/*
 * One key on one erasure set: its state, and the calls of the fast path. commit-rules.ts in the code.
 *
 * A stamp is a small even number, and a floor is one more than the promise below it. The key has one version id, so an
 * xl.meta is named by the stamp of the put or patch that made it, and 0 is an absent key.
 */

#define N (K + M)
#define W (K == M -> K + 1 : K)
#define HALF (N - N / 2)
#define MAJORITY (N / 2 + 1)
#define ALL ((1 << N) - 1)

#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define HAS(set, i) (((set) >> (i)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4) + HAS(set, 5))

/* The version that the key may have at the start. Each write and each fence has a slot, and so a stamp, after it. */
#define OLD 2
#define SLOTS_MAX 6
#define SLOTS (2 + fences)
#define STAMP(slot) (4 + 2 * (slot))
#define SLOT(stamp) ((stamp) / 2 - 2)

/* ---- the two writes. REMOVE gives the same answer whoever removed the version, and REMOVE_IF does not. */

#define PUT 1
#define PUT_IF 2
#define PATCH 3
#define REMOVE_IF 4
#define REMOVE 5

#define IDLE 0
#define SENT 1
#define COMMITTED 2
#define ABORTED 3

typedef Write {
  byte kind;
  byte stamp;
  byte phase;
  byte basis;      /* the xl.meta that it has read */
  unsigned extraVotes : 2; /* F - W of a removal (W3) */
  bit sawDifference; /* it is a removal, and the drives differed when it read them (R3) */
  bit hasBegun;    /* a drive has seen it */
  bit hasMissed;   /* its writer has left the fast path */
  bit isOrphan;    /* its writer has given up */
  bit isSettling   /* SETTLE is on its way to all drives */
}
Write writes[2];

#define WRITE writes[w]
#define WRITE_OF(s) ((s) == writes[1].stamp)
#define IS_REMOVAL (WRITE.kind >= REMOVE_IF)
#define IS_PUT (WRITE.kind <= PUT_IF)
/* After the loss of a drive, half still have a chosen patch or removal. In an even set a majority does that. */
#define SPARE_MAJORITY (N >= 4 && RULE(quorum_has_spare) -> HALF + 1 : MAJORITY)
#define QUORUM (IS_PUT -> W : SPARE_MAJORITY)
#define FAST_QUORUM (IS_PUT -> fastQuorum : SPARE_MAJORITY + WRITE.extraVotes)

/* The stamp of the put that made the version. Two patches in a row lead back to OLD. */
#define IS_PATCH(meta) ((meta) > OLD && writes[WRITE_OF(meta)].kind == PATCH)
#define UNPATCHED(meta) (IS_PATCH(meta) -> writes[WRITE_OF(meta)].basis : (meta))
#define VERSION(meta) (IS_PATCH(UNPATCHED(meta)) -> OLD : UNPATCHED(meta))

/* ---- drives */

/* How a drive came by the write that it has in doubt. 0: it has none in doubt. */
#define FROM_WRITER 1
#define FORWARDED 2
#define PRECOMMITTED 3

typedef KeyState {
  byte stamp;
  byte meta;
  unsigned doubt : 2;
  bit isRestored;  /* it may show an older state than before (R3) */
  bit isRebuilding; /* the drive has replaced another, and its rebuild has not ended */
  byte prevStamp;
  byte prevMeta;
  byte promised
}

#define SETTLED_META(s) (s.doubt -> s.prevMeta : s.meta)
#define SETTLED_STAMP(s) (s.doubt -> s.prevStamp : s.stamp)
#define HAS_IN_DOUBT(s) (s.doubt && s.stamp == WRITE.stamp)

inline copyState(copy, original) {
  copy.stamp = original.stamp;
  copy.meta = original.meta;
  copy.doubt = original.doubt;
  copy.isRestored = original.isRestored;
  copy.isRebuilding = original.isRebuilding;
  copy.prevStamp = (original.doubt -> original.prevStamp : 0);
  copy.prevMeta = (original.doubt -> original.prevMeta : 0);
  copy.promised = original.promised
}

/* What a drive remembers of a write. */
#define NEVER 0
#define HELD 1
#define UNDONE 2
#define UNKNOWN 3

/* What has become of a COMMIT to one drive. REFUSED is also one that was not sent, or that failed for certain. */
#define REFUSED 0
#define ON_ITS_WAY 1
#define ACCEPTED 2
#define MISSING 3

typedef Commit {
  unsigned fate : 2;
  bit hadVersion;        /* when it was read, the drive had the version that the write removes */
  unsigned prior : 4;    /* the condition: the stamp and the promise that the writer has read */
  byte promised
}

typedef Response {
  bit isThere;
  bit isFenced;
  bit votesForAbort;
  unsigned past : 2;
  KeyState state
}

/* All that concerns one drive, with the calls on their way to it. So the drives can be sorted. */
typedef Drive {
  KeyState state;
  byte fenced;
  byte last;
  byte forgotten;
  byte past[2];
  byte directories;      /* the versions whose data directories it has */
  unsigned unsynced : 2; /* the doubt that a crash would bring back, because its SETTLE is not durable yet */
  unsigned missed : 2;   /* the acknowledged writes whose writers have a hint for it */
  unsigned aborts : 2;   /* paxos.pml only: the writes for whose abort it has voted */

  bit isSlow;            /* calls to it may arrive after later rounds have begun */
  byte calls;            /* the slots whose present call is on its way */
  byte forwards;         /* the slots whose ROLL FORWARD is still on its way, although they have gone on */
  Commit commits[2];
  Response slow          /* its response to the slow round */
}
Drive drives[N];

#define D drives[d]
#define S drives[d].state
#define C drives[d].commits[w]

/* D8 data directories. A put brings one, and a patch keeps that of its version. */
#define DIRECTORY(meta) ((meta != 0) << (VERSION(meta) / 2))

/* R3: the mark matters only to a read that is in progress. */
inline markRestored(applies) {
  S.isRestored = S.isRestored || (slowRound == READ && (applies))
}

/* A record is durable, and so is every SETTLE before it. Only then are unused data directories removed (D8). */
inline sync() {
  D.unsynced = 0;
  S.prevStamp = (S.doubt -> S.prevStamp : 0);
  S.prevMeta = (S.doubt -> S.prevMeta : 0);
  D.directories = D.directories & (DIRECTORY(S.meta) | DIRECTORY(S.prevMeta))
}

inline promise() {
  if
  :: WRITE.stamp > S.promised -> S.promised = WRITE.stamp; sync()
  :: else
  fi
}

inline apply(how) {
  S.prevStamp = S.stamp;
  S.prevMeta = S.meta;
  S.stamp = WRITE.stamp;
  S.meta = (IS_REMOVAL -> 0 : S.stamp);
  S.doubt = how;
  D.directories = D.directories | (IS_PUT -> DIRECTORY(S.meta) : 0);

  D.past[w] = HELD;
  D.last = MAX(D.last, S.stamp);
  promise();
  sync()
}

inline undo() {
  S.stamp = S.prevStamp;
  S.meta = S.prevMeta;
  S.doubt = 0;
  sync()
}

#define LACKS(meta) (!IS_PUT && (meta == 0 || (!IS_REMOVAL && VERSION(meta) != VERSION(WRITE.basis))))
#define LACKS_VERSION LACKS(S.meta)
#define IS_AS_READ (WRITE.kind == PUT || (C.prior == S.stamp && C.promised == S.promised) || !RULE(condition))
#define IS_FREE (!S.doubt || !RULE(one_doubt))

/* D1 commit. A refusal is a promise too, so it is final. */
inline commit() {
  if
  :: !IS_FREE || WRITE.stamp <= MAX(S.promised, S.stamp) || !IS_AS_READ -> C.fate = REFUSED
  :: else ->
    if
    :: LACKS_VERSION -> C.fate = (IS_REMOVAL -> MISSING : REFUSED)
    :: else ->
      C.fate = ACCEPTED;
      apply(FROM_WRITER);
      markRestored(WRITE.sawDifference && RULE(second_look_at_behind))
    fi
  fi;

  promise();
  WRITE.hasBegun = true
}

/* D2 settle. It is not durable until the next record is. */
inline settle() {
  /* Until the writer knows the outcome, a SETTLE can come only from a resolver or with another write. */
  markRestored(S.meta == 0 && writes[WRITE_OF(S.stamp)].phase != COMMITTED && RULE(second_look_at_resolved));
  D.directories = (RULE(data_outlasts_doubt) -> D.directories : D.directories & DIRECTORY(S.meta));

  D.unsynced = S.doubt;
  S.doubt = 0;
  if
  :: crashesLeft == 0 -> sync()
  :: else
  fi
}

inline crash() {
  S.doubt = D.unsynced;
  D.unsynced = 0
}

/* D3 fence, with the stamp f. The response also says what the drive remembers of the write. */
#define MAY_FENCE (f > D.fenced && f > D.last)
#define IS_HELD (S.stamp == WRITE.stamp || (S.doubt && S.prevStamp == WRITE.stamp) || D.past[w] == HELD)
#define IS_FORGOTTEN (S.isRebuilding || (WRITE.stamp <= D.forgotten && RULE(forgotten_is_unknown)))
#define PAST (IS_HELD -> HELD : (IS_FORGOTTEN -> UNKNOWN : D.past[w]))

inline fence() {
  if
  :: MAY_FENCE -> D.fenced = f; S.promised = MAX(S.promised, f); sync()
  :: else
  fi
}

/* D7 forget. The drive keeps its xl.meta, what it has in doubt, and a floor above all that it has promised. */
inline forget() {
  S.promised = S.promised | RULE(floor_above_promise);
  S.stamp = (S.doubt -> S.stamp : VERSION(S.meta));
  sync();

  D.fenced = S.promised;
  D.last = S.promised;
  D.forgotten = S.promised;
  D.past[0] = NEVER;
  D.past[1] = NEVER;
  D.aborts = D.aborts & ((S.doubt != 0) << WRITE_OF(S.stamp))
}
