/* file-io.h — the loops around system calls that the pool and the flows share. Each returns an errno, 0 for success. */
#pragma once
#include <stdint.h>

/* Opens a file or a folder for reading, and leaves its access time unchanged if the process may do so. Otherwise a scan
   would write the inodes of all objects, once a day with the default mount options. Unlike the functions below, it
   returns a descriptor, or -1 and sets errno. */
int open_to_read(const char *path, int flags);

/* `got` is less than `bytes` only at the end of the file. */
int read_fully(int fd, uint8_t *into, uint64_t bytes, uint64_t offset, int64_t *got);
int write_fully(int fd, const uint8_t *from, uint64_t bytes, uint64_t offset);

/* Makes a folder and its parents below the first `base` bytes of the path, which must exist. */
int make_path(const char *path, uint64_t base);
