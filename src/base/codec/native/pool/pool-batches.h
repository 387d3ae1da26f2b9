/* pool-batches.h — batches: light tasks that a worker of pool.c dequeues together. Internal. If one task of a batch
 * hangs, the monitor takes over the others, which may be for healthy drives. Worker and monitor atomically exchange
 * each slot of a batch for NULL; whichever finds the task there owns it. */
#pragma once
#include "task.h"

#include <stdatomic.h>
#include <stdbool.h>

#define BATCH_MAX 4

struct batch {
    _Atomic(struct task *) waiting[BATCH_MAX], ended[BATCH_MAX];
    struct batch *next;
    bool seen;
};

struct taken {
    struct task *waiting[BATCH_MAX], *ended[BATCH_MAX];
    uint32_t waiting_count, ended_count;
};

/* Add a batch to the list of all batches, and remove it. The pool's lock is held. */
void batch_join(struct batch **all, struct batch *batch, struct task *const *tasks, uint32_t count);
void batch_leave(struct batch **all, struct batch *batch);

/* Runs the tasks that the monitor has not taken over. Writes those that ended here to `tasks` and returns their
   number. */
uint32_t batch_run(struct batch *batch, struct task **tasks, void (*run)(struct task *));

/* Steals the tasks that it can, if the batch was there at the last call too. The pool's lock is held. */
void batch_take_over(struct batch *batch, struct taken *taken);
