/* The commit protocol for one key, in every order of its steps. README.md says how to read and run this. */

/* The bounds of a run, which README.md explains. `hidden` variables are no part of the state. */
hidden byte fastQuorum, first, second, secondSlot, fences, idle, late, prompt, slow, forgets, crashes;
hidden byte replaces, rebuilding, hints, without;
#define HAS_REPLACED_DRIVES (replaces || rebuilding)
#define SLOW_FENCE 1
#define SLOW_READ 2

/* The arguments of a step: a drive, a write, a fence with its slot, a subset of the drives. */
hidden byte d, w, f, slot, some, knowsVotes;
/* Scratch values. */
hidden byte i, j, writer, own, found, evidence, agreeing, notFast, notPrecommitted;
hidden byte isCommitted, lacksQuorum, isAborted, isUseful, isPruned;

#define NO_ROUND 255
#define READ 254
byte slowRound = NO_ROUND;
byte nextSlot, idleLeft, slowLeft, forgetsLeft, crashesLeft;
bit isRoundDue; /* calls have been lost, and the next step begins a round: see offerLoss */

#define NO_REBUILD 0
#define BEFORE_LOSS 1
#define BEFORE_KEY 2
#define PAST_KEY 3
byte rebuild;

#include "rules.pml"
#include "key.pml"
#include "read.pml"
#include "history.pml"
#include "rounds.pml"
#include "resolve.pml"
#include "write.pml"
#include RARE_PATH
#include "replace.pml"
#include "normalize.pml"
#include "steps.pml"

/* In every state, every large enough subset of the drives is read, and the answers join the history. */
inline readEverySubset() {
  f = 0;
  for (some : 1 .. ALL) {
    answer = NO_ANSWER;
    if
    :: SIZE(some) >= HALF && IS_FIRST_OF_ITS_KIND(some) -> hear(); reconcile()
    :: else
    fi;

    if
    :: answer != NO_ANSWER -> printf("  drives %d: read %d\n", some, answer); ordersOfAnswer(); keepOrders(found)
    :: else
    fi
  }
}

inline checkState() {
  extendOrders();

  /* The reader has the hints of both writes, of either, and finally of none. */
  knownHints = (hints -> 4 : 1);
  do
  :: knownHints > 0 -> knownHints--; readEverySubset()
  :: else -> break
  od;
  ordersOfSlowRead = (slowRound == READ -> ordersOfSlowRead | orders : 0);

  /*
   * The last subset was all drives. With nothing in doubt the key can be read, and its version has k shards.
   * While several drives are being rebuilt, a read may have to wait for them.
   */
  found = answer == NO_ANSWER && incomplete + blank > 1;
  for (d : 0 .. N - 1) { found = found || S.doubt }
  assert(found || (answer != NO_ANSWER && (answer == 0 || copies >= K)));

  for (d : 0 .. N - 1) { assert(S.meta == 0 || (D.directories & DIRECTORY(S.meta))) }
}

inline printDrives() {
  for (d : 0 .. N - 1) {
    printf("  [%d@%d ?%d/%d p%d]%c", S.meta, S.stamp, S.doubt, S.prevMeta, S.promised, (S.isRebuilding -> '*' : ' '))
  }
  printf("\n")
}

/* `chosen` drives have missed the first version, and the slow drives begin at `offered`. */
inline start() {
  for (d : 0 .. N - 1) {
    S.meta = (d >= chosen -> OLD : 0);
    S.stamp = S.meta;
    S.promised = S.meta;
    S.isRebuilding = d >= N - rebuilding;
    D.directories = DIRECTORY(S.meta);
    D.isSlow = d >= offered && d < offered + late
  }

  writes[0].kind = first;
  writes[0].stamp = STAMP(0);
  writes[1].kind = second;
  writes[1].stamp = STAMP(secondSlot);

  nextSlot = 1 + (secondSlot == 1);
  idleLeft = idle;
  slowLeft = slow != 0;
  forgetsLeft = forgets;
  crashesLeft = crashes;
  rebuild = (replaces -> BEFORE_LOSS : (rebuilding -> PAST_KEY : NO_REBUILD));
  offered = 0;
  chosen = 0
}

init {
  atomic {
    c_code {
      sscanf(getenv("BOUNDS"), "%hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu %hhu",
        &fastQuorum, &first, &second, &secondSlot, &fences, &idle, &late, &prompt, &slow, &forgets, &crashes,
        &replaces, &rebuilding, &hints, &without);
    };
    if
    :: initial = OLD; select(chosen : 0 .. N - W)
    :: chosen = N
    fi;
    select(offered : 0 .. N - late);
    d_step { start() }
  }

  do
  :: atomic {
    orders != 0;
    d_step { findTwins(); checkState(); offerSteps(); skip };
    do
    :: chosen + 1 < offered -> chosen++
    :: break
    od;

    offered > 0;
    d_step { takeStep() };
    d_step { finishStep(); printDrives() };
    d_step {
      if
      :: isPruned -> prune()
      :: else -> normalize()
      fi;
      offered = 0;
      chosen = 0
    }
  }
  od
}
