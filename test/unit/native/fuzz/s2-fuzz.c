/* s2-fuzz.c — decompresses damaged blocks of S2, and compresses any bytes, which decompression gives back. */
#include "../../../../src/base/codec/native/codec.h"
#include "fuzz.h"

#define ROOM_MAX (4u << 20)

static uint32_t crc_of(const uint8_t *chunk) {
    uint32_t crc;
    memcpy(&crc, chunk + 4, 4);
    return crc;
}

/* Compresses and decompresses the bytes. Returns the CRC of the chunk. */
static uint32_t there_and_back(const uint8_t *plain, size_t bytes) {
    uint8_t *chunk = lend(sherd_s2_room(bytes)), *again = lend(bytes);
    const int64_t size = sherd_s2_chunk(plain, bytes, chunk);
    const uint32_t crc = crc_of(chunk);
    DEMAND(size >= 8 && (uint64_t)size <= sherd_s2_room(bytes));
    if (chunk[0] == 1) DEMAND((uint64_t)size == bytes + 8 && memcmp(chunk + 8, plain, bytes) == 0);
    else {
        uint8_t *body = lend_copy(chunk + 8, (size_t)size - 8);
        DEMAND(sherd_s2_decode(body, (uint64_t)size - 8, again, bytes, crc) == (int64_t)bytes);
        DEMAND(memcmp(again, plain, bytes) == 0);
        free(body);
    }
    DEMAND(sherd_s2_check(plain, bytes, crc) == 1);
    free(again);
    free(chunk);
    return crc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    uint64_t says = 0;
    for (size_t i = 0; i < bytes && i < 5; i++) {
        says |= (uint64_t)(data[i] & 0x7f) << (7 * i);
        if (!(data[i] & 0x80)) break;
    }
    const size_t room = says < ROOM_MAX ? (size_t)says : ROOM_MAX;
    uint8_t *plain = lend(room);
    memset(plain, 0, room);
    int64_t size = sherd_s2_decode(data, bytes, plain, room, 0);
    DEMAND(size == -1 || size == (int64_t)room);
    if (room <= INPUT_BYTES_MAX) { /* with its own CRC, a whole block is accepted */
        const uint32_t crc = there_and_back(plain, room);
        size = sherd_s2_decode(data, bytes, plain, room, crc);
        DEMAND(size == -1 || size == (int64_t)room);
    }
    free(plain);
    there_and_back(data, bytes);
    return 0;
}
