/* pool.c — the thread pool. It keeps coding, hashing and blocking system calls off the JavaScript thread.
 *
 * Workers take tasks (task.h) from three queues:
 *    - ready: as many of these tasks run at once as there are processors. The monitor allows more, up to
 *      threads_max, while tasks wait and the running ones sleep in system calls or none of them ends. So many drives
 *      get many calls at once, and a drive that hangs does not delay the others.
 *    - syncs: tasks that wait for a drive to sync. They need no processor: as many run as threads_max allows.
 *    - digests: tasks of a single digest. One worker at a time takes up to 32 of them, so that they run in SIMD lanes.
 *      A digest with STEP_PARALLEL goes to `ready` instead.
 * Tasks that wait for a socket are in no queue (flow-threads.h).
 *
 * Finished tasks collect in a list. The first one in an empty list wakes JavaScript, which drains all of them. */
#define _GNU_SOURCE
#include "../codec.h"
#include "digest-steps.h"
#include "flow-threads.h"
#include "pool-batches.h"
#include "pool-list.h"
#include "pool-steps.h"
#include "pool-waits.h"
#include "task.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define MONITOR_MS 20
#define IDLE_EXIT_S 20
#define LANES 256
#define LANE_TASKS 32 /* enough to keep a drive busy */
#define LANE_SYNCS 16

/* The tasks of one drive. At most LANE_TASKS of them (LANE_SYNCS of those that sync) are in the queues or with
   workers, and the others wait in `held`. So a drive that hangs keeps a bounded number of workers. */
struct lane {
    struct list held;
    uint32_t admitted;
};

static struct {
    pthread_mutex_t lock;
    pthread_cond_t work, ended, submitted_again;
    struct list ready, syncs, digests, done;
    uint32_t threads, threads_base, threads_max, starting, idle, digest_runners, digest_runners_max;
    uint32_t syncing, runners, runners_max;  /* workers that run tasks of `syncs`, and those that run others */
    pid_t runner[WORKERS_MAX];               /* the threads counted by `runners`, in any order */
    uint64_t completed, submitted, progress; /* progress counts the runs of `runners` that ended */
    bool stopping, started, monitored, monitor_waits;
    void (*wake)(void);
    struct batch *batches;
    struct lane lane[LANES], sync_lane[LANES]; /* by drive; lane 0 has no drive and no bound */
    uint32_t held;
} pool = {.lock = PTHREAD_MUTEX_INITIALIZER,
          .work = PTHREAD_COND_INITIALIZER,
          .ended = PTHREAD_COND_INITIALIZER,
          .submitted_again = PTHREAD_COND_INITIALIZER};

static void enqueue(struct task *t) { list_push(t->flags & TASK_SYNCS ? &pool.syncs : &pool.ready, t); } /* lock held */

static struct lane *lane_of(const struct task *t) {
    return &(t->flags & TASK_SYNCS ? pool.sync_lane : pool.lane)[t->lane];
}

static void enter_lane(struct task *t) { /* lock held */
    struct lane *lane = lane_of(t);
    if (t->lane && lane->admitted == (t->flags & TASK_SYNCS ? LANE_SYNCS : LANE_TASKS)) {
        list_push(&lane->held, t);
        pool.held++;
    } else {
        lane->admitted++;
        enqueue(t);
    }
}

/* Passes the slot of a finished task to the next task of its drive. */
static void leave_lane(const struct task *t) { /* lock held */
    struct lane *lane = lane_of(t);
    struct task *next = list_pop(&lane->held);
    lane->admitted--;
    if (!next) return;

    pool.held--;
    lane->admitted++;
    enqueue(next);
}

static void finish(struct task **tasks, uint32_t count) { /* takes the lock */
    if (!count) return;

    pthread_mutex_lock(&pool.lock);
    bool first = pool.done.head == NULL;
    for (uint32_t i = 0; i < count; i++) {
        leave_lane(tasks[i]);
        list_push(&pool.done, tasks[i]);
    }
    pool.completed += count;
    void (*wake)(void) = first && !pool.stopping ? pool.wake : NULL;
    pthread_mutex_unlock(&pool.lock);

    if (wake) wake();
}

/* Flows are in no lane and not counted: the monitor has nothing to do for them. */
static void finish_flow(struct task *task) { /* takes the lock */
    pthread_mutex_lock(&pool.lock);
    void (*wake)(void) = pool.done.head == NULL && !pool.stopping ? pool.wake : NULL;
    list_push(&pool.done, task);
    pthread_mutex_unlock(&pool.lock);
    if (wake) wake();
}

