/* large-pages.c — huge pages for O_DIRECT buffers. Each page is a separate segment of such a write, and a virtual
 * machine's disk handles a few large segments several times faster than many small ones (ADR 0002).
 *
 * Each buffer has its own mapping, because MADV_HUGEPAGE stays with an address range until the range is unmapped. In
 * the allocator's memory, the advice would outlive the buffer, and the kernel would keep 2 MiB for each small object
 * that is placed there later. */
#define _GNU_SOURCE
#include "codec.h"

#include <sys/mman.h>
#include <unistd.h>

#define LARGE_PAGE (UINT64_C(2) << 20)

/* The signature of a function that frees an ArrayBuffer's memory, as JavaScriptCore defines it. */
typedef void (*deallocator)(void *memory, void *context);

/* Maps zeroed memory that begins at a huge page. Returns NULL if the kernel has no memory. The kernel may use small
 * pages instead, and always does so after the last whole huge page. */
SHERD_API uint8_t *sherd_large_pages_map(uint64_t bytes) {
    const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    const uint64_t kept = (bytes + page - 1) / page * page;
    uint8_t *mapping = mmap(NULL, kept + LARGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapping == MAP_FAILED) return NULL;

    const uint64_t skipped = (LARGE_PAGE - (uintptr_t)mapping % LARGE_PAGE) % LARGE_PAGE;
    uint8_t *memory = mapping + skipped;
    if (skipped > 0) munmap(mapping, skipped);
    munmap(memory + kept, LARGE_PAGE - skipped);

    madvise(memory, bytes / LARGE_PAGE * LARGE_PAGE, MADV_HUGEPAGE);
    return memory;
}

static void unmap(void *memory, void *bytes) { munmap(memory, (uintptr_t)bytes); }

/* Returns the function that frees the result of sherd_large_pages_map. Its context is the size in bytes. */
SHERD_API deallocator sherd_large_pages_deallocator(void) { return unmap; }
