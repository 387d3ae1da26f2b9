/* md5-lanes.inc — MD5 of LANES_SETS * LANES_WIDTH streams. md5.c includes it once per kernel, and defines before:
     LANES_NAME: the function
     LANES_WIDTH: streams in one vector
     LANES_SETS: vectors side by side; one computes while another waits for its own additions
     LANES_VECTOR: LANES_WIDTH 32-bit words, with the operators of C
     LANES_ROUND(f, b, c, d): the round function F, G, H or I
     LANES_TRANSPOSE(data, words): 16 words of LANES_WIDTH streams; words[i] = word i of each stream

   Lane l of set s has stream s * LANES_WIDTH + l. */

static NOT_INLINE void LANES_NAME(uint32_t *const *states, const uint8_t *const *data, size_t blocks) {
    LANES_VECTOR a[LANES_SETS], b[LANES_SETS], c[LANES_SETS], d[LANES_SETS], words[LANES_SETS][16];
    const uint8_t *at[LANES_SETS * LANES_WIDTH];
    for (uint32_t i = 0; i < LANES_SETS * LANES_WIDTH; i++) {
        const uint32_t set = i / LANES_WIDTH, lane = i % LANES_WIDTH;
        a[set][lane] = states[i][0];
        b[set][lane] = states[i][1];
        c[set][lane] = states[i][2];
        d[set][lane] = states[i][3];
        at[i] = data[i];
    }

#if defined(__x86_64__)
#define LANES_KEEP_ORDER(x) __asm__("" : "+v"(x))
#else
#define LANES_KEEP_ORDER(x) __asm__("" : "+w"(x))
#endif
#define EACH_SET UNROLL for (uint32_t s = 0; s < LANES_SETS; s++)
#define LANES_STEP(f, a, b, c, d, word, rotate, constant) \
    EACH_SET a[s] += words[s][word] + *constants;         \
    EACH_SET LANES_KEEP_ORDER(a[s]);                      \
    EACH_SET a[s] += LANES_ROUND(f, b[s], c[s], d[s]);    \
    constants++;                                          \
    EACH_SET a[s] = ((a[s] << rotate) | (a[s] >> (32 - rotate))) + b[s];

    for (; blocks; blocks--) {
        LANES_VECTOR a0[LANES_SETS], b0[LANES_SETS], c0[LANES_SETS], d0[LANES_SETS];
        EACH_SET {
            a0[s] = a[s];
            b0[s] = b[s];
            c0[s] = c[s];
            d0[s] = d[s];
            LANES_TRANSPOSE(at + s * LANES_WIDTH, words[s]);
        }
        for (uint32_t i = 0; i < LANES_SETS * LANES_WIDTH; i++) at[i] += DIGEST_BLOCK;

        /* Words and constants are operands from memory: the registers are for the states. */
        const uint32_t *constants = MD5_CONSTANTS;
        __asm__ volatile("" : "+r"(constants) : "r"(words) : "memory");
        MD5_STEPS(LANES_STEP, MD5_NOTHING_BETWEEN)

        EACH_SET {
            a[s] += a0[s];
            b[s] += b0[s];
            c[s] += c0[s];
            d[s] += d0[s];
        }
    }

    for (uint32_t i = 0; i < LANES_SETS * LANES_WIDTH; i++) {
        const uint32_t set = i / LANES_WIDTH, lane = i % LANES_WIDTH;
        states[i][0] = a[set][lane];
        states[i][1] = b[set][lane];
        states[i][2] = c[set][lane];
        states[i][3] = d[set][lane];
    }
}

#undef LANES_STEP
#undef LANES_KEEP_ORDER
#undef EACH_SET
#undef LANES_NAME
#undef LANES_SETS
