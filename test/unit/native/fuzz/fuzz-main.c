/* fuzz-main.c — drives a fuzz target (fuzz.h) where there is only gcc.

     TARGET PATH…
     TARGET --seconds N [--seed N] --keep FOLDER PATH…

   The first form runs the files, and those in the folders, once; its last line is as in check.h. The second form
   mutates them for N seconds and writes each input that reaches new code to FOLDER. With N = 0 it only selects inputs.

   The target runs in a child. An input that ends the child is written to FOLDER-failed-…, and the status is 1. The
   codec is built with -fsanitize-coverage=trace-pc,trace-cmp; the callbacks of that are in this file. */
#define _GNU_SOURCE
#include "fuzz.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define EDGES 65536
#define PAIRS 64
#define INPUTS_MAX 100000
/* In processor time, so that a slow machine makes no difference. An input that needs more counts as a hang. */
#define SECONDS_FOR_ONE 20

struct sample {
    uint8_t *data;
    size_t bytes;
    char *path; /* NULL: made by the fuzzer */
};

/* The running input, in memory that the parent sees. */
struct running {
    size_t bytes;
    uint64_t runs;
    uint8_t data[INPUT_BYTES_MAX];
};

static struct running *running;
static struct sample samples[INPUTS_MAX];
static size_t sample_count;

/* ---- coverage callbacks from the codec */

static uint8_t edges[EDGES], seen[EDGES];
static uintptr_t previous;
static struct pair {
    uint64_t a, b;
    size_t width;
} pairs[PAIRS];
static uint32_t pair_count;
extern const char __executable_start;

void __sanitizer_cov_trace_pc(void) {
    const uintptr_t here =
        ((uintptr_t)__builtin_return_address(0) - (uintptr_t)&__executable_start) * UINT64_C(0x9e3779b97f4a7c15) >> 48;
    uint8_t *edge = &edges[(here ^ previous) % EDGES];
    if (*edge < 255) ++*edge;
    previous = here >> 1;
}

/* Remembers two numbers that were compared and differ: one in the other's place may reach new code. */
static void compared(uint64_t a, uint64_t b, size_t width) {
    if (a != b) pairs[pair_count++ % PAIRS] = (struct pair){a, b, width};
}
void __sanitizer_cov_trace_cmp1(uint8_t a, uint8_t b) { compared(a, b, 1); }
void __sanitizer_cov_trace_cmp2(uint16_t a, uint16_t b) { compared(a, b, 2); }
void __sanitizer_cov_trace_cmp4(uint32_t a, uint32_t b) { compared(a, b, 4); }
void __sanitizer_cov_trace_cmp8(uint64_t a, uint64_t b) { compared(a, b, 8); }
void __sanitizer_cov_trace_const_cmp1(uint8_t a, uint8_t b) { compared(b, a, 1); }
void __sanitizer_cov_trace_const_cmp2(uint16_t a, uint16_t b) { compared(b, a, 2); }
void __sanitizer_cov_trace_const_cmp4(uint32_t a, uint32_t b) { compared(b, a, 4); }
void __sanitizer_cov_trace_const_cmp8(uint64_t a, uint64_t b) { compared(b, a, 8); }
/* cases[0] is the number of cases and cases[1] their width in bits. The cases follow. */
void __sanitizer_cov_trace_switch(uint64_t value, const uint64_t *cases) {
    for (uint64_t i = 0; i < cases[0] && i < PAIRS / 4; i++) compared(value, cases[2 + i], (size_t)cases[1] / 8);
}

/* Returns a bit for the order of magnitude of `count`, so that each order of magnitude is new once. */
static uint8_t bucket_of(uint8_t count) {
    if (count < 4) return (uint8_t)(count ? 1 << (count - 1) : 0);
    return count < 8 ? 8 : count < 16 ? 16 : count < 32 ? 32 : count < 128 ? 64 : 128;
}

/* Runs an input. Returns whether it reached code that no input before it did. */
static bool run(const uint8_t *data, size_t bytes) {
    const struct itimerval limit = {.it_value = {.tv_sec = SECONDS_FOR_ONE}};
    memcpy(running->data, data, bytes);
    running->bytes = bytes;
    running->runs++;
    memset(edges, 0, sizeof edges);
    previous = 0;
    setitimer(ITIMER_VIRTUAL, &limit, NULL);
    uint8_t *lent = lend_copy(data, bytes);
    LLVMFuzzerTestOneInput(lent, bytes);
    free(lent);
    bool is_new = false;
    for (size_t i = 0; i < EDGES; i++) {
        if (!edges[i]) continue;
        const uint8_t bucket = bucket_of(edges[i]);
        if (!(seen[i] & bucket)) is_new = true;
        seen[i] |= bucket;
    }
    return is_new;
}

