"""Disks that record every write and flush in the journal.

Each disk is a FUSE mount that consists of a single file. A loop device over that file passes the file system's writes
on as FUSE writes, and its cache flushes as FUSE fsyncs. The few requests that this needs are answered directly on
/dev/fuse, so no library is required. The structures are those of <linux/fuse.h>.

One process serves all disks, which gives their events a common order. It advances the position before it replies. A
client that reads the position after a response therefore gets a position behind every flush that the server waited for.
"""
import contextlib
import ctypes
import errno
import os
import select
import struct
import subprocess
import sys

import journal
from programs import run, unmount

FORGET, GETATTR, SETATTR, OPEN, READ, WRITE, STATFS, RELEASE = 2, 3, 4, 14, 15, 16, 17, 18
FSYNC, FLUSH, INIT, INTERRUPT, BATCH_FORGET = 20, 25, 26, 36, 42

REQUEST_HEADER = struct.Struct("<IIQ24x")  # length, operation, request ID
TRANSFER_HEADER = struct.Struct("<8xQI20x")  # offset and size of a READ or WRITE
REPLY_HEADER = struct.Struct("<IiQ")  # length, negative errno, request ID

DISK_BYTES = 8 << 30
WRITE_BYTES_MAX = 1 << 20
PAGE_BYTES = 4096
BIG_WRITES, MAX_PAGES = 1 << 5, 1 << 22
DIRECT_IO = 1

# Valid for an hour: inode 1, its size, a regular file, one link, and the block size.
ATTRIBUTES = struct.pack("<Q8xQQ44xII12xI4x", 3600, 1, DISK_BYTES, 0o100600, 1, PAGE_BYTES)
FIXED_REPLIES = {
    # Protocol 7.31 without read-ahead, the limits of background requests, and the limits of a write.
    INIT: struct.pack(
        "<4I2H2IH34x", 7, 31, 0, BIG_WRITES | MAX_PAGES, 16, 12, WRITE_BYTES_MAX, 1, WRITE_BYTES_MAX // PAGE_BYTES
    ),
    GETATTR: ATTRIBUTES,
    SETATTR: ATTRIBUTES,
    # Without DIRECT_IO, the page cache would merge and reorder the writes before they are recorded.
    OPEN: struct.pack("<8xI4x", DIRECT_IO),
    STATFS: struct.pack("<40x3I28x", PAGE_BYTES, 255, PAGE_BYTES),
    RELEASE: b"",
    FLUSH: b"",  # sent when a descriptor is closed, and unrelated to the disk's cache
}


@contextlib.contextmanager
def recording_disks(images, journal_path, position_path):
    """Yields the path of a recording disk for each image. The disks write through to the images."""
    disks = [f"{image}.disk" for image in images]
    descriptors = [mount_fuse_file(disk) for disk in disks]

    # Give the recorder a mount namespace without the file systems on its disks. Deadlock: (1) the run is killed;
    # (2) the recorder is the last process in the namespace, so its exit unmounts a file system; (3) the kernel waits
    # forever for the recorder to accept the dirty blocks.
    arguments = [f"{descriptor}:{image}" for descriptor, image in zip(descriptors, images)]
    command = ["unshare", "--mount", sys.executable, "-BS", __file__, journal_path, position_path, *arguments]
    recorder = subprocess.Popen(command, pass_fds=descriptors)
    for descriptor in descriptors:
        os.close(descriptor)

    # This blocks until the recorder answers, by which time it has left our namespace.
    os.statvfs(disks[0])
    yield disks

    for disk in disks:
        unmount(disk)
    recorder.kill()
    recorder.wait()


def mount_fuse_file(path):
    """Returns the descriptor on which the requests for the file arrive."""
    run("touch", path)
    descriptor = os.open("/dev/fuse", os.O_RDWR)

    options = f"fd={descriptor},rootmode=100000,user_id=0,group_id=0"
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(b"disk", path.encode(), b"fuse", 0, options.encode()) != 0:
        raise OSError(ctypes.get_errno(), "cannot mount FUSE", path)
    return descriptor


class RecordingDisk:
    def __init__(self, number, fuse, image_path, journal_file, position):
        self.number = number
        self.fuse = fuse
        self.image = os.open(image_path, os.O_RDWR)
        self.journal_file = journal_file
        self.position = position
        self.request = memoryview(bytearray(WRITE_BYTES_MAX + 2 * PAGE_BYTES))

    def fileno(self):
        return self.fuse

    def serve_request(self):
        os.readv(self.fuse, [self.request])
        _, operation, request_id = REQUEST_HEADER.unpack_from(self.request)
        if operation in (FORGET, INTERRUPT, BATCH_FORGET):
            return  # the kernel expects no reply

        reply = self.reply_to(operation, self.request[REQUEST_HEADER.size:])
        error = errno.ENOSYS if reply is None else 0
        body = reply or b""
        os.writev(self.fuse, [REPLY_HEADER.pack(REPLY_HEADER.size + len(body), -error, request_id), body])

    def reply_to(self, operation, arguments):
        """Returns None if the operation is not supported."""
        if operation == READ:
            offset, size = TRANSFER_HEADER.unpack_from(arguments)
            return os.pread(self.image, size, offset)

        if operation == WRITE:
            offset, size = TRANSFER_HEADER.unpack_from(arguments)
            data = arguments[TRANSFER_HEADER.size:TRANSFER_HEADER.size + size]
            self.record(journal.WRITE, offset, data)
            return struct.pack("<I4x", os.pwrite(self.image, data, offset))

        if operation == FSYNC:
            self.record(journal.FLUSH, 0, b"")
            return b""

        return FIXED_REPLIES.get(operation)

    def record(self, kind, offset, data):
        header = journal.EVENT_HEADER.pack(self.number, kind, offset, len(data))
        written = os.writev(self.journal_file, [header, data])
        assert written == len(header) + len(data), "no space for the journal"
        self.position.advance()


def serve(journal_path, position_path, *disk_arguments):
    """Serves until the process is killed. Each disk argument has the form DESCRIPTOR:IMAGE."""
    journal_file = os.open(journal_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    position = journal.Position(position_path)

    disks = []
    for number, argument in enumerate(disk_arguments):
        descriptor, image_path = argument.split(":", 1)
        disks.append(RecordingDisk(number, int(descriptor), image_path, journal_file, position))

    while True:
        ready, _, _ = select.select(disks, [], [])
        for disk in ready:
            disk.serve_request()


if __name__ == "__main__":
    serve(*sys.argv[1:])
