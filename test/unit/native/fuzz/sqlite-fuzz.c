/* sqlite-fuzz.c — the file layer for SQLite on files of any content, read at any place, as the page numbers of a
   damaged index demand. It reads from memory what the layer below reads. The target stands in for SQLite with the
   part of its interface that the extension uses. */
#define _GNU_SOURCE
#include "../../../../src/base/codec/native/codec.h"
#include "fuzz.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define OK 0
#define INTERRUPT 9
#define SHORT_READ 522
#define MAIN_DB 0x100

struct file;
struct methods {
    int version;
    int (*close)(struct file *);
    int (*read)(struct file *, void *, int, int64_t);
    void (*others[16])(void);
};
struct file {
    const struct methods *methods;
    int fd;
};
struct vfs {
    int version, file_bytes, path_bytes_max;
    struct vfs *next;
    const char *name;
    void *data;
    int (*open)(struct vfs *, const char *, struct file *, int, int *);
    void (*others[15])(void);
};

static int plain_read(struct file *file, void *into, int bytes, int64_t offset) {
    const ssize_t got = pread(file->fd, into, (size_t)bytes, (off_t)offset);
    if (got == bytes) return OK;
    if (got < 0) return 1;
    memset((char *)into + got, 0, (size_t)(bytes - got));
    return SHORT_READ;
}
static int plain_close(struct file *file) { return close(file->fd); }
static const struct methods plain = {.version = 3, .close = plain_close, .read = plain_read};

static int plain_open(struct vfs *self, const char *path, struct file *file, int flags, int *opened) {
    (void)self;
    (void)flags;
    (void)opened;
    *file = (struct file){&plain, open(path, O_RDONLY | O_CLOEXEC)};
    return file->fd < 0;
}

static struct vfs below = {.version = 3, .file_bytes = sizeof(struct file), .name = "unix-excl", .open = plain_open},
                  *registered;
static struct vfs *find(const char *name) { return strcmp(name, below.name) == 0 ? &below : NULL; }
static int take(struct vfs *vfs, int is_default) {
    (void)is_default;
    registered = vfs;
    return OK;
}

static const struct {
    void (*before[141])(void);
    struct vfs *(*find)(const char *);
    int (*take)(struct vfs *, int);
} routines = {.find = find, .take = take};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    struct {
        int64_t offset;
        int bytes;
    } reads[4];
    char path[64];
    if (!registered) sherd_sqlite_cached(NULL, NULL, &routines);
    for (size_t i = 0; i < 4; i++) {
        const uint8_t how = (uint8_t)take_number(&input, 1);
        reads[i].bytes = (int)take_number(&input, 2) % 8192;
        reads[i].offset = (int64_t)(take_number(&input, how % 2 ? 2 : 8) & INT64_MAX);
    }
    const int content = memfd_create("index", MFD_CLOEXEC);
    if (content < 0 || write(content, input.at, input.bytes) != (ssize_t)input.bytes) abort();
    snprintf(path, sizeof path, "/proc/self/fd/%d", content);
    struct file *file = calloc(1, (size_t)registered->file_bytes);
    if (!file || registered->open(registered, path, file, MAIN_DB, NULL) != OK) abort();
    for (size_t i = 0; i < 4; i++) {
        uint8_t *expected = lend((size_t)reads[i].bytes), *found = lend((size_t)reads[i].bytes);
        int64_t missed[2];
        sherd_only_cached(0);
        const int status = file->methods->read(file, expected, reads[i].bytes, reads[i].offset);
        sherd_only_cached(1);
        const int same = file->methods->read(file, found, reads[i].bytes, reads[i].offset);
        if (same == INTERRUPT)
            DEMAND(sherd_cached_missed(missed) >= 0 && missed[0] == reads[i].offset && missed[1] == reads[i].bytes);
        else DEMAND(same == status && (status == 1 || memcmp(expected, found, (size_t)reads[i].bytes) == 0));
        free(expected);
        free(found);
    }
    file->methods->close(file);
    close(content);
    free(file);
    return 0;
}
