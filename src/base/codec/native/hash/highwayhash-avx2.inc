/* highwayhash-avx2.inc — a 256-bit vector in an AVX2 register. highwayhash-kernels.c includes it for two ISAs,
   because an inline function belongs to the instruction set that it is compiled for. */
#define VECTOR __m256i

INLINE VECTOR ISA(load)(const void *from) { return _mm256_loadu_si256((const __m256i *)from); }
INLINE void ISA(store)(void *to, VECTOR a) { _mm256_storeu_si256((__m256i *)to, a); }
INLINE VECTOR ISA(add)(VECTOR a, VECTOR b) { return _mm256_add_epi64(a, b); }
INLINE VECTOR ISA (xor)(VECTOR a, VECTOR b) { return _mm256_xor_si256(a, b); }
INLINE VECTOR ISA(multiply_low_by_high)(VECTOR a, VECTOR b) { return _mm256_mul_epu32(a, _mm256_srli_epi64(b, 32)); }
INLINE VECTOR ISA(zipper)(VECTOR a) { return _mm256_shuffle_epi8(a, _mm256_setr_epi8(ZIPPER, ZIPPER)); }
INLINE VECTOR ISA(permute)(VECTOR a) {
    return _mm256_permutevar8x32_epi32(a, _mm256_setr_epi32(5, 4, 7, 6, 1, 0, 3, 2));
}
