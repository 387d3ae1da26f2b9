/* reed-solomon-kernel.inc — the loops of one ISA. reed-solomon-kernels.c includes it once per ISA, and defines
   before:
     ISA(name): the name with the isa's suffix
     VECTOR: the register type
     ACCUMULATORS: how many registers may hold sums
     ISA(zero), ISA(store), ISA(load), ISA(load_factor), ISA(add_product)
     INPUTS_IN_PAIRS and ISA(add_products), if the isa adds two products in one instruction

   Sums stay in registers over all inputs: for up to 8 outputs each input byte is read once, and each output byte is
   written once. `outputs` and `wide` are constants after inlining, so the inner loops are unrolled. */

#define WIDE_MAX 4
/* Registers for each output: as many as fit, since they share the cost of loading a factor. */
#define WIDE_FOR(outputs) ((outputs) * 4 <= ACCUMULATORS ? 4 : (outputs) * 2 <= ACCUMULATORS ? 2 : 1)

INLINE void ISA(columns)(const struct gf_rows *rows, uint32_t first, const uint8_t *const *source,
                          uint8_t *const *target, size_t at, const uint32_t outputs, const uint32_t wide) {
    VECTOR sum[GROUP_MAX][WIDE_MAX];
    UNROLL for (uint32_t i = 0; i < outputs; i++) {
        UNROLL for (uint32_t w = 0; w < wide; w++) sum[i][w] = ISA(zero)();
    }

    uint32_t input = 0;
#ifdef INPUTS_IN_PAIRS
    for (; input + 1 < rows->inputs; input += 2) {
        const size_t cell = input * rows->outputs + first, cell_below = cell + rows->outputs;
        struct ISA(operand) x[WIDE_MAX], y[WIDE_MAX];
        UNROLL for (uint32_t w = 0; w < wide; w++) {
            x[w] = ISA(load)(source[input] + at + w * sizeof(VECTOR));
            y[w] = ISA(load)(source[input + 1] + at + w * sizeof(VECTOR));
        }
        UNROLL for (uint32_t i = 0; i < outputs; i++) {
            const struct ISA(factor) f = ISA(load_factor)(rows, cell + i),
                                      g = ISA(load_factor)(rows, cell_below + i);
            UNROLL for (uint32_t w = 0; w < wide; w++) sum[i][w] = ISA(add_products)(sum[i][w], x[w], f, y[w], g);
        }
    }
#endif
    for (; input < rows->inputs; input++) {
        const size_t cell = input * rows->outputs + first;
        struct ISA(operand) x[WIDE_MAX];
        UNROLL for (uint32_t w = 0; w < wide; w++) x[w] = ISA(load)(source[input] + at + w * sizeof(VECTOR));
        UNROLL for (uint32_t i = 0; i < outputs; i++) {
            const struct ISA(factor) f = ISA(load_factor)(rows, cell + i);
            UNROLL for (uint32_t w = 0; w < wide; w++) sum[i][w] = ISA(add_product)(sum[i][w], x[w], f);
        }
    }

    UNROLL for (uint32_t i = 0; i < outputs; i++) {
        UNROLL for (uint32_t w = 0; w < wide; w++) ISA(store)(target[i] + at + w * sizeof(VECTOR), sum[i][w]);
    }
}

#define GROUP_OF(count)                                                                                           \
    static NOT_INLINE void ISA(group_##count)(const struct gf_rows *rows, uint32_t first,                        \
                                               const uint8_t *const *source, uint8_t *const *target, size_t from, \
                                               size_t to) {                                                       \
        const size_t step = WIDE_FOR(count) * sizeof(VECTOR);                                                     \
        for (; from + step <= to; from += step)                                                                   \
            ISA(columns)(rows, first, source, target, from, count, WIDE_FOR(count));                             \
        for (; from < to; from += sizeof(VECTOR)) ISA(columns)(rows, first, source, target, from, count, 1);     \
    }
GROUP_OF(1)
GROUP_OF(2)
GROUP_OF(3)
GROUP_OF(4)
GROUP_OF(5)
GROUP_OF(6)
GROUP_OF(7)
GROUP_OF(8)
#undef GROUP_OF

static const struct rs_kernel ISA(rs_kernel) = {
    sizeof(VECTOR),
    {0, ISA(group_1), ISA(group_2), ISA(group_3), ISA(group_4), ISA(group_5), ISA(group_6), ISA(group_7),
     ISA(group_8)},
};

#undef WIDE_FOR
#undef WIDE_MAX
#undef ISA
#undef VECTOR
#undef ACCUMULATORS
#undef INPUTS_IN_PAIRS
