/* aead.h — the parts of AES-256-GCM and ChaCha20-Poly1305. Internal to the library.
   Everything here takes a time that depends on lengths only: no table is read at a secret index, and no branch
   depends on a secret bit. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define AEAD_KEY_BYTES 32
#define AEAD_NONCE_BYTES 12
#define AEAD_TAG_BYTES 16
#define AES_ROUNDS 14
#define GHASH_POWERS 16
#define GCM_STEP_BYTES 128

/* Round keys in the byte order of FIPS 197. */
struct aes_key {
    _Alignas(64) uint8_t round[AES_ROUNDS + 1][16];
};

/* Powers 1 to GHASH_POWERS of the hash key in POLYVAL's form (RFC 8452, appendix A), low word first. */
struct ghash_key {
    _Alignas(64) uint64_t power[GHASH_POWERS][2];
};

struct gcm_key {
    struct aes_key aes;
    struct ghash_key hash;
};

struct gcm_kernel {
    /* XORs `in` with the key stream that starts at `counter`. `out` may be `in`, or begin before it. */
    void (*stream)(const struct aes_key *key, const uint8_t nonce[AEAD_NONCE_BYTES], uint32_t counter,
                   const uint8_t *in, uint8_t *out, size_t bytes);
    void (*hash)(const struct ghash_key *key, uint64_t state[2], const uint8_t *data, size_t blocks);
    /* Runs `stream` on `in` and `hash` on `hashed` in one pass. NULL if the kernel has only the separate passes.
       `bytes` is a multiple of GCM_STEP_BYTES. Each step reads before it writes, so `hashed` may be `in`, or begin one
       step before `out`. */
    void (*stream_and_hash)(const struct gcm_key *key, const uint8_t nonce[AEAD_NONCE_BYTES], uint32_t counter,
                            const uint8_t *in, uint8_t *out, size_t bytes, uint64_t state[2], const uint8_t *hashed);
};

/* The kernel for the ISA in use and for the instructions that the CPU has in addition. */
const struct gcm_kernel *gcm_kernel_in_use(void);

/* aes-portable.c */
void aes_expand(const uint8_t key[AEAD_KEY_BYTES], struct aes_key *out);
void aes_stream_portable(const struct aes_key *key, const uint8_t nonce[AEAD_NONCE_BYTES], uint32_t counter,
                         const uint8_t *in, uint8_t *out, size_t bytes);

/* ghash.c */
void ghash_expand(const uint8_t h[16], struct ghash_key *out);
void ghash_portable(const struct ghash_key *key, uint64_t state[2], const uint8_t *data, size_t blocks);

void gcm_expand(const uint8_t key[AEAD_KEY_BYTES], struct gcm_key *out);

/* Additional data: authenticated and not encrypted. */
struct aad {
    const uint8_t *data;
    size_t bytes;
};

void gcm_seal(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes,
              uint8_t *out, uint8_t *tag);
/* Returns 1 if the message is authentic. Only then `out` is written; it may be `in`, or begin before it. */
int gcm_open(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes,
             uint8_t *out, const uint8_t *tag);
/* Like gcm_open in place, but faster, because it may decrypt while it verifies. If the message is not authentic, the
   decrypted bytes are overwritten with zeros. No other thread may read `text` during the call. */
int gcm_open_in_one_pass(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, uint8_t *text, size_t bytes,
                         const uint8_t *tag);

void chacha_seal(const uint8_t *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes,
                 uint8_t *out, uint8_t *tag);
int chacha_open(const uint8_t *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes, uint8_t *out,
                const uint8_t *tag);

/* records.c — the next record of a direction that sherd_record_init has set up. record_open decrypts in place, and
   returns 1, if the record is authentic. */
void record_seal(void *state, const uint8_t *in, size_t bytes, uint8_t *out, uint8_t *tag);
int record_open(void *state, uint8_t *sealed, size_t bytes, const uint8_t *tag);

/* Returns 1 if the 16 bytes are the same. */
int same_tag(const uint8_t *a, const uint8_t *b);
/* Writes zeros, which the compiler does not optimize away. */
void wipe(void *memory, size_t bytes);
