/* shard-files.h — reads and writes of shard files, for downloads, links and the pool. A shard file is a row of frames,
   each a hash and a shard (docs/internals/format.md §4). Functions that return int return an errno, 0 for success. */
#pragma once
#include "gate.h"

/* Direct I/O takes whole pages of this size. */
#define DIRECT_PAGE 4096

/* The frame of one file, and where it goes. */
struct frame {
    int fd;
    uint32_t index; /* of the shard, for the gate */
    uint8_t *hash, *shard;
};

/* The state of the read-ahead for one range of some files. Both fields are offsets in the files. */
struct read_ahead {
    uint64_t end;        /* the caller will go on to read up to here */
    uint64_t advised_to; /* zero at the start */
};

/* Reads the frame at `offset` of each file, and verifies nothing. The drives work at the same time. Fails with EBADMSG
   for a short file, and with ECANCELED if the gate is abandoned. */
int read_frames(const struct frame *frames, uint32_t count, uint64_t shard_bytes, uint64_t offset,
                struct read_ahead *ahead, struct gate *gate);

/* True for the errors with which file systems refuse O_DIRECT, when a file is opened or when it is written. */
bool refuses_direct(int error);

/* Writes to a file that was opened with O_DIRECT, at an offset of whole pages. A last part of a page goes through the
   page cache, and so does everything if the file system or the alignment of `from` demands it. */
int write_direct(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset);
