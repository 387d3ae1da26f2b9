/* receive.c — see receive.h. */
#define _GNU_SOURCE
#include "receive.h"
#include "../codec.h"
#include "../hash/digests.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#define SIGNATURE_NAME ";chunk-signature="
#define SIZE_DIGITS_MAX 7
#define CHUNK_BYTES_MAX (16 * 1024 * 1024)
#define UNUSUAL UINT64_MAX
/* A hashing job ends with a chunk, or with a piece of the memory. */
#define JOBS_MAX (SHA256_LANES_MAX + SHERD_SHARDS_MAX)

static uint64_t smaller(uint64_t a, uint64_t b) { return a < b ? a : b; }

/* Returns at least one byte, or none if the client is slow or gone. JavaScript finds out which by itself. */
static uint64_t receive_some(const struct client *client, struct iovec *parts, uint32_t count) {
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};

    for (;;) {
        const ssize_t got = recvmsg(client->fd, &message, MSG_DONTWAIT);
        if (got >= 0) return (uint64_t)got;
        if (errno != EAGAIN && errno != EINTR) return 0;
        if (!client_wait(client, POLLIN)) return 0;
    }
}

/* Returns the memory from byte `at` to the end of its piece, or to `to`. */
static struct iovec piece_at(const struct scatter *into, uint64_t at) {
    const uint64_t inside = at % into->piece_bytes;
    uint8_t *start = into->memory + at / into->piece_bytes * into->stride + inside;
    return (struct iovec){start, smaller(into->piece_bytes - inside, into->to - at)};
}

static uint64_t receive_plain(const struct client *client, const struct scatter *into) {
    struct iovec parts[SHERD_SHARDS_MAX];
    uint32_t count = 0;
    for (uint64_t at = into->at; at < into->to && count < SHERD_SHARDS_MAX; count++) {
        parts[count] = piece_at(into, at);
        at += parts[count].iov_len;
    }

    return receive_some(client, parts, count);
}

/* ---- aws-chunked */

