/* dare-fuzz.c — opens packages of encrypted streams, damaged ones and some with valid tags: only the owner of the
   key can make those, and they reach the code behind the tag. Sealing the plaintext of a package again gives the
   same bytes. */
#include "../../../../src/base/codec/native/codec.h"
#include "fuzz.h"

#define HEADER 16
#define TAG 16
#define PAYLOAD_MAX 65536u
#define PACKAGES_MAX 3
#define SEALED_MAX (PACKAGES_MAX * (PAYLOAD_MAX + HEADER + TAG))

/* src/base/codec/dare.ts lays out the same fields. */
struct stream {
    uint32_t cipher, known;
    uint8_t key[32], nonce[12];
    uint32_t version;
};

static struct stream stream_of(uint8_t cipher) {
    struct stream stream = {.cipher = cipher};
    for (uint8_t i = 0; i < 32; i++) stream.key[i] = (uint8_t)(i * 29 + 1);
    return stream;
}

/* Makes packages with headers from the input. Each has a payload as long as its header says, and a valid tag. */
static size_t with_tags(struct input *input, uint32_t first, uint8_t *out) {
    static const uint8_t plain[PAYLOAD_MAX];
    size_t bytes = 0;
    for (uint32_t number = first; input->bytes >= HEADER && number < first + PACKAGES_MAX; number++) {
        uint8_t *header = out + bytes;
        memcpy(header, input->at, HEADER);
        input->at += HEADER;
        input->bytes -= HEADER;
        const uint32_t payload = (uint32_t)(header[2] | header[3] << 8) + 1;
        struct stream own = stream_of(header[1] & 1);
        uint32_t last;
        memcpy(own.nonce, header + 4, 12);
        memcpy(&last, header + 12, 4);
        if (header[0] == 0x20) last ^= number;
        memcpy(own.nonce + 8, &last, 4);
        sherd_aead_seal(&own, header, 4, plain, payload, header + HEADER);
        bytes += HEADER + payload + TAG;
    }
    return bytes;
}

static void open_stream(const uint8_t *sealed, size_t bytes, uint32_t first, uint32_t is_last, bool in_place) {
    const size_t packages = (bytes + PAYLOAD_MAX + HEADER + TAG - 1) / (PAYLOAD_MAX + HEADER + TAG),
                 over = packages * (HEADER + TAG);
    struct stream stream = stream_of(0);
    uint8_t *in = lend_copy(sealed, bytes), *out = in_place ? in : lend(bytes > over ? bytes - over : 0);
    if (sherd_dare_open(&stream, in, bytes, out, first, is_last) == 0 && bytes > 0) {
        DEMAND(stream.known == 1 && bytes > over);
        if (stream.version == 0x20) {
            uint8_t *again = lend(bytes);
            sherd_dare_seal(&stream, out, bytes - over, again, first, is_last);
            DEMAND(memcmp(again, sealed, bytes) == 0);
            free(again);
        }
    }
    if (!in_place) free(out);
    free(in);
}

/* Opening a sealed message gives the same bytes. A damaged one is refused. */
static void messages(const uint8_t *data, size_t bytes, uint8_t cipher, size_t beside) {
    const struct stream stream = stream_of(cipher);
    if (beside > bytes) beside = bytes;
    const size_t rest = bytes - beside;
    uint8_t *aad = lend_copy(data, beside), *plain = lend_copy(data + beside, rest), *sealed = lend(rest + TAG),
            *out = lend(rest);
    DEMAND(rest < TAG || sherd_aead_open(&stream, aad, beside, plain, rest, out) == 0);
    sherd_aead_seal(&stream, aad, beside, plain, rest, sealed);
    DEMAND(sherd_aead_open(&stream, aad, beside, sealed, rest + TAG, out) == 1 && memcmp(out, plain, rest) == 0);
    sealed[(beside * 7) % (rest + TAG)] ^= 1;
    DEMAND(sherd_aead_open(&stream, aad, beside, sealed, rest + TAG, out) == 0);
    free(aad);
    free(plain);
    free(sealed);
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    const uint8_t how = (uint8_t)take_number(&input, 1);
    const uint32_t first = (uint32_t)take_number(&input, 1);
    sherd_init((how & 8) ? 0 : -1);
    if (how & 1) {
        uint8_t *sealed = lend(SEALED_MAX);
        size_t size = with_tags(&input, first, sealed);
        const size_t cut = take_number(&input, 1);
        open_stream(sealed, size > cut ? size - cut : 0, first, how >> 1 & 1, how >> 2 & 1);
        free(sealed);
    } else {
        open_stream(input.at, input.bytes, first, how >> 1 & 1, how >> 2 & 1);
        messages(input.at, input.bytes, how >> 4 & 1, first);
    }
    return 0;
}
