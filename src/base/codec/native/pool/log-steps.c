/* log-steps.c — the pool's steps for a commit log: checksums of records, and files written from the log to their
   place. */
#define _GNU_SOURCE
#include "log-steps.h"
#include "../file-io.h"
#include "../hash/digests.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The header of a log record: u32 length, u32 CRC32C of what follows, u64 sequence, u24 position, 5 bytes of the
   caller. */
#define RECORD_HEADER 24

static uint64_t padded(uint32_t length) { return ((uint64_t)length + 7) & ~UINT64_C(7); }

static uint32_t checksum(const uint8_t *record, uint32_t length) {
    return (uint32_t)crc_value(&CRC32C, crc_update(&CRC32C, crc_start(&CRC32C), record + 8, length - 8));
}

void seal_records(uint8_t *bytes, uint64_t size, uint64_t sequence) {
    uint64_t at = 0;
    for (uint32_t position = 0; at + RECORD_HEADER <= size; position++, sequence++) {
        uint32_t length;
        memcpy(&length, bytes + at, 4);
        if (length < RECORD_HEADER || at + length > size) return;

        memcpy(bytes + at + 8, &sequence, 8);
        memcpy(bytes + at + 16, &position, 3);
        const uint32_t crc = checksum(bytes + at, length);
        memcpy(bytes + at + 4, &crc, 4);
        at += padded(length);
    }
}

uint64_t sound_records(const uint8_t *bytes, uint64_t size) {
    uint64_t at = 0;
    while (at + RECORD_HEADER <= size) {
        uint32_t length, crc;
        memcpy(&length, bytes + at, 4);
        memcpy(&crc, bytes + at + 4, 4);
        if (length < RECORD_HEADER || length > size - at || crc != checksum(bytes + at, length)) break;
        at += padded(length);
    }
    return at;
}

static int read_exactly(int source, uint8_t *into, uint64_t bytes, uint64_t offset) {
    int64_t got = 0;
    const int error = read_fully(source, into, bytes, offset, &got);
    if (error) return error;
    return (uint64_t)got == bytes ? 0 : EBADMSG;
}

int verify_record(int source, uint64_t offset, uint64_t sequence) {
    uint8_t piece[16 * 1024];
    int error = read_exactly(source, piece, RECORD_HEADER, offset);
    if (error) return error;

    uint32_t length, expected;
    memcpy(&length, piece, 4);
    memcpy(&expected, piece + 4, 4);
    if (length < RECORD_HEADER || memcmp(piece + 8, &sequence, 8) != 0) return EBADMSG;

    uint64_t crc = crc_start(&CRC32C);
    for (uint64_t at = 8; at < length; at += sizeof piece) {
        const uint64_t bytes = length - at < sizeof piece ? length - at : sizeof piece;
        error = read_exactly(source, piece, bytes, offset + at);
        if (error) return error;
        crc = crc_update(&CRC32C, crc, piece, bytes);
    }
    return (uint32_t)crc_value(&CRC32C, crc) == expected ? 0 : EBADMSG;
}

static int write_new(const char *path, int flags, const uint8_t *from, uint64_t bytes) {
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0666);
    if (fd < 0) return errno;
    int error = write_fully(fd, from, bytes, 0);
    if (close(fd) != 0 && !error) error = errno;
    return error;
}

static int make_parent(const char *path, uint64_t base) {
    char parent[PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (!slash || (size_t)(slash - path) >= sizeof parent) return ENAMETOOLONG;

    memcpy(parent, path, (size_t)(slash - path));
    parent[slash - path] = 0;
    return (uint64_t)(slash - path) <= base ? 0 : make_path(parent, base);
}

/* Writes one xl.meta from the log into the tree. Recreates the directory if a concurrent removal deletes it. */
int place_file(int source, const char *path, const struct place *to) {
    uint8_t small[16 * 1024];
    uint8_t *bytes = to->bytes <= sizeof small ? small : malloc(to->bytes);
    if (!bytes) return ENOMEM;

    const char *tmp = to->tmp;
    int error = read_exactly(source, bytes, to->bytes, to->offset);
    if (!error && tmp) error = write_new(tmp, O_EXCL, bytes, to->bytes);

    for (int attempt = 0; !error; attempt++) {
        if (!tmp || attempt > 0) error = make_parent(path, to->base);
        if (error) break;

        if (tmp) error = rename(tmp, path) == 0 ? 0 : errno;
        else error = write_new(path, O_TRUNC, bytes, to->bytes);
        if (error != ENOENT || attempt == 3) break;
        error = 0;
    }

    if (error && tmp) unlink(tmp);
    if (bytes != small) free(bytes);
    return error;
}
