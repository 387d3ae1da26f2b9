/* runtime-ciphers-test.c — AES-256-GCM and ChaCha20-Poly1305 on every ISA, compared with the runtime's ciphers.
   RUNTIME_VECTORS names the file that runtime-vectors.ts has written. */
#include "../../../src/base/codec/native/cipher/aead.h"
#include "../../../src/base/codec/native/codec.h"
#include "../../../src/base/codec/native/cpu.h"
#include "check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_BYTES_MAX (128u << 10)
#define RECORDS_MIN 1600

struct record {
    uint32_t cipher, aad_bytes, text_bytes;
    uint8_t key[AEAD_KEY_BYTES], nonce[AEAD_NONCE_BYTES];
};

static uint8_t aad[512], plain[TEXT_BYTES_MAX], sealed[TEXT_BYTES_MAX], out[TEXT_BYTES_MAX];

/* Reads the next record, and its texts into the buffers above. Returns false at the end of the file. */
static bool read_record(FILE *file, struct record *record) {
    if (fread(record, sizeof *record, 1, file) != 1) return false;

    const size_t sealed_bytes = record->text_bytes + AEAD_TAG_BYTES;
    if (record->aad_bytes > sizeof aad || sealed_bytes > sizeof sealed) abort();

    CHECK(fread(aad, 1, record->aad_bytes, file) == record->aad_bytes);
    CHECK(fread(plain, 1, record->text_bytes, file) == record->text_bytes);
    CHECK(fread(sealed, 1, sealed_bytes, file) == sealed_bytes);
    return true;
}

/* Opens the message in `sealed` as connections between nodes do, at the end of readable memory. */
static void check_one_pass(const struct record *record, bool is_authentic) {
    if (record->cipher != SHERD_AES_256_GCM) return;

    const uint32_t bytes = record->text_bytes;
    const struct aad additional = {aad, record->aad_bytes};
    struct gcm_key key;
    gcm_expand(record->key, &key);

    uint8_t *text = before_guard_page(bytes);
    memcpy(text, sealed, bytes);
    CHECK(gcm_open_in_one_pass(&key, record->nonce, additional, text, bytes, sealed + bytes) == is_authentic);

    if (is_authentic) {
        CHECK(memcmp(text, plain, bytes) == 0);
    } else {
        uint32_t leaked_bytes = 0;
        for (uint32_t i = 0; i < bytes; i++) leaked_bytes += text[i] != 0 && text[i] != sealed[i];
        CHECK(leaked_bytes == 0);
    }
    release_all_guarded();
}

static void compare_record(const struct record *record) {
    /* src/base/codec/dare.ts lays out the same fields. */
    uint32_t stream[SHERD_STREAM_BYTES / 4] = {record->cipher};
    memcpy(stream + 2, record->key, AEAD_KEY_BYTES);
    memcpy(stream + 10, record->nonce, AEAD_NONCE_BYTES);
    const uint32_t sealed_bytes = record->text_bytes + AEAD_TAG_BYTES;

    sherd_aead_seal(stream, aad, record->aad_bytes, plain, record->text_bytes, out);
    CHECK(memcmp(out, sealed, sealed_bytes) == 0);

    CHECK(sherd_aead_open(stream, aad, record->aad_bytes, sealed, sealed_bytes, out) == 1);
    CHECK(memcmp(out, plain, record->text_bytes) == 0);
    check_one_pass(record, true);

    const uint32_t damaged_at = noise_below(sealed_bytes);
    sealed[damaged_at] ^= (uint8_t)(1u << noise_below(8));
    CHECK(sherd_aead_open(stream, aad, record->aad_bytes, sealed, sealed_bytes, out) == 0);
    check_one_pass(record, false);
}

static void compare_all_records(void) {
    const char *path = getenv("RUNTIME_VECTORS");
    FILE *file = path ? fopen(path, "rb") : NULL;
    CHECK(file != NULL);
    if (!file) return;

    uint32_t count = 0;
    for (struct record record; read_record(file, &record); count++) compare_record(&record);
    CHECK(count >= RECORDS_MIN);
    fclose(file);
}

int main(void) {
    static const char *const names[] = {"portable ciphers", "NEON ciphers", "AVX2 ciphers", "AVX2 with GFNI ciphers",
                                        "AVX-512 ciphers"};
    for (int32_t isa = 0; isa <= ISA_AVX512_GFNI; isa++) {
        if (sherd_init(isa) == isa) run_test(names[isa], compare_all_records);
    }

#if defined(EMULATED_VAES)
    if (sherd_init(ISA_AVX512_GFNI) != ISA_AVX512_GFNI) skip_test(names[ISA_AVX512_GFNI], "the CPU has no AVX-512");
#endif
    return finish_tests();
}
