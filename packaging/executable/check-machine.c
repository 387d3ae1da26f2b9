/* check-machine.c — explains why Bun cannot run on this machine. Bun itself would crash before any JavaScript runs. */
#include "start.h"
#include <linux/errno.h>
#include <linux/fcntl.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

enum { STANDARD_ERROR = 2 };

static void print(const char *text) {
    long length = 0;
    while (text[length] != '\0') length++;

    system_call(SYS_write, STANDARD_ERROR, (long)text, length, 0, 0, 0);
}

void refuse(const char *sentence) {
    print("sherd: ");
    print(sentence);
    print("\n");

    system_call(SYS_exit_group, 1, 0, 0, 0, 0, 0);
    __builtin_unreachable();
}

/* Bun and the codec are compiled for x86-64-v2. Some hypervisors present an older processor by default. */
static void check_processor(void) {
#ifdef __x86_64__
    const unsigned required = bit_SSE3 | bit_SSSE3 | bit_SSE4_1 | bit_SSE4_2 | bit_POPCNT | bit_CMPXCHG16B;
    unsigned eax, ebx, features, edx;
    __cpuid(1, eax, ebx, features, edx);

    if ((features & required) != required) {
        refuse("the CPU must support x86-64-v2 (SSE4.2 and POPCNT); in a virtual machine, set the CPU type to host");
    }
#endif
}

static void check_proc(void) {
    if (system_call(SYS_faccessat, AT_FDCWD, (long)"/proc/self/fd", 0, 0, 0, 0) < 0) {
        refuse("/proc must be mounted, for example with: mount -t proc proc /proc");
    }
}

/* The codec is loaded from a memory file. Bun could also load it from the executable, but SQLite cannot. */
static void check_memory_files(void) {
    const long descriptor = system_call(SYS_memfd_create, (long)"sherd-check", 0, 0, 0, 0, 0);
    if (descriptor >= 0) system_call(SYS_close, descriptor, 0, 0, 0, 0, 0);

    refuse_without_memory_files(descriptor);
}

void refuse_without_memory_files(long result) {
    if (result == -ENOSYS) refuse("the kernel must support memfd_create, which came with Linux 3.17");
    if (result == -EPERM || result == -EACCES) {
        refuse("the security policy (seccomp, SELinux or AppArmor) must allow executable memory files (memfd_create)");
    }
}

void check_machine(void) {
    check_processor();
    check_proc();
    check_memory_files();
}
