"""A model of a hard disk, served as one file by FUSE. It counts seeks, and takes as long as the disk would.

    platter.py FUSE_DESCRIPTOR COUNTERS BASE OWN

- An IO costs its bytes at 200 MB/s, and one seek unless it begins less than 1 MiB after the last one.
- Reads are served in the order of arrival. A real disk reorders them, so the model gets more seeks a second than it has.
- Writes go to a cache of 32 extents or 16 MiB. It is written in sorted order when it is full, flushed or idle.

The file reads like BASE, which stays unchanged. What is written goes to OWN.
"""
import errno
import mmap
import os
import select
import struct
import sys
import time

BLOCK_BYTES = 4096
DISK_BYTES = 256 << 30
BYTES_PER_SECOND = 200e6
NEAR_BYTES = 1 << 20
CACHE_EXTENTS = 32
CACHE_BYTES = 16 << 20
WRITE_BYTES_MAX = 1 << 20

# The numbers in COUNTERS: seeks a second (0 = do not wait), and the sums of seeks and of bytes that passed the head.
SPEED, SEEKS, PASSED = range(3)
COUNTERS_BYTES = 24

# Operations of FUSE.
FORGET, GETATTR, SETATTR, OPEN, READ, WRITE, STATFS, RELEASE = 2, 3, 4, 14, 15, 16, 17, 18
FSYNC, FLUSH, INIT, INTERRUPT, DESTROY, BATCH_FORGET = 20, 25, 26, 36, 38, 42
ATTRIBUTES = struct.pack("<QII6Q10I", 3600, 0, 0, 1, DISK_BYTES, *[0] * 7, 0o100600, 1, 0, 0, 0, BLOCK_BYTES, 0)
FIXED_REPLIES = {
    INIT: struct.pack("<4I2H2I2H8I", 7, 31, 0, 1 << 5 | 1 << 22, 16, 12, WRITE_BYTES_MAX, 1, 256, 0, *[0] * 8),
    GETATTR: ATTRIBUTES,
    SETATTR: ATTRIBUTES,
    OPEN: struct.pack("<QII", 0, 1, 0),  # without the page cache
    STATFS: struct.pack("<5Q10I", 0, 0, 0, 0, 0, BLOCK_BYTES, 255, BLOCK_BYTES, *[0] * 7),
    RELEASE: b"",
    FLUSH: b"",
    DESTROY: b"",
}


def map_counters(path):
    with open(path, "r+b") as file:
        return memoryview(mmap.mmap(file.fileno(), COUNTERS_BYTES)).cast("d")


class Platter:
    """The timing. All times are in seconds."""

    def __init__(self, counters):
        self.counters = counters
        self.head = -NEAR_BYTES
        self.due = 0
        self.last_reply = 0
        self.dirty = {}  # end -> start
        self.dirty_bytes = 0

    def read(self, start, end):
        self.take(lambda: self.move(start, end))

    def write(self, start, end):
        self.take(lambda: self.cache(start, end))

    def flush(self):
        self.take(self.destage)

    def take(self, work):
        """Sleeps until the disk would have done `work`, which returns its cost."""
        now = time.monotonic()
        idle = now - self.last_reply
        is_timed = self.counters[SPEED] > 0
        if idle > 0.05 and is_timed:
            self.due = self.last_reply + self.destage()
        if idle > 0.003:  # otherwise the request was waiting, and the delay is this machine's
            self.due = max(self.due, now)

        cost = work()
        self.due = max(self.due, now - 0.02) + cost if is_timed else now
        if self.due > now:
            time.sleep(self.due - now)
        self.last_reply = time.monotonic()

    def move(self, start, end):
        gap = start - self.head
        self.head = end
        is_near = 0 <= gap < NEAR_BYTES
        seeks = 0 if is_near else 1
        passed = end - start + (gap if is_near else 0)

        self.counters[SEEKS] += seeks
        self.counters[PASSED] += passed
        return seeks / (self.counters[SPEED] or 1) + passed / BYTES_PER_SECOND

    def cache(self, start, end):
        self.dirty[end] = self.dirty.pop(start, start)
        self.dirty_bytes += end - start
        is_full = len(self.dirty) >= CACHE_EXTENTS or self.dirty_bytes >= CACHE_BYTES
        return self.destage() if is_full else 0

    def destage(self):
        extents = sorted((start, end) for end, start in self.dirty.items())
        self.dirty = {}
        self.dirty_bytes = 0
        if extents:
            self.head = -NEAR_BYTES  # even an append waits for a revolution
        return sum(self.move(start, end) for start, end in extents)


class Content:
    """The bytes."""

    def __init__(self, base, own):
        self.base = os.open(base, os.O_RDONLY)
        self.own = os.open(own, os.O_RDWR | os.O_CREAT)
        self.is_written = mmap.mmap(-1, DISK_BYTES // BLOCK_BYTES, flags=mmap.MAP_PRIVATE)

    def read(self, at, end):
        while at < end:
            is_own = self.is_written[at // BLOCK_BYTES]
            change = self.is_written.find(b"\0" if is_own else b"\1", at // BLOCK_BYTES, end // BLOCK_BYTES)
            stop = end if change < 0 else change * BLOCK_BYTES
            yield os.pread(self.own if is_own else self.base, stop - at, at)
            at = stop

    def write(self, at, data):
        os.pwrite(self.own, data, at)
        blocks = len(data) // BLOCK_BYTES
        self.is_written[at // BLOCK_BYTES:at // BLOCK_BYTES + blocks] = b"\1" * blocks


def reply_to(operation, request, platter, content):
    """The pieces of the reply; None = the operation is not supported."""
    _, at, size = struct.unpack_from("<QQI", request, 40)
    if operation == READ:
        pieces = list(content.read(at, min(at + size, DISK_BYTES)))
        platter.read(at, at + size)
        return pieces

    if operation == WRITE:
        content.write(at, request[80:80 + size])
        platter.write(at, at + size)
        return [struct.pack("<II", size, 0)]

    if operation == FSYNC:
        platter.flush()
        return []
    return [FIXED_REPLIES[operation]] if operation in FIXED_REPLIES else None


def serve(fuse, platter, content):
    """Returns when the file is unmounted, or the parent process has ended."""
    parent = os.getppid()
    request = memoryview(bytearray(WRITE_BYTES_MAX + 8192))
    while os.getppid() == parent:
        if not select.select([fuse], [], [], 2)[0]:
            continue

        try:
            os.readv(fuse, [request])
            _, operation, unique = struct.unpack_from("<IIQ", request)
            if operation in (FORGET, INTERRUPT, BATCH_FORGET):
                continue

            pieces = reply_to(operation, request, platter, content)
            failure = -errno.ENOSYS if pieces is None else 0
            head = struct.pack("<IiQ", 16 + sum(map(len, pieces or [])), failure, unique)
            os.writev(fuse, [head, *(pieces or [])])
        except OSError as error:
            if error.errno == errno.ENODEV:
                return
            if error.errno != errno.ENOENT:  # the request was withdrawn
                raise


if __name__ == "__main__":
    descriptor, counters_path, base_path, own_path = sys.argv[1:]
    try:
        serve(int(descriptor), Platter(map_counters(counters_path)), Content(base_path, own_path))
    finally:
        # The parent is killed, and this process is the last in its mount namespace. Its exit unmounts XFS before it
        # closes the descriptor, so the kernel would wait for ever for this process to take the dirty blocks.
        os.close(int(descriptor))
