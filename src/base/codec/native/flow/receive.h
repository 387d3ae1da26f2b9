/* receive.h — receives the body of an authorized request straight into the data shards of a block.

   It also decodes aws-chunked, as far as the chunks have the usual form. Everything else is left to
   src/api/s3/call/aws-chunked.ts, which verifies the signatures too: the first and the last header, extensions,
   trailers and all errors. */
#pragma once
#include "client.h"

#define CHUNK_HEADER_BYTES_MAX 128
#define CHUNK_SIGNATURE_BYTES 64
#define CHUNKS_PER_CALL 64

/* Memory in up to 16 pieces whose beginnings are `stride` apart. Bytes [at, to) of their concatenation are wanted. */
struct scatter {
    uint8_t *memory;
    uint64_t piece_bytes, stride, at, to;
};

struct ended_chunk {
    uint8_t sha256[32], signature[CHUNK_SIGNATURE_BYTES];
};

/* src/base/codec/chunk-state.ts has the same fields. */
struct chunks {
    uint64_t digest;   /* the SHA-256 state of the present chunk; 0: chunks are not signed */
    uint64_t left;     /* bytes of the present chunk; 0: a line end and a header come next */
    uint64_t raw_left; /* bytes of the request's body; what follows them is the next request */
    uint64_t header_bytes, ended_count;
    uint8_t header[CHUNK_HEADER_BYTES_MAX];   /* received and not understood */
    uint8_t signature[CHUNK_SIGNATURE_BYTES]; /* of the present chunk */
    struct ended_chunk ended[CHUNKS_PER_CALL];
};

/* Receives until the memory is full, the deadline has passed, the socket is broken, or the chunks need JavaScript.
   Returns the bytes that it has stored. `chunks` is NULL for a plain body. */
uint64_t receive_body(const struct client *client, struct scatter into, struct chunks *chunks);
