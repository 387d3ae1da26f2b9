/* digests.h — the algorithms that digests.c calls. Internal to the library.
   MD5, SHA-1 and SHA-256 take whole blocks of 64 bytes and a chaining state in host words; digests.c does their
   padding. SHA-512 and xxHash have blocks of other sizes and keep a partial block of their own. digests.c counts the
   bytes of the stream for all of them. */
#pragma once
#include "../cpu.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define DIGEST_BLOCK 64
/* An upper bound of sherd_digest_bytes(), for states on the stack. */
#define DIGEST_STATE_BYTES_MAX 1024

enum digest_flag {
    DIGEST_MD5 = 1,
    DIGEST_SHA256 = 2,
    DIGEST_CRC32 = 4,
    DIGEST_CRC32C = 8,
    DIGEST_CRC64NVME = 16,
    DIGEST_SHA1 = 32,
    DIGEST_SHA512 = 64,
    DIGEST_XXHASH64 = 128,
    DIGEST_XXHASH3 = 256,
    DIGEST_XXHASH128 = 512,
};

/* Instructions that an ISA level does not imply, queried once. Those for wide registers count only at levels that
 * have such registers, so that sherd_init(0) selects portable code here too. */
enum cpu_feature {
    FEATURE_SHA = 1,
    FEATURE_PCLMUL = 2,
    FEATURE_VPCLMUL_ZMM = 4,
    FEATURE_BMI = 8, /* BMI1 and BMI2 */
};

/* Finds the features and fills the CRC tables. The loader calls it; further calls do nothing. */
void sherd_digests_init(void);
/* Returns the features that the ISA in use may use: a set of enum cpu_feature. */
uint32_t digest_features(void);

/* md5.c */
#define MD5_LANES_MAX 32
extern const uint32_t MD5_START[4];
void md5_blocks(uint32_t state[4], const uint8_t *data, size_t blocks);
/* Adds `blocks` blocks to each of `count` (0..MD5_LANES_MAX) streams. */
void md5_blocks_many(uint32_t *const *states, const uint8_t *const *data, uint32_t count, size_t blocks);
/* Returns how many streams one call runs at once on the ISA in use. */
uint32_t md5_lanes_max(void);

/* sha256.c */
#define SHA256_LANES_MAX 16
extern const uint32_t SHA256_START[8], SHA256_CONSTANTS[64];
void sha256_blocks(uint32_t state[8], const uint8_t *data, size_t blocks);
/* Adds `blocks` blocks to each of `count` streams. */
void sha256_blocks_many(uint32_t *const *states, const uint8_t *const *data, uint32_t count, size_t blocks);
/* Adds blocks to both digests of one stream. With SHA instructions SHA-256 costs little time beside MD5. */
void md5_sha256_blocks(uint32_t md5[4], uint32_t sha256[8], const uint8_t *data, size_t blocks);

/* sha256-software.c — the same functions for CPUs without SHA instructions. */
void sha256_software(uint32_t state[8], const uint8_t *data, size_t blocks);
void sha256_software_many(uint32_t *const *states, const uint8_t *const *data, uint32_t count, size_t blocks);
void md5_sha256_software(uint32_t md5[4], uint32_t sha256[8], const uint8_t *data, size_t blocks);
uint32_t sha256_software_lanes(void);

/* sha1.c */
extern const uint32_t SHA1_START[5];
void sha1_blocks(uint32_t state[5], const uint8_t *data, size_t blocks);

/* sha512.c */
#define SHA512_BLOCK 128
struct sha512 {
    uint64_t words[8];
    uint8_t partial[SHA512_BLOCK];
    uint32_t partial_bytes;
};
void sha512_start(struct sha512 *s);
void sha512_update(struct sha512 *s, const uint8_t *data, size_t bytes);
/* `bytes` is the length of the whole stream, as in the functions for xxHash. */
void sha512_final(struct sha512 s, uint64_t bytes, uint8_t *out64);

/* xxhash.c — a state is filled with zeros, and then given to its start function. */
#define XXH64_STRIPE 32
struct xxh64 {
    uint64_t words[4];
    uint8_t partial[XXH64_STRIPE];
    uint32_t partial_bytes;
};
void xxh64_start(struct xxh64 *s);
void xxh64_update(struct xxh64 *s, const uint8_t *data, size_t bytes);
void xxh64_final(const struct xxh64 *s, uint64_t bytes, uint8_t *out8);

#define XXH3_BUFFER 256
struct xxh3 {
    uint64_t sums[8];
    uint8_t buffer[XXH3_BUFFER];
    uint32_t buffered, stripes; /* stripes counts those of the current block */
};
void xxh3_start(struct xxh3 *s);
void xxh3_update(struct xxh3 *s, const uint8_t *data, size_t bytes);
/* Writes the hash of 64 bits and the one of 128. */
void xxh3_final(struct xxh3 s, uint64_t bytes, uint8_t *out8, uint8_t *out16);

/* crc.c — registers are kept inverted, as the algorithms define it: they start with all ones, and crc_value inverts
   them again. */
struct crc;
extern struct crc CRC32, CRC32C, CRC64NVME;
void crc_tables_init(void);
uint64_t crc_start(const struct crc *crc);
uint64_t crc_update(const struct crc *crc, uint64_t reg, const uint8_t *data, size_t bytes);
uint64_t crc_value(const struct crc *crc, uint64_t reg);
/* Returns the CRC of A followed by B, from both CRCs and the length of B. */
uint64_t crc_combine(const struct crc *crc, uint64_t a, uint64_t b, uint64_t bytes_b);

/* These read and write unaligned words. Compilers make one instruction of each. */
INLINE uint32_t load_u32(const uint8_t *p) {
    uint32_t x;
    memcpy(&x, p, 4);
    return x;
}

INLINE uint64_t load_u64(const uint8_t *p) {
    uint64_t x;
    memcpy(&x, p, 8);
    return x;
}

INLINE void store_be32(uint8_t *p, uint32_t x) {
    x = __builtin_bswap32(x);
    memcpy(p, &x, 4);
}

INLINE void store_be64(uint8_t *p, uint64_t x) {
    x = __builtin_bswap64(x);
    memcpy(p, &x, 8);
}
