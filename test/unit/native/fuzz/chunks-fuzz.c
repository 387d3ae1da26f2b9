/* chunks-fuzz.c — receives any bytes from a socket as aws-chunked, and compares with a decoder that sees them all at
   once. Each byte is decoded, handed back as a header, or left in the socket, and none beyond the body is taken. */
#define _GNU_SOURCE
#include "../../../../src/base/codec/native/codec.h"
#include "../../../../src/base/codec/native/flow/receive.h"
#include "../../../../src/base/codec/native/hash/digests.h"
#include "fuzz.h"

#include <sys/socket.h>
#include <unistd.h>

#define HEX "0123456789abcdef"
#define SIGNATURE_NAME ";chunk-signature="
#define GAP_BYTES 3
#define UNTOUCHED 0xee

/* What the reference has decoded. */
struct decoded {
    uint8_t data[INPUT_BYTES_MAX];
    uint64_t data_bytes, raw_bytes, left, ended_count;
    uint8_t signature[CHUNK_SIGNATURE_BYTES], open_sha256[32];
    struct ended_chunk ended[CHUNKS_PER_CALL];
};

static void sha256_of(const uint8_t *data, size_t bytes, uint8_t *out32) {
    uint8_t *state = lend(sherd_digest_bytes()), digests[96];
    sherd_digest_init(state, DIGEST_SHA256);
    sherd_digest_update(state, data, bytes);
    sherd_digest_final(state, digests);
    memcpy(out32, digests, 32);
    free(state);
}

/* `text` ends with a zero. Returns false unless it begins with a whole header of the usual form. */
static bool take_header(const char *text, bool is_signed, struct decoded *out) {
    if (strncmp(text, "\r\n", 2) != 0) return false;

    const size_t digits = strspn(text + 2, HEX);
    const char *end = text + 2 + digits;
    if (digits == 0 || digits > 7) return false;

    if (is_signed) {
        if (strncmp(end, SIGNATURE_NAME, strlen(SIGNATURE_NAME)) != 0) return false;
        end += strlen(SIGNATURE_NAME);
        if (strspn(end, HEX) != CHUNK_SIGNATURE_BYTES) return false;
        end += CHUNK_SIGNATURE_BYTES;
    }
    if (strncmp(end, "\r\n", 2) != 0) return false;

    const uint64_t size = strtoul(text + 2, NULL, 16);
    if (size == 0 || size > 16 << 20) return false;

    if (is_signed) memcpy(out->signature, end - CHUNK_SIGNATURE_BYTES, CHUNK_SIGNATURE_BYTES);
    out->left = size;
    out->raw_bytes += (uint64_t)(end + 2 - text);
    return true;
}

static void decode(const uint8_t *body, uint64_t bytes, bool is_signed, uint64_t room, struct decoded *out) {
    char *text = calloc(1, bytes + 1);
    memcpy(text, body, bytes);

    uint64_t chunk_at = 0;
    while (out->data_bytes < room && out->ended_count < CHUNKS_PER_CALL) {
        if (out->left == 0 && !take_header(text + out->raw_bytes, is_signed, out)) break;
        if (out->raw_bytes == bytes) break;

        out->data[out->data_bytes++] = body[out->raw_bytes++];
        if (--out->left > 0) continue;

        struct ended_chunk *ended = &out->ended[out->ended_count++];
        if (is_signed) sha256_of(out->data + chunk_at, out->data_bytes - chunk_at, ended->sha256);
        if (is_signed) memcpy(ended->signature, out->signature, CHUNK_SIGNATURE_BYTES);
        chunk_at = out->data_bytes;
    }
    sha256_of(out->data + chunk_at, out->data_bytes - chunk_at, out->open_sha256);
    free(text);
}

