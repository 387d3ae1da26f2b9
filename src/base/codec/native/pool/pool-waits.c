/* pool-waits.c — measures how long threads sleep, by the files in /proc/self/task/N. */
#define _GNU_SOURCE
#include "pool-waits.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NOT_RUNNABLE UINT64_MAX

static struct sample {
    uint64_t at;
    uint32_t count;
    struct {
        pid_t thread;
        uint64_t awake;
        uint64_t sleeps;
    } seen[WORKERS_MAX];
} last;

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* Reads a file of /proc/self/task/THREAD into `text`, which is empty on failure. */
static void read_task_file(pid_t thread, const char *name, char *text, size_t size) {
    snprintf(text, size, "/proc/self/task/%d/%s", (int)thread, name);
    const int fd = open(text, O_RDONLY | O_CLOEXEC);
    const ssize_t bytes = fd < 0 ? 0 : read(fd, text, size - 1);
    if (fd >= 0) close(fd);
    text[bytes > 0 ? bytes : 0] = 0;
}

/* Returns the nanoseconds that a thread ran or was runnable, or 0 if the kernel does not report it. */
static uint64_t awake_ns(pid_t thread) {
    char text[96];
    read_task_file(thread, "schedstat", text, sizeof text);

    unsigned long long ran = 0, ready = 0;
    return sscanf(text, "%llu %llu", &ran, &ready) == 2 ? ran + ready : 0;
}

/* Returns how often a runnable thread has gone to sleep in its life, or NOT_RUNNABLE. */
static uint64_t sleeps_of_runnable(pid_t thread) {
    char text[4096];
    read_task_file(thread, "status", text, sizeof text);

    const char *line = strstr(text, "\nvoluntary_ctxt_switches:");
    if (!line || !strstr(text, "\nState:\tR")) return NOT_RUNNABLE;
    return strtoull(strchr(line, ':') + 1, NULL, 10);
}

struct waits waits_of(const pid_t *threads, uint32_t count) {
    struct sample now = {.at = now_ns(), .count = count < WORKERS_MAX ? count : WORKERS_MAX};
    struct waits waits = {.passed_ns = now.at - last.at};
    for (uint32_t i = 0; i < now.count; i++) {
        now.seen[i].thread = threads[i];
        now.seen[i].awake = awake_ns(threads[i]);
        now.seen[i].sleeps = sleeps_of_runnable(threads[i]);

        for (uint32_t j = 0; j < last.count; j++) {
            if (last.seen[j].thread != threads[i] || !last.seen[j].awake || !now.seen[i].awake) continue;

            /* The kernel adds a wait for a core only when it ends. Until then the thread would seem to sleep, and the
             * pool would grow just when the cores are short. */
            const bool never_slept = now.seen[i].sleeps != NOT_RUNNABLE && now.seen[i].sleeps == last.seen[j].sleeps;
            const uint64_t awake = never_slept ? waits.passed_ns : now.seen[i].awake - last.seen[j].awake;
            waits.known++;
            waits.awake_ns += awake;
            if (!awake) waits.sleepers++;
        }
    }
    last = now;
    return waits;
}
