/* flow-threads.c — see flow-threads.h. */
#define _GNU_SOURCE
#include "flow-threads.h"
#include "pool-steps.h"

#include <pthread.h>
#include <signal.h>

#define IDLE_EXIT_S 20
#if defined(__SANITIZE_THREAD__)
#define STACK_BYTES (4096 * 1024) /* the sanitizer's state for a thread takes a megabyte of it */
#else
#define STACK_BYTES (768 * 1024)
#endif

/* A thread that waits for a task. */
struct idle {
    pthread_cond_t wake;
    struct task *task;
    struct idle *next;
};

static struct {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    struct idle *idle; /* a stack: the newest has warm caches, and the oldest time out */
    uint32_t count;
    bool is_stopping;
    void (*finished)(struct task *task);
} threads = {.lock = PTHREAD_MUTEX_INITIALIZER, .ended = PTHREAD_COND_INITIALIZER};

static void leave_stack(const struct idle *self) { /* lock held */
    struct idle **place = &threads.idle;
    while (*place != self) place = &(*place)->next;
    *place = self->next;
}

/* Returns NULL if the thread is to end. */
static struct task *next_task(struct idle *self) { /* lock held */
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += IDLE_EXIT_S;

    self->task = NULL;
    self->next = threads.idle;
    threads.idle = self;

    bool is_late = false;
    while (!self->task && !is_late && !threads.is_stopping) {
        is_late = pthread_cond_timedwait(&self->wake, &threads.lock, &until) != 0;
    }

    if (!self->task) leave_stack(self);
    return self->task;
}

static void *run_thread(void *first) {
    /* sendfile has no MSG_NOSIGNAL. */
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGPIPE);
    sigprocmask(SIG_BLOCK, &blocked, NULL);

    struct idle self = {.wake = PTHREAD_COND_INITIALIZER};
    for (struct task *task = first;;) {
        run_task(task);
        threads.finished(task);

        pthread_mutex_lock(&threads.lock);
        task = next_task(&self);
        if (!task) break;
        pthread_mutex_unlock(&threads.lock);
    }

    threads.count--;
    pthread_cond_broadcast(&threads.ended);
    pthread_mutex_unlock(&threads.lock);
    return NULL;
}

static bool start_thread(struct task *task) { /* lock held */
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);

    pthread_t thread;
    const bool is_started = pthread_create(&thread, &attributes, run_thread, task) == 0;
    pthread_attr_destroy(&attributes);

    if (is_started) threads.count++;
    return is_started;
}

void flow_threads_start(void (*finished)(struct task *task)) {
    pthread_mutex_lock(&threads.lock);
    threads.finished = finished;
    threads.is_stopping = false;
    pthread_mutex_unlock(&threads.lock);
}

void flow_threads_run(struct task *task) {
    pthread_mutex_lock(&threads.lock);
    struct idle *idle = threads.idle;
    if (idle) {
        threads.idle = idle->next;
        idle->task = task;
        pthread_cond_signal(&idle->wake);
    }
    const bool has_thread = idle || start_thread(task);
    pthread_mutex_unlock(&threads.lock);
    if (has_thread) return;

    refuse_task(task);
    threads.finished(task);
}

uint32_t flow_threads_stop(const struct timespec *until) {
    pthread_mutex_lock(&threads.lock);
    threads.is_stopping = true;
    for (struct idle *idle = threads.idle; idle; idle = idle->next) pthread_cond_signal(&idle->wake);

    bool is_late = false;
    while (threads.count > 0 && !is_late) is_late = pthread_cond_timedwait(&threads.ended, &threads.lock, until) != 0;

    const uint32_t left = threads.count;
    pthread_mutex_unlock(&threads.lock);
    return left;
}
