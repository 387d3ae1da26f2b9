/* check.h — what the codec's C tests are written with: counted checks, buffers between guard pages, repeatable
   noise. The last line of a program is "N passed, N failed, N skipped". */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Marks the running test as failed, and prints the first reasons. */
void fail_here(const char *file, int line, const char *what);
#define CHECK(condition) ((condition) ? (void)0 : fail_here(__FILE__, __LINE__, #condition))

/* Runs a test and prints its name and outcome. */
void run_test(const char *name, void (*test)(void));
void skip_test(const char *name, const char *reason);
/* Prints the counts and returns the program's exit status. */
int finish_tests(void);

/* Return `bytes` bytes that end where an unreadable page begins, or begin where one ends, so that an access past the
   edge is a crash. */
uint8_t *before_guard_page(size_t bytes);
uint8_t *after_guard_page(size_t bytes);
void release_guarded(void *memory);
/* Frees all memory between guard pages. */
void release_all_guarded(void);

/* The random bytes are the same after each restart with the same seed. */
void noise_restart(uint64_t seed);
uint32_t noise_below(uint32_t limit);
void noise_fill(uint8_t *bytes, size_t count);
