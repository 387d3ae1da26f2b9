/* cpu.h — the instruction sets (ISAs), and the macros that compile code for one of them. Internal to the library. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* The ISAs, the best last. arm64 has 0 and 1; x86-64 has 0 and 2 to 4. */
enum sherd_isa {
    ISA_PORTABLE = 0,
    ISA_NEON = 1,
    ISA_AVX2 = 2,
    ISA_AVX2_GFNI = 3,
    ISA_AVX512_GFNI = 4,
};

/* Returns the ISA in use by one relaxed atomic load. cpuid would be too slow here: it traps in virtual machines. */
enum sherd_isa isa_in_use(void);

/* True if the CPU has AVX-512 (F, DQ, BW and VL), and sherd_init was not limited to a lower ISA. Xeons before Ice Lake
   have AVX-512 without GFNI, so their ISA is ISA_AVX2, but their digests can still use AVX-512. */
bool may_use_avx512(void);

/* Functions between TARGET_BEGIN("avx2") and TARGET_END may use AVX2. The rest of the library may not. */
#define TARGET_PRAGMA(text) _Pragma(#text)
#if defined(__clang__)
#define TARGET_BEGIN(features) \
    TARGET_PRAGMA(clang attribute push(__attribute__((target(features))), apply_to = function))
#define TARGET_END _Pragma("clang attribute pop")
#else
#define TARGET_BEGIN(features) _Pragma("GCC push_options") TARGET_PRAGMA(GCC target(features))
#define TARGET_END _Pragma("GCC pop_options")
#endif

/* Unrolls a loop over registers completely. Otherwise the compiler would put them into an array in memory. */
#if defined(__clang__)
#define UNROLL _Pragma("clang loop unroll(full)")
#else
#define UNROLL _Pragma("GCC unroll 8")
#endif
#define INLINE static inline __attribute__((always_inline))
#define NOT_INLINE __attribute__((noinline))

#define JOIN_(left, right) left##right
#define JOIN(left, right) JOIN_(left, right)

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the codec reads words from bytes: little-endian only");
