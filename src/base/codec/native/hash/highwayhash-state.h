/* highwayhash-state.h — the state of HighwayHash, which highwayhash.c and its kernels share. Internal. */
#pragma once
#include <stdint.h>

#define HASH_PACKET_BYTES 32

/* One message's state: four vectors of four 64-bit words. */
struct hash_state {
    uint64_t v0[4], v1[4], mul0[4], mul1[4];
};