static void demand_memory(const struct scatter *into, uint64_t memory_bytes, const struct decoded *expected) {
    for (uint64_t i = 0; i < memory_bytes; i++) {
        const uint64_t inside = i % into->stride, at = i / into->stride * into->piece_bytes + inside;
        const bool is_stored = inside < into->piece_bytes && at < expected->data_bytes;
        DEMAND(into->memory[i] == (is_stored ? expected->data[at] : UNTOUCHED));
    }
}

static void demand_chunks(const struct chunks *chunks, const uint8_t *body, const struct decoded *expected) {
    DEMAND(chunks->left == expected->left && chunks->ended_count == expected->ended_count);
    DEMAND(memcmp(chunks->ended, expected->ended, sizeof chunks->ended) == 0);
    DEMAND(memcmp(chunks->signature, expected->signature, CHUNK_SIGNATURE_BYTES) == 0);

    if (chunks->digest && chunks->left > 0) {
        uint8_t digests[96];
        sherd_digest_final((const void *)chunks->digest, digests);
        DEMAND(memcmp(digests, expected->open_sha256, sizeof expected->open_sha256) == 0);
    }

    DEMAND(chunks->header_bytes <= CHUNK_HEADER_BYTES_MAX && (chunks->header_bytes == 0 || chunks->left == 0));
    DEMAND(memcmp(chunks->header, body + expected->raw_bytes, chunks->header_bytes) == 0);
}

/* Returns a socket that has these bytes and then ends. */
static int socket_with(const uint8_t *data, size_t bytes) {
    int pair[2];
    DEMAND(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    DEMAND(send(pair[1], data, bytes, MSG_DONTWAIT) == (ssize_t)bytes);
    close(pair[1]);
    return pair[0];
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    const uint64_t form = take_number(&input, 1);
    const bool is_signed = form % 2;
    sherd_init(ISA_AVX512_GFNI - (int32_t)(form / 2 % 4)); /* the ISA decides how many chunks are hashed together */

    /* Callers have at most SHERD_SHARDS_MAX pieces. More pieces reach the limit on the jobs of signed chunks. */
    const uint64_t pieces_max = form & 8 ? 8 * SHERD_SHARDS_MAX : SHERD_SHARDS_MAX;
    const uint64_t piece_bytes = 1 + take_number(&input, 1);
    const uint64_t room = 1 + take_number(&input, 2) % (pieces_max * piece_bytes);
    const uint64_t left = take_number(&input, 2);
    const uint64_t next_request_bytes = take_number(&input, 1);
    const uint64_t body_bytes = input.bytes - (next_request_bytes < input.bytes ? next_request_bytes : 0);

    static struct decoded expected;
    memset(&expected, 0, sizeof expected);
    expected.left = left;
    decode(input.at, body_bytes, is_signed, room, &expected);

    const uint64_t stride = piece_bytes + GAP_BYTES;
    const uint64_t memory_bytes = room + (room - 1) / piece_bytes * GAP_BYTES;
    const struct scatter into = {memset(lend(memory_bytes), UNTOUCHED, memory_bytes), piece_bytes, stride, 0, room};
    uint8_t *digest = lend(sherd_digest_bytes());
    sherd_digest_init(digest, DIGEST_SHA256);
    struct chunks chunks = {.digest = is_signed ? (uintptr_t)digest : 0, .left = left, .raw_left = body_bytes};
    const struct client client = {socket_with(input.at, input.bytes), 0};

    DEMAND(receive_body(&client, into, &chunks) == expected.data_bytes);
    demand_memory(&into, memory_bytes, &expected);
    demand_chunks(&chunks, input.at, &expected);

    static uint8_t unread[INPUT_BYTES_MAX];
    const uint64_t taken = expected.raw_bytes + chunks.header_bytes;
    DEMAND(taken <= body_bytes && chunks.raw_left == body_bytes - taken);
    DEMAND(recv(client.fd, unread, sizeof unread, MSG_WAITALL) == (ssize_t)(input.bytes - taken));

    close(client.fd);
    free(digest);
    free(into.memory);
    return 0;
}
