/* chacha20-lanes.inc — the key stream of ChaCha20 for CHACHA_WIDTH blocks at once, one in each lane.
   chacha20-poly1305.c includes it once per kernel and defines CHACHA_NAME and CHACHA_WIDTH before, which end here. */

static void CHACHA_NAME(const uint32_t input[16], const uint8_t *in, uint8_t *out, size_t bytes) {
    typedef uint32_t lanes __attribute__((vector_size(CHACHA_WIDTH * 4)));
    uint32_t counter = input[12];
    while (bytes) {
        lanes start[16], x[16];
        UNROLL for (int i = 0; i < 16; i++) start[i] = (lanes){0} + input[i];
        for (uint32_t j = 0; j < CHACHA_WIDTH; j++) start[12][j] = counter + j;
        UNROLL for (int i = 0; i < 16; i++) x[i] = start[i];

#define STEP(to, from, turned, by) \
    x[to] += x[from];              \
    x[turned] ^= x[to];            \
    x[turned] = x[turned] << by | x[turned] >> (32 - by);
#define QUARTER(a, b, c, d) STEP(a, b, d, 16) STEP(c, d, b, 12) STEP(a, b, d, 8) STEP(c, d, b, 7)
        for (int round = 0; round < 10; round++) {
            QUARTER(0, 4, 8, 12)
            QUARTER(1, 5, 9, 13)
            QUARTER(2, 6, 10, 14)
            QUARTER(3, 7, 11, 15)
            QUARTER(0, 5, 10, 15)
            QUARTER(1, 6, 11, 12)
            QUARTER(2, 7, 8, 13)
            QUARTER(3, 4, 9, 14)
        }
#undef QUARTER
#undef STEP

        UNROLL for (int i = 0; i < 16; i++) x[i] += start[i];
        uint32_t words[CHACHA_WIDTH][16];
        for (uint32_t j = 0; j < CHACHA_WIDTH; j++) {
            UNROLL for (int i = 0; i < 16; i++) words[j][i] = x[i][j];
        }

        const uint8_t *stream = (const uint8_t *)words;
        const size_t now = bytes < sizeof words ? bytes : sizeof words;
        for (size_t i = 0; i < now; i++) out[i] = in[i] ^ stream[i];

        in += now;
        out += now;
        bytes -= now;
        counter += CHACHA_WIDTH;
        wipe(words, sizeof words);
    }
}

#undef CHACHA_NAME
#undef CHACHA_WIDTH