/* ---- files */

static struct sample read_sample(const char *path) {
    struct sample sample = {lend(INPUT_BYTES_MAX), 0, strdup(path)};
    FILE *file = fopen(path, "rb");
    if (!file) {
        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        exit(2);
    }
    sample.bytes = fread(sample.data, 1, INPUT_BYTES_MAX, file);
    fclose(file);
    return sample;
}

/* Writes a file named `folder`, `before` and a hash of the bytes. */
static void write_sample(const char *folder, const char *before, const uint8_t *data, size_t bytes) {
    char path[PATH_MAX];
    uint64_t name = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < bytes; i++) name = (name ^ data[i]) * UINT64_C(0x100000001b3);
    if (snprintf(path, sizeof path, "%s%s%016llx", folder, before, (unsigned long long)name) >= (int)sizeof path)
        exit(2);
    FILE *file = fopen(path, "wb");
    if (!file || fwrite(data, 1, bytes, file) != bytes || fclose(file) != 0) {
        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        exit(2);
    }
}

static int is_visible(const struct dirent *entry) { return entry->d_name[0] != '.'; }

static void load(const char *path) {
    struct dirent **names;
    const int count = scandir(path, &names, is_visible, alphasort);
    if (count < 0 && sample_count < INPUTS_MAX) samples[sample_count++] = read_sample(path);
    for (int i = 0; i < count; i++) {
        char inside[PATH_MAX];
        if (snprintf(inside, sizeof inside, "%s/%s", path, names[i]->d_name) >= (int)sizeof inside) exit(2);
        free(names[i]);
        if (sample_count < INPUTS_MAX) samples[sample_count++] = read_sample(inside);
    }
    if (count >= 0) free(names);
}

/* ---- mutation */

static uint64_t chance_state;

static size_t below(size_t limit) {
    chance_state ^= chance_state >> 12;
    chance_state ^= chance_state << 25;
    chance_state ^= chance_state >> 27;
    return limit ? (size_t)((chance_state * UINT64_C(0x2545f4914f6cdd1d) >> 16) % limit) : 0;
}

static void put_number(uint8_t *at, uint64_t value, size_t width, bool is_big) {
    for (size_t i = 0; i < width; i++) at[is_big ? width - 1 - i : i] = (uint8_t)(value >> (8 * i));
}

/* Replaces one number of a comparison in the sample by the other. */
static void exchange(struct sample *s) {
    const struct pair pair = pairs[below(PAIRS)];
    const bool is_big = below(2);
    uint8_t wanted[8];
    if (!pair.width || pair.width > 8 || s->bytes < pair.width) return;
    const size_t places = s->bytes - pair.width + 1, start = below(places);
    put_number(wanted, pair.a, pair.width, is_big);
    for (size_t i = 0; i < places; i++) {
        uint8_t *at = s->data + (start + i) % places;
        if (memcmp(at, wanted, pair.width) != 0) continue;
        put_number(at, pair.b + (below(4) ? 0 : below(3) - 1), pair.width, is_big);
        return;
    }
}

/* Inserts `count` bytes of `from` before `at`. They may lie in the sample. */
static void insert(struct sample *s, size_t at, const uint8_t *from, size_t count) {
    uint8_t piece[1024];
    if (count > sizeof piece) count = sizeof piece;
    if (count > INPUT_BYTES_MAX - s->bytes) count = INPUT_BYTES_MAX - s->bytes;
    memcpy(piece, from, count);
    memmove(s->data + at + count, s->data + at, s->bytes - at);
    memcpy(s->data + at, piece, count);
    s->bytes += count;
}

