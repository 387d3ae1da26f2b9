/* steps-fuzz.c — tasks of the pool on files of any content, with paths, lengths and offsets from the input, in
   memory exactly as long as the lengths say. No task leaves a descriptor open. The target works in a folder of its
   own below TMPDIR. */
#define _GNU_SOURCE
#include "../../../../src/base/codec/native/codec.h"
#include "../../../../src/base/codec/native/pool/pool-steps.h"
#include "fuzz.h"

#include <fcntl.h>
#include <unistd.h>

#define STEPS_MAX 8
#define LENT_MAX (STEPS_MAX * 4)
#define ROOM_MAX 20000

static const char *const paths[] = {"r/a", "r/b", "r/d", "r/d/e", "r/d/e/f/g", "r", "r/none/x", "r/a/x"};

struct lent {
    void *memory[LENT_MAX];
    uint32_t count;
};

static uint64_t room(struct lent *lent, size_t bytes) {
    uint8_t *memory = lend(bytes);
    memset(memory, 7, bytes);
    lent->memory[lent->count++] = memory;
    return (uintptr_t)memory;
}

static uint64_t path(struct input *input) {
    return (uintptr_t)paths[take_number(input, 1) % (sizeof paths / sizeof *paths)];
}
static uint64_t length(struct input *input) { return take_number(input, 2) % ROOM_MAX; }
/* Returns an offset in a file that is read: the log on a drive may say anything. */
static uint64_t offset(struct input *input) {
    return take_number(input, 1) % 4 ? take_number(input, 2) : take_number(input, 8);
}

static void fill(struct step *s, struct input *input, struct lent *lent) {
    static const uint8_t ops[] = {
        STEP_OPEN,     STEP_CLOSE,       STEP_PREAD,    STEP_PWRITE,       STEP_FSTAT,      STEP_STAT,
        STEP_MKDIR,    STEP_MKDIR_PATH,  STEP_RENAME,   STEP_LINK,         STEP_UNLINK,     STEP_RMDIR,
        STEP_RMDIR_UP, STEP_REMOVE_TREE, STEP_READDIR,  STEP_READ_FILE,    STEP_WRITE_FILE, STEP_READ_FRAME,
        STEP_KEEP,     STEP_STATVFS,     STEP_TRUNCATE, STEP_WRITE_DIRECT, STEP_S2_CHECK,   STEP_VERIFY_FRAME,
        STEP_SOUND,    STEP_EXPECT,      STEP_PLACE,    STEP_LOCK,         STEP_S2_DECODE,  99,
    };
    static const int flags[] = {O_RDONLY, O_RDWR | O_CREAT, O_WRONLY | O_CREAT | O_EXCL, O_RDONLY | O_DIRECTORY};
    uint64_t *a = s->a, bytes;
    s->op = ops[take_number(input, 1) % sizeof ops];
    s->flags = (uint32_t)take_number(input, 1);
    switch (s->op) {
    case STEP_OPEN:
        a[0] = path(input);
        a[1] = (uint64_t)flags[take_number(input, 1) % 4];
        a[2] = 0600;
        break;
    case STEP_PREAD:
        bytes = length(input);
        a[0] = room(lent, bytes);
        a[1] = bytes;
        a[2] = offset(input);
        break;
    case STEP_PWRITE:
    case STEP_WRITE_DIRECT:
        bytes = length(input);
        a[0] = room(lent, bytes);
        a[1] = bytes;
        a[2] = length(input);
        break;
    case STEP_STAT:
        a[0] = path(input);
        a[1] = take_number(input, 1) % 2 ? room(lent, 32) : 0;
        break;
    case STEP_RENAME:
    case STEP_LINK:
        a[0] = path(input);
        a[1] = path(input);
        break;
    case STEP_MKDIR_PATH:
    case STEP_RMDIR_UP:
        a[0] = path(input);
        a[1] = 1;
        break;
    case STEP_READDIR:
    case STEP_READ_FILE:
        a[0] = path(input);
        bytes = length(input);
        a[1] = room(lent, bytes);
        a[2] = bytes;
        break;
    case STEP_WRITE_FILE:
        a[0] = path(input);
        bytes = length(input);
        a[1] = room(lent, bytes);
        a[2] = bytes;
        a[3] = take_number(input, 1) % 2;
        break;
    case STEP_READ_FRAME:
        bytes = length(input);
        a[0] = room(lent, SHERD_HASH_BYTES);
        a[1] = room(lent, bytes);
        a[2] = bytes;
        a[3] = offset(input);
        break;
    case STEP_STATVFS:
        a[0] = path(input);
        a[1] = room(lent, 48);
        break;
    case STEP_TRUNCATE: a[0] = length(input); break;
    case STEP_VERIFY_FRAME:
        bytes = length(input);
        a[0] = room(lent, SHERD_HASH_BYTES);
        a[1] = room(lent, bytes);
        a[2] = bytes;
        break;
    case STEP_SOUND:
    case STEP_S2_CHECK:
        bytes = length(input);
        a[0] = room(lent, bytes);
        a[1] = bytes;
        break;
    case STEP_EXPECT:
        a[0] = path(input);
        bytes = take_number(input, 2) % 300;
        a[1] = room(lent, bytes);
        a[2] = bytes;
        break;
    case STEP_PLACE:
        a[0] = path(input);
        a[1] = offset(input);
        a[2] = length(input);
        a[3] = 1;
        a[4] = take_number(input, 1) % 2 ? path(input) : 0;
        break;
    case STEP_S2_DECODE:
        bytes = length(input);
        a[0] = room(lent, bytes);
        a[1] = bytes;
        a[3] = length(input);
        a[2] = room(lent, a[3]);
        break;
    case STEP_KEEP: break;
    default: a[0] = path(input);
    }
}

