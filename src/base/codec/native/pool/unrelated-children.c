/* unrelated-children.c — tells ext4 that the folders in a folder are unrelated (chattr +T), so that it spreads them
   over different block groups.
   ext4 does so by itself only for the root of a file system. Without the hint, all buckets of all drives on one file
   system share a few groups with everything else that is written and removed there. Without a journal, a new inode
   costs many times more in a group where many inodes were just removed. */
#define _GNU_SOURCE
#include "unrelated-children.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#define EXT4_TOP_OF_HIERARCHY 0x00020000

int mark_children_unrelated(const char *path) {
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno;

    struct statfs facts;
    int flags = 0; /* the kernel reads and writes an int here, though the header says long */
    int error = 0;
    if (fstatfs(fd, &facts) != 0 || facts.f_type != EXT4_SUPER_MAGIC || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) {
        error = ENOTSUP;
    } else if (!(flags & EXT4_TOP_OF_HIERARCHY)) {
        flags |= EXT4_TOP_OF_HIERARCHY;
        if (ioctl(fd, FS_IOC_SETFLAGS, &flags) != 0) error = errno;
    }

    close(fd);
    return error;
}
