/* link-request.h — the requests of a link (link.h), and their validation. A request is two records: a struct
   link_request, and the names of its files. A name is the drive's number in decimal, a slash, the file's path below the
   drive's root, and a zero. */
#pragma once
#include "../codec.h"

#include <stdbool.h>

/* What a server has for one request: a frame of each file, or the data of a write. */
#define LINK_MEMORY_BYTES (1024 * 1024 + 8192)
#define LINK_NAMES_BYTES_MAX (32 * 1024)

enum link_verb {
    LINK_READ = 1,  /* the server sends the first frame of each file, then the second of each, and so on */
    LINK_WRITE = 2, /* the data follow; the server responds with one byte */
};

enum link_flag {
    LINK_CLEAR = 1,  /* the frames or the data are not encrypted */
    LINK_CREATE = 2, /* a write creates its file if the directory exists */
};

struct link_request {
    uint32_t verb, flags, file_count, names_bytes;
    uint64_t offset, bytes; /* in each file */
    uint64_t frame_bytes;   /* of a read; its last frame may be shorter */
};

_Static_assert(sizeof(struct link_request) == 40, "nodes of other releases send it: see docs/internals/wire.md");

/* The root directories of the drives, in the order of their numbers. Each ends with a zero. */
struct roots {
    const char *text;
    uint64_t bytes;
};

struct named_file {
    const char *root, *path;
};

/* True if the sizes are within a server's memory, and the request is complete. A verb or a flag of a later release is
   not valid: that ends the link, and the caller repeats the request as an RPC. */
bool request_is_valid(const struct link_request *request);

/* Finds the files of a valid request. Returns false unless each is a shard file below a root, and a staged one for a
   write. */
bool request_files(const struct link_request *request, const char *names, struct roots roots, struct named_file *files);
