/* log-fuzz.c — damaged segments of a commit log: sealing the records that are valid finds the same records. */
#include "../../../../src/base/codec/native/pool/log-steps.h"
#include "fuzz.h"

#define RECORD_HEADER 24

/* Returns where records of these lengths end. */
static uint64_t end_of_records(const uint8_t *segment, uint64_t bytes) {
    uint64_t at = 0;
    uint32_t length;
    while (at + RECORD_HEADER <= bytes) {
        memcpy(&length, segment + at, 4);
        if (length < RECORD_HEADER || length > bytes - at) break;
        at += ((uint64_t)length + 7) / 8 * 8;
    }
    return at;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    const uint64_t sequence = take_number(&input, 8);
    uint8_t *segment = lend_copy(input.at, input.bytes);
    const uint64_t end = end_of_records(segment, input.bytes);
    DEMAND(sound_records(segment, input.bytes) <= end);
    seal_records(segment, input.bytes, sequence);
    DEMAND(sound_records(segment, input.bytes) == end);
    if (end >= RECORD_HEADER) {
        const uint64_t last = end - RECORD_HEADER < input.bytes ? sequence % end : 0;
        segment[last < input.bytes ? last : 0] ^= 0x10;
        sound_records(segment, input.bytes);
    }
    free(segment);
    return 0;
}
