/* large-pages.c — huge pages for O_DIRECT buffers. Each page is a separate segment of such a write, and a virtual
 * machine's disk handles a few large segments several times faster than many small ones (ADR 0002). */
#define _GNU_SOURCE
#include "codec.h"

#include <sys/mman.h>

#define LARGE_PAGE (UINT64_C(2) << 20)

/* Asks the kernel for large pages in this memory, which begins at the boundary of one. The kernel may ignore it. */
SHERD_API void sherd_large_pages(uint8_t *memory, uint64_t bytes) {
    const uint64_t whole = bytes / LARGE_PAGE * LARGE_PAGE;
    if (whole) madvise(memory, whole, MADV_HUGEPAGE);
}
