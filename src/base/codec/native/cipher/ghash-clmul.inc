/* ghash-clmul.inc — GHASH with 64-bit carry-less multiplication, which reduces once for eight blocks. gcm-kernels.c
   includes it once per kernel, and defines GHASH_NAME, GHASH_VEC (two 64-bit words) and its operations before. */

static void GHASH_NAME(const struct ghash_key *key, uint64_t state[2], const uint8_t *data, size_t blocks) {
    GHASH_VEC sum = GHASH_LOAD(state);
    while (blocks) {
        const size_t now = blocks < 8 ? blocks : 8;
        GHASH_VEC low = GHASH_XOR(sum, sum), high = low, middle = low;
        for (size_t i = 0; i < now; i++) {
            GHASH_VEC x = GHASH_BLOCK(data + 16 * i);
            const GHASH_VEC power = GHASH_LOAD(key->power[now - 1 - i]);
            if (i == 0) x = GHASH_XOR(x, sum);
            low = GHASH_XOR(low, GHASH_MULTIPLY(x, 0, power, 0));
            high = GHASH_XOR(high, GHASH_MULTIPLY(x, 1, power, 1));
            middle = GHASH_XOR(middle, GHASH_XOR(GHASH_MULTIPLY(x, 1, power, 0), GHASH_MULTIPLY(x, 0, power, 1)));
        }

        low = GHASH_XOR(low, GHASH_UP(middle));
        high = GHASH_XOR(high, GHASH_DOWN(middle));
        for (int i = 0; i < 2; i++) low = GHASH_XOR(GHASH_SWAP(low), GHASH_MULTIPLY(low, 0, GHASH_REDUCTION, 0));
        sum = GHASH_XOR(low, high);

        data += 16 * now;
        blocks -= now;
    }
    GHASH_STORE(state, sum);
}

#undef GHASH_NAME
#undef GHASH_VEC
#undef GHASH_LOAD
#undef GHASH_STORE
#undef GHASH_BLOCK
#undef GHASH_XOR
#undef GHASH_MULTIPLY
#undef GHASH_SWAP
#undef GHASH_UP
#undef GHASH_DOWN
#undef GHASH_REDUCTION
