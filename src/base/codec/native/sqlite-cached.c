/* sqlite-cached.c — a SQLite extension for the files of key indexes. It adds two VFSes, one for the reader and one for
 * the writers, on top of SQLite's "unix-excl", which locks the files to this process and keeps their shared state in
 * memory.
 *
 * Both VFSes keep a checksum in the last bytes of each page, in the database file and in the write-ahead log (WAL).
 * The reader's VFS also lets the JavaScript thread read without blocking on a drive: on demand, a read is served only
 * from the page cache and reports what is missing, so that another thread can read it.
 *
 * The declarations are the needed subset of SQLite's append-only interface for extensions and VFSes
 * (sqlite.org/loadext.html, sqlite.org/vfs.html). */
#define _GNU_SOURCE
#include "codec.h"
#include "hash/digests.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef RWF_NOWAIT
#define RWF_NOWAIT 0x00000008
#endif

enum {
    SQLITE_OK = 0,
    SQLITE_ERROR = 1,
    SQLITE_READONLY = 8,
    SQLITE_INTERRUPT = 9,
    SQLITE_CORRUPT = 11,
    SQLITE_OK_LOAD_PERMANENTLY = 256,
    SQLITE_IOERR_SHORT_READ = 10 | 2 << 8,
    SQLITE_OPEN_MAIN_DB = 0x100,
    SQLITE_OPEN_WAL = 0x80000,
    SQLITE_IOCAP_SUBPAGE_READ = 0x8000,
    DATABASE_HEADER_BYTES = 100,
    FRAME_HEADER_BYTES = 24,
};

/* These must match sys/sqlite-checkpoints.ts. */
enum { PAGE_BYTES = 4096, CHECKSUM_BYTES = 8, CONTROL_ALLOW_WRITES = 0x73686572 };

struct file_methods;
struct file {
    const struct file_methods *methods;
};

struct file_methods {
    int version;
    int (*close)(struct file *);
    int (*read)(struct file *, void *, int, int64_t);
    int (*write)(struct file *, const void *, int, int64_t);
    void (*size_sync_and_locks[6])(void);
    int (*control)(struct file *, int, void *);
    int (*sector_bytes)(struct file *);
    int (*capabilities)(struct file *);
    void (*shared_memory[4])(void);
    int (*fetch)(struct file *, int64_t, int, void **);
    int (*unfetch)(struct file *, int64_t, void *);
};

struct vfs {
    int version, file_bytes, path_bytes_max;
    struct vfs *next;
    const char *name;
    void *data;
    int (*open)(struct vfs *, const char *, struct file *, int, int *);
    void (*others[15])(void); /* the functions of version 1 to 3 */
};

/* SQLite's table of functions for extensions. All its members have the size of a pointer. */
struct routines {
    void (*before[141])(void);
    struct vfs *(*vfs_find)(const char *);
    int (*vfs_register)(struct vfs *, int);
};

/* This VFS's per-file data, stored after the underlying VFS's file. */
struct more {
    /* The underlying VFS has other methods for a WAL than for a database. */
    const struct file_methods *plain;
    struct file_methods methods;
    int fd; /* for reads from the page cache; -1 in a writer's file */
    bool is_wal, allows_writes;
};

static struct vfs *below;
static struct vfs cached, writer;
static char cached_name[32], writer_name[40];
/* Only one thread uses the reader's VFS, so these need no lock. */
static bool is_only_cached;
static struct {
    int fd;
    int64_t offset, bytes;
} missed = {-1, 0, 0};

static struct more *more_of(struct file *file) { return (struct more *)((char *)file + below->file_bytes); }

static bool is_end(int fd, int64_t offset) {
    struct stat status;
    return fstat(fd, &status) == 0 && offset >= status.st_size;
}

static int cached_read(struct file *file, void *into, int bytes, int64_t offset) {
    const struct more *more = more_of(file);
    if (more->fd < 0 || !is_only_cached) return more->plain->read(file, into, bytes, offset);

    const struct iovec piece = {into, (size_t)bytes};
    const ssize_t got = preadv2(more->fd, &piece, 1, (off_t)offset, RWF_NOWAIT);
    if (got == bytes) return SQLITE_OK;
    if (got < 0 && (errno == EOPNOTSUPP || errno == ENOSYS)) return more->plain->read(file, into, bytes, offset);
    if (got >= 0 && is_end(more->fd, offset + got)) {
        memset((char *)into + got, 0, (size_t)(bytes - got));
        return SQLITE_IOERR_SHORT_READ;
    }

    missed.fd = more->fd;
    missed.offset = offset;
    missed.bytes = bytes;
    return SQLITE_INTERRUPT; /* ends the statement and leaves its transaction as it is */
}

/* XORs the checksum into the end of a page. This adds the checksum to a page that SQLite writes, and removes the
 * checksum from an intact page that was read. SQLite must see zeros there, because it computes its own checksum of a
 * WAL frame before the page reaches this layer. The offset exposes a page that was written to the wrong place. */
static void toggle_checksum(uint8_t *page, uint64_t offset) {
    struct xxh64 state = {0};
    uint8_t hash[CHECKSUM_BYTES], place[CHECKSUM_BYTES];
    xxh64_start(&state);
    xxh64_update(&state, page, PAGE_BYTES - CHECKSUM_BYTES);
    xxh64_final(&state, PAGE_BYTES - CHECKSUM_BYTES, hash);
    store_be64(place, offset);

    for (int i = 0; i < CHECKSUM_BYTES; i++) page[PAGE_BYTES - CHECKSUM_BYTES + i] ^= hash[i] ^ place[i];
}

