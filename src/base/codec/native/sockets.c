/* sockets.c — the calls on sockets that Bun does not offer. None of them waits. */
#define _GNU_SOURCE
#include "codec.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

int32_t sherd_duplicate(int32_t descriptor) {
    const int copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 3);
    return copy < 0 ? -errno : copy;
}

int32_t sherd_set_backlog(int32_t descriptor, int32_t connections) {
    return listen(descriptor, connections) == 0 ? 0 : -errno;
}

int32_t sherd_limit_unsent(int32_t descriptor, int32_t bytes) {
    return setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes) == 0 ? 0 : -errno;
}

int32_t sherd_unacknowledged(int32_t descriptor) {
    int bytes;
    return ioctl(descriptor, TIOCOUTQ, &bytes) == 0 ? bytes : -errno;
}

void sherd_shutdown(int32_t descriptor) { shutdown(descriptor, SHUT_RDWR); }

void sherd_close(int32_t descriptor) { close(descriptor); }
