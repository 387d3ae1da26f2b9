/* download.h — a download reads a range of one part from k shard files, block by block. It verifies each block,
   rebuilds its missing data shards, and sends it to the client or leaves it in memory.

   It decides nothing. JavaScript chooses the files, and runs it in slices (src/store/storage/files/native-flows.ts).
   At the first fault it ends, and the plain reader finds out what is wrong. */
#pragma once
#include "client.h"
#include "gate.h"
#include "link.h"
#include "shard-files.h"

/* Some of the k files: those of this machine, or those behind one link. */
struct source {
    uint64_t link;               /* struct link *, or 0 */
    uint64_t names, names_bytes; /* absolute paths or the names of link-request.h, by ascending shard */
    uint64_t shards;             /* bit mask */
};

/* src/store/storage/files/native-flows.ts has the same fields. Offsets are within the part. */
struct download {
    uint64_t plan, k, m, block_bytes, part_bytes;
    uint64_t at, to; /* the range that is left */
    uint64_t source_count;
    struct source source[SHERD_SHARDS_MAX];

    /* The results of a slice. The unsent bytes are in its memory, and follow those that were sent. */
    uint64_t sent_head_bytes, sent_bytes, first_byte_ns, unsent_offset, unsent_bytes;
    struct gate gate;

    /* Zero at the start. */
    uint64_t is_open;
    int32_t fd[SHERD_SHARDS_MAX]; /* by shard; -1 unless it is a local file */
    struct read_ahead ahead;
};

struct slice {
    /* Room for the parity shards in use, then for `blocks` blocks (one if there is a client), then for k bytes. */
    uint8_t *memory;
    uint64_t blocks;
    struct client client; /* fd -1: the blocks stay in memory */
    struct iovec head;    /* is sent before the first block, once that is verified */
};

/* Moves up to `slice->blocks` blocks. The slice ends sooner if the client is slow or gone. Returns the errno of a file
   or a link, after which the download is over. Its files are closed when it is over or complete. */
int download_slice(struct download *download, const struct slice *slice);

/* Closes the files of a download that is given up between two slices. */
void download_close(struct download *download);