static int checked_read(struct file *file, void *into, int bytes, int64_t offset) {
    uint8_t *data = into;
    const int result = cached_read(file, into, bytes, offset);
    if (result != SQLITE_OK && result != SQLITE_IOERR_SHORT_READ) return result;

    /* A header. SQLite verifies the headers in the WAL, and reads the database's header again with the first page. */
    if (bytes <= DATABASE_HEADER_BYTES) return result;

    /* Recovery reads whole frames. A torn frame is normal there, and SQLite's own checksum finds it. */
    if (more_of(file)->is_wal && bytes == FRAME_HEADER_BYTES + PAGE_BYTES) {
        toggle_checksum(data + FRAME_HEADER_BYTES, (uint64_t)offset + FRAME_HEADER_BYTES);
        return result;
    }

    if (bytes != PAGE_BYTES || result != SQLITE_OK) return SQLITE_CORRUPT;
    toggle_checksum(data, (uint64_t)offset);
    return load_u64(data + PAGE_BYTES - CHECKSUM_BYTES) == 0 ? SQLITE_OK : SQLITE_CORRUPT;
}

static int checked_write(struct file *file, const void *from, int bytes, int64_t offset) {
    const struct more *more = more_of(file);
    if (!more->is_wal && !more->allows_writes) return SQLITE_READONLY;
    if (bytes != PAGE_BYTES) return more->plain->write(file, from, bytes, offset);

    uint8_t page[PAGE_BYTES];
    memcpy(page, from, PAGE_BYTES);
    toggle_checksum(page, (uint64_t)offset);
    return more->plain->write(file, page, bytes, offset);
}

static int control(struct file *file, int operation, void *argument) {
    struct more *more = more_of(file);
    if (operation != CONTROL_ALLOW_WRITES) return more->plain->control(file, operation, argument);

    more->allows_writes = *(const int *)argument != 0;
    return SQLITE_OK;
}

/* Makes SQLite read overflow pages whole, because a part of a page cannot be verified. */
static int capabilities(struct file *file) {
    return more_of(file)->plain->capabilities(file) & ~SQLITE_IOCAP_SUBPAGE_READ;
}

static int cached_close(struct file *file) {
    struct more *more = more_of(file);
    const int result = more->plain->close(file);
    if (more->fd >= 0) close(more->fd);
    more->fd = -1;
    return result;
}

/* Maps nothing: a page fault could wait for the drive. */
static int no_fetch(struct file *file, int64_t offset, int bytes, void **out) {
    (void)file;
    (void)offset;
    (void)bytes;
    *out = NULL;
    return SQLITE_OK;
}

static int cached_open(struct vfs *self, const char *path, struct file *file, int flags, int *opened) {
    struct more *more = more_of(file);
    *more = (struct more){.fd = -1};

    const int result = below->open(below, path, file, flags, opened);
    if (result != SQLITE_OK || path == NULL) return result;
    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0) return result;

    more->is_wal = (flags & SQLITE_OPEN_WAL) != 0;
    if (self == &cached) more->fd = open(path, O_RDONLY | O_CLOEXEC);

    more->plain = file->methods;
    more->methods = *file->methods;
    more->methods.close = cached_close;
    more->methods.read = checked_read;
    more->methods.write = checked_write;
    more->methods.control = control;
    more->methods.capabilities = capabilities;
    more->methods.fetch = no_fetch;
    file->methods = &more->methods;
    return result;
}

SHERD_API int sherd_sqlite_cached(void *db, char **error, const void *api) {
    (void)db;
    (void)error;
    const struct routines *sqlite = api;
    if (below != NULL) return SQLITE_OK_LOAD_PERMANENTLY;

    below = sqlite->vfs_find("unix-excl");
    if (below == NULL || below->version < 3 || below->file_bytes % (int)_Alignof(struct more) != 0) return SQLITE_ERROR;

    cached = *below;
    /* The library may be loaded twice into one process, so the name has to be unique. */
    snprintf(cached_name, sizeof cached_name, "sherd-%llx", (unsigned long long)(uintptr_t)&cached);
    cached.next = NULL;
    cached.name = cached_name;
    cached.file_bytes = below->file_bytes + (int)sizeof(struct more);
    cached.open = cached_open;

    writer = cached;
    snprintf(writer_name, sizeof writer_name, "%s-writer", cached_name);
    writer.name = writer_name;

    int result = sqlite->vfs_register(&writer, 0);
    if (result == SQLITE_OK) result = sqlite->vfs_register(&cached, 0);
    return result == SQLITE_OK ? SQLITE_OK_LOAD_PERMANENTLY : result;
}

SHERD_API void sherd_cached_vfs(uint8_t *name32) { memcpy(name32, cached_name, sizeof cached_name); }

SHERD_API void sherd_only_cached(uint32_t is_on) {
    is_only_cached = is_on != 0;
    missed.fd = -1;
}

SHERD_API int32_t sherd_cached_missed(int64_t *offset_bytes) {
    offset_bytes[0] = missed.offset;
    offset_bytes[1] = missed.bytes;
    return missed.fd;
}
