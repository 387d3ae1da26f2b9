/*
 * What must hold: the two writes and all reads have one order that agrees with real time.
 *
 * `orders` is the set of those that are still possible, out of five: no write has taken effect, one of them, or both in
 * either order. A write that was told "aborted" is in none, so its writer may try again. The retry is another write.
 */

#define NONE 0
#define ONLY(w) (1 + (w))
#define LAST(w) (3 + (w))
#define ORDERS_WITH(w) ((1 << ONLY(w)) | (1 << LAST(0)) | (1 << LAST(1)))

byte initial;
byte orders = 1 << NONE;
byte ordersOfSlowRead; /* those that were possible at some time during the slow read */

#define RESULT(w) (writes[w].kind >= REMOVE_IF -> 0 : writes[w].stamp)
#define VALUE(order) (order == NONE -> initial : RESULT((order - 1) % 2))
#define MAY_FOLLOW(w, meta) (writes[w].hasBegun && writes[w].phase != ABORTED && \
  (writes[w].kind == PUT || writes[w].kind == REMOVE || writes[w].basis == (meta)))

/* A write that has begun may take effect now. */
inline extendOrders() {
  orders = orders | ((HAS(orders, NONE) && MAY_FOLLOW(0, initial)) << ONLY(0));
  orders = orders | ((HAS(orders, NONE) && MAY_FOLLOW(1, initial)) << ONLY(1));
  orders = orders | ((HAS(orders, ONLY(1)) && MAY_FOLLOW(0, RESULT(1))) << LAST(0));
  orders = orders | ((HAS(orders, ONLY(0)) && MAY_FOLLOW(1, RESULT(0))) << LAST(1))
}

inline keepOrders(possible) {
  orders = orders & (possible);
  assert(orders != 0)
}

/* Sets `found` to the orders that leave the key with `answer`. */
inline ordersOfAnswer() {
  found = 0;
  for (i : 0 .. 4) { found = found | ((VALUE(i) == answer) << i) }
}

/* The slow read took effect in an order that was possible meanwhile, and that today's order continues. */
inline recordSlowRead() {
  ordersOfAnswer();
  found = found & (ordersOfSlowRead | orders);
  found = found | (HAS(found, NONE) -> 31 : 0) | (HAS(found, ONLY(0)) << LAST(1)) | (HAS(found, ONLY(1)) << LAST(0));
  keepOrders(found)
}

/* The writer records a hint for each drive that has not confirmed its COMMIT. */
inline recordHints() {
  for (i : 0 .. N - 1) { drives[i].missed = drives[i].missed | ((drives[i].commits[w].fate < ACCEPTED) << w) }
}

/* The writer answers its client. */
inline tell(outcome) {
  printf("  the outcome of write %d is %d (2: committed, 3: aborted)\n", WRITE.stamp, outcome);
  extendOrders();
  own = (outcome == COMMITTED -> ORDERS_WITH(w) : 31 - ORDERS_WITH(w));
  keepOrders(own);

  if
  :: hints && outcome == COMMITTED -> recordHints()
  :: else
  fi;

  WRITE.phase = outcome;
  WRITE.hasMissed = false;
  WRITE.isSettling = WRITE.isSettling || outcome == COMMITTED
}
