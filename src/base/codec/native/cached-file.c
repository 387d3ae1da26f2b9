/* cached-file.c — reads small files, and pieces of open ones, on the JavaScript thread. No read waits for a drive.
   To wake a worker would cost ten times what such a read costs. */
#define _GNU_SOURCE
#include "codec.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* openat2 with RESOLVE_CACHED came with Linux 5.12. The headers may be older than the kernel. */
#ifndef SYS_openat2
#define SYS_openat2 437
#endif
#ifndef RWF_NOWAIT
#define RWF_NOWAIT 0x00000008
#endif
#define OPEN_CACHED 0x20 /* RESOLVE_CACHED */

static atomic_bool cached_open_is_unknown;

/* Like open_to_read, but fails with EAGAIN unless the whole path is cached. */
static int open_cached(const char *path) {
    struct {
        uint64_t flags, mode, resolve;
    } how = {O_RDONLY | O_CLOEXEC | O_NOATIME, 0, OPEN_CACHED};
    const int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    if (fd >= 0 || errno != EPERM) return fd;

    how.flags = O_RDONLY | O_CLOEXEC;
    return (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
}

/* Checks that the drive is mounted, since ENOENT proves nothing otherwise. The commit log in this directory is open,
 * so the directory is cached and the call does not block. */
static bool is_present(const char *path, uint64_t root_bytes) {
    static const char system[] = "/.minio.sys";
    char present[PATH_MAX];
    if (root_bytes + sizeof system > sizeof present) return false;

    memcpy(present, path, root_bytes);
    memcpy(present + root_bytes, system, sizeof system);
    return access(present, F_OK) == 0;
}

SHERD_API int64_t sherd_read_cached(const char *path, uint8_t *into, uint64_t room, uint64_t root_bytes) {
    if (atomic_load_explicit(&cached_open_is_unknown, memory_order_relaxed)) return -EAGAIN;

    const int fd = open_cached(path);
    if (fd < 0) {
        if (errno == ENOENT || errno == ENOTDIR) {
            const int absent = errno;
            return is_present(path, root_bytes) ? -absent : -EAGAIN;
        }
        if (errno != EAGAIN) {
            atomic_store_explicit(&cached_open_is_unknown, errno == ENOSYS || errno == EINVAL, memory_order_relaxed);
        }
        return -EAGAIN;
    }

    int64_t size = 0;
    for (;;) { /* until a read at the end of the file returns nothing */
        const struct iovec rest = {into + size, room - (uint64_t)size};
        const ssize_t got = rest.iov_len ? preadv2(fd, &rest, 1, (off_t)size, RWF_NOWAIT) : -1;
        if (got == 0) break;
        if (got < 0) {
            size = -EAGAIN;
            break;
        }
        size += got;
    }

    close(fd);
    return size;
}

SHERD_API int64_t sherd_pread_cached(int32_t fd, uint8_t *into, uint64_t bytes, uint64_t offset) {
    const struct iovec piece = {into, bytes};
    const ssize_t got = preadv2(fd, &piece, 1, (off_t)offset, RWF_NOWAIT);
    return got == (ssize_t)bytes ? got : -EAGAIN;
}
