/* emulated-vaes.h — lets one x86-64 CPU run all three AES-GCM kernels, whether it has VAES and VPCLMULQDQ or not.
   scripts/codec-native.sh includes this file before cpu.c and gcm-kernels.c.

   With EMULATED_VAES=1, cpuid reports these instructions, and each is replaced by its 128-bit form on every lane.
   With EMULATED_VAES=0, cpuid hides them, so that the AES-NI kernel is chosen. */
#pragma once
#include <cpuid.h>
#include <immintrin.h>

/* cpuid leaf 7, ecx. The ciphers use no GFNI instruction, but their AVX-512 kernels are chosen only with GFNI. */
#define CPUID_GFNI (1u << 8)
#define CPUID_VAES_VPCLMUL (3u << 9)

static inline int emulated_cpuid(unsigned leaf, unsigned subleaf, unsigned *eax, unsigned *ebx, unsigned *ecx,
                                 unsigned *edx) {
    if (!__get_cpuid_count(leaf, subleaf, eax, ebx, ecx, edx)) return 0;
    if (leaf != 7) return 1;

    *ecx |= CPUID_GFNI | CPUID_VAES_VPCLMUL;
    if (!EMULATED_VAES) *ecx &= ~CPUID_VAES_VPCLMUL;
    return 1;
}
#define __get_cpuid_count emulated_cpuid

/* Any other operation is the selector of a carry-less multiplication. */
enum { AES_ROUND = -1, AES_LAST_ROUND = -2 };

/* Not inlined, because within a wide kernel the compiler may choose an encoding that needs VAES. */
__attribute__((noinline, unused, target("avx,aes,pclmul")))
static __m128i on_lane(__m128i a, __m128i b, int operation) {
    if (operation == AES_ROUND) return _mm_aesenc_si128(a, b);
    if (operation == AES_LAST_ROUND) return _mm_aesenclast_si128(a, b);

    if (operation & 0x01) a = _mm_srli_si128(a, 8);
    if (operation & 0x10) b = _mm_srli_si128(b, 8);
    return _mm_clmulepi64_si128(a, b, 0x00);
}

#define ON_LANES(type, a, b, operation)                                                 \
    ({                                                                                  \
        union {                                                                         \
            type whole;                                                                 \
            __m128i lanes[sizeof(type) / 16];                                           \
        } left = {a}, right = {b};                                                      \
        for (unsigned lane = 0; lane < sizeof(type) / 16; lane++)                       \
            left.lanes[lane] = on_lane(left.lanes[lane], right.lanes[lane], operation); \
        left.whole;                                                                     \
    })

#undef _mm256_clmulepi64_epi128
#undef _mm512_clmulepi64_epi128
#define _mm256_clmulepi64_epi128(a, b, selector) ON_LANES(__m256i, a, b, selector)
#define _mm512_clmulepi64_epi128(a, b, selector) ON_LANES(__m512i, a, b, selector)
#define _mm256_aesenc_epi128(a, b) ON_LANES(__m256i, a, b, AES_ROUND)
#define _mm512_aesenc_epi128(a, b) ON_LANES(__m512i, a, b, AES_ROUND)
#define _mm256_aesenclast_epi128(a, b) ON_LANES(__m256i, a, b, AES_LAST_ROUND)
#define _mm512_aesenclast_epi128(a, b) ON_LANES(__m512i, a, b, AES_LAST_ROUND)
