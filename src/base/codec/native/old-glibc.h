/* old-glibc.h — lets the library start on glibc 2.26 and later, whichever version the compiler has.
   build.sh includes it before every source. Seven functions got a new version in glibc 2.33 and 2.34; the old ones
   still exist and do the same. test/unit/base/codec/library-versions.test.ts checks the result. */
#ifndef SHERD_OLD_GLIBC_H
#define SHERD_OLD_GLIBC_H
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifdef __x86_64__
#define SHERD_FIRST_GLIBC "GLIBC_2.2.5"
#else
#define SHERD_FIRST_GLIBC "GLIBC_2.17"
#endif
__asm__(".symver pthread_create,pthread_create@" SHERD_FIRST_GLIBC);
__asm__(".symver pthread_detach,pthread_detach@" SHERD_FIRST_GLIBC);
__asm__(".symver pthread_attr_setstacksize,pthread_attr_setstacksize@" SHERD_FIRST_GLIBC);

/* Newer headers do not name the old stat, fstat and fstatat, so these call the kernel. */
static inline int sherd_stat_at(int folder, const char *path, struct stat *facts, int flags) {
    return (int)syscall(SYS_newfstatat, folder, path, facts, flags);
}
#define stat(path, facts) sherd_stat_at(AT_FDCWD, path, facts, 0)
#define fstat(fd, facts) sherd_stat_at(fd, "", facts, AT_EMPTY_PATH)
#define fstatat(folder, path, facts, flags) sherd_stat_at(folder, path, facts, flags)
#endif
