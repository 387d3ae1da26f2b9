/* file-io.c — see file-io.h. */
#define _GNU_SOURCE
#include "file-io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int open_to_read(const char *path, int flags) {
    const int fd = open(path, flags | O_RDONLY | O_CLOEXEC | O_NOATIME);
    if (fd >= 0 || errno != EPERM) return fd;

    /* Only the file's owner may use O_NOATIME. */
    return open(path, flags | O_RDONLY | O_CLOEXEC);
}

int read_fully(int fd, uint8_t *into, uint64_t bytes, uint64_t offset, int64_t *got) {
    uint64_t n = 0;
    while (n < bytes) {
        ssize_t r = pread(fd, into + n, bytes - n, (off_t)(offset + n));
        if (r < 0) {
            if (errno == EINTR) continue;
            return errno;
        }
        if (r == 0) break;
        n += (uint64_t)r;
    }
    *got = (int64_t)n;
    return 0;
}

int write_fully(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset) {
    for (uint64_t n = 0; n < bytes;) {
        ssize_t r = pwrite(fd, from + n, bytes - n, (off_t)(offset + n));
        if (r < 0) {
            if (errno == EINTR) continue;
            return errno;
        }
        n += (uint64_t)r;
    }
    return 0;
}

int make_path(const char *path, uint64_t base) {
    char part[PATH_MAX];
    size_t n = strlen(path);
    if (n >= sizeof part) return ENAMETOOLONG;

    if (mkdir(path, 0777) == 0 || errno == EEXIST) return 0; /* one level was missing, or none */
    if (errno != ENOENT) return errno;

    memcpy(part, path, n + 1);
    for (size_t i = base + 1; i <= n; i++) {
        if (part[i] != '/' && part[i] != 0) continue;
        part[i] = 0;
        if (mkdir(part, 0777) != 0 && errno != EEXIST) return errno;
        if (i < n) part[i] = '/';
    }
    return 0;
}
