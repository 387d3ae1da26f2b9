/* client.h — waiting for a client's socket. A flow waits only until its deadline, so a client that is slow or silent
   goes back to JavaScript, where it occupies no thread and the server's limits apply to it. */
#pragma once
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define NS_PER_MS 1000000

struct client {
    int fd;
    int64_t deadline_ns;
};

static inline int64_t monotonic_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static inline struct client client_for(int fd, uint64_t wait_ms) {
    return (struct client){fd, monotonic_ns() + (int64_t)wait_ms * NS_PER_MS};
}

/* Waits for POLLIN or POLLOUT. Returns false at the deadline. A broken socket is ready, and the next call fails. */
static inline bool client_wait(const struct client *client, short event) {
    const int64_t left_ms = (client->deadline_ns - monotonic_ns()) / NS_PER_MS;
    return left_ms > 0 && poll(&(struct pollfd){client->fd, event, 0}, 1, (int)left_ms) != 0;
}