static void run_one(uint32_t op, const char *at, const uint8_t *bytes, size_t count) {
    struct task *task = calloc(1, sizeof *task + sizeof(struct step));
    if (!task) abort();
    task->steps = 1;
    task->step[0] = (struct step){.op = op, .a = {(uintptr_t)at, (uintptr_t)bytes, count}};
    run_task(task);
    DEMAND(task->error == 0);
    free(task);
}

static char folder[4096];

static void leave_folder(void) {
    if (chdir("/") == 0) run_one(STEP_REMOVE_TREE, folder, NULL, 0);
}

static void enter_folder(void) {
    const char *base = getenv("TMPDIR");
    snprintf(folder, sizeof folder, "%s/sherd-steps-XXXXXX", base ? base : "/tmp");
    if (!mkdtemp(folder) || chdir(folder) != 0 || atexit(leave_folder) != 0) abort();
}

static int lowest_free_descriptor(void) {
    const int found = dup(0);
    if (found >= 0) close(found);
    return found;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes) {
    struct input input = {data, bytes};
    struct lent lent = {.count = 0};
    const uint32_t steps = 1 + (uint32_t)take_number(&input, 1) % STEPS_MAX;
    struct task *task = calloc(1, sizeof *task + steps * sizeof(struct step));
    if (!task) abort();
    if (!folder[0]) enter_folder();
    task->steps = steps;
    for (uint32_t i = 0; i < steps; i++) fill(&task->step[i], &input, &lent);
    run_one(STEP_REMOVE_TREE, "r", NULL, 0);
    run_one(STEP_MKDIR, "r", NULL, 0);
    run_one(STEP_MKDIR, "r/d", NULL, 0);
    run_one(STEP_WRITE_FILE, "r/a", input.at, input.bytes);
    const int before = lowest_free_descriptor();
    run_task(task);
    for (uint32_t i = 0; i < steps && !task->error; i++)
        if (task->step[i].op == STEP_KEEP && task->step[i].a[0] == 1) close((int)task->step[i].result);
    DEMAND(lowest_free_descriptor() == before);
    while (lent.count) free(lent.memory[--lent.count]);
    free(task);
    return 0;
}
