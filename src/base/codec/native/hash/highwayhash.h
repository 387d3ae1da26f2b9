/* highwayhash.h — HighwayHash-256 of several messages at once, in pieces: reed-solomon.c hashes while it encodes.
   Internal. */
#pragma once
#include "highwayhash-state.h"

#include <stddef.h>

/* Starts `count` states with MinIO's bitrot key. */
void hash_start(struct hash_state *states, uint32_t count);

/* Adds bytes [from, to) of each message; to - from is a multiple of 32. */
void hash_absorb(struct hash_state *states, const uint8_t *const *messages, uint32_t count, size_t from, size_t to);

/* Adds the last bytes [from, to), any number of them, and writes the hashes of 32 bytes. */
void hash_finish(struct hash_state *states, const uint8_t *const *messages, uint32_t count, size_t from, size_t to,
                 uint8_t *const *hashes);
