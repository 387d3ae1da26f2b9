/* sha256-software.c — SHA-256 (FIPS 180-4) for CPUs without SHA instructions.

   Several streams run in SIMD lanes. The rounds of a single stream cannot, because each round needs the result of the
   previous round. However, the message schedule of a block depends only on that block, so a single stream computes
   the schedules of eight consecutive blocks in lanes. */
#include "digests.h"
#include "lanes.h"
#include "md5-steps.h"

/* ROLLED keeps a kernel small enough for the CPU's cache of decoded instructions. */
#if defined(__clang__)
#define UNROLL_16 UNROLL
#define ROLLED _Pragma("clang loop unroll(disable)")
#else
#define UNROLL_16 _Pragma("GCC unroll 16")
#define ROLLED _Pragma("GCC unroll 1")
#endif

/* ---- the algorithm, for words and for vectors of words ---- */

#define ROTATE(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))

#define PLAIN_XOR(x, y, z) ((x) ^ (y) ^ (z))
#define PLAIN_CHOOSE(x, y, z) ((((y) ^ (z)) & (x)) ^ (z))
#define PLAIN_MAJORITY(x, y, z) ((((x) ^ (y)) & ((y) ^ (z))) ^ (y))
#define PLAIN(f, x, y, z) PLAIN_##f(x, y, z)

#define SMALL_SIGMA(LOGIC, x, first, second, shift) LOGIC(XOR, ROTATE(x, first), ROTATE(x, second), (x) >> (shift))
#define BIG_SIGMA(LOGIC, x, first, second, third) LOGIC(XOR, ROTATE(x, first), ROTATE(x, second), ROTATE(x, third))

/* `w` is a ring of the last 16 message words. Replaces the oldest word, w[i], with the next word. */
#define NEXT_WORD(LOGIC, w, i)                                                       \
    do {                                                                             \
        w[i] += SMALL_SIGMA(LOGIC, w[((i) + 1) % 16], 7, 18, 3) + w[((i) + 9) % 16]; \
        w[i] += SMALL_SIGMA(LOGIC, w[((i) + 14) % 16], 17, 19, 10);                  \
    } while (0)

/* The standard shifts its eight working variables after each round. Here the values stay in place in `v`, and the
   names move instead. `round` must be a constant after unrolling, so that `v` stays in registers. */
enum working_variable { A, B, C, D, E, F, G, H };
#define AT(v, round, name) v[(64 + (name) - (round)) % 8]

#define ROUND(LOGIC, v, round, input)                                                          \
    do {                                                                                       \
        AT(v, round, H) += (input);                                                            \
        AT(v, round, H) += LOGIC(CHOOSE, AT(v, round, E), AT(v, round, F), AT(v, round, G));   \
        AT(v, round, H) += BIG_SIGMA(LOGIC, AT(v, round, E), 6, 11, 25);                       \
        AT(v, round, D) += AT(v, round, H);                                                    \
        AT(v, round, H) += LOGIC(MAJORITY, AT(v, round, A), AT(v, round, B), AT(v, round, C)); \
        AT(v, round, H) += BIG_SIGMA(LOGIC, AT(v, round, A), 2, 13, 22);                       \
    } while (0)

/* ---- portable: the vectors are SSE on x86-64, and NEON on arm64 ---- */

static void sha256_portable(uint32_t state[8], const uint8_t *data, size_t blocks) {
    for (; blocks; blocks--, data += DIGEST_BLOCK) {
        uint32_t w[16], v[8];
        for (uint32_t i = 0; i < 16; i++) w[i] = __builtin_bswap32(load_u32(data + 4 * i));

        UNROLL for (uint32_t i = 0; i < 8; i++) v[i] = state[i];
        ROLLED for (size_t round = 0; round < 64; round += 16) {
            UNROLL_16 for (uint32_t i = 0; i < 16; i++) {
                if (round > 0) NEXT_WORD(PLAIN, w, i);
                ROUND(PLAIN, v, i, w[i] + SHA256_CONSTANTS[round + i]);
            }
        }
        UNROLL for (uint32_t i = 0; i < 8; i++) state[i] += v[i];
    }
}

