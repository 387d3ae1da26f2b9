/* shards-fuzz.c — blocks of every shape and size on every ISA: the hashes identify the damaged slots, which are
 * rebuilt from the others. Digests do not depend on where a client's bytes are cut. */
#include "../../../../src/base/codec/native/codec.h"
#include "fuzz.h"

#define ISAS 5
#define PLAN_BYTES 8192

static void digests(const uint8_t *data, size_t bytes, size_t piece) {
    const uint32_t all = 1023;
    uint64_t *whole = (uint64_t *)lend(sherd_digest_bytes()), *pieces = (uint64_t *)lend(sherd_digest_bytes());
    uint8_t expected[192], found[192];
    sherd_digest_init(whole, all);
    sherd_digest_init(pieces, all);
    sherd_digest_update(whole, data, bytes);
    for (size_t at = 0; at < bytes; at += piece) {
        const uint64_t job[3] = {(uintptr_t)pieces, (uintptr_t)(data + at), bytes - at < piece ? bytes - at : piece};
        if (at % 2) sherd_digest_many(job, 1);
        else sherd_digest_update(pieces, data + at, job[2]);
    }
    sherd_digest_final(whole, expected);
    sherd_digest_final_more(whole, expected + 96);
    sherd_digest_final(pieces, found);
    sherd_digest_final_more(pieces, found + 96);
    DEMAND(memcmp(expected, found, sizeof found) == 0);
    free(whole);
    free(pieces);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    _Alignas(64) static uint8_t plan[PLAN_BYTES];
    sherd_init((int32_t)(take_number(&input, 1) % ISAS));
    const uint32_t k = (uint32_t)take_number(&input, 1) % 18, m = (uint32_t)take_number(&input, 1) % 18;
    const uint32_t lost = (uint32_t)take_number(&input, 2);
    const size_t gap = take_number(&input, 1) % 64, piece = 1 + take_number(&input, 1);
    DEMAND(sherd_plan_bytes() <= PLAN_BYTES);
    digests(input.at, input.bytes, piece);
    if (sherd_plan_init(plan, k, m) != 0) return 0;
    const uint32_t shards = k + m, mask = (1u << shards) - 1;
    const size_t shard = (input.bytes + k - 1) / k, stride = SHERD_HASH_BYTES + shard + gap;
    const size_t size = stride * (shards - 1) + SHERD_HASH_BYTES + shard;
    uint8_t *slots = lend(size);
    memset(slots, 0, size);
    for (size_t i = 0; i < input.bytes; i++) slots[i / shard * stride + SHERD_HASH_BYTES + i % shard] = input.at[i];
    DEMAND(sherd_encode(plan, slots, stride, shard) == 0);
    DEMAND(sherd_verify_slots(slots, stride, shard, mask) == 0);
    uint8_t *whole = lend_copy(slots, size);
    const uint32_t bad = lost & mask;
    for (uint32_t slot = 0; slot < shards; slot++)
        if (bad >> slot & 1) slots[slot * stride + (gap * 31 + slot) % (SHERD_HASH_BYTES + shard)] ^= 0x40;
    DEMAND(sherd_verify_slots(slots, stride, shard, mask) == bad);
    const bool is_enough = (uint32_t)__builtin_popcount(mask & ~bad) >= k;
    DEMAND(sherd_rebuild_slots(plan, slots, stride, shard, (mask & ~bad) | bad << 16, 1) == (is_enough ? 0 : -1));
    if (is_enough) DEMAND(memcmp(slots, whole, size) == 0);
    free(whole);
    free(slots);
    return 0;
}
