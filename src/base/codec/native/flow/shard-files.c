/* shard-files.c — see shard-files.h. */
#define _GNU_SOURCE
#include "shard-files.h"
#include "../codec.h"
#include "../file-io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef RWF_NOWAIT
#define RWF_NOWAIT 0x00000008
#endif

/* CACHE_UNKNOWN: the file system does not support RWF_NOWAIT. */
enum cache_result { CACHE_HIT, CACHE_MISS, CACHE_UNKNOWN };

/* Returns CACHE_HIT if the page cache had the whole frame. Otherwise the kernel has begun to read it. */
static enum cache_result read_cached(const struct frame *frame, uint64_t shard_bytes, uint64_t offset) {
    const struct iovec parts[2] = {{frame->hash, SHERD_HASH_BYTES}, {frame->shard, shard_bytes}};
    const uint64_t bytes = SHERD_HASH_BYTES + shard_bytes;

    const ssize_t got = preadv2(frame->fd, parts, 2, (off_t)offset, RWF_NOWAIT);
    if (got == (ssize_t)bytes) return CACHE_HIT;
    if (got >= 0 || errno == EAGAIN) return CACHE_MISS;

    posix_fadvise(frame->fd, (off_t)offset, (off_t)bytes, POSIX_FADV_WILLNEED);
    return CACHE_UNKNOWN;
}

static int read_exactly(int fd, uint8_t *into, uint64_t bytes, uint64_t offset) {
    int64_t got = 0;
    const int error = read_fully(fd, into, bytes, offset, &got);
    if (error) return error;
    return (uint64_t)got == bytes ? 0 : EBADMSG;
}

static int read_waiting(const struct frame *frame, uint64_t shard_bytes, uint64_t offset) {
    const int error = read_exactly(frame->fd, frame->hash, SHERD_HASH_BYTES, offset);
    return error ? error : read_exactly(frame->fd, frame->shard, shard_bytes, offset + SHERD_HASH_BYTES);
}

/* The kernel reads 128 KiB ahead by default. With several downloads, a hard disk then seeks for each 128 KiB. */
static _Atomic uint32_t ahead_bytes;
#define ADVICE_BYTES (512u << 10) /* the kernel cuts each advice to the drive's largest request */

void sherd_read_ahead(uint32_t bytes) { ahead_bytes = bytes; }

static void read_ahead(int fd, uint64_t offset, uint64_t end) {
    for (; offset < end; offset += ADVICE_BYTES) {
        const uint64_t bytes = end - offset < ADVICE_BYTES ? end - offset : ADVICE_BYTES;
        posix_fadvise(fd, (off_t)offset, (off_t)bytes, POSIX_FADV_WILLNEED);
    }
}

int read_frames(const struct frame *frames, uint32_t count, uint64_t shard_bytes, uint64_t offset,
                struct read_ahead *ahead, struct gate *gate) {
    const uint64_t furthest = offset + ahead_bytes;
    const uint64_t window_end = furthest < ahead->end ? furthest : ahead->end;
    const uint64_t unadvised = offset > ahead->advised_to ? offset : ahead->advised_to;
    ahead->advised_to = window_end;

    /* One thread reads all files. Without this first pass, cold drives would seek one after the other. */
    bool is_read[SHERD_SHARDS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        if (!gate_await(gate, frames[i].index)) return ECANCELED;
        const enum cache_result result = read_cached(&frames[i], shard_bytes, offset);
        is_read[i] = result == CACHE_HIT;

        /* CACHE_UNKNOWN recurs with every frame, so only the new part of the window is advised then. */
        if (result == CACHE_MISS) read_ahead(frames[i].fd, offset, window_end);
        if (result == CACHE_UNKNOWN) read_ahead(frames[i].fd, unadvised, window_end);
    }

    for (uint32_t i = 0; i < count; i++) {
        if (is_read[i]) continue;
        if (!gate_await(gate, frames[i].index)) return ECANCELED;

        const int error = read_waiting(&frames[i], shard_bytes, offset);
        if (error) return error;
    }
    return 0;
}

bool refuses_direct(int error) { return error == EINVAL || error == EOPNOTSUPP; }

/* Opens the file again without O_DIRECT, under the same descriptor. */
static int reopen_without_direct(int fd) {
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    const int plain = open(path, O_WRONLY | O_CLOEXEC);
    if (plain < 0) return errno;

    const int error = dup3(plain, fd, O_CLOEXEC) < 0 ? errno : 0;
    close(plain);
    return error;
}

static int write_through_cache(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset) {
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags & ~O_DIRECT) != 0) return errno;

    int error = write_fully(fd, from, bytes, offset);
    if (!refuses_direct(error)) return error;

    /* fcntl does not reach the descriptor that a FUSE program, such as mergerfs, has opened with our flags. */
    error = reopen_without_direct(fd);
    return error ? error : write_fully(fd, from, bytes, offset);
}

int write_direct(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset) {
    const uint64_t whole = bytes / DIRECT_PAGE * DIRECT_PAGE;

    int error = write_fully(fd, from, whole, offset);
    if (refuses_direct(error)) return write_through_cache(fd, from, bytes, offset);
    if (error || whole == bytes) return error;

    error = write_through_cache(fd, from + whole, bytes - whole, offset + whole);

    /* Starts to write the tail while a hard disk is still near the rest. The later fsync reports any error. */
    if (!error) sync_file_range(fd, (off_t)(offset + whole), 0, SYNC_FILE_RANGE_WRITE);
    return error;
}