static void run_digests(struct task **tasks, uint32_t count) {
    const struct step *steps[DIGEST_STEPS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        tasks[i]->error = 0;
        tasks[i]->failed_step = -1;
        steps[i] = &tasks[i]->step[0];
    }
    run_digest_steps(steps, count);
}

/* Takes over the batches in which a task hangs: tasks not begun go back to the queue, those that ended are finished.
   Returns whether JavaScript has to be woken. */
static bool rescue_batches(void) { /* lock held */
    const bool was_empty = pool.done.head == NULL;
    for (struct batch *batch = pool.batches; batch; batch = batch->next) {
        struct taken taken;
        batch_take_over(batch, &taken);

        for (uint32_t i = 0; i < taken.waiting_count; i++) {
            list_push(&pool.ready, taken.waiting[i]);
            pthread_cond_signal(&pool.work);
        }
        for (uint32_t i = 0; i < taken.ended_count; i++) {
            leave_lane(taken.ended[i]);
            list_push(&pool.done, taken.ended[i]);
            pthread_cond_signal(&pool.work);
        }

        pool.completed += taken.ended_count;
    }
    return was_empty && pool.done.head;
}

static void begin_running(pid_t thread) { pool.runner[pool.runners++] = thread; } /* lock held */

static void end_running(pid_t thread) { /* lock held */
    uint32_t i = 0;
    while (pool.runner[i] != thread) i++;
    pool.runner[i] = pool.runner[--pool.runners];
    pool.progress++;
}

static bool is_light(const struct task *task) { return task && (task->flags & TASK_LIGHT); }

/* Returns how many tasks of `syncs` run at once. The first threads_base threads are left to the other queues. */
static uint32_t syncing_max(void) {
    return pool.threads_max > pool.threads_base ? pool.threads_max - pool.threads_base : 1;
}

/* The next three are called with the lock, release it while the tasks run, and return with it. */

static void work_on_sync(void) {
    struct task *task = list_pop(&pool.syncs);
    pool.syncing++;
    pthread_mutex_unlock(&pool.lock);

    run_task(task);
    finish(&task, 1);

    pthread_mutex_lock(&pool.lock);
    pool.syncing--;
}

static void work_on_digests(pid_t thread) {
    struct task *tasks[DIGEST_STEPS_MAX];
    uint32_t count = 0;
    while (count < DIGEST_STEPS_MAX && pool.digests.head) tasks[count++] = list_pop(&pool.digests);
    pool.digest_runners++;
    begin_running(thread);
    pthread_mutex_unlock(&pool.lock);

    run_digests(tasks, count);
    finish(tasks, count);

    pthread_mutex_lock(&pool.lock);
    pool.digest_runners--;
    end_running(thread);
}

static void work_on_ready(pid_t thread) {
    /* Light tasks are taken together, which saves hand-overs. */
    struct task *tasks[BATCH_MAX] = {list_pop(&pool.ready)};
    uint32_t count = 1;
    while (count < BATCH_MAX && is_light(tasks[0]) && is_light(pool.ready.head)) tasks[count++] = list_pop(&pool.ready);

    struct batch batch;
    const bool is_batch = count > 1;
    if (is_batch) batch_join(&pool.batches, &batch, tasks, count);
    begin_running(thread);
    pthread_mutex_unlock(&pool.lock);

    if (is_batch) count = batch_run(&batch, tasks, run_task);
    else run_task(tasks[0]);
    finish(tasks, count);

    pthread_mutex_lock(&pool.lock);
    if (is_batch) batch_leave(&pool.batches, &batch);
    end_running(thread);
}

/* Returns false if the worker is to end: it was idle for long, and is not one of the first threads_base. */
static bool wait_for_work(void) { /* lock held */
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += IDLE_EXIT_S;

    pool.idle++;
    const bool is_late = pthread_cond_timedwait(&pool.work, &pool.lock, &until) != 0;
    pool.idle--;

    const bool has_tasks = pool.ready.head || pool.syncs.head || pool.digests.head;
    return !is_late || has_tasks || pool.threads <= pool.threads_base;
}

static void *worker(void *unused) {
    (void)unused;
    const pid_t thread = (pid_t)syscall(SYS_gettid);
    pthread_mutex_lock(&pool.lock);
    pool.starting--;

    while (!pool.stopping) {
        const bool may_run = pool.runners < pool.runners_max;
        if (pool.syncs.head && pool.syncing < syncing_max()) work_on_sync();
        else if (may_run && pool.digests.head && pool.digest_runners < pool.digest_runners_max) work_on_digests(thread);
        else if (may_run && pool.ready.head) work_on_ready(thread);
        else if (!wait_for_work()) break;
    }

    pool.threads--;
    pthread_cond_broadcast(&pool.ended);
    pthread_mutex_unlock(&pool.lock);
    return NULL;
}

