/* sha512.c — SHA-512 (FIPS 180-4) of one stream, for S3's SHA512 checksum: portable, with a partial block of its
   own. */
#include "digests.h"

static const uint64_t START[8] = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b, 0xa54ff53a5f1d36f1,
                                  0x510e527fade682d1, 0x9b05688c2b3e6c1f, 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};

static const uint64_t ROUND[80] = {
    0x428a2f98d728ae22, 0x7137449123ef65cd, 0xb5c0fbcfec4d3b2f, 0xe9b5dba58189dbbc, 0x3956c25bf348b538,
    0x59f111f1b605d019, 0x923f82a4af194f9b, 0xab1c5ed5da6d8118, 0xd807aa98a3030242, 0x12835b0145706fbe,
    0x243185be4ee4b28c, 0x550c7dc3d5ffb4e2, 0x72be5d74f27b896f, 0x80deb1fe3b1696b1, 0x9bdc06a725c71235,
    0xc19bf174cf692694, 0xe49b69c19ef14ad2, 0xefbe4786384f25e3, 0x0fc19dc68b8cd5b5, 0x240ca1cc77ac9c65,
    0x2de92c6f592b0275, 0x4a7484aa6ea6e483, 0x5cb0a9dcbd41fbd4, 0x76f988da831153b5, 0x983e5152ee66dfab,
    0xa831c66d2db43210, 0xb00327c898fb213f, 0xbf597fc7beef0ee4, 0xc6e00bf33da88fc2, 0xd5a79147930aa725,
    0x06ca6351e003826f, 0x142929670a0e6e70, 0x27b70a8546d22ffc, 0x2e1b21385c26c926, 0x4d2c6dfc5ac42aed,
    0x53380d139d95b3df, 0x650a73548baf63de, 0x766a0abb3c77b2a8, 0x81c2c92e47edaee6, 0x92722c851482353b,
    0xa2bfe8a14cf10364, 0xa81a664bbc423001, 0xc24b8b70d0f89791, 0xc76c51a30654be30, 0xd192e819d6ef5218,
    0xd69906245565a910, 0xf40e35855771202a, 0x106aa07032bbd1b8, 0x19a4c116b8d2d0c8, 0x1e376c085141ab53,
    0x2748774cdf8eeb99, 0x34b0bcb5e19b48a8, 0x391c0cb3c5c95a63, 0x4ed8aa4ae3418acb, 0x5b9cca4f7763e373,
    0x682e6ff3d6b2b8a3, 0x748f82ee5defb2fc, 0x78a5636f43172f60, 0x84c87814a1f0ab72, 0x8cc702081a6439ec,
    0x90befffa23631e28, 0xa4506cebde82bde9, 0xbef9a3f7b2c67915, 0xc67178f2e372532b, 0xca273eceea26619c,
    0xd186b8c721c0c207, 0xeada7dd6cde0eb1e, 0xf57d4f7fee6ed178, 0x06f067aa72176fba, 0x0a637dc5a2c898a6,
    0x113f9804bef90dae, 0x1b710b35131c471b, 0x28db77f523047d84, 0x32caab7b40c72493, 0x3c9ebe0a15c9bebc,
    0x431d67c49c100d4c, 0x4cc5d4becb3e42b6, 0x597f299cfc657e2a, 0x5fcb6fab3ad6faec, 0x6c44198c4a475817};

INLINE uint64_t rotate_right(uint64_t x, int n) { return (x >> n) | (x << (64 - n)); }

static void blocks(uint64_t state[8], const uint8_t *data, size_t count) {
    for (; count; count--, data += SHA512_BLOCK) {
        uint64_t w[80], v[8];
        for (uint32_t i = 0; i < 16; i++) w[i] = __builtin_bswap64(load_u64(data + 8 * i));
        for (uint32_t i = 16; i < 80; i++) {
            const uint64_t a = w[i - 15], b = w[i - 2];
            w[i] = w[i - 16] + w[i - 7] + (rotate_right(a, 1) ^ rotate_right(a, 8) ^ (a >> 7)) +
                   (rotate_right(b, 19) ^ rotate_right(b, 61) ^ (b >> 6));
        }

        memcpy(v, state, sizeof v);
        for (uint32_t i = 0; i < 80; i++) {
            const uint64_t a = v[0], e = v[4];
            const uint64_t first = v[7] + (rotate_right(e, 14) ^ rotate_right(e, 18) ^ rotate_right(e, 41)) +
                                   ((e & v[5]) ^ (~e & v[6])) + ROUND[i] + w[i];
            const uint64_t second = (rotate_right(a, 28) ^ rotate_right(a, 34) ^ rotate_right(a, 39)) +
                                    ((a & v[1]) ^ (a & v[2]) ^ (v[1] & v[2]));
            memmove(v + 1, v, 7 * sizeof v[0]);
            v[4] += first;
            v[0] = first + second;
        }

        for (uint32_t i = 0; i < 8; i++) state[i] += v[i];
    }
}

void sha512_start(struct sha512 *s) { memcpy(s->words, START, sizeof START); }

void sha512_update(struct sha512 *s, const uint8_t *data, size_t bytes) {
    if (s->partial_bytes) {
        const size_t missing = SHA512_BLOCK - s->partial_bytes, taken = bytes < missing ? bytes : missing;
        memcpy(s->partial + s->partial_bytes, data, taken);
        s->partial_bytes += (uint32_t)taken;
        data += taken;
        bytes -= taken;
        if (s->partial_bytes < SHA512_BLOCK) return;
        blocks(s->words, s->partial, 1);
    }

    blocks(s->words, data, bytes / SHA512_BLOCK);
    s->partial_bytes = (uint32_t)(bytes % SHA512_BLOCK);
    memcpy(s->partial, data + bytes - s->partial_bytes, s->partial_bytes);
}

/* Adds the padding: a one bit, zeros, and the length in bits as 16 bytes, of which the first 8 are always zero here. */
void sha512_final(struct sha512 s, uint64_t bytes, uint8_t *out64) {
    uint8_t last[2 * SHA512_BLOCK] = {0};
    memcpy(last, s.partial, s.partial_bytes);
    last[s.partial_bytes] = 0x80;
    const size_t count = s.partial_bytes < SHA512_BLOCK - 16 ? 1 : 2;
    store_be64(last + count * SHA512_BLOCK - 8, bytes * 8);

    blocks(s.words, last, count);
    for (uint32_t i = 0; i < 8; i++) store_be64(out64 + 8 * i, s.words[i]);
}
