/* pool-steps.h — how a worker of pool.c runs a task. Internal. */
#pragma once
#include "task.h"

#include <stdbool.h>

/* Runs the steps in order until one fails, then closes the task's descriptors. */
void run_task(struct task *task);

/* Ends a task with EAGAIN without running it. Closes the descriptors that it was given to own. */
void refuse_task(struct task *task);

/* True if the task waits for a socket. */
bool task_flows(const struct task *task);

/* True if a step of the task waits for data to become durable. */
bool task_syncs(const struct task *task);
