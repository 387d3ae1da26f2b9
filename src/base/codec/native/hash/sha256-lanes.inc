/* sha256-lanes.inc — SHA-256 of several streams, with one stream in each SIMD lane. sha256-software.c includes this
   file once per kernel, and defines before:
     LANES_NAME: the kernel. The function LANES_NAME_schedule is defined too
     LANES_VECTOR: one 32-bit word for each stream, with the operators of C
     LANES_LOGIC(f, x, y, z): the bitwise function XOR, CHOOSE or MAJORITY
     LANES_TRANSPOSE: a transpose function of lanes.h */

#define LANES_WIDTH (sizeof(LANES_VECTOR) / 4)

/* Expands the block at `offset` of each stream to the inputs of the 64 rounds: the message word plus the constant. */
static NOT_INLINE void JOIN(LANES_NAME, _schedule)(const uint8_t *const *data, size_t offset,
                                                   LANES_VECTOR *restrict inputs) {
    const uint8_t *blocks[LANES_WIDTH];
    UNROLL_16 for (uint32_t lane = 0; lane < LANES_WIDTH; lane++) blocks[lane] = data[lane] + offset;

    LANES_VECTOR w[16];
    LANES_TRANSPOSE(blocks, w);

    const LANES_VECTOR odd_bytes = (LANES_VECTOR){0} + 0xff00ff00;
    UNROLL_16 for (uint32_t i = 0; i < 16; i++) {
        w[i] = LANES_LOGIC(CHOOSE, odd_bytes, ROTATE(w[i], 8), ROTATE(w[i], 24)); /* the words are big-endian */
        inputs[i] = w[i] + SHA256_CONSTANTS[i];
    }

    ROLLED for (size_t round = 16; round < 64; round += 16) {
        UNROLL_16 for (uint32_t i = 0; i < 16; i++) {
            NEXT_WORD(LANES_LOGIC, w, i);
            inputs[round + i] = w[i] + SHA256_CONSTANTS[round + i];
        }
    }
}

static NOT_INLINE void LANES_NAME(uint32_t *const *states, const uint8_t *const *data, size_t blocks) {
    LANES_VECTOR sums[8];
    ROLLED for (uint32_t lane = 0; lane < LANES_WIDTH; lane++) {
        for (uint32_t i = 0; i < 8; i++) sums[i][lane] = states[lane][i];
    }

    for (size_t block = 0; block < blocks; block++) {
        LANES_VECTOR inputs[64], v[8];
        JOIN(LANES_NAME, _schedule)(data, block * DIGEST_BLOCK, inputs);

        UNROLL for (uint32_t i = 0; i < 8; i++) v[i] = sums[i];
        ROLLED for (size_t round = 0; round < 64; round += 8) {
            UNROLL for (uint32_t i = 0; i < 8; i++) ROUND(LANES_LOGIC, v, i, inputs[round + i]);
        }
        UNROLL for (uint32_t i = 0; i < 8; i++) sums[i] += v[i];
    }

    ROLLED for (uint32_t lane = 0; lane < LANES_WIDTH; lane++) {
        for (uint32_t i = 0; i < 8; i++) states[lane][i] = sums[i][lane];
    }
}

#undef LANES_WIDTH
#undef LANES_NAME
#undef LANES_VECTOR
#undef LANES_LOGIC
#undef LANES_TRANSPOSE
