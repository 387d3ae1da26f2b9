/* lanes.h — what MD5 and SHA-256 share for hashing several streams at once, with one stream in each SIMD lane.
   A transpose function loads one block of each stream, so that words[i] holds word i of every stream. */
#pragma once
#include "digests.h"

/* A table of kernels begins with the narrowest kernel, and ends with a row of zeros. */
struct lanes_kernel {
    uint32_t lanes;
    void (*run)(uint32_t *const *states, const uint8_t *const *data, size_t blocks);
};

/* Returns the smallest kernel that takes `count` streams, else the widest. */
static inline const struct lanes_kernel *kernel_for(const struct lanes_kernel *kernel, uint32_t count) {
    while (kernel->lanes < count && kernel[1].lanes) kernel++;
    return kernel;
}

/* Adds `blocks` blocks to as many of the `count` streams as one kernel takes. Returns the number of these streams. */
static inline uint32_t run_in_lanes(const struct lanes_kernel *kernels, uint32_t *const *states,
                                    const uint8_t *const *data, uint32_t count, size_t blocks) {
    const struct lanes_kernel *kernel = kernel_for(kernels, count);
    const uint32_t now = count < kernel->lanes ? count : kernel->lanes;

    uint32_t *lane_states[MD5_LANES_MAX], unused[8] = {0};
    const uint8_t *lane_data[MD5_LANES_MAX];
    for (uint32_t i = 0; i < kernel->lanes; i++) {
        lane_states[i] = i < now ? states[i] : unused;
        lane_data[i] = i < now ? data[i] : data[0]; /* unused lanes hash the first stream again */
    }

    kernel->run(lane_states, lane_data, blocks);
    return now;
}

typedef uint32_t vector4 __attribute__((vector_size(16)));

INLINE void transpose_portable(const uint8_t *const *data, vector4 *words) {
    for (uint32_t i = 0; i < 16; i++) {
        words[i] = (vector4){load_u32(data[0] + 4 * i), load_u32(data[1] + 4 * i), load_u32(data[2] + 4 * i),
                             load_u32(data[3] + 4 * i)};
    }
}

#if defined(__x86_64__)
#include <immintrin.h>

typedef uint32_t vector8 __attribute__((vector_size(32)));

/* Transposes 8 words of 8 streams, twice. Unpacking works within 128-bit halves, and the last step exchanges halves. */
#define TRANSPOSE_8(data, words)                                                                                     \
    UNROLL for (uint32_t half = 0; half < 2; half++) {                                                               \
        __m256i row[8], pair[8], quad[8];                                                                            \
        UNROLL for (uint32_t i = 0; i < 8; i++) row[i] = _mm256_loadu_si256((const __m256i *)(data[i] + 32 * half)); \
        UNROLL for (uint32_t i = 0; i < 8; i += 2) {                                                                 \
            pair[i] = _mm256_unpacklo_epi32(row[i], row[i + 1]);                                                     \
            pair[i + 1] = _mm256_unpackhi_epi32(row[i], row[i + 1]);                                                 \
        }                                                                                                            \
        UNROLL for (uint32_t i = 0; i < 8; i += 4) {                                                                 \
            quad[i] = _mm256_unpacklo_epi64(pair[i], pair[i + 2]);                                                   \
            quad[i + 1] = _mm256_unpackhi_epi64(pair[i], pair[i + 2]);                                               \
            quad[i + 2] = _mm256_unpacklo_epi64(pair[i + 1], pair[i + 3]);                                           \
            quad[i + 3] = _mm256_unpackhi_epi64(pair[i + 1], pair[i + 3]);                                           \
        }                                                                                                            \
        UNROLL for (uint32_t i = 0; i < 4; i++) {                                                                    \
            words[8 * half + i] = (vector8)_mm256_permute2x128_si256(quad[i], quad[4 + i], 0x20);                    \
            words[8 * half + 4 + i] = (vector8)_mm256_permute2x128_si256(quad[i], quad[4 + i], 0x31);                \
        }                                                                                                            \
    }

TARGET_BEGIN("avx2")

INLINE void transpose_avx2(const uint8_t *const *data, vector8 *words) { TRANSPOSE_8(data, words) }

TARGET_END

TARGET_BEGIN("avx2,avx512f,avx512vl,avx512bw,avx512dq")

INLINE void transpose_avx512_4(const uint8_t *const *data, vector4 *words) {
    UNROLL for (uint32_t quarter = 0; quarter < 4; quarter++) {
        __m128i row[4];
        UNROLL for (uint32_t i = 0; i < 4; i++) row[i] = _mm_loadu_si128((const __m128i *)(data[i] + 16 * quarter));
        const __m128i low01 = _mm_unpacklo_epi32(row[0], row[1]), high01 = _mm_unpackhi_epi32(row[0], row[1]);
        const __m128i low23 = _mm_unpacklo_epi32(row[2], row[3]), high23 = _mm_unpackhi_epi32(row[2], row[3]);
        words[4 * quarter] = (vector4)_mm_unpacklo_epi64(low01, low23);
        words[4 * quarter + 1] = (vector4)_mm_unpackhi_epi64(low01, low23);
        words[4 * quarter + 2] = (vector4)_mm_unpacklo_epi64(high01, high23);
        words[4 * quarter + 3] = (vector4)_mm_unpackhi_epi64(high01, high23);
    }
}

INLINE void transpose_avx512_8(const uint8_t *const *data, vector8 *words) { TRANSPOSE_8(data, words) }

typedef uint32_t vector16 __attribute__((vector_size(64)));

INLINE void transpose_avx512_16(const uint8_t *const *data, vector16 *words) {
    __m512i quad[4][4]; /* [group of four streams][i]: in its 128-bit quarter q, word 4q + i of those streams */
    UNROLL for (uint32_t group = 0; group < 4; group++) {
        __m512i row[4];
        UNROLL for (uint32_t i = 0; i < 4; i++) row[i] = _mm512_loadu_si512(data[4 * group + i]);
        const __m512i low01 = _mm512_unpacklo_epi32(row[0], row[1]), high01 = _mm512_unpackhi_epi32(row[0], row[1]);
        const __m512i low23 = _mm512_unpacklo_epi32(row[2], row[3]), high23 = _mm512_unpackhi_epi32(row[2], row[3]);
        quad[group][0] = _mm512_unpacklo_epi64(low01, low23);
        quad[group][1] = _mm512_unpackhi_epi64(low01, low23);
        quad[group][2] = _mm512_unpacklo_epi64(high01, high23);
        quad[group][3] = _mm512_unpackhi_epi64(high01, high23);
    }
    UNROLL for (uint32_t i = 0; i < 4; i++) {
        const __m512i even01 = _mm512_shuffle_i32x4(quad[0][i], quad[1][i], 0x88),
                      odd01 = _mm512_shuffle_i32x4(quad[0][i], quad[1][i], 0xdd);
        const __m512i even23 = _mm512_shuffle_i32x4(quad[2][i], quad[3][i], 0x88),
                      odd23 = _mm512_shuffle_i32x4(quad[2][i], quad[3][i], 0xdd);
        words[i] = (vector16)_mm512_shuffle_i32x4(even01, even23, 0x88);
        words[4 + i] = (vector16)_mm512_shuffle_i32x4(odd01, odd23, 0x88);
        words[8 + i] = (vector16)_mm512_shuffle_i32x4(even01, even23, 0xdd);
        words[12 + i] = (vector16)_mm512_shuffle_i32x4(odd01, odd23, 0xdd);
    }
}

TARGET_END
#endif
