/* read-ahead-test.c — the advice that read_frames gives to the kernel. This file replaces two functions of the C
   library, so that the result does not depend on the file system of the machine. */
#define _GNU_SOURCE
#include "../../../src/base/codec/native/codec.h"
#include "../../../src/base/codec/native/flow/shard-files.h"
#include "check.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#define FRAME_BYTES 87414
#define RANGE_START (3 * FRAME_BYTES)
#define RANGE_END (67 * FRAME_BYTES)
#define UNUSED __attribute__((unused))

static int nowait_error;
static uint64_t advised_bytes, advised_to;

ssize_t preadv2(UNUSED int fd, UNUSED const struct iovec *parts, UNUSED int count, UNUSED off_t at, UNUSED int flags) {
    errno = nowait_error;
    return -1;
}

int posix_fadvise(UNUSED int fd, off_t offset, off_t bytes, UNUSED int advice) {
    const uint64_t end = (uint64_t)(offset + bytes);
    CHECK(offset >= RANGE_START && end <= RANGE_END);
    CHECK((uint64_t)offset <= advised_to); /* the advice leaves no gap */

    advised_bytes += (uint64_t)bytes;
    if (end > advised_to) advised_to = end;
    return 0;
}

/* Reads the range, and checks after each frame that the whole window has been advised. */
static void read_range(uint32_t window_bytes) {
    static uint8_t memory[FRAME_BYTES];
    const struct frame frame = {open("/dev/zero", O_RDONLY), 0, memory, memory + SHERD_HASH_BYTES};
    struct read_ahead ahead = {.end = RANGE_END};
    struct gate gate = {0};

    sherd_read_ahead(window_bytes);
    advised_bytes = 0;
    advised_to = RANGE_START;

    for (uint64_t offset = RANGE_START; offset < RANGE_END; offset += FRAME_BYTES) {
        CHECK(read_frames(&frame, 1, FRAME_BYTES - SHERD_HASH_BYTES, offset, &ahead, &gate) == 0);
        CHECK(advised_to >= offset + window_bytes || advised_to == RANGE_END);
    }
    close(frame.fd);
}

static void a_miss_advises_the_window(void) {
    nowait_error = EAGAIN;
    read_range(4u << 20);
}

static void advice_is_bounded_without_nowait(void) {
    nowait_error = EOPNOTSUPP;
    for (uint32_t window_bytes = 1024; window_bytes <= 16u << 20; window_bytes *= 4) {
        read_range(window_bytes);
        CHECK(advised_bytes <= 2 * (RANGE_END - RANGE_START));
    }
}

int main(void) {
    run_test("a cache miss advises the whole window", a_miss_advises_the_window);
    run_test("without RWF_NOWAIT, a range is advised at most twice", advice_is_bounded_without_nowait);
    return finish_tests();
}
