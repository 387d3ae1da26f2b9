/* meta-compare-fuzz.c — sherd_compare_metas on the xl.meta files of several drives: one file from the input, changed a
   little for each drive, with valid checksums if the input says so. Everything found lies within the files. */
#include "../../../../src/base/codec/native/codec.h"
#include "../../../../src/base/codec/native/hash/digests.h"
#include "fuzz.h"

#define FILES_MAX 4
#define PREFIX 8

/* Writes the checksum after the payload, which is a msgpack bin. */
static void seal(uint8_t *file, size_t bytes) {
    if (bytes < PREFIX + 2 || file[PREFIX] < 0xc4 || file[PREFIX] > 0xc6) return;
    const size_t width = (size_t)1 << (file[PREFIX] - 0xc4), at = PREFIX + 1 + width;
    size_t payload = 0;
    if (bytes < at) return;
    for (size_t i = PREFIX + 1; i < at; i++) payload = payload << 8 | file[i];
    if (bytes - at < 5 || payload > bytes - at - 5) return;
    struct xxh64 state = {0};
    uint8_t hash[8];
    xxh64_start(&state);
    xxh64_update(&state, file + at, payload);
    xxh64_final(&state, payload, hash);
    memcpy(file + at + payload + 1, hash + 4, 4);
}

static void demand_inside(const uint32_t *piece, uint32_t slot, uint64_t stride, const uint32_t *sizes) {
    DEMAND(piece[0] >= slot * stride && (uint64_t)piece[0] + piece[1] <= slot * stride + sizes[slot]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    const uint8_t how = (uint8_t)take_number(&input, 1);
    const uint32_t count = 1 + how % FILES_MAX;
    struct change {
        uint32_t file;
        size_t at;
        uint8_t value;
    } changes[8];
    const size_t change_count = take_number(&input, 1) % 8;
    for (size_t i = 0; i < change_count; i++) {
        changes[i].file = (uint32_t)take_number(&input, 1) % count;
        changes[i].at = take_number(&input, 2);
        changes[i].value = (uint8_t)take_number(&input, 1);
    }
    const uint64_t stride = input.bytes + (how >> 2 & 7);
    uint8_t *slots = lend(count * stride);
    uint32_t sizes[FILES_MAX], out[6 + 3 * FILES_MAX] = {0};
    memset(slots, 0xc4, count * stride);
    for (uint32_t file = 0; file < count; file++) {
        uint8_t *slot = slots + file * stride;
        sizes[file] = (uint32_t)input.bytes;
        if (input.bytes) memcpy(slot, input.at, input.bytes);
        for (size_t i = 0; i < change_count; i++) {
            if (changes[i].file != file) continue;
            if (changes[i].at < input.bytes) slot[changes[i].at] = changes[i].value;
            else if (changes[i].at > 0xff00) sizes[file] = changes[i].value;
        }
        if (sizes[file] <= stride && !(how & 0x80)) seal(slot, sizes[file]);
    }
    if (sherd_compare_metas(slots, stride, sizes, count, out) == 1) {
        for (uint32_t word = 0; word < 6; word += 2) demand_inside(out + word, 0, stride, sizes);
        for (uint32_t file = 0; file < count; file++) {
            demand_inside(out + 6 + 3 * file, file, stride, sizes);
            DEMAND(out[8 + 3 * file] <= 16);
        }
    }
    free(slots);
    return 0;
}
