/* download.c — see download.h. */
#define _GNU_SOURCE
#include "download.h"
#include "../file-io.h"
#include "shard-files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

_Static_assert(sizeof(struct download) <= 768, "native-flows.ts puts the names of the files at this offset");

/* One block in memory. Its data shards lie side by side, as the client receives them. */
struct block {
    uint64_t offset; /* of its frames in the files */
    uint64_t shard_bytes;
    uint64_t from, to; /* the wanted bytes */
    uint8_t *shard[SHERD_SHARDS_MAX];
    uint8_t hash[SHERD_SHARDS_MAX][SHERD_HASH_BYTES];
};

static uint64_t smaller(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint32_t lowest_shard(uint64_t shards) { return (uint32_t)__builtin_ctzll(shards); }

static uint64_t full_shard_bytes(const struct download *d) { return (d->block_bytes + d->k - 1) / d->k; }
static uint64_t full_frame_bytes(const struct download *d) { return SHERD_HASH_BYTES + full_shard_bytes(d); }

static uint64_t shard_bytes_of(const struct download *d, uint64_t block) {
    return (smaller(d->block_bytes, d->part_bytes - block * d->block_bytes) + d->k - 1) / d->k;
}

static uint32_t shards_in_use(const struct download *d) {
    uint64_t shards = 0;
    for (uint32_t i = 0; i < d->source_count; i++) shards |= d->source[i].shards;
    return (uint32_t)shards;
}

/* ---- opening and closing */

static int ask_peer(const struct download *d, const struct source *source) {
    const uint64_t first = d->at / d->block_bytes;
    const uint64_t last = (d->to - 1) / d->block_bytes;

    const struct link_request request = {
        .verb = LINK_READ,
        .file_count = (uint32_t)__builtin_popcountll(source->shards),
        .names_bytes = (uint32_t)source->names_bytes,
        .offset = first * full_frame_bytes(d),
        .bytes = (last - first) * full_frame_bytes(d) + SHERD_HASH_BYTES + shard_bytes_of(d, last),
        .frame_bytes = full_frame_bytes(d),
    };
    return link_ask((struct link *)source->link, request, (const char *)source->names);
}

static int open_files(struct download *d, const struct source *source) {
    const char *path = (const char *)source->names;

    for (uint64_t rest = source->shards; rest; rest &= rest - 1) {
        const uint32_t shard = lowest_shard(rest);
        if (!gate_await(&d->gate, shard)) return ECANCELED;

        d->fd[shard] = open_to_read(path, 0);
        if (d->fd[shard] < 0) return errno;
        path += strlen(path) + 1;
    }
    return 0;
}

static int download_open(struct download *d) {
    for (uint32_t shard = 0; shard < SHERD_SHARDS_MAX; shard++) d->fd[shard] = -1;
    d->is_open = true;

    /* The peers first, so that they read while this thread does. */
    int error = 0;
    for (uint32_t i = 0; i < d->source_count && !error; i++) {
        if (d->source[i].link) error = ask_peer(d, &d->source[i]);
    }
    for (uint32_t i = 0; i < d->source_count && !error; i++) {
        if (!d->source[i].link) error = open_files(d, &d->source[i]);
    }

    return gate_resume(&d->gate) ? error : ECANCELED;
}

void download_close(struct download *d) {
    for (uint32_t shard = 0; d->is_open && shard < SHERD_SHARDS_MAX; shard++) {
        if (d->fd[shard] >= 0) close(d->fd[shard]);
        d->fd[shard] = -1;
    }
}

/* ---- reading */

/* Describes the block that `at` lies in. Its data go to `data`, and the parity shards in use to `parity`. */
static void place_block(const struct download *d, uint8_t *data, uint8_t *parity, struct block *block) {
    const uint64_t index = d->at / d->block_bytes;
    const uint64_t start = index * d->block_bytes;

    block->offset = index * full_frame_bytes(d);
    block->shard_bytes = shard_bytes_of(d, index);
    block->from = d->at - start;
    block->to = smaller(d->to - start, d->block_bytes);

    const uint32_t in_use = shards_in_use(d);
    for (uint32_t shard = 0; shard < d->k; shard++) block->shard[shard] = data + shard * block->shard_bytes;
    for (uint32_t shard = (uint32_t)d->k; shard < d->k + d->m; shard++) {
        block->shard[shard] = parity;
        if (in_use >> shard & 1) parity += block->shard_bytes;
    }
}

static int read_local(struct download *d, const struct source *source, struct block *block) {
    struct frame frames[SHERD_SHARDS_MAX];
    uint32_t count = 0;
    for (uint64_t rest = source->shards; rest; rest &= rest - 1) {
        const uint32_t shard = lowest_shard(rest);
        frames[count++] = (struct frame){d->fd[shard], shard, block->hash[shard], block->shard[shard]};
    }

    d->ahead.end = ((d->to - 1) / d->block_bytes + 1) * full_frame_bytes(d);
    return read_frames(frames, count, block->shard_bytes, block->offset, &d->ahead, &d->gate);
}

static int read_remote(struct download *d, const struct source *source, struct block *block) {
    struct iovec pieces[2 * SHERD_SHARDS_MAX];
    uint32_t count = 0;
    for (uint64_t rest = source->shards; rest; rest &= rest - 1) {
        const uint32_t shard = lowest_shard(rest);
        pieces[count++] = (struct iovec){block->hash[shard], SHERD_HASH_BYTES};
        pieces[count++] = (struct iovec){block->shard[shard], block->shard_bytes};
    }

    if (!gate_await(&d->gate, lowest_shard(source->shards))) return ECANCELED;

    struct link *link = (struct link *)source->link;
    return link_receive(link, pieces, count, link->allows_clear);
}

static bool is_intact(const struct block *block, uint32_t shards) {
    const uint8_t *hashes[SHERD_SHARDS_MAX], *data[SHERD_SHARDS_MAX];
    uint32_t count = 0;
    for (uint32_t rest = shards; rest; rest &= rest - 1) {
        hashes[count] = block->hash[lowest_shard(rest)];
        data[count++] = block->shard[lowest_shard(rest)];
    }

    return sherd_verify_many(hashes, data, block->shard_bytes, count) == 0;
}

static int read_block(struct download *d, struct block *block) {
    int error = 0;
    for (uint32_t i = 0; i < d->source_count && !error; i++) {
        const struct source *source = &d->source[i];
        error = source->link ? read_remote(d, source, block) : read_local(d, source, block);
    }
    if (!gate_resume(&d->gate)) return ECANCELED;
    if (error) return error;

    const uint32_t have = shards_in_use(d);
    if (!is_intact(block, have)) return EBADMSG;

    const uint32_t missing = ((1u << d->k) - 1) & ~have;
    if (!missing) return 0;
    return sherd_rebuild((const void *)d->plan, block->shard, block->shard_bytes, have, missing) == 0 ? 0 : EINVAL;
}

/* ---- sending */

/* Returns how many bytes the client took until its deadline. JavaScript finds out by itself if the socket is broken. */
static uint64_t send_memory(const struct client *client, const uint8_t *data, uint64_t bytes, int flags) {
    uint64_t at = 0;
    while (at < bytes) {
        const ssize_t sent = send(client->fd, data + at, bytes - at, flags | MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN && errno != EINTR) break;

        if (sent > 0) at += (uint64_t)sent;
        if (at < bytes && !client_wait(client, POLLOUT)) break;
    }
    return at;
}

/* Returns how many of the block's wanted bytes were sent. They leave from the verified copy, not by sendfile: a socket
   refers to the pages of a file until the client has read them, and a write to the file would change them there. */
static uint64_t send_block(struct download *d, const struct slice *slice, const struct block *block) {
    if (d->sent_head_bytes < slice->head.iov_len) {
        d->sent_head_bytes = send_memory(&slice->client, slice->head.iov_base, slice->head.iov_len, MSG_MORE);
        if (d->sent_head_bytes < slice->head.iov_len) return 0;
    }

    return send_memory(&slice->client, block->shard[0] + block->from, block->to - block->from, 0);
}

/* ---- slices */

static uint64_t data_offset(const struct download *d) {
    return (uint64_t)__builtin_popcount(shards_in_use(d) >> d->k) * full_shard_bytes(d);
}

static int slice_to_client(struct download *d, const struct slice *slice) {
    const int64_t began_ns = monotonic_ns();
    const int64_t halftime_ns = began_ns + (slice->client.deadline_ns - began_ns) / 2;

    for (uint64_t count = 0; count < slice->blocks && d->at < d->to; count++) {
        /* No block is begun that would miss the deadline and have to be sent by JavaScript. */
        const struct client until_halftime = {slice->client.fd, halftime_ns};
        if (count > 0 && !client_wait(&until_halftime, POLLOUT)) break;

        struct block block;
        place_block(d, slice->memory + data_offset(d), slice->memory, &block);
        const int error = read_block(d, &block);
        if (error) return error;
        if (count == 0) d->first_byte_ns = (uint64_t)(monotonic_ns() - began_ns);

        const uint64_t sent = send_block(d, slice, &block);
        d->at += block.to - block.from;
        d->sent_bytes += sent;
        d->unsent_offset = data_offset(d) + block.from + sent;
        d->unsent_bytes = block.to - block.from - sent;
        if (d->unsent_bytes > 0) break;
    }
    return 0;
}

static int slice_to_memory(struct download *d, const struct slice *slice) {
    d->unsent_offset = data_offset(d) + d->at % d->block_bytes;

    /* Each block overwrites the padding of the one before. */
    for (uint64_t count = 0; count < slice->blocks && d->at < d->to; count++) {
        struct block block;
        place_block(d, slice->memory + data_offset(d) + count * d->block_bytes, slice->memory, &block);
        const int error = read_block(d, &block);
        if (error) return error;

        d->at += block.to - block.from;
        d->unsent_bytes += block.to - block.from;
    }
    return 0;
}

int download_slice(struct download *d, const struct slice *slice) {
    d->sent_head_bytes = d->sent_bytes = d->unsent_bytes = 0;

    int error = d->is_open ? 0 : download_open(d);
    if (!error) error = slice->client.fd < 0 ? slice_to_memory(d, slice) : slice_to_client(d, slice);

    if (error || d->at == d->to) download_close(d);
    return error;
}

SHERD_API uint32_t sherd_download_ticket(const void *download) {
    return atomic_load(&((struct download *)download)->gate.state);
}

SHERD_API int32_t sherd_download_abandon(void *download, uint32_t ticket) {
    struct gate *gate = &((struct download *)download)->gate;
    return ticket != GATE_OPEN && atomic_compare_exchange_strong(&gate->state, &ticket, GATE_ABANDONED);
}