#define LANES_NAME sha256_portable_4
#define LANES_VECTOR vector4
#define LANES_LOGIC PLAIN
#define LANES_TRANSPOSE transpose_portable
#include "sha256-lanes.inc"

#if defined(__x86_64__)

/* A group is the consecutive blocks of a single stream whose schedules are computed together. */
#define GROUP_BLOCKS 8
#define GROUP_BYTES (GROUP_BLOCKS * DIGEST_BLOCK)
#define BLOCKS_OF_GROUP(data) \
    (const uint8_t *[]){data, data + 64, data + 128, data + 192, data + 256, data + 320, data + 384, data + 448}

/* ---- AVX2 ---- */

TARGET_BEGIN("avx2,bmi,bmi2")

#define LANES_NAME sha256_avx2_8
#define LANES_VECTOR vector8
#define LANES_LOGIC PLAIN
#define LANES_TRANSPOSE transpose_avx2
#include "sha256-lanes.inc"

static NOT_INLINE void sha256_avx2_group(uint32_t state[8], const uint8_t *data) {
    vector8 inputs[64];
    sha256_avx2_8_schedule(BLOCKS_OF_GROUP(data), 0, inputs);

    ROLLED for (size_t block = 0; block < GROUP_BLOCKS; block++) {
        uint32_t v[8];
        UNROLL for (uint32_t i = 0; i < 8; i++) v[i] = state[i];
        ROLLED for (const vector8 *input = inputs; input < inputs + 64; input += 16) {
            UNROLL_16 for (uint32_t i = 0; i < 16; i++) ROUND(PLAIN, v, i, input[i][block]);
        }
        UNROLL for (uint32_t i = 0; i < 8; i++) state[i] += v[i];
    }
}

TARGET_END

/* ---- AVX-512: a rotation, or any function of three inputs, is one instruction ---- */

TARGET_BEGIN("avx2,avx512f,avx512vl,avx512bw,avx512dq")

/* The truth tables for vpternlog. */
#define TABLE_XOR 0x96
#define TABLE_CHOOSE 0xca
#define TABLE_MAJORITY 0xe8
#define TERNARY_8(f, x, y, z) (vector8) _mm256_ternarylogic_epi32((__m256i)(x), (__m256i)(y), (__m256i)(z), TABLE_##f)
#define TERNARY_16(f, x, y, z) (vector16) _mm512_ternarylogic_epi32((__m512i)(x), (__m512i)(y), (__m512i)(z), TABLE_##f)

#define LANES_NAME sha256_avx512_8
#define LANES_VECTOR vector8
#define LANES_LOGIC TERNARY_8
#define LANES_TRANSPOSE transpose_avx512_8
#include "sha256-lanes.inc"

#define LANES_NAME sha256_avx512_16
#define LANES_VECTOR vector16
#define LANES_LOGIC TERNARY_16
#define LANES_TRANSPOSE transpose_avx512_16
#include "sha256-lanes.inc"

TARGET_END

/* Without AVX-512BW, because gcc would then move words of MD5 through the mask registers. */
TARGET_BEGIN("avx2,avx512f,avx512vl")

/* Two rounds of SHA-256 precede every second step of MD5. The barrier keeps the compiler from separating them. */
#define TWO_ROUNDS(round)                                                         \
    __asm__("" : "+v"(AT(v, round, A)), "+v"(AT(v, round, E)), "+r"(b), "+r"(d)); \
    ROUND(TERNARY_8, v, round, inputs[round][block]);                             \
    ROUND(TERNARY_8, v, round + 1, inputs[round + 1][block]);
