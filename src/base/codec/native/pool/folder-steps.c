/* folder-steps.c — see folder-steps.h. */
#define _GNU_SOURCE
#include "folder-steps.h"
#include "../file-io.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* What one STEP_GATHER_NAMES reads: some hundred entries, for which a hard disk seeks a dozen times. */
#define GATHERED_BYTES (64 * 1024)
/* Half of the window must hold several names of any length. */
#define WINDOW_BYTES_MIN 4096

static const char *path_of(uint64_t a) { return (const char *)(uintptr_t)a; }
static void *memory_of(uint64_t a) { return (void *)(uintptr_t)a; }

bool is_dots(const char *name) { return name[0] == '.' && (name[1] == 0 || (name[1] == '.' && name[2] == 0)); }

enum entry_type { ENTRY_FILE = 1, ENTRY_FOLDER = 2, ENTRY_OTHER = 3 };

static enum entry_type type_of(int folder, const struct dirent *e) {
    if (e->d_type == DT_REG) return ENTRY_FILE;
    if (e->d_type == DT_DIR) return ENTRY_FOLDER;
    if (e->d_type != DT_UNKNOWN) return ENTRY_OTHER;

    struct stat st;
    if (fstatat(folder, e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) return ENTRY_OTHER;
    if (S_ISREG(st.st_mode)) return ENTRY_FILE;
    return S_ISDIR(st.st_mode) ? ENTRY_FOLDER : ENTRY_OTHER;
}

int read_directory(struct step *s) {
    const int fd = open_to_read(path_of(s->a[0]), O_DIRECTORY);
    if (fd < 0) return errno;

    DIR *dir = fdopendir(fd);
    if (!dir) {
        const int error = errno;
        close(fd);
        return error;
    }

    uint8_t *out = memory_of(s->a[1]);
    uint64_t used = 0, room = s->a[2];
    int error = 0;
    for (;;) {
        errno = 0;
        struct dirent *e = readdir(dir);
        if (!e) {
            error = errno;
            break;
        }

        if (is_dots(e->d_name)) continue;

        const enum entry_type type = type_of(dirfd(dir), e);
        const size_t n = strlen(e->d_name);
        if (used + 3 + n <= room) {
            out[used] = (uint8_t)type;
            out[used + 1] = (uint8_t)n;
            out[used + 2] = (uint8_t)(n >> 8);
            memcpy(out + used + 3, e->d_name, n);
        } else if (s->a[3]) {
            error = E2BIG;
            break;
        }
        used += 3 + n;
    }

    closedir(dir);
    s->result = (int64_t)used;
    if (error) return error;
    return used > room ? E2BIG : 0;
}

struct gathering {
    struct name_window *window;
    uint32_t *end; /* of the window's memory */
    const char *after;
};

static uint32_t *offsets_of(const struct gathering *g) { return g->end - g->window->count; }

static int compare_names(const void *a, const void *b, void *text) {
    return strcmp((char *)text + *(const uint32_t *)a, (char *)text + *(const uint32_t *)b);
}

/* Sorts the offsets, and drops those of repeated names. */
static void sort_names(const struct gathering *g) {
    struct name_window *w = g->window;
    uint32_t *offsets = offsets_of(g);
    qsort_r(offsets, w->count, sizeof *offsets, compare_names, w->text);

    uint32_t *kept = g->end;
    for (uint32_t i = w->count; i-- > 0;) {
        if (kept == g->end || compare_names(&offsets[i], kept, w->text) != 0) *--kept = offsets[i];
    }
    w->count = (uint32_t)(g->end - kept);
}

static bool is_below_ceiling(const struct name_window *w, const char *name) {
    return !w->ceiling[0] || strcmp(name, w->ceiling) < 0;
}

static bool has_room(const struct gathering *g, size_t bytes) {
    return g->window->text + g->window->text_bytes + bytes <= (char *)(offsets_of(g) - 1);
}

static void append_name(const struct gathering *g, const char *name, size_t bytes) {
    struct name_window *w = g->window;
    memmove(w->text + w->text_bytes, name, bytes);
    w->count++;
    *offsets_of(g) = w->text_bytes;
    w->text_bytes += (uint32_t)bytes;
}

/* Drops the larger half of the names. */
static void halve(const struct gathering *g) {
    struct name_window *w = g->window;
    sort_names(g);
    strcpy(w->ceiling, w->text + offsets_of(g)[w->count / 2]);

    const char *end = w->text + w->text_bytes;
    w->count = w->text_bytes = 0;
    for (const char *name = w->text; name < end;) {
        const size_t bytes = strlen(name) + 1;
        if (is_below_ceiling(w, name)) append_name(g, name, bytes);
        name += bytes;
    }
}

/* Another name is no key. JavaScript would change it, and could not continue a listing after it. */
static bool is_utf8(const uint8_t *at) {
    static const uint32_t LEAST[] = {0, 0x80, 0x800, 0x10000};
    while (*at) {
        const uint8_t lead = *at++;
        if (lead < 0x80) continue;
        if (lead < 0xC0 || lead > 0xF4) return false;

        const int following = 1 + (lead >= 0xE0) + (lead >= 0xF0);
        uint32_t point = lead & (0x3Fu >> following);
        for (int i = 0; i < following; i++) {
            if ((*at & 0xC0) != 0x80) return false;
            point = point << 6 | (*at++ & 0x3F);
        }
        if (point < LEAST[following] || point > 0x10FFFF || (point >= 0xD800 && point <= 0xDFFF)) return false;
    }
    return true;
}

static void add_name(const struct gathering *g, const char *name) {
    if (strcmp(name, g->after) <= 0 || !is_below_ceiling(g->window, name)) return;

    const size_t bytes = strlen(name) + 1;
    if (bytes > sizeof g->window->ceiling || !is_utf8((const uint8_t *)name)) return;

    while (!has_room(g, bytes)) halve(g);
    if (is_below_ceiling(g->window, name)) append_name(g, name, bytes);
}

int gather_names(int folder, struct step *s) {
    const uint64_t *a = s->a;
    if (a[1] < WINDOW_BYTES_MIN || a[1] > UINT32_MAX || (a[0] | a[1]) % sizeof(uint32_t)) return EINVAL;
    const struct gathering g = {memory_of(a[0]), memory_of(a[0] + a[1]), path_of(a[2])};

    for (uint64_t at = 0; at < a[4]; at += strlen(path_of(a[3] + at)) + 1) add_name(&g, path_of(a[3] + at));

    _Alignas(struct dirent) char entries[GATHERED_BYTES];
    const long got = folder < 0 ? 0 : syscall(SYS_getdents64, folder, entries, sizeof entries);
    if (got < 0 && errno != ENOENT) return errno; /* ENOENT: the folder has been removed */

    for (long at = 0; at < got;) {
        const struct dirent *e = (const struct dirent *)(entries + at);
        if (!is_dots(e->d_name) && type_of(folder, e) == ENTRY_FOLDER) add_name(&g, e->d_name);
        at += e->d_reclen;
    }

    s->result = got > 0;
    if (got <= 0) sort_names(&g);
    return 0;
}
