/* gate.h — lets JavaScript take a client away from a download that waits for a drive.

   A thread cannot be interrupted in a read of a file. So it takes a ticket before each call that may hang, and gives it
   back before it touches the client again. JavaScript swaps a ticket that it has seen for too long for GATE_ABANDONED.
   Exactly one of the two swaps succeeds, which prevents two senders on one socket. */
#pragma once
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define GATE_OPEN 0
#define GATE_ABANDONED UINT32_MAX

struct gate {
    _Atomic uint32_t state; /* GATE_OPEN, GATE_ABANDONED, or a ticket: a serial number << 8 | 1 + the awaited shard */
    uint32_t tickets;
};

static inline bool gate_swap(struct gate *gate, uint32_t next) {
    uint32_t state = atomic_load(&gate->state);
    return state != GATE_ABANDONED && atomic_compare_exchange_strong(&gate->state, &state, next);
}

/* Both return false if the download is abandoned. */
static inline bool gate_await(struct gate *gate, uint32_t shard) {
    gate->tickets++;
    return gate_swap(gate, gate->tickets << 8 | (1 + shard));
}

static inline bool gate_resume(struct gate *gate) { return gate_swap(gate, GATE_OPEN); }