static void mutate(struct sample *s) {
    static const uint64_t edges_of_ranges[] = {0,     1,     15,    16,         31,         32,         63,
                                               64,    127,   128,   255,        256,        4095,       4096,
                                               32767, 65535, 65536, 0x7fffffff, 0x80000000, 0xffffffff, UINT64_MAX};
    const struct sample *other = &samples[below(sample_count)];
    const size_t at = below(s->bytes + 1), rest = s->bytes - at, some = below((rest < 64 ? rest : 64) + 1);
    const size_t width = (size_t)1 << below(4);
    switch (below(10)) {
    case 0:
        if (rest) s->data[at] ^= (uint8_t)(1 << below(8));
        break;
    case 1:
        if (rest) s->data[at] = (uint8_t)below(256);
        break;
    case 2:
        if (rest) s->data[at] = (uint8_t)(s->data[at] + below(9) - 4);
        break;
    case 3:
        if (rest >= width)
            put_number(s->data + at, edges_of_ranges[below(sizeof edges_of_ranges / 8)], width, below(2));
        break;
    case 4: /* remove a piece */
        memmove(s->data + at, s->data + at + some, rest - some);
        s->bytes -= some;
        break;
    case 5: insert(s, below(s->bytes + 1), s->data + at, some); break;
    case 6: /* insert a piece of another sample */
        if (other->bytes) {
            const size_t from = below(other->bytes);
            insert(s, at, other->data + from, 1 + below(other->bytes - from));
        }
        break;
    case 7:
        if (!below(8)) s->bytes = at;
        break;
    default: exchange(s);
    }
}

/* ---- the child and its parent */

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static int by_size(const void *a, const void *b) {
    const struct sample *left = a, *right = b;
    return left->bytes < right->bytes ? -1 : left->bytes > right->bytes;
}

static void keep(const char *folder, size_t *kept, struct sample sample) {
    write_sample(folder, "/", sample.data, sample.bytes);
    samples[(*kept)++] = sample;
}

/* Small samples run first, so that the smallest stays of those that reach the same code. */
static void explore(double seconds, const char *folder) {
    const double end = now() + seconds;
    const size_t loaded = sample_count;
    size_t kept = 0;
    qsort(samples, sample_count, sizeof *samples, by_size);
    for (size_t i = 0; i < loaded; i++) {
        const struct sample sample = samples[i];
        if (run(sample.data, sample.bytes)) keep(folder, &kept, sample);
        else {
            free(sample.data);
            free(sample.path);
        }
    }
    sample_count = kept;
    struct sample tried = {lend(INPUT_BYTES_MAX), 0, NULL};
    while (sample_count && now() < end) {
        const struct sample *origin = &samples[below(below(2) ? sample_count : sample_count / 4 + 1)];
        memcpy(tried.data, origin->data, tried.bytes = origin->bytes);
        for (size_t times = 1 + below(6); times; times--) mutate(&tried);
        if (run(tried.data, tried.bytes) && sample_count < INPUTS_MAX)
            keep(folder, &sample_count, (struct sample){lend_copy(tried.data, tried.bytes), tried.bytes, NULL});
    }
    free(tried.data);
}

static void in_child(double seconds, const char *folder) {
    if (folder) explore(seconds, folder);
    else
        for (size_t i = 0; i < sample_count; i++) run(samples[i].data, samples[i].bytes);
    exit(0);
}

int main(int count, char **words) {
    static char own[PATH_MAX];
    const char *folder = NULL;
    double seconds = 0;
    chance_state = 1;
    for (int i = 1; i < count; i++) {
        if (strcmp(words[i], "--seconds") == 0 && i + 1 < count) seconds = atof(words[++i]);
        else if (strcmp(words[i], "--seed") == 0 && i + 1 < count)
            chance_state = strtoull(words[++i], NULL, 10) * 2 + 1;
        else if (strcmp(words[i], "--keep") == 0 && i + 1 < count)
            folder = realpath(words[++i], own); /* absolute, because a target may change the working folder */
        else load(words[i]);
    }
    running = mmap(NULL, sizeof *running, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (running == MAP_FAILED || sample_count == 0) {
        fprintf(stderr, "fuzz: there is no input to begin with\n");
        return 2;
    }
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) in_child(seconds, folder);
    int status = -1;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    const bool is_good = WIFEXITED(status) && WEXITSTATUS(status) == 0;
    if (!is_good) {
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGVTALRM)
            printf("a run took more than %d s of the processor\n", SECONDS_FOR_ONE);
        if (folder) write_sample(folder, "-failed-", running->data, running->bytes);
        if (folder) printf("its input is in %s-failed-*\n", folder);
        else if (running->runs) printf("its input: %s\n", samples[running->runs - 1].path);
    }
    printf("%s %llu inputs\n", is_good ? "ok  " : "FAIL", (unsigned long long)running->runs);
    printf("%d passed, %d failed, 0 skipped\n", is_good, !is_good);
    return !is_good;
}