static bool start_worker(void) { /* lock held */
    pthread_t thread;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attributes, 512 * 1024);

    bool good = pthread_create(&thread, &attributes, worker, NULL) == 0;
    pthread_attr_destroy(&attributes);

    if (good) {
        pool.threads++;
        pool.starting++;
    }
    return good;
}

/* Returns how many tasks idle workers could take now. */
static uint32_t takeable(void) { /* lock held */
    const uint32_t waiting =
        pool.ready.count + (pool.digests.head && pool.digest_runners < pool.digest_runners_max ? 1 : 0);
    const uint32_t room = pool.runners < pool.runners_max ? pool.runners_max - pool.runners : 0;
    const uint32_t syncs = pool.syncing < syncing_max() ? syncing_max() - pool.syncing : 0;
    return (pool.syncs.count < syncs ? pool.syncs.count : syncs) + (waiting < room ? waiting : room);
}

/* Starts workers for the tasks that no idle worker will take. */
static void start_workers(void) { /* lock held */
    if (pool.stopping) return;

    const uint32_t wanted = takeable();
    for (uint32_t n = pool.idle + pool.starting; n < wanted && pool.threads < pool.threads_max; n++) {
        if (!start_worker()) return;
    }
}

/* Raises or lowers the limit of runners by one. `w` describes the runners since the last sample. A runner that slept
 * throughout is replaced. Beyond that, the limit rises only if tasks are waiting and the other runners slept more
 * than half of the time. Without schedstat, `is_stuck` (no task ended) decides. */
static void adapt(bool waiting, bool is_stuck, struct waits w) { /* lock held */
    const uint32_t rest = w.known - w.sleepers, least = pool.threads_base + w.sleepers;
    const bool sleep = w.known ? !rest || pool.runners_max < least || w.awake_ns * 2 < w.passed_ns * rest : is_stuck;
    const bool compute = rest && pool.runners_max > least && w.awake_ns * 10 >= w.passed_ns * rest * 9;

    /* There can be more runners than the limit, which may have fallen just before they began to hang. */
    if (waiting && pool.runners >= pool.runners_max && sleep) {
        const uint32_t wanted = pool.runners_max < least ? least : pool.runners_max + 1;
        for (; pool.runners_max < wanted && pool.runners_max < pool.threads_max; pool.runners_max++) {
            pthread_cond_signal(&pool.work);
        }
        return;
    }

    const bool is_too_high = waiting ? compute : pool.runners + pool.threads_base < pool.runners_max;
    if (is_too_high && pool.runners_max != pool.threads_base) pool.runners_max--;
}

/* The monitor thread: frees tasks behind one that hangs, and adapts the number of runners. It waits without a timer
   while the pool is unused. */
static void *monitor(void *unused) {
    (void)unused;
    uint64_t seen = 0;
    pid_t threads[WORKERS_MAX];
    pthread_mutex_lock(&pool.lock);
    while (!pool.stopping) {
        const uint64_t submitted = pool.submitted;
        bool wake = rescue_batches();

        const bool waiting = pool.ready.head || (pool.digests.head && pool.digest_runners == 0);
        const uint32_t count = waiting ? pool.runners : 0;
        memcpy(threads, pool.runner, count * sizeof *threads);
        pthread_mutex_unlock(&pool.lock);

        const struct waits waits = waits_of(threads, count);
        pthread_mutex_lock(&pool.lock);

        adapt(waiting, pool.progress == seen, waits);
        start_workers();
        seen = pool.progress;
        bool busy = pool.idle < pool.threads;
        pthread_mutex_unlock(&pool.lock);
        if (wake) pool.wake();

        struct timespec nap = {0, (busy ? MONITOR_MS : 5 * MONITOR_MS) * 1000000L};
        nanosleep(&nap, NULL);

        pthread_mutex_lock(&pool.lock);
        pool.monitor_waits = pool.completed == submitted && pool.runners_max == pool.threads_base;
        while (pool.monitor_waits && pool.submitted == submitted && !pool.stopping) {
            pthread_cond_wait(&pool.submitted_again, &pool.lock);
        }
        pool.monitor_waits = false;
    }

    pool.monitored = false;
    pthread_cond_broadcast(&pool.ended);
    pthread_mutex_unlock(&pool.lock);
    return NULL;
}

