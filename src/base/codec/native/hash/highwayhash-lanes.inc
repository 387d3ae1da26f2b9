/* highwayhash-lanes.inc — the rounds of one ISA over 1..ISA_LANES messages. highwayhash-kernels.c includes it once
   per isa, and defines before:
     ISA(name): the name with the isa's suffix
     ISA_LANES: the most lanes at once
     VECTOR: 256 bits, four 64-bit words
     ISA(load), ISA(store), ISA(add), ISA(xor), ISA(multiply_low_by_high), ISA(zipper), ISA(permute)

   `lanes` is a constant after inlining, so the arrays below live in registers. Each step is done for all lanes
   before the next one: that order overlaps their latencies. */

struct ISA(registers) {
    VECTOR v0[ISA_LANES], v1[ISA_LANES], mul0[ISA_LANES], mul1[ISA_LANES];
};

#define EACH_LANE UNROLL for (uint32_t i = 0; i < lanes; i++)

INLINE void ISA(update)(struct ISA(registers) * r, const VECTOR *packet, const uint32_t lanes) {
    EACH_LANE r->v1[i] = ISA(add)(r->v1[i], ISA(add)(r->mul0[i], packet[i]));
    EACH_LANE {
        r->mul0[i] = ISA(xor)(r->mul0[i], ISA(multiply_low_by_high)(r->v1[i], r->v0[i]));
        r->v0[i] = ISA(add)(r->v0[i], r->mul1[i]);
    }
    EACH_LANE {
        r->mul1[i] = ISA(xor)(r->mul1[i], ISA(multiply_low_by_high)(r->v0[i], r->v1[i]));
        r->v0[i] = ISA(add)(r->v0[i], ISA(zipper)(r->v1[i]));
    }
    EACH_LANE r->v1[i] = ISA(add)(r->v1[i], ISA(zipper)(r->v0[i]));
}

INLINE void ISA(load_state)(struct ISA(registers) * r, const struct hash_state *states, const uint32_t lanes) {
    EACH_LANE {
        r->v0[i] = ISA(load)(states[i].v0);
        r->v1[i] = ISA(load)(states[i].v1);
        r->mul0[i] = ISA(load)(states[i].mul0);
        r->mul1[i] = ISA(load)(states[i].mul1);
    }
}

INLINE void ISA(store_state)(const struct ISA(registers) * r, struct hash_state *states, const uint32_t lanes) {
    EACH_LANE {
        ISA(store)(states[i].v0, r->v0[i]);
        ISA(store)(states[i].v1, r->v1[i]);
        ISA(store)(states[i].mul0, r->mul0[i]);
        ISA(store)(states[i].mul1, r->mul1[i]);
    }
}

INLINE void ISA(absorb)(struct hash_state *states, const uint8_t *const *messages, size_t from, size_t to,
                         const uint32_t lanes) {
    struct ISA(registers) r;
    const uint8_t *message[ISA_LANES];
    VECTOR packet[ISA_LANES];
    ISA(load_state)(&r, states, lanes);
    EACH_LANE message[i] = messages[i];

    for (; from < to; from += HASH_PACKET_BYTES) {
        EACH_LANE packet[i] = ISA(load)(message[i] + from);
        ISA(update)(&r, packet, lanes);
    }

    ISA(store_state)(&r, states, lanes);
}

INLINE void ISA(permute_rounds)(struct hash_state *states, uint32_t rounds, const uint32_t lanes) {
    struct ISA(registers) r;
    VECTOR permuted[ISA_LANES];
    ISA(load_state)(&r, states, lanes);

    for (uint32_t round = 0; round < rounds; round++) {
        EACH_LANE permuted[i] = ISA(permute)(r.v0[i]);
        ISA(update)(&r, permuted, lanes);
    }

    ISA(store_state)(&r, states, lanes);
}
#undef EACH_LANE

#define LANES_OF(count)                                                                                     \
    static NOT_INLINE void ISA(absorb_##count)(struct hash_state * states, const uint8_t *const *messages, \
                                                size_t from, size_t to) {                                   \
        ISA(absorb)(states, messages, from, to, count);                                                    \
    }                                                                                                       \
    static NOT_INLINE void ISA(permute_rounds_##count)(struct hash_state * states, uint32_t rounds) {      \
        ISA(permute_rounds)(states, rounds, count);                                                        \
    }

LANES_OF(1)
#if ISA_LANES >= 2
LANES_OF(2)
#endif
#if ISA_LANES >= 4
LANES_OF(3)
LANES_OF(4)
#endif
#if ISA_LANES >= 6
LANES_OF(5)
LANES_OF(6)
#endif
#undef LANES_OF

static const struct hash_kernel ISA(hash_kernel) = {
    .lanes_max = ISA_LANES,
    .absorb[1] = ISA(absorb_1),
    .permute_rounds[1] = ISA(permute_rounds_1),
#if ISA_LANES >= 2
    .absorb[2] = ISA(absorb_2),
    .permute_rounds[2] = ISA(permute_rounds_2),
#endif
#if ISA_LANES >= 4
    .absorb[3] = ISA(absorb_3),
    .permute_rounds[3] = ISA(permute_rounds_3),
    .absorb[4] = ISA(absorb_4),
    .permute_rounds[4] = ISA(permute_rounds_4),
#endif
#if ISA_LANES >= 6
    .absorb[5] = ISA(absorb_5),
    .permute_rounds[5] = ISA(permute_rounds_5),
    .absorb[6] = ISA(absorb_6),
    .permute_rounds[6] = ISA(permute_rounds_6),
#endif
};

#undef ISA
#undef ISA_LANES
#undef VECTOR
