/* records.c — the records of a connection between nodes without TLS (ADR 0068). A record is [u32 bytes of
 * ciphertext, big-endian][ciphertext][tag]. Its number in its direction is its nonce, so a record is authentic only
 * at its position in the stream. */
#include "aead.h"
#include "../codec.h"

#include <string.h>

#define LENGTH_BYTES 4

struct direction {
    struct gcm_key gcm;
    uint8_t key[AEAD_KEY_BYTES];
    uint64_t records;
    uint32_t cipher;
};

#define ALIGNMENT _Alignof(struct direction)
_Static_assert(sizeof(struct direction) + ALIGNMENT <= SHERD_RECORD_STATE_BYTES, "JavaScript reserves so much");

static const struct aad NO_AAD = {(const uint8_t *)"", 0};

/* JavaScript cannot align its memory. */
static struct direction *direction_in(void *state) {
    return (struct direction *)(((uintptr_t)state + ALIGNMENT - 1) & ~(uintptr_t)(ALIGNMENT - 1));
}

static void next_nonce(struct direction *direction, uint8_t nonce[AEAD_NONCE_BYTES]) {
    const uint64_t number = __builtin_bswap64(direction->records);
    direction->records++;

    memset(nonce, 0, AEAD_NONCE_BYTES - sizeof number);
    memcpy(nonce + AEAD_NONCE_BYTES - sizeof number, &number, sizeof number);
}

SHERD_API void sherd_record_init(void *state, uint32_t cipher, const uint8_t *key) {
    struct direction *direction = direction_in(state);
    direction->cipher = cipher;
    direction->records = 0;
    memcpy(direction->key, key, AEAD_KEY_BYTES);
    if (cipher == SHERD_AES_256_GCM) gcm_expand(key, &direction->gcm);
}

void record_seal(void *state, const uint8_t *in, size_t bytes, uint8_t *out, uint8_t *tag) {
    struct direction *direction = direction_in(state);
    uint8_t nonce[AEAD_NONCE_BYTES];
    next_nonce(direction, nonce);

    if (direction->cipher == SHERD_AES_256_GCM) gcm_seal(&direction->gcm, nonce, NO_AAD, in, bytes, out, tag);
    else chacha_seal(direction->key, nonce, NO_AAD, in, bytes, out, tag);
}

int record_open(void *state, uint8_t *sealed, size_t bytes, const uint8_t *tag) {
    struct direction *direction = direction_in(state);
    uint8_t nonce[AEAD_NONCE_BYTES];
    next_nonce(direction, nonce);

    if (direction->cipher == SHERD_AES_256_GCM) {
        return gcm_open_in_one_pass(&direction->gcm, nonce, NO_AAD, sealed, bytes, tag);
    }
    return chacha_open(direction->key, nonce, NO_AAD, sealed, bytes, sealed, tag);
}

SHERD_API void sherd_record_seal(void *state, const uint8_t *in, uint32_t bytes, uint8_t *out) {
    const uint32_t length = __builtin_bswap32(bytes);
    memcpy(out, &length, LENGTH_BYTES);
    record_seal(state, in, bytes, out + LENGTH_BYTES, out + LENGTH_BYTES + bytes);
}

SHERD_API int32_t sherd_record_open(void *state, uint8_t *sealed, uint32_t bytes) {
    return record_open(state, sealed, bytes, sealed + bytes);
}

SHERD_API int32_t sherd_has_aes(void) { return gcm_kernel_in_use()->stream != aes_stream_portable; }
