/* highwayhash-kernels.c — the rounds of HighwayHash for each ISA, in the order of enum sherd_isa. The hash of one
 * message is a chain of dependent multiplications, which leaves most of the CPU idle. So several messages are hashed
 * side by side, in lanes: as many as the isa's registers hold, at four 256-bit vectors each. An ISA defines its
 * operations on one 256-bit vector, and highwayhash-lanes.inc makes the loops from them. */
#include "highwayhash-kernels.h"

#include "../cpu.h"

#include <string.h>

/* The order of each 16 bytes after the algorithm's "zipper merge". */
#define ZIPPER 3, 12, 2, 5, 14, 1, 15, 0, 11, 4, 10, 13, 9, 6, 8, 7

/* ---- Portable: the compiler's generic vectors, which it lowers to whatever there is ---- */

typedef uint64_t words_of_4 __attribute__((vector_size(32)));
typedef uint8_t bytes_of_32 __attribute__((vector_size(32)));

#define ISA(name) JOIN(name, _portable)
#define ISA_LANES 1
#define VECTOR words_of_4

INLINE VECTOR ISA(load)(const void *from) {
    VECTOR value;
    memcpy(&value, from, sizeof value);
    return value;
}
INLINE void ISA(store)(void *to, VECTOR value) { memcpy(to, &value, sizeof value); }
INLINE VECTOR ISA(add)(VECTOR a, VECTOR b) { return a + b; }
INLINE VECTOR ISA (xor)(VECTOR a, VECTOR b) { return a ^ b; }
INLINE VECTOR ISA(multiply_low_by_high)(VECTOR a, VECTOR b) { return (a & 0xffffffff) * (b >> 32); }
INLINE VECTOR ISA(zipper)(VECTOR a) {
    const bytes_of_32 bytes = (bytes_of_32)a;
    return (VECTOR)__builtin_shufflevector(bytes, bytes, ZIPPER, 19, 28, 18, 21, 30, 17, 31, 16, 27, 20, 26, 29, 25, 22,
                                           24, 23);
}
INLINE VECTOR ISA(permute)(VECTOR a) {
    const VECTOR swapped = a >> 32 | a << 32;
    return __builtin_shufflevector(swapped, swapped, 2, 3, 0, 1);
}

#include "highwayhash-lanes.inc"

/* ---- NEON: a vector is two registers ---- */

#if defined(__aarch64__)
#include <arm_neon.h>

struct neon_pair {
    uint64x2_t low, high;
};

#define ISA(name) JOIN(name, _neon)
#define ISA_LANES 2
#define VECTOR struct neon_pair

INLINE VECTOR ISA(load)(const void *from) {
    const uint8_t *bytes = from;
    return (VECTOR){vreinterpretq_u64_u8(vld1q_u8(bytes)), vreinterpretq_u64_u8(vld1q_u8(bytes + 16))};
}
INLINE void ISA(store)(void *to, VECTOR a) {
    uint8_t *bytes = to;
    vst1q_u8(bytes, vreinterpretq_u8_u64(a.low));
    vst1q_u8(bytes + 16, vreinterpretq_u8_u64(a.high));
}
INLINE VECTOR ISA(add)(VECTOR a, VECTOR b) { return (VECTOR){vaddq_u64(a.low, b.low), vaddq_u64(a.high, b.high)}; }
INLINE VECTOR ISA (xor)(VECTOR a, VECTOR b) { return (VECTOR){veorq_u64(a.low, b.low), veorq_u64(a.high, b.high)}; }
INLINE uint64x2_t multiply_half(uint64x2_t a, uint64x2_t b) { return vmull_u32(vmovn_u64(a), vshrn_n_u64(b, 32)); }
INLINE VECTOR ISA(multiply_low_by_high)(VECTOR a, VECTOR b) {
    return (VECTOR){multiply_half(a.low, b.low), multiply_half(a.high, b.high)};
}
INLINE uint64x2_t zip_half(uint64x2_t a) {
    static const uint8_t order[16] = {ZIPPER};
    return vreinterpretq_u64_u8(vqtbl1q_u8(vreinterpretq_u8_u64(a), vld1q_u8(order)));
}
INLINE VECTOR ISA(zipper)(VECTOR a) { return (VECTOR){zip_half(a.low), zip_half(a.high)}; }
INLINE uint64x2_t swap_word_halves(uint64x2_t a) {
    return vreinterpretq_u64_u32(vrev64q_u32(vreinterpretq_u32_u64(a)));
}
INLINE VECTOR ISA(permute)(VECTOR a) { return (VECTOR){swap_word_halves(a.high), swap_word_halves(a.low)}; }

#include "highwayhash-lanes.inc"
#endif

#if defined(__x86_64__)
#include <immintrin.h>

/* ---- AVX2: 16 registers, four lanes ---- */

TARGET_BEGIN("avx2")
#define ISA(name) JOIN(name, _avx2)
#define ISA_LANES 4
#include "highwayhash-avx2.inc"
#include "highwayhash-lanes.inc"
TARGET_END

/* ---- AVX-512VL: six lanes, for it has 32 registers of 256 bits. Vectors of 512 bits measured slower. ---- */

TARGET_BEGIN("avx2,avx512f,avx512vl,avx512bw,avx512dq")
#define ISA(name) JOIN(name, _avx512)
#define ISA_LANES 6
#include "highwayhash-avx2.inc"
#include "highwayhash-lanes.inc"
TARGET_END
#endif

/* ---- Choice ---- */

const struct hash_kernel *hash_kernel_in_use(void) {
    switch (isa_in_use()) {
#if defined(__aarch64__)
    case ISA_NEON: return &hash_kernel_neon;
#elif defined(__x86_64__)
    case ISA_AVX2:
    case ISA_AVX2_GFNI: return &hash_kernel_avx2;
    case ISA_AVX512_GFNI: return &hash_kernel_avx512;
#endif
    default: return &hash_kernel_portable;
    }
}