/* Returns -1 for anything but 0 to 9 and a to f. */
static int hex_value(uint8_t digit) {
    if (digit >= '0' && digit <= '9') return digit - '0';
    return digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

static bool is_signature(const uint8_t *text) {
    if (memcmp(text, SIGNATURE_NAME, strlen(SIGNATURE_NAME)) != 0) return false;

    for (uint32_t i = 0; i < CHUNK_SIGNATURE_BYTES; i++) {
        if (hex_value(text[strlen(SIGNATURE_NAME) + i]) < 0) return false;
    }
    return true;
}

/* Parses a prefix of `CRLF size [;chunk-signature=…] CRLF`. Returns how many bytes are missing at least, so that no
   byte of the data is taken for the header; 0 and the chunk's size if it is complete; or UNUSUAL. */
static uint64_t parse_header(const uint8_t *header, uint64_t bytes, bool is_signed, uint64_t *size) {
    const uint64_t after_size = (is_signed ? strlen(SIGNATURE_NAME) + CHUNK_SIGNATURE_BYTES : 0) + 2;
    if (bytes < 3) return 3 + after_size - bytes;
    if (memcmp(header, "\r\n", 2) != 0) return UNUSUAL;

    uint64_t at = 2;
    *size = 0;
    while (at < bytes && at < 2 + SIZE_DIGITS_MAX && hex_value(header[at]) >= 0) {
        *size = 16 * *size + (uint64_t)hex_value(header[at]);
        at++;
    }
    if (bytes < at + after_size) return at + after_size - bytes;

    if (bytes > at + after_size || *size == 0 || *size > CHUNK_BYTES_MAX) return UNUSUAL;
    if (is_signed && !is_signature(header + at)) return UNUSUAL;
    return memcmp(header + bytes - 2, "\r\n", 2) == 0 ? 0 : UNUSUAL;
}

/* Returns false if the header is unusual or late. What was received of it stays in `chunks`. */
static bool begin_chunk(const struct client *client, struct chunks *chunks) {
    uint64_t size = 0;
    for (;;) {
        const uint64_t missing = parse_header(chunks->header, chunks->header_bytes, chunks->digest, &size);
        if (missing == 0) break;
        if (missing == UNUSUAL || missing > chunks->raw_left) return false;

        const uint64_t got = receive_some(client, &(struct iovec){chunks->header + chunks->header_bytes, missing}, 1);
        if (got == 0) return false;
        chunks->header_bytes += got;
        chunks->raw_left -= got;
    }

    if (chunks->digest) {
        const uint8_t *signature = chunks->header + chunks->header_bytes - 2 - CHUNK_SIGNATURE_BYTES;
        memcpy(chunks->signature, signature, CHUNK_SIGNATURE_BYTES);
    }
    chunks->header_bytes = 0;
    chunks->left = size;
    return true;
}

/* Signed bytes that are stored but not hashed yet. Chunks are independent of each other, so they are collected until
   they fill the SIMD lanes. */
struct unhashed {
    /* The states of the last `ended_count` chunks that have ended, followed by the state of the present chunk. */
    uint64_t states[SHA256_LANES_MAX + 1][DIGEST_STATE_BYTES_MAX / 8];
    uint64_t jobs[3 * JOBS_MAX]; /* for sherd_digest_many: state, data, bytes */
    uint32_t ended_count, job_count;
};

static void hash_collected(struct unhashed *unhashed, struct chunks *chunks) {
    sherd_digest_many(unhashed->jobs, unhashed->job_count);

    struct ended_chunk *ended = chunks->ended + (chunks->ended_count - unhashed->ended_count);
    for (uint32_t i = 0; i < unhashed->ended_count; i++) {
        uint8_t digests[96];
        sherd_digest_final(unhashed->states[i], digests);
        memcpy(ended[i].sha256, digests, sizeof ended[i].sha256);
    }

    memmove(unhashed->states[0], unhashed->states[unhashed->ended_count], sherd_digest_bytes());
    unhashed->ended_count = unhashed->job_count = 0;
}

/* Adds bytes of the present chunk. Adjacent bytes extend the last job, so that small packets do not use up the jobs. */
static void add_job(struct unhashed *unhashed, const void *data, uint64_t bytes) {
    const uint64_t state = (uintptr_t)unhashed->states[unhashed->ended_count];

    uint64_t *last = unhashed->job_count > 0 ? &unhashed->jobs[3 * (unhashed->job_count - 1)] : NULL;
    if (last && last[0] == state && last[1] + last[2] == (uintptr_t)data) {
        last[2] += bytes;
        return;
    }

    const uint32_t at = 3 * unhashed->job_count++;
    unhashed->jobs[at] = state;
    unhashed->jobs[at + 1] = (uintptr_t)data;
    unhashed->jobs[at + 2] = bytes;
}

/* Takes signed bytes that `chunks` has already counted. Always leaves room for one more job and one more chunk. */
static void collect(struct unhashed *unhashed, struct chunks *chunks, const void *data, uint64_t bytes) {
    add_job(unhashed, data, bytes);

    if (chunks->left == 0) {
        memcpy(chunks->ended[chunks->ended_count - 1].signature, chunks->signature, CHUNK_SIGNATURE_BYTES);
        unhashed->ended_count++;
        sherd_digest_init(unhashed->states[unhashed->ended_count], DIGEST_SHA256);
    }

    const bool is_full = unhashed->job_count == JOBS_MAX || unhashed->ended_count >= sherd_sha256_lanes();
    if (is_full) hash_collected(unhashed, chunks);
}

/* Stores bytes of one chunk in one piece of the memory. */
static uint64_t receive_chunked(const struct client *client, const struct scatter *into, struct chunks *chunks) {
    if (chunks->ended_count == CHUNKS_PER_CALL) return 0;
    if (chunks->left == 0 && !begin_chunk(client, chunks)) return 0;

    struct iovec part = piece_at(into, into->at);
    part.iov_len = smaller(part.iov_len, smaller(chunks->left, chunks->raw_left));
    const uint64_t got = part.iov_len > 0 ? receive_some(client, &part, 1) : 0;
    if (got == 0) return 0;

    chunks->raw_left -= got;
    chunks->left -= got;
    if (chunks->left == 0) chunks->ended_count++;
    return got;
}

static uint64_t receive_signed(const struct client *client, struct scatter into, struct chunks *chunks) {
    struct unhashed unhashed;
    unhashed.ended_count = unhashed.job_count = 0;
    if (chunks->left > 0) memcpy(unhashed.states[0], (const void *)chunks->digest, sherd_digest_bytes());
    else sherd_digest_init(unhashed.states[0], DIGEST_SHA256);

    const uint64_t from = into.at;
    while (into.at < into.to) {
        const uint64_t got = receive_chunked(client, &into, chunks);
        if (got == 0) break;
        collect(&unhashed, chunks, piece_at(&into, into.at).iov_base, got);
        into.at += got;
    }

    hash_collected(&unhashed, chunks);
    memcpy((void *)chunks->digest, unhashed.states[0], sherd_digest_bytes());
    return into.at - from;
}

uint64_t receive_body(const struct client *client, struct scatter into, struct chunks *chunks) {
    const uint64_t from = into.at;
    if (chunks) chunks->header_bytes = chunks->ended_count = 0;
    if (chunks && chunks->digest) return receive_signed(client, into, chunks);

    while (into.at < into.to) {
        const uint64_t got = chunks ? receive_chunked(client, &into, chunks) : receive_plain(client, &into);
        if (got == 0) break;
        into.at += got;
    }
    return into.at - from;
}
