/* start.h — declarations for the startup code, which runs before Bun and has no C library. */
#ifndef SHERD_START_H
#define SHERD_START_H
#include <stdint.h>
#include <sys/syscall.h>

/* Makes a system call. Returns the result, or a negative error number. Defined in entry.S. */
long system_call(long number, long a, long b, long c, long d, long e, long f);

/* Prints "sherd: SENTENCE" on standard error, and exits with code 1. */
_Noreturn void refuse(const char *sentence);

/* Explains and exits if `result`, of a system call, shows that memory files are unsupported or forbidden. */
void refuse_without_memory_files(long result);

/* Returns only if this machine can run Bun. */
void check_machine(void);

#endif
