/* md5.c — MD5 (RFC 1321) of one stream, of two interleaved, and of many in SIMD lanes. One stream cannot be faster
 * than its chain of dependent additions, about 0.8 GB/s. Only more streams use the rest of the core. The kernels are
 * in the order scalar, portable vectors (also NEON), AVX2, AVX-512. */
#include "digests.h"
#include "lanes.h"
#include "md5-steps.h"

const uint32_t MD5_START[4] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};

/* ---- scalar ---- */

#define SCALAR_STEP(f, a, b, c, d, word, rotate, constant) MD5_SCALAR_STEP(f, a, b, c, d, data, word, rotate, constant)

void md5_blocks(uint32_t state[4], const uint8_t *data, size_t blocks) {
    uint32_t a = state[0], b = state[1], c = state[2], d = state[3];
    for (; blocks; blocks--, data += DIGEST_BLOCK) {
        const uint32_t a0 = a, b0 = b, c0 = c, d0 = d;
        MD5_STEPS(SCALAR_STEP, MD5_NOTHING_BETWEEN)
        a += a0;
        b += b0;
        c += c0;
        d += d0;
    }

    state[0] = a;
    state[1] = b;
    state[2] = c;
    state[3] = d;
}

/* The registers of the second stream have the names of the first with x_ before them. */
#define PAIR_STEP(f, a, b, c, d, word, rotate, constant)            \
    MD5_SCALAR_STEP(f, a, b, c, d, data[0], word, rotate, constant) \
    MD5_SCALAR_STEP(f, x_##a, x_##b, x_##c, x_##d, data[1], word, rotate, constant)

static NOT_INLINE void md5_pair(uint32_t *const *states, const uint8_t *const *streams, size_t blocks) {
    const uint8_t *data[2] = {streams[0], streams[1]};
    uint32_t a = states[0][0], b = states[0][1], c = states[0][2], d = states[0][3];
    uint32_t x_a = states[1][0], x_b = states[1][1], x_c = states[1][2], x_d = states[1][3];

    for (; blocks; blocks--, data[0] += DIGEST_BLOCK, data[1] += DIGEST_BLOCK) {
        const uint32_t a0 = a, b0 = b, c0 = c, d0 = d, x_a0 = x_a, x_b0 = x_b, x_c0 = x_c, x_d0 = x_d;
        MD5_STEPS(PAIR_STEP, MD5_NOTHING_BETWEEN)

        a += a0;
        b += b0;
        c += c0;
        d += d0;
        x_a += x_a0;
        x_b += x_b0;
        x_c += x_c0;
        x_d += x_d0;
    }

    states[0][0] = a;
    states[0][1] = b;
    states[0][2] = c;
    states[0][3] = d;
    states[1][0] = x_a;
    states[1][1] = x_b;
    states[1][2] = x_c;
    states[1][3] = x_d;
}

/* The constants of the 64 steps in order, for the vectors. */
#define CONSTANT_OF_STEP(f, a, b, c, d, word, rotate, constant) constant,
static const uint32_t MD5_CONSTANTS[64] = {MD5_STEPS(CONSTANT_OF_STEP, MD5_NOTHING_BETWEEN)};

/* ---- lanes, portable vectors: SSE on x86-64, NEON on arm64 ---- */

#define ROUND_F(b, c, d) (((c ^ d) & b) ^ d)
#define ROUND_G(b, c, d) (((b ^ c) & d) ^ c)
#define ROUND_H(b, c, d) (b ^ c ^ d)
#define ROUND_I(b, c, d) ((~d | b) ^ c)

#define LANES_WIDTH 4
#define LANES_VECTOR vector4
#define LANES_ROUND(f, b, c, d) ROUND_##f(b, c, d)
#define LANES_TRANSPOSE transpose_portable
#define LANES_NAME md5_portable_4
#define LANES_SETS 1
#include "md5-lanes.inc"
#undef LANES_WIDTH
#undef LANES_VECTOR
#undef LANES_ROUND
#undef LANES_TRANSPOSE

#if defined(__x86_64__)

/* ---- lanes, AVX2 ---- */

TARGET_BEGIN("avx2")

#define LANES_WIDTH 8
#define LANES_VECTOR vector8
#define LANES_ROUND(f, b, c, d) ROUND_##f(b, c, d)
#define LANES_TRANSPOSE transpose_avx2
#define LANES_NAME md5_avx2_8
#define LANES_SETS 1
#include "md5-lanes.inc"
#define LANES_NAME md5_avx2_16
#define LANES_SETS 2
#include "md5-lanes.inc"
#undef LANES_WIDTH
#undef LANES_VECTOR
#undef LANES_ROUND
#undef LANES_TRANSPOSE

TARGET_END

/* ---- lanes, AVX-512VL ---- */

/* AVX-512VL has any round function in one instruction, a rotate, and 32 registers. Up to 16 streams narrow vectors are
   at least as fast as those of 512 bits, which some CPUs process in two halves. */

TARGET_BEGIN("avx2,avx512f,avx512vl,avx512bw,avx512dq")

/* The truth tables of the round functions for vpternlog. */
#define TERNARY_F 0xca
#define TERNARY_G 0xe4
#define TERNARY_H 0x96
#define TERNARY_I 0x39

#define LANES_WIDTH 4
#define LANES_VECTOR vector4
#define LANES_ROUND(f, b, c, d) (vector4) _mm_ternarylogic_epi32((__m128i)b, (__m128i)c, (__m128i)d, TERNARY_##f)
#define LANES_TRANSPOSE transpose_avx512_4
#define LANES_NAME md5_avx512_4
#define LANES_SETS 1
#include "md5-lanes.inc"
#undef LANES_WIDTH
#undef LANES_VECTOR
#undef LANES_ROUND
#undef LANES_TRANSPOSE

#define LANES_WIDTH 8
#define LANES_VECTOR vector8
#define LANES_ROUND(f, b, c, d) (vector8) _mm256_ternarylogic_epi32((__m256i)b, (__m256i)c, (__m256i)d, TERNARY_##f)
#define LANES_TRANSPOSE transpose_avx512_8
#define LANES_NAME md5_avx512_8
#define LANES_SETS 1
#include "md5-lanes.inc"
#define LANES_NAME md5_avx512_16
#define LANES_SETS 2
#include "md5-lanes.inc"
#undef LANES_WIDTH
#undef LANES_VECTOR
#undef LANES_ROUND
#undef LANES_TRANSPOSE

/* Four sets of narrow vectors would need more registers than there are. Two sets of 512 bits are a tenth faster. */
#define LANES_WIDTH 16
#define LANES_VECTOR vector16
#define LANES_ROUND(f, b, c, d) (vector16) _mm512_ternarylogic_epi32((__m512i)b, (__m512i)c, (__m512i)d, TERNARY_##f)
#define LANES_TRANSPOSE transpose_avx512_16
#define LANES_NAME md5_avx512_32
#define LANES_SETS 2
#include "md5-lanes.inc"
#undef LANES_WIDTH
#undef LANES_VECTOR
#undef LANES_ROUND
#undef LANES_TRANSPOSE

TARGET_END
#endif

/* ---- the choice ---- */

/* The kernels of each ISA, the smallest first. From three streams on, lanes are faster than the pair. */
#if defined(__x86_64__)
static const struct lanes_kernel KERNELS_AVX512[] = {{2, md5_pair},       {4, md5_avx512_4},   {8, md5_avx512_8},
                                                     {16, md5_avx512_16}, {32, md5_avx512_32}, {0, NULL}};
static const struct lanes_kernel KERNELS_AVX2[] = {{2, md5_pair}, {8, md5_avx2_8}, {16, md5_avx2_16}, {0, NULL}};
#endif
static const struct lanes_kernel KERNELS_PORTABLE[] = {{2, md5_pair}, {4, md5_portable_4}, {0, NULL}};

static const struct lanes_kernel *kernels_of_isa(void) {
#if defined(__x86_64__)
    if (isa_in_use() >= ISA_AVX512_GFNI) return KERNELS_AVX512;
    /* On Xeons before Ice Lake, four lanes are faster than the pair even for two streams. */
    if (may_use_avx512()) return &KERNELS_AVX512[1];
    if (isa_in_use() >= ISA_AVX2) return KERNELS_AVX2;
#endif
    return KERNELS_PORTABLE;
}

uint32_t md5_lanes_max(void) { return kernel_for(kernels_of_isa(), MD5_LANES_MAX)->lanes; }

void md5_blocks_many(uint32_t *const *states, const uint8_t *const *data, uint32_t count, size_t blocks) {
    uint32_t done = 0;
    while (count - done > 1) done += run_in_lanes(kernels_of_isa(), states + done, data + done, count - done, blocks);
    if (done < count) md5_blocks(states[done], data[done], blocks);
}
