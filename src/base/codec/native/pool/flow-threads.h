/* flow-threads.h — the threads of tasks that wait for a socket. Internal to pool.c.

   Such a task starts at once, on a thread of its own. In a queue it would delay the drives' work for as long as a
   client or a peer likes, and two nodes could wait for each other's threads. JavaScript bounds the number of these
   tasks (src/base/sys/flow-threads.ts). */
#pragma once
#include "task.h"

#include <time.h>

/* `finished` gets each task when it has ended. */
void flow_threads_start(void (*finished)(struct task *task));

/* If no thread can be made, the task ends with EAGAIN. */
void flow_threads_run(struct task *task);

/* Waits until all threads have ended, or until that time of CLOCK_REALTIME. Returns how many are left. */
uint32_t flow_threads_stop(const struct timespec *until);
