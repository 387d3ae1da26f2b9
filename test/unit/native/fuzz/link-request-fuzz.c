/* link-request-fuzz.c — requests of a link with any sizes and names. One that is accepted fits into the server's
   memory, and names only shard files below a root: staged ones if it writes. */
#define _GNU_SOURCE
#include "../../../../src/base/codec/native/flow/link-request.h"
#include "fuzz.h"

static const char ROOTS[] = "/first\0/second\0/third";
static const char *const ROOT_OF[] = {ROOTS, ROOTS + sizeof "/first", ROOTS + sizeof "/first" + sizeof "/second"};

static void demand_sizes(const struct link_request *request) {
    DEMAND(request->file_count >= 1 && request->file_count <= SHERD_SHARDS_MAX);
    DEMAND(request->names_bytes >= 1 && request->names_bytes <= LINK_NAMES_BYTES_MAX);
    DEMAND((__uint128_t)request->offset + request->bytes + LINK_MEMORY_BYTES <= INT64_MAX);

    if (request->verb == LINK_WRITE) {
        DEMAND(request->file_count == 1 && request->bytes <= LINK_MEMORY_BYTES);
        return;
    }

    DEMAND(request->verb == LINK_READ);
    DEMAND((__uint128_t)request->file_count * request->frame_bytes <= LINK_MEMORY_BYTES);
    DEMAND(request->frame_bytes > SHERD_HASH_BYTES);
    DEMAND((request->bytes - 1) % request->frame_bytes + 1 > SHERD_HASH_BYTES);
}

/* Goes through the path name by name, as the kernel does. */
static void demand_shard_file(const char *path, bool is_staged) {
    DEMAND(path[0] != '/');

    char *copy = strdup(path), *rest = copy, *last = NULL;
    uint32_t depth = 0;
    for (char *name; (name = strsep(&rest, "/")); depth++) {
        DEMAND(strcmp(name, "..") != 0);
        if (is_staged && depth < 2) DEMAND(strcmp(name, depth == 0 ? ".minio.sys" : "tmp") == 0);
        last = name;
    }

    DEMAND(depth >= (is_staged ? 3 : 2) && strncmp(last, "part.", 5) == 0 && last[5] != 0);
    for (const char *digit = last + 5; *digit; digit++) DEMAND(*digit >= '0' && *digit <= '9');
    free(copy);
}

static void demand_files(const struct link_request *request, const char *names, const struct named_file *files) {
    const char *name = names;

    for (uint32_t i = 0; i < request->file_count; i++, name += strlen(name) + 1) {
        char *slash;
        const unsigned long drive = strtoul(name, &slash, 10);
        DEMAND(slash > name && *slash == '/' && drive < sizeof ROOT_OF / sizeof *ROOT_OF);
        DEMAND(files[i].root == ROOT_OF[drive] && files[i].path == slash + 1);
        demand_shard_file(files[i].path, request->verb == LINK_WRITE);
    }
    DEMAND(name == names + request->names_bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    struct link_request request;
    request.verb = (uint32_t)take_number(&input, 4);
    request.flags = (uint32_t)take_number(&input, 4);
    request.file_count = (uint32_t)take_number(&input, 4);
    request.offset = take_number(&input, 8);
    request.bytes = take_number(&input, 8);
    request.frame_bytes = take_number(&input, 8);
    request.names_bytes = (uint32_t)input.bytes;

    const uint32_t known_flags = request.flags & (LINK_CLEAR | LINK_CREATE);
    DEMAND(request.flags == known_flags || !request_is_valid(&request));
    request.flags = known_flags;

    if (!request_is_valid(&request)) return 0;
    demand_sizes(&request);

    char *names = (char *)lend_copy(input.at, input.bytes);
    struct named_file *files = (struct named_file *)lend(request.file_count * sizeof *files);
    if (request_files(&request, names, (struct roots){ROOTS, sizeof ROOTS}, files)) {
        demand_files(&request, names, files);
    }

    free(files);
    free(names);
    return 0;
}
