/* galois.h — arithmetic in GF(2^8) with the polynomial x^8+x^4+x^3+x^2+1 (0x11D), and small matrices. Internal. */
#pragma once
#include <stdint.h>

/* The largest k*m with k+m <= 16: 8 x 8. */
#define GF_ROWS_CELLS_MAX 64

/* gf_product[a][b] = a*b, 64 KiB. The loader fills it. A kernel reads only the rows of its coefficients. */
extern uint8_t gf_product[256][256];

static inline uint8_t gf_multiply(uint8_t a, uint8_t b) { return gf_product[a][b]; }

/* Returns the 8x8 bit matrix of x -> factor*x in the form for vgf2p8affineqb. */
uint64_t gf_affine(uint8_t factor);

/* Inverts the n x n matrix in place, n <= 16, rows packed. Returns 0, or -1 if it is singular. */
int gf_invert(uint8_t *matrix, uint32_t n);

/* The coefficients of `outputs` sums over `inputs` shards, each also in the two forms that kernels multiply with.
   The cell of (input, output) is input * outputs + output, so that a kernel reads forwards. Both forms are always
   filled: a plan stays valid when the isa changes. */
struct gf_rows {
    uint32_t inputs;
    uint32_t outputs;
    uint8_t factor[GF_ROWS_CELLS_MAX];
    uint64_t affine[GF_ROWS_CELLS_MAX];
    uint8_t nibbles[GF_ROWS_CELLS_MAX][32]; /* the factor times 0..15, then times 0, 16, ..., 240 */
};

/* Fills `affine` and `nibbles` from `factor`. */
void gf_rows_prepare(struct gf_rows *rows);
