/* pool-waits.h — distinguishes CPU-bound workers from those blocked on drives. The kernel reports how long each
 * thread ran and was runnable; the rest of the time it slept. Internal to pool.c; single-threaded. */
#pragma once
#include <stdint.h>
#include <sys/types.h>

#define WORKERS_MAX 256

/* What happened between two calls to the threads that were in both. `known` counts them, and `sleepers` those that
   slept all the time. `awake_ns` is the sum of the time that they were awake, `passed_ns` the time between the
   calls. */
struct waits {
    uint32_t known, sleepers;
    uint64_t awake_ns, passed_ns;
};

/* Compares these threads with the previous call. `known` is 0 if the kernel has no schedstat. */
struct waits waits_of(const pid_t *threads, uint32_t count);