SHERD_API int32_t sherd_pool_start(uint32_t threads, uint32_t threads_max, void (*wake)(void)) {
    pthread_mutex_lock(&pool.lock);
    if (pool.started) {
        pthread_mutex_unlock(&pool.lock);
        return -1;
    }

    pool.started = true;
    pool.stopping = false;
    pool.ready = pool.syncs = pool.digests = pool.done = (struct list){0};
    memset(pool.lane, 0, sizeof pool.lane);
    memset(pool.sync_lane, 0, sizeof pool.sync_lane);
    pool.held = 0;
    pool.submitted = pool.completed = 0;

    pool.threads_base = threads ? threads : 1;
    pool.threads_max = threads_max < pool.threads_base ? pool.threads_base : threads_max;
    if (pool.threads_base > WORKERS_MAX) pool.threads_base = WORKERS_MAX;
    if (pool.threads_max > WORKERS_MAX) pool.threads_max = WORKERS_MAX;

    pool.runners = pool.syncing = 0;
    pool.runners_max = pool.threads_base;
    pool.digest_runners_max = 1; /* the digests of a stream must stay in order */
    pool.wake = wake;
    flow_threads_start(finish_flow);

    bool good = true;
    for (uint32_t i = 0; i < pool.threads_base; i++) good = start_worker() && good;

    pthread_t thread;
    pool.monitored = pthread_create(&thread, NULL, monitor, NULL) == 0;
    if (pool.monitored) pthread_detach(thread);
    good = pool.monitored && good;

    pthread_mutex_unlock(&pool.lock);
    return good ? 0 : -2;
}

SHERD_API void sherd_pool_submit(const uint64_t *tasks, uint32_t count) {
    uint32_t light = 0, heavy = 0;
    struct list flows = {0};
    pthread_mutex_lock(&pool.lock);

    for (uint32_t i = 0; i < count; i++) {
        struct task *t = (struct task *)(uintptr_t)tasks[i];
        if (task_flows(t)) {
            list_push(&flows, t);
            continue;
        }

        bool digest = t->steps == 1 && t->step[0].op == STEP_DIGEST && !(t->step[0].flags & STEP_PARALLEL);
        t->flags = (t->flags & ~TASK_SYNCS) | (!digest && task_syncs(t) ? TASK_SYNCS : 0);
        if (digest) {
            list_push(&pool.digests, t);
            lane_of(t)->admitted++;
        } else {
            enter_lane(t);
        }

        if (t->flags & TASK_LIGHT) light++;
        else heavy++;
    }

    pool.submitted += light + heavy;
    uint32_t wanted = heavy + (light + 3) / 4;
    if (wanted > pool.idle) wanted = pool.idle;
    if (pool.monitor_waits) pthread_cond_signal(&pool.submitted_again);
    start_workers(); /* the existing ones may all wait for syncs */
    pthread_mutex_unlock(&pool.lock);

    /* After the unlock, so that a woken worker finds the lock free. */
    for (uint32_t i = 0; i < wanted; i++) pthread_cond_signal(&pool.work);

    while (flows.head) flow_threads_run(list_pop(&flows));
}

SHERD_API uint32_t sherd_pool_drain(uint64_t *ids, uint32_t max) {
    uint32_t n = 0;
    pthread_mutex_lock(&pool.lock);
    while (n < max && pool.done.head) ids[n++] = list_pop(&pool.done)->id;
    pthread_mutex_unlock(&pool.lock);
    return n;
}

SHERD_API void sherd_pool_stats(uint64_t *out) {
    pthread_mutex_lock(&pool.lock);
    out[0] = pool.threads;
    out[1] = pool.idle;
    out[2] = pool.ready.count + pool.syncs.count + pool.held;
    out[3] = pool.digests.count;
    out[4] = pool.submitted;
    out[5] = pool.completed;
    out[6] = pool.threads_max;
    out[7] = pool.done.count;
    pthread_mutex_unlock(&pool.lock);
}

/* Workers exit after their current task. Queued tasks never start, and JavaScript is no longer woken. */
SHERD_API uint32_t sherd_pool_stop(uint32_t wait_ms) {
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += wait_ms / 1000;
    until.tv_nsec += (long)(wait_ms % 1000) * 1000000L;
    if (until.tv_nsec >= 1000000000L) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000L;
    }

    pthread_mutex_lock(&pool.lock);
    pool.stopping = true;
    pthread_cond_broadcast(&pool.work);
    pthread_cond_signal(&pool.submitted_again);
    pthread_mutex_unlock(&pool.lock);
    const uint32_t flows_left = flow_threads_stop(&until);

    pthread_mutex_lock(&pool.lock);
    bool late = false;
    while ((pool.threads || pool.monitored) && !late) {
        late = pthread_cond_timedwait(&pool.ended, &pool.lock, &until) != 0;
    }

    uint32_t left = pool.threads + pool.monitored + flows_left;
    if (!left) pool.started = false;
    pthread_mutex_unlock(&pool.lock);
    return left;
}