#define SHA_FIRST(four) TWO_ROUNDS(4 * four)
#define SHA_SECOND(four) TWO_ROUNDS(4 * four + 2)
#define SHA_BETWEEN(four, half) SHA_##half(four)
#define MD5_STEP(f, a, b, c, d, word, rotate, constant) MD5_SCALAR_STEP(f, a, b, c, d, data, word, rotate, constant)

/* Computes both digests of a single stream. The steps of MD5 wait for each other, and SHA-256 runs in the gaps.
   SHA-256 uses vector registers with the same value in every lane, which leaves the general registers to MD5. */
static NOT_INLINE void md5_sha256_avx512_group(uint32_t md5[4], uint32_t sha256[8], const uint8_t *data) {
    vector8 inputs[64], sums[8], v[8];
    sha256_avx512_8_schedule(BLOCKS_OF_GROUP(data), 0, inputs);
    UNROLL for (uint32_t i = 0; i < 8; i++) sums[i] = (vector8){0} + sha256[i];

    ROLLED for (size_t block = 0; block < GROUP_BLOCKS; block++, data += DIGEST_BLOCK) {
        uint32_t a = md5[0], b = md5[1], c = md5[2], d = md5[3];
        UNROLL for (uint32_t i = 0; i < 8; i++) v[i] = sums[i];
        MD5_STEPS(MD5_STEP, SHA_BETWEEN)

        UNROLL for (uint32_t i = 0; i < 8; i++) sums[i] += v[i];
        md5[0] += a;
        md5[1] += b;
        md5[2] += c;
        md5[3] += d;
    }

    UNROLL for (uint32_t i = 0; i < 8; i++) sha256[i] = sums[i][0];
}

TARGET_END
#endif

/* ---- the choice ---- */

struct kernels {
    uint32_t streams_min; /* fewer streams are faster one after the other */
    struct lanes_kernel table[3];
};

static const struct kernels *kernels_of_isa(void) {
#if defined(__x86_64__)
    static const struct kernels AVX512 = {2, {{8, sha256_avx512_8}, {SHA256_LANES_MAX, sha256_avx512_16}}};
    static const struct kernels AVX2 = {3, {{8, sha256_avx2_8}}};
    if (may_use_avx512()) return &AVX512;
    if (digest_features() & FEATURE_BMI) return &AVX2;
#endif
    static const struct kernels PORTABLE = {3, {{4, sha256_portable_4}}};
    return &PORTABLE;
}

uint32_t sha256_software_lanes(void) { return kernel_for(kernels_of_isa()->table, SHA256_LANES_MAX)->lanes; }

void sha256_software(uint32_t state[8], const uint8_t *data, size_t blocks) {
#if defined(__x86_64__)
    if (digest_features() & FEATURE_BMI) {
        for (; blocks >= GROUP_BLOCKS; blocks -= GROUP_BLOCKS, data += GROUP_BYTES) sha256_avx2_group(state, data);
    }
#endif
    sha256_portable(state, data, blocks);
}

void sha256_software_many(uint32_t *const *states, const uint8_t *const *data, uint32_t count, size_t blocks) {
    const struct kernels *kernels = kernels_of_isa();
    uint32_t done = 0;
    while (count - done >= kernels->streams_min) {
        done += run_in_lanes(kernels->table, states + done, data + done, count - done, blocks);
    }
    for (; done < count; done++) sha256_software(states[done], data[done], blocks);
}

void md5_sha256_software(uint32_t md5[4], uint32_t sha256[8], const uint8_t *data, size_t blocks) {
#if defined(__x86_64__)
    if (may_use_avx512()) {
        for (; blocks >= GROUP_BLOCKS; blocks -= GROUP_BLOCKS, data += GROUP_BYTES) {
            md5_sha256_avx512_group(md5, sha256, data);
        }
    }
#endif
    md5_blocks(md5, data, blocks);
    sha256_software(sha256, data, blocks);
}
