/* link-request.c — see link-request.h. The peer is authenticated, but its bugs must not reach other files or memory. */
#include "link-request.h"
#include "shard-files.h"

#include <string.h>

#define STAGING ".minio.sys/tmp/"
#define SHARD_FILE "/part."
#define DRIVE_DIGITS_MAX 5
/* Offsets and sizes stay below this, so that no sum of them overflows. */
#define FILE_BYTES_END (1ull << 48)

static bool is_valid_read(const struct link_request *request) {
    const uint64_t frame_bytes = request->frame_bytes;
    if (frame_bytes <= SHERD_HASH_BYTES || frame_bytes > LINK_MEMORY_BYTES / request->file_count) return false;

    const uint64_t last_bytes = request->bytes % frame_bytes;
    return last_bytes == 0 || last_bytes > SHERD_HASH_BYTES;
}

static bool is_valid_write(const struct link_request *request) {
    return request->file_count == 1 && request->bytes <= LINK_MEMORY_BYTES && request->offset % DIRECT_PAGE == 0;
}

bool request_is_valid(const struct link_request *request) {
    if (request->flags & ~(uint32_t)(LINK_CLEAR | LINK_CREATE)) return false;
    if (request->file_count == 0 || request->file_count > SHERD_SHARDS_MAX) return false;
    if (request->names_bytes == 0 || request->names_bytes > LINK_NAMES_BYTES_MAX) return false;
    if (request->bytes == 0 || request->bytes >= FILE_BYTES_END || request->offset >= FILE_BYTES_END) return false;

    if (request->verb == LINK_READ) return is_valid_read(request);
    return request->verb == LINK_WRITE && is_valid_write(request);
}

/* Returns NULL if there is no such drive. */
static const char *root_of(struct roots roots, uint32_t drive) {
    for (uint64_t at = 0; at < roots.bytes; at += strlen(roots.text + at) + 1) {
        if (drive == 0) return roots.text + at;
        drive--;
    }
    return NULL;
}

static bool is_shard_path(const char *path) {
    if (path[0] == '/' || strncmp(path, "../", 3) == 0 || strstr(path, "/../")) return false;

    const char *last = strrchr(path, '/');
    if (!last || strncmp(last, SHARD_FILE, strlen(SHARD_FILE)) != 0) return false;

    const char *number = last + strlen(SHARD_FILE);
    return number[0] != 0 && number[strspn(number, "0123456789")] == 0;
}

static bool parse_name(const char *name, struct roots roots, struct named_file *file) {
    const size_t digits = strspn(name, "0123456789");
    if (digits == 0 || digits > DRIVE_DIGITS_MAX || name[digits] != '/') return false;

    uint32_t drive = 0;
    for (size_t i = 0; i < digits; i++) drive = 10 * drive + (uint32_t)(name[i] - '0');

    *file = (struct named_file){root_of(roots, drive), name + digits + 1};
    return file->root && is_shard_path(file->path);
}

bool request_files(const struct link_request *request, const char *names, struct roots roots,
                   struct named_file *files) {
    const char *end = names + request->names_bytes;
    if (end[-1] != 0) return false;

    for (uint32_t i = 0; i < request->file_count; i++) {
        if (names == end || !parse_name(names, roots, &files[i])) return false;
        names += strlen(names) + 1;
    }
    if (names != end) return false;

    return request->verb == LINK_READ || strncmp(files[0].path, STAGING, strlen(STAGING)) == 0;
}
