"""The journal of all writes and flushes of the disks, and the disk images that a power cut could leave behind.

The journal is one file of events from all disks, in the order in which the recorder received them. A *position* is a
number of events, and is the only clock of this suite: a cut at position 500 happens after the first 500 events.

A disk promises only that a flush makes all earlier writes durable. Writes after its last flush may be present or absent
in any combination, so `Replay.write_image` chooses among them.
"""
import collections
import mmap
import os
import struct

from programs import copy_image

WRITE, FLUSH = 0, 1
# Disk number, kind, offset on the disk, and the number of data bytes that follow the header.
EVENT_HEADER = struct.Struct("<BBQI")
POSITION_BYTES = 8

# Which unflushed writes survive a cut. Repeated entries are chosen more often.
SURVIVALS = ["none", "none", "all", "some writes", "some writes", "some blocks"]
SURVIVAL_CHANCE = 0.6
BLOCK_BYTES = 4096
# A disk that ignores flushes always holds this many of its latest writes in its volatile cache.
LYING_CACHE_WRITES = 100

Event = collections.namedtuple("Event", "disk kind offset data")


class Position:
    """The journal's current position, in memory that the recorder shares with the clients."""

    def __init__(self, path):
        with open(path, "a+b") as file:
            file.truncate(POSITION_BYTES)
            self.counter = memoryview(mmap.mmap(file.fileno(), POSITION_BYTES)).cast("Q")

    def now(self):
        return self.counter[0]

    def advance(self):
        self.counter[0] += 1

    def reset(self):
        self.counter[0] = 0


def read_events(path):
    with open(path, "rb") as file:
        journal = memoryview(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ))

    events = []
    at = 0
    while at < len(journal):
        disk, kind, offset, size = EVENT_HEADER.unpack_from(journal, at)
        at += EVENT_HEADER.size
        events.append(Event(disk, kind, offset, journal[at:at + size]))
        at += size
    return events


class Replay:
    """Moves forward through the events, and keeps the `images` equal to what is durable at the current position.

    The images must begin as the disks were when the recording began.
    """

    def __init__(self, events, images, ignores_flushes):
        self.events = events
        self.images = images
        self.cached_writes = LYING_CACHE_WRITES if ignores_flushes else 0
        self.position = 0
        self.unflushed = [[] for _ in images]

    def advance_to(self, position):
        assert position >= self.position
        for event in self.events[self.position:position]:
            if event.kind == WRITE:
                self.unflushed[event.disk].append(event)
            else:
                self.flush(event.disk)
        self.position = position

    def flush(self, disk):
        writes = self.unflushed[disk]
        count = max(0, len(writes) - self.cached_writes)

        with open(self.images[disk], "r+b") as image:
            for write in writes[:count]:
                os.pwrite(image.fileno(), write.data, write.offset)
        del writes[:count]

    def write_image(self, disk, path, survival, rng):
        """Writes the disk to `path` as a cut at the current position leaves it. `survival` is one of SURVIVALS."""
        copy_image(self.images[disk], path)
        if survival == "none":
            return

        with open(path, "r+b") as image:
            for write in self.unflushed[disk]:
                piece_bytes = BLOCK_BYTES if survival == "some blocks" else len(write.data)
                for at in range(0, len(write.data), piece_bytes):
                    if survival == "all" or rng.random() < SURVIVAL_CHANCE:
                        os.pwrite(image.fileno(), write.data[at:at + piece_bytes], write.offset + at)
