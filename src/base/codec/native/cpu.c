/* cpu.c — runtime CPU dispatch: the CPU is queried once, and one atomic word caches the result. */
#include "cpu.h"
#include "codec.h"

#include <stdatomic.h>

#define NOT_CHOSEN (-1)

static _Atomic int32_t chosen_isa = NOT_CHOSEN;
static _Atomic bool is_avx512_chosen;

#if defined(__x86_64__)
#include <cpuid.h>

/* XCR0: which registers the operating system saves. */
#define XCR0_YMM 0x06u
#define XCR0_ZMM 0xe6u

/* cpuid leaf 1, ecx */
#define OSXSAVE (1u << 27)
/* cpuid leaf 7, ebx and ecx */
#define AVX2 (1u << 5)
#define AVX512_F_DQ_BW_VL ((1u << 16) | (1u << 17) | (1u << 30) | (1u << 31))
#define BMI2 (1u << 8)
#define GFNI (1u << 8)

static uint32_t saved_registers(void) {
    uint32_t low, high;
    __asm__("xgetbv" : "=a"(low), "=d"(high) : "c"(0));
    return low;
}

/* The caller has checked that the CPU has AVX2, so xgetbv is available. */
static bool has_avx512(void) {
    uint32_t eax, ebx, ecx, edx;
    if (!__get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx)) return false;

    const uint32_t needed = AVX512_F_DQ_BW_VL | BMI2;
    return (saved_registers() & XCR0_ZMM) == XCR0_ZMM && (ebx & needed) == needed;
}

static enum sherd_isa best_isa(void) {
    uint32_t eax, ebx, ecx, edx;
    if (!__get_cpuid(1, &eax, &ebx, &ecx, &edx) || !(ecx & OSXSAVE)) return ISA_PORTABLE;

    const uint32_t saved = saved_registers();
    if (!__get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx)) return ISA_PORTABLE;
    if ((saved & XCR0_YMM) != XCR0_YMM || !(ebx & AVX2)) return ISA_PORTABLE;
    if (!(ecx & GFNI)) return ISA_AVX2;
    return has_avx512() ? ISA_AVX512_GFNI : ISA_AVX2_GFNI;
}

#elif defined(__aarch64__)

static enum sherd_isa best_isa(void) { return ISA_NEON; }

#else

static enum sherd_isa best_isa(void) { return ISA_PORTABLE; }

#endif

/* Returns the best ISA of this architecture that is not above `limit`. */
static enum sherd_isa isa_at_most(enum sherd_isa best, int32_t limit) {
    if (limit < 0 || limit >= (int32_t)best) return best;
    if (best > ISA_NEON && limit == ISA_NEON) return ISA_PORTABLE;
    return (enum sherd_isa)limit;
}

int32_t sherd_init(int32_t isa) {
    const int32_t use = (int32_t)isa_at_most(best_isa(), isa);
#if defined(__x86_64__)
    const bool is_unlimited = isa < 0 || isa >= ISA_AVX512_GFNI;
    atomic_store_explicit(&is_avx512_chosen, is_unlimited && use >= ISA_AVX2 && has_avx512(), memory_order_relaxed);
#endif
    atomic_store_explicit(&chosen_isa, use, memory_order_relaxed);
    return use;
}

enum sherd_isa isa_in_use(void) {
    const int32_t isa = atomic_load_explicit(&chosen_isa, memory_order_relaxed);
    return (enum sherd_isa)(isa == NOT_CHOSEN ? sherd_init(NOT_CHOSEN) : isa);
}

bool may_use_avx512(void) {
    return isa_in_use() >= ISA_AVX2 && atomic_load_explicit(&is_avx512_chosen, memory_order_relaxed);
}

int32_t sherd_isa(void) { return (int32_t)isa_in_use(); }
