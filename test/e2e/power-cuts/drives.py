"""The server's drives: a file system on each disk, and optionally a FUSE file system on top."""
import collections
import contextlib
import os
import subprocess

from programs import run, unmount, wait_for
from recorder import DISK_BYTES

FileSystem = collections.namedtuple("FileSystem", "type mkfs_options mount_options")

# The inode tables are initialized by mkfs, because the kernel would otherwise fill the journal of events with zeros.
EXT4 = FileSystem("ext4", ["-qF", "-N", "65536", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=1"], "defaults")
XFS = FileSystem("xfs", ["-qfK"], "nouuid")
BTRFS = FileSystem("btrfs", ["-qfK"], "nodiscard")


class Drives:
    """The mount points below `folder`. `fuse_program` is None, or a program that takes a source and a mount point."""

    def __init__(self, folder, count, file_system, fuse_program):
        self.file_system = file_system
        self.fuse_program = fuse_program
        self.fuse_processes = []

        self.mount_points = [f"{folder}/drive{number}" for number in range(count)]
        self.lower_mount_points = [f"{path}-lower" if fuse_program else path for path in self.mount_points]
        for path in {*self.mount_points, *self.lower_mount_points}:
            os.mkdir(path)

        numbers = "0" if count == 1 else f"{{0...{count - 1}}}"
        self.server_argument = f"{folder}/drive{numbers}/data"

    def format(self, image):
        """Replaces the image with an empty file system."""
        with open(image, "wb") as file:
            file.truncate(DISK_BYTES)
        run(f"mkfs.{self.file_system.type}", *self.file_system.mkfs_options, image)

    def mount(self, disks):
        """Mounts one image or recording disk for each drive. The loop devices are freed with their mounts."""
        options = f"loop,{self.file_system.mount_options}"
        for disk, lower, mount_point in zip(disks, self.lower_mount_points, self.mount_points):
            run("mount", "-t", self.file_system.type, "-o", options, disk, lower)

            # The operator's folder is not under test, so it must survive every cut.
            if not os.path.isdir(f"{lower}/data"):
                os.mkdir(f"{lower}/data")
                run("sync", "--file-system", lower)

            if self.fuse_program:
                self.fuse_processes.append(subprocess.Popen([self.fuse_program, "-f", lower, mount_point]))
                wait_for(f"{self.fuse_program} to mount", lambda: os.path.ismount(mount_point))

    def remove_leases(self):
        for mount_point in self.mount_points:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{mount_point}/data/.minio.sys/sherd/owner")

    def unmount(self):
        """Unmounts whatever is mounted, also after a `mount` that failed halfway."""
        for path in filter(os.path.ismount, self.mount_points):
            unmount(path)

        while self.fuse_processes:
            self.fuse_processes.pop().wait()

        for path in filter(os.path.ismount, self.lower_mount_points):
            unmount(path)
