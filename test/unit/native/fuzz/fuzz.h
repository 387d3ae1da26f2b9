/* fuzz.h — the interface of a fuzz target: one function, with libFuzzer's name for it, which gives an input to the
 * codec and ends the process if an answer is wrong. fuzz-main.c drives it where there is only gcc. Memory passed by
 * a target has exactly the length that it states, so that AddressSanitizer sees every access past it. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INPUT_BYTES_MAX 65536

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

/* Ends the process unless the condition holds. */
#define DEMAND(condition) \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #condition), abort()))

/* The unread rest of an input. Numbers past its end are 0. */
struct input {
    const uint8_t *at;
    size_t bytes;
};

static inline uint64_t take_number(struct input *input, size_t width) {
    uint64_t value = 0;
    if (input->bytes < width) width = input->bytes;
    for (size_t i = 0; i < width; i++) value |= (uint64_t)input->at[i] << (8 * i);
    input->at += width;
    input->bytes -= width;
    return value;
}

static inline uint8_t *lend(size_t bytes) {
    uint8_t *memory = malloc(bytes);
    if (!memory) abort();
    return memory;
}

static inline uint8_t *lend_copy(const uint8_t *from, size_t bytes) {
    uint8_t *memory = lend(bytes);
    if (bytes) memcpy(memory, from, bytes);
    return memory;
}
