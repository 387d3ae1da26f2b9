/* log-steps.h — steps for a commit log. Functions that return int return an errno, 0 for success. */
#pragma once
#include <stdint.h>

struct place {
    uint64_t offset, bytes; /* in the source */
    uint64_t base;          /* length of the part of the path that exists */
    const char *tmp;        /* the file is written here and renamed; NULL: written in place */
};

/* Numbers the log records in `bytes`, from `sequence`, and writes their checksums
   (src/store/storage/log/log-record.ts). */
void seal_records(uint8_t *bytes, uint64_t size, uint64_t sequence);
/* Returns the bytes before the first record that is damaged or incomplete. */
uint64_t sound_records(const uint8_t *bytes, uint64_t size);
/* Fails with EBADMSG unless the file has an intact record with this sequence at the offset. */
int verify_record(int source, uint64_t offset, uint64_t sequence);
int place_file(int source, const char *path, const struct place *to);
