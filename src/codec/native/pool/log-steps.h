/* log-steps.h — steps for a commit log (log-steps.c), and what they share with pool-steps.c. Functions that return
   int return an errno, 0 for success. */
#pragma once
#include <stdint.h>

struct place {
    uint64_t offset, bytes; /* in the source */
    uint64_t base;          /* length of the part of the path that exists */
    const char *tmp;        /* the file is written here and renamed; NULL: written in place */
};

/* Numbers the log records in `bytes`, from `sequence`, and writes their checksums (src/storage/log/log-record.ts). */
void seal_records(uint8_t *bytes, uint64_t size, uint64_t sequence);
/* Returns the bytes before the first record that is damaged or incomplete. */
uint64_t sound_records(const uint8_t *bytes, uint64_t size);
int place_file(int source, const char *path, const struct place *to);

int read_fully(int fd, uint8_t *into, uint64_t bytes, uint64_t offset, int64_t *got);
int write_fully(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset);
int make_path(const char *path, uint64_t base);

/* unrelated-children.c — returns ENOTSUP where the file system has no such hint. */
int mark_children_unrelated(const char *path);
