/* aes-gcm.c — AES-256-GCM of whole messages (NIST SP 800-38D, 96-bit nonces) on the kernels of gcm-kernels.c. */
#include "aead.h"

#include <string.h>

void wipe(void *memory, size_t bytes) {
    memset(memory, 0, bytes);
    __asm__ volatile("" : : "r"(memory) : "memory");
}

int same_tag(const uint8_t *a, const uint8_t *b) {
    uint8_t differences = 0;
    for (int i = 0; i < AEAD_TAG_BYTES; i++) differences |= a[i] ^ b[i];
    return differences == 0;
}

void gcm_expand(const uint8_t key[AEAD_KEY_BYTES], struct gcm_key *out) {
    uint8_t h[128] = {0};
    aes_expand(key, &out->aes);
    gcm_kernel_in_use()->stream(&out->aes, h, 0, h, h, 16); /* GHASH's key is the encrypted block of zeros */
    ghash_expand(h, &out->hash);
    wipe(h, sizeof h);
}

static void absorb(const struct gcm_kernel *kernel, const struct ghash_key *key, uint64_t state[2], const uint8_t *data,
                   size_t bytes) {
    const size_t whole = bytes / 16;
    kernel->hash(key, state, data, whole);

    if (bytes % 16) {
        uint8_t last[16] = {0};
        memcpy(last, data + 16 * whole, bytes % 16);
        kernel->hash(key, state, last, 1);
    }
}

/* Returns the counter of the block at this offset in a message. Counter 1 encrypts the tag. */
static uint32_t counter_at(size_t offset) { return 2 + (uint32_t)(offset / 16); }

/* Returns how many bytes at the start of a message the kernel can process in one pass. */
static size_t one_pass_bytes(const struct gcm_kernel *kernel, size_t bytes) {
    return kernel->stream_and_hash ? bytes - bytes % GCM_STEP_BYTES : 0;
}

/* `state` has absorbed the additional data and the ciphertext. */
static void finish_tag(const struct gcm_kernel *kernel, const struct gcm_key *key, const uint8_t *nonce,
                       uint64_t state[2], size_t aad_bytes, size_t bytes, uint8_t *tag) {
    const uint64_t lengths[2] = {__builtin_bswap64((uint64_t)aad_bytes * 8), __builtin_bswap64((uint64_t)bytes * 8)};
    kernel->hash(&key->hash, state, (const uint8_t *)lengths, 1);

    const uint64_t big[2] = {__builtin_bswap64(state[1]), __builtin_bswap64(state[0])};
    kernel->stream(&key->aes, nonce, 1, (const uint8_t *)big, tag, AEAD_TAG_BYTES);
}

void gcm_seal(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes,
              uint8_t *out, uint8_t *tag) {
    const struct gcm_kernel *kernel = gcm_kernel_in_use();
    uint64_t state[2] = {0};
    absorb(kernel, &key->hash, state, aad.data, aad.bytes);

    const size_t encrypted = one_pass_bytes(kernel, bytes);
    size_t hashed = 0;
    if (encrypted > 0) {
        /* The hash needs the ciphertext, so it stays one step behind the encryption. */
        const size_t ahead = GCM_STEP_BYTES;
        hashed = encrypted - ahead;
        kernel->stream(&key->aes, nonce, counter_at(0), in, out, ahead);
        kernel->stream_and_hash(key, nonce, counter_at(ahead), in + ahead, out + ahead, hashed, state, out);
    }

    kernel->stream(&key->aes, nonce, counter_at(encrypted), in + encrypted, out + encrypted, bytes - encrypted);
    absorb(kernel, &key->hash, state, out + hashed, bytes - hashed);
    finish_tag(kernel, key, nonce, state, aad.bytes, bytes, tag);
}

int gcm_open(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, const uint8_t *in, size_t bytes,
             uint8_t *out, const uint8_t *tag) {
    const struct gcm_kernel *kernel = gcm_kernel_in_use();
    uint64_t state[2] = {0};
    absorb(kernel, &key->hash, state, aad.data, aad.bytes);
    absorb(kernel, &key->hash, state, in, bytes);

    uint8_t expected[AEAD_TAG_BYTES];
    finish_tag(kernel, key, nonce, state, aad.bytes, bytes, expected);
    if (!same_tag(expected, tag)) return 0;

    kernel->stream(&key->aes, nonce, counter_at(0), in, out, bytes);
    return 1;
}

int gcm_open_in_one_pass(const struct gcm_key *key, const uint8_t *nonce, struct aad aad, uint8_t *text, size_t bytes,
                         const uint8_t *tag) {
    const struct gcm_kernel *kernel = gcm_kernel_in_use();
    uint64_t state[2] = {0};
    absorb(kernel, &key->hash, state, aad.data, aad.bytes);

    const size_t decrypted = one_pass_bytes(kernel, bytes);
    uint8_t *rest = text + decrypted;
    if (decrypted > 0) kernel->stream_and_hash(key, nonce, counter_at(0), text, text, decrypted, state, text);
    absorb(kernel, &key->hash, state, rest, bytes - decrypted);

    uint8_t expected[AEAD_TAG_BYTES];
    finish_tag(kernel, key, nonce, state, aad.bytes, bytes, expected);
    if (!same_tag(expected, tag)) {
        wipe(text, decrypted);
        return 0;
    }

    kernel->stream(&key->aes, nonce, counter_at(decrypted), rest, rest, bytes - decrypted);
    return 1;
}
