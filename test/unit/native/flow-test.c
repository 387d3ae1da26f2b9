/* flow-test.c — the flows as JavaScript runs them, on the pool's threads and over socket pairs: downloads, links and
   received bodies. No test leaves a descriptor open. */
#define _GNU_SOURCE
#include "../../../src/base/codec/native/flow/download.h"
#include "../../../src/base/codec/native/flow/receive.h"
#include "../../../src/base/codec/native/flow/shard-files.h"
#include "../../../src/base/codec/native/hash/digests.h"
#include "../../../src/base/codec/native/pool/task.h"
#include "check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* For waits that are never to run out. */
#define PATIENT_MS 600000
#define PART_BYTES_MAX (1200 * 1024)
#define HEAD "HTTP/1.1 200 OK\r\n\r\n"
#define HEAD_BYTES (sizeof HEAD - 1)
#define STAGED ".minio.sys/tmp/part.1"
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* The working folder of the tests. It is drive 1 of every link's server. */
static char folder[] = "/tmp/sherd-flow-test-XXXXXX";
static char roots[64] = "/absent";
static uint64_t roots_bytes;
static uint8_t content[PART_BYTES_MAX];

static uint64_t address(const void *p) { return (uint64_t)(uintptr_t)p; }
static uint64_t smaller(uint64_t a, uint64_t b) { return a < b ? a : b; }

/* ---- tasks ---- */

struct job {
    struct task task;
    struct step steps[2];
    bool is_done;
};

static sem_t woken;
static void on_wake(void) { sem_post(&woken); }

/* Starts `step` with `socket` in its register. `flags`: STEP_OWN or 0. */
static void start(struct job *job, int socket, uint32_t flags, struct step step) {
    *job = (struct job){.task = {.id = address(job), .steps = 2}};
    job->steps[0] = (struct step){.op = STEP_USE, .flags = flags, .a = {(uint64_t)socket}};
    job->steps[1] = step;
    sherd_pool_submit(&job->task.id, 1);
}

static bool is_done(const struct job *job) {
    for (uint64_t id; sherd_pool_drain(&id, 1) == 1;) ((struct job *)id)->is_done = true;
    return job->is_done;
}

static int finish(const struct job *job) {
    while (!is_done(job)) sem_wait(&woken);
    return job->task.error;
}

static int run(int socket, struct step step) {
    struct job job;
    start(&job, socket, 0, step);
    return finish(&job);
}

/* ---- sockets and files ---- */

/* The first is the server's end. Like a socket of Bun, it does not block. */
static void open_pair(int pair[2]) {
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0 || fcntl(pair[0], F_SETFL, O_NONBLOCK) != 0) abort();
}

static void close_pair(const int pair[2]) {
    close(pair[0]);
    close(pair[1]);
}

static void send_whole(int fd, const void *data, uint64_t bytes) {
    for (uint64_t at = 0; at < bytes;) {
        poll(&(struct pollfd){fd, POLLOUT, 0}, 1, -1);
        const ssize_t sent = send(fd, (const uint8_t *)data + at, bytes - at, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) abort();
        if (sent > 0) at += (uint64_t)sent;
    }
}

/* Reads until the end of a file, or until a socket has no more. */
static uint64_t read_rest(int fd, uint8_t *into, uint64_t room) {
    uint64_t at = 0;
    for (ssize_t got; at < room && (got = read(fd, into + at, room - at)) > 0;) at += (uint64_t)got;
    return at;
}

static bool file_has(const char *path, const uint8_t *data, uint64_t bytes) {
    static uint8_t back[PART_BYTES_MAX];
    const int fd = open(path, O_RDONLY);
    if (fd < 0) return false;

    const uint64_t got = read_rest(fd, back, sizeof back);
    close(fd);
    return got == bytes && memcmp(back, data, bytes) == 0;
}

static uint32_t open_descriptors(void) {
    uint32_t count = 0;
    DIR *dir = opendir("/proc/self/fd");
    while (readdir(dir)) count++;
    closedir(dir);
    return count;
}

/* ---- a client that reads on a thread of its own ---- */

static struct {
    int pair[2];
    pthread_t thread;
    uint8_t got[HEAD_BYTES + PART_BYTES_MAX + 1];
    uint64_t got_bytes;
} reader;

static void *read_response(void *unused) {
    reader.got_bytes = read_rest(reader.pair[1], reader.got, sizeof reader.got);
    return unused;
}

static void start_reader(void) {
    if (pthread_create(&reader.thread, NULL, read_response, NULL) != 0) abort();
}

/* Returns the server's end. */
static int connect_reader(void) {
    open_pair(reader.pair);
    start_reader();
    return reader.pair[0];
}

/* Ends the response. True if it was this much of the head, and then the content [from, to). */
static bool reader_got(uint64_t head_bytes, uint64_t from, uint64_t to) {
    shutdown(reader.pair[0], SHUT_WR);
    pthread_join(reader.thread, NULL);
    close_pair(reader.pair);

    if (reader.got_bytes != head_bytes + to - from || memcmp(reader.got, HEAD, head_bytes) != 0) return false;
    return memcmp(reader.got + head_bytes, content + from, to - from) == 0;
}

/* ---- links ---- */

enum mode { AES, CHACHA, CLEAR };

struct peer {
    struct link dialled, served;
    struct job serving;
    uint8_t *memory;
};

static void init_link(struct link *link, int fd, enum mode mode, bool is_dialler) {
    static const uint8_t keys[2][32] = {{1}, {2}};
    const uint32_t cipher = mode == CHACHA ? SHERD_CHACHA20_POLY1305 : SHERD_AES_256_GCM;

    *link = (struct link){.fd = (uint64_t)fd, .allows_clear = mode == CLEAR};
    sherd_record_init(link->sending, cipher, keys[is_dialler]);
    sherd_record_init(link->receiving, cipher, keys[!is_dialler]);
    CHECK(sherd_link_socket(fd, PATIENT_MS) == 0);
}

/* The server closes its end when it stops serving. */
static void open_peer(struct peer *peer, enum mode mode) {
    int pair[2];
    open_pair(pair);
    init_link(&peer->served, pair[0], mode, false);
    init_link(&peer->dialled, pair[1], mode, true);
    peer->memory = after_guard_page(LINK_MEMORY_BYTES);

    const struct step serve = {
        STEP_LINK_SERVE, .a = {address(&peer->served), address(peer->memory), address(roots), roots_bytes}};
    start(&peer->serving, pair[0], STEP_OWN, serve);
}

/* Returns the error with which the server has stopped. */
static int close_peer(struct peer *peer) {
    shutdown((int)peer->dialled.fd, SHUT_WR);
    for (uint8_t unread[4096]; read((int)peer->dialled.fd, unread, sizeof unread) > 0;) {
    }

    const int error = finish(&peer->serving);
    close((int)peer->dialled.fd);
    release_guarded(peer->memory);
    return error;
}

static int write_over(struct peer *peer, const char *name, uint64_t offset, uint64_t bytes, uint32_t flags) {
    const uint64_t link = address(&peer->dialled), data = address(content + offset);
    return run(-1, (struct step){STEP_LINK_WRITE, .a = {link, address(name), data, bytes, offset, flags}});
}

/* ---- a part on its drives ---- */

static struct {
    uint64_t plan[2048];
    uint64_t k, m, block_bytes, bytes;
} part;

static uint64_t shard_bytes_of(uint64_t block_bytes) { return (block_bytes + part.k - 1) / part.k; }
static uint64_t frame_bytes(void) { return SHERD_HASH_BYTES + shard_bytes_of(part.block_bytes); }

static const char *shard_path(uint32_t shard) {
    static char path[32];
    snprintf(path, sizeof path, "shards/part.%u", shard);
    return path;
}

/* Stores the first `bytes` of the content. */
static void store_part(uint32_t k, uint32_t m, uint64_t block_bytes, uint64_t bytes) {
    part.k = k;
    part.m = m;
    part.block_bytes = block_bytes;
    part.bytes = bytes;
    CHECK(sherd_plan_bytes() <= sizeof part.plan && sherd_plan_init(part.plan, k, m) == 0);

    int files[SHERD_SHARDS_MAX];
    for (uint32_t shard = 0; shard < k + m; shard++) {
        unlink(shard_path(shard));
        files[shard] = open(shard_path(shard), O_WRONLY | O_CREAT, 0600);
    }

    for (uint64_t at = 0; at < bytes; at += block_bytes) {
        const uint64_t size = smaller(block_bytes, bytes - at), shard_bytes = shard_bytes_of(size);
        const uint64_t stride = SHERD_HASH_BYTES + shard_bytes;
        uint8_t *slots = calloc(k + m, stride);
        for (uint64_t from = 0; from < size; from += shard_bytes) {
            uint8_t *shard = slots + from / shard_bytes * stride + SHERD_HASH_BYTES;
            memcpy(shard, content + at + from, smaller(shard_bytes, size - from));
        }

        CHECK(sherd_encode(part.plan, slots, stride, shard_bytes) == 0);
        for (uint32_t i = 0; i < k + m; i++) CHECK(write(files[i], slots + i * stride, stride) == (ssize_t)stride);
        free(slots);
    }

    for (uint32_t shard = 0; shard < k + m; shard++) close(files[shard]);
}

static void flip_byte(uint32_t shard, uint64_t offset) {
    const int fd = open(shard_path(shard), O_RDWR);
    uint8_t byte = 0;
    CHECK(pread(fd, &byte, 1, (off_t)offset) == 1);
    byte ^= 1;
    CHECK(pwrite(fd, &byte, 1, (off_t)offset) == 1);
    close(fd);
}

/* ---- downloads ---- */

static struct download download;
static struct peer peers[2];

/* `places` has a letter for each shard: L is local, a and b are behind the two peers, and - is not read. */
static void plan_download(const char *places, uint64_t from, uint64_t to) {
    static char names[3][512];
    download = (struct download){address(part.plan), part.k, part.m, part.block_bytes, part.bytes, from, .to = to};

    for (uint32_t i = 0; i < 3; i++) {
        struct source source = {i == 0 ? 0 : address(&peers[i - 1].dialled), .names = address(names[i])};
        for (uint32_t shard = 0; places[shard]; shard++) {
            if (places[shard] != "Lab"[i]) continue;

            char *name = names[i] + source.names_bytes;
            source.names_bytes += 1 + (uint64_t)sprintf(name, "%s%s", i == 0 ? "" : "1/", shard_path(shard));
            source.shards |= 1u << shard;
        }
        if (source.shards) download.source[download.source_count++] = source;
    }
}

/* Exactly as much as `sliceBytesOf` in src/store/storage/drive/flows.ts, so that AddressSanitizer sees a byte more. */
static uint8_t *slice_memory(uint64_t blocks) {
    uint64_t bytes = (blocks - 1) * part.block_bytes + part.k * shard_bytes_of(smaller(part.block_bytes, part.bytes));
    for (uint32_t i = 0; i < download.source_count; i++) {
        bytes += (uint64_t)__builtin_popcountll(download.source[i].shards >> part.k) * shard_bytes_of(part.block_bytes);
    }
    return malloc(bytes);
}

static struct step slice(uint8_t *memory, uint64_t blocks, const char *head, uint64_t wait_ms) {
    return (struct step){
        STEP_DOWNLOAD, .a = {address(&download), address(memory), blocks, address(head), strlen(head), wait_ms}};
}

/* Runs slices until the download is over, and sends what they leave, as JavaScript does. Returns its error. */
static int download_to(int socket, bool is_lent, uint64_t blocks, uint64_t wait_ms) {
    uint8_t *memory = slice_memory(is_lent ? 1 : blocks);
    const char *head = HEAD;

    int error = 0;
    while (!error && download.at < download.to) {
        const uint64_t before = download.at;
        error = run(is_lent ? socket : -1, slice(memory, blocks, head, wait_ms));
        CHECK(download.at - before == download.sent_bytes + download.unsent_bytes);
        CHECK(download.at - before <= blocks * part.block_bytes);

        head += download.sent_head_bytes;
        if (download.unsent_bytes == 0) continue;

        send_whole(socket, head, strlen(head));
        send_whole(socket, memory + download.unsent_offset, download.unsent_bytes);
        head = "";
    }

    free(memory);
    return error;
}

static void check_range(const char *places, uint64_t from, uint64_t to) {
    for (int is_lent = 0; is_lent < 2; is_lent++) {
        plan_download(places, from, to);
        CHECK(download_to(connect_reader(), is_lent, 1 + noise_below(4), noise_below(2) * PATIENT_MS) == 0);
        CHECK(reader_got(HEAD_BYTES, from, to));
    }
}

static void check_ranges(const char *places) {
    const uint64_t from = noise_below((uint32_t)part.bytes);

    check_range(places, 0, part.bytes);
    check_range(places, from, from + 1 + noise_below((uint32_t)(part.bytes - from)));
    check_range(places, part.bytes - 1, part.bytes);
    if (part.bytes > part.block_bytes) check_range(places, part.block_bytes - 1, part.block_bytes + 1);
}

/* The same two links serve all of them, so each download must leave its links at the end of a response. */
static void downloads_of_any_shape(void) {
    enum { BLOCK = 4096 };
    static const uint64_t sizes[] = {1, 13, BLOCK, BLOCK + 1, 5 * BLOCK + 1234};
    static const struct {
        uint32_t k, m;
        const char *places[5];
    } shapes[] = {
        {1, 1, {"L-", "a-", "b-", "-L", "-a"}},
        {2, 2, {"LL--", "ab--", "b-L-", "-La-", "--bb"}},
        {12, 4, {"LLLLLLLLLLLL----", "aaaaaaaaaaaa----", "LabLabLaabbL----", "L-bL-bLa-bL-aLbL", "bbbbbbbbbbb----L"}},
    };
    open_peer(&peers[0], AES);
    open_peer(&peers[1], CLEAR);

    for (uint32_t shape = 0; shape < COUNT(shapes); shape++) {
        for (uint32_t size = 0; size < COUNT(sizes); size++) {
            store_part(shapes[shape].k, shapes[shape].m, BLOCK, sizes[size]);
            for (uint32_t i = 0; i < COUNT(shapes[shape].places); i++) check_ranges(shapes[shape].places[i]);
        }
    }

    for (uint32_t i = 0; i < 2; i++) {
        CHECK(close_peer(&peers[i]) == ECONNRESET);
        CHECK(peers[i].served.sent_bytes == peers[i].dialled.received_bytes);
        CHECK(peers[i].served.received_bytes == peers[i].dialled.sent_bytes);
    }
}

/* A frame takes several records and batches, and the frames of a block fill the server's memory. */
static void downloads_of_full_blocks(void) {
    for (enum mode mode = AES; mode <= CLEAR; mode++) {
        open_peer(&peers[0], mode);
        store_part(mode == CHACHA ? 1 : 12, 1, 1024 * 1024, PART_BYTES_MAX);

        plan_download(mode == CHACHA ? "a-" : "aaaaa-aaaaaaa", 5, part.bytes);
        CHECK(download_to(connect_reader(), true, 2, PATIENT_MS) == 0);
        CHECK(reader_got(HEAD_BYTES, 5, part.bytes));
        CHECK(close_peer(&peers[0]) == ECONNRESET);
    }
}

enum damage { WRONG_HASH, WRONG_SHARD, CUT_SHORT };

static void check_damage(const char *places, enum damage damage, uint64_t block, bool is_lent) {
    const uint32_t shard = (uint32_t)(strlen(places) - 1);
    const uint64_t last_byte = (block + 1) * frame_bytes() - 1;
    store_part(2, 2, part.block_bytes, part.bytes);
    if (damage == CUT_SHORT) CHECK(truncate(shard_path(shard), (off_t)last_byte) == 0);
    else flip_byte(shard, damage == WRONG_HASH ? block * frame_bytes() : last_byte);

    open_peer(&peers[0], AES);
    open_peer(&peers[1], CLEAR);
    plan_download(places, 0, part.bytes);
    const int error = download_to(connect_reader(), is_lent, 4, PATIENT_MS);

    /* A server has no message for a short file. It closes the link. */
    CHECK(error == (damage == CUT_SHORT && places[shard] != 'L' ? ECONNRESET : EBADMSG));
    CHECK(reader_got(block == 0 ? 0 : HEAD_BYTES, 0, block * part.block_bytes));
    close_peer(&peers[0]);
    close_peer(&peers[1]);
}

static void a_damaged_block_is_not_sent(void) {
    static const char *const places[] = {"LL", "La", "Lb", "L-L", "-L-a"};
    store_part(2, 2, 1000, 4000);

    for (uint32_t i = 0; i < COUNT(places); i++) {
        for (enum damage damage = WRONG_HASH; damage <= CUT_SHORT; damage++) {
            check_damage(places[i], damage, 0, true);
            check_damage(places[i], damage, 2, true);
            check_damage(places[i], damage, 2, false);
        }
    }
}

static void a_missing_file_sends_nothing(void) {
    store_part(2, 2, 1000, 4000);
    unlink(shard_path(1));

    plan_download("LL", 0, part.bytes);
    CHECK(download_to(connect_reader(), true, 4, PATIENT_MS) == ENOENT);
    CHECK(reader_got(0, 0, 0));

    open_peer(&peers[0], AES);
    plan_download("aa", 0, part.bytes);
    CHECK(download_to(connect_reader(), true, 4, PATIENT_MS) == ECONNRESET);
    CHECK(reader_got(0, 0, 0));
    CHECK(close_peer(&peers[0]) == ENOENT);
}

static void a_slow_client_gets_the_rest_from_memory(void) {
    store_part(2, 2, 1024 * 1024, PART_BYTES_MAX);
    plan_download("L-L", 7, part.bytes);
    uint8_t *memory = slice_memory(1);
    open_pair(reader.pair);
    CHECK(setsockopt(reader.pair[0], SOL_SOCKET, SO_SNDBUF, &(int){64 * 1024}, sizeof(int)) == 0);

    CHECK(run(reader.pair[0], slice(memory, 2, HEAD, 5)) == 0);
    CHECK(download.sent_head_bytes == HEAD_BYTES && download.sent_bytes > 0 && download.unsent_bytes > 0);
    CHECK(download.at == part.block_bytes && 7 + download.sent_bytes + download.unsent_bytes == download.at);

    start_reader();
    send_whole(reader.pair[0], memory + download.unsent_offset, download.unsent_bytes);
    CHECK(reader_got(HEAD_BYTES, 7, part.block_bytes));
    CHECK(run(-1, (struct step){STEP_DOWNLOAD_CLOSE, .a = {address(&download)}}) == 0);
    free(memory);
}

static void bytes_in_the_socket_do_not_follow_their_file(void) {
    store_part(2, 2, 8000, 8000);
    plan_download("LL", 0, part.bytes);
    uint8_t *memory = slice_memory(1);
    open_pair(reader.pair);
    CHECK(run(reader.pair[0], slice(memory, 1, HEAD, PATIENT_MS)) == 0 && download.unsent_bytes == 0);

    const int fd = open(shard_path(0), O_WRONLY);
    CHECK(pwrite(fd, "rotten", 6, 100) == 6);
    close(fd);

    start_reader();
    CHECK(reader_got(HEAD_BYTES, 0, part.bytes));
    free(memory);
}

static void a_client_that_has_left_is_no_fault(void) {
    store_part(2, 2, 1000, 1000);

    for (int has_head = 0; has_head < 2; has_head++) {
        plan_download("LL", 0, part.bytes);
        uint8_t *memory = slice_memory(1);
        int pair[2];
        open_pair(pair);
        close(pair[1]);

        CHECK(run(pair[0], slice(memory, 1, has_head ? HEAD : "", PATIENT_MS)) == 0);
        CHECK(download.sent_head_bytes == 0 && download.sent_bytes == 0 && download.unsent_bytes == part.bytes);
        close(pair[0]);
        free(memory);
    }
}

static uint32_t ticket_for(uint32_t shard) {
    for (;; sched_yield()) {
        const uint32_t ticket = sherd_download_ticket(&download);
        if ((ticket & 0xff) == 1 + shard) return ticket;
    }
}

/* Opening a FIFO hangs until it has a writer. In all rounds but the first, that races with the abandoning. */
static void a_download_that_hangs_is_abandoned(void) {
    store_part(2, 2, 1000, 4000);
    CHECK(unlink(shard_path(1)) == 0 && mkfifo(shard_path(1), 0600) == 0);

    for (uint32_t round = 0; round < 40; round++) {
        plan_download("LL", 0, part.bytes);
        uint8_t *memory = slice_memory(1);
        struct job job;
        start(&job, connect_reader(), 0, slice(memory, 4, HEAD, PATIENT_MS));

        const uint32_t ticket = ticket_for(1);
        CHECK(!sherd_download_abandon(&download, ticket - 256) && !sherd_download_abandon(&download, GATE_OPEN));
        if (round == 0) CHECK(sherd_download_abandon(&download, ticket));

        const int writer = open(shard_path(1), O_RDWR);
        for (uint32_t yields = noise_below(20); yields > 0; yields--) sched_yield();
        const bool is_abandoned = round == 0 || sherd_download_abandon(&download, ticket);

        CHECK(finish(&job) == (is_abandoned ? ECANCELED : ESPIPE));
        CHECK(reader_got(0, 0, 0));
        close(writer);
        free(memory);
    }
}

/* JavaScript goes on from the counts that it reads at that moment, while the thread still runs. */
static void an_abandoned_download_sends_no_more(void) {
    store_part(2, 2, 512, 64 * 512);

    for (uint32_t round = 0; round < 40; round++) {
        plan_download("LL", 0, part.bytes);
        uint8_t *memory = slice_memory(1);
        struct job job;
        start(&job, connect_reader(), 0, slice(memory, 64, HEAD, PATIENT_MS));

        const uint32_t first_ticket = noise_below(100) << 8;
        bool is_abandoned = false;
        while (!is_abandoned && !is_done(&job)) {
            const uint32_t ticket = sherd_download_ticket(&download);
            is_abandoned = ticket >= first_ticket && sherd_download_abandon(&download, ticket);
        }
        const uint64_t head_bytes = download.sent_head_bytes, bytes = download.sent_bytes;

        CHECK(finish(&job) == (is_abandoned ? ECANCELED : 0));
        CHECK(reader_got(head_bytes, 0, bytes));
        free(memory);
    }
}

static void a_silent_peer_is_abandoned_or_times_out(void) {
    store_part(2, 2, 1000, 4000);

    for (int is_abandoned = 0; is_abandoned < 2; is_abandoned++) {
        int pair[2];
        open_pair(pair);
        init_link(&peers[0].dialled, pair[0], AES, true);
        if (!is_abandoned) CHECK(sherd_link_socket(pair[0], 1) == 0);
        plan_download("La", 0, part.bytes);
        uint8_t *memory = slice_memory(1);
        struct job job;
        start(&job, connect_reader(), 0, slice(memory, 4, HEAD, PATIENT_MS));

        if (is_abandoned) {
            CHECK(sherd_download_abandon(&download, ticket_for(1)));
            sherd_shutdown(pair[0]);
        }

        CHECK(finish(&job) == (is_abandoned ? ECANCELED : ETIMEDOUT));
        CHECK(reader_got(0, 0, 0));
        close_pair(pair);
        free(memory);
    }
}

/* ---- writes, and what a server refuses ---- */

static void writes_arrive_at_their_offsets(void) {
    for (enum mode mode = AES; mode <= CLEAR; mode++) {
        unlink(STAGED);
        open_peer(&peers[0], mode);

        CHECK(write_over(&peers[0], "1/" STAGED, 0, DIRECT_PAGE, LINK_CREATE) == 0);
        CHECK(write_over(&peers[0], "1/" STAGED, DIRECT_PAGE + LINK_MEMORY_BYTES, 70001, 0) == 0);
        CHECK(write_over(&peers[0], "1/" STAGED, DIRECT_PAGE, LINK_MEMORY_BYTES, 0) == 0);

        CHECK(file_has(STAGED, content, DIRECT_PAGE + LINK_MEMORY_BYTES + 70001));
        CHECK(close_peer(&peers[0]) == ECONNRESET);
    }
}

/* Returns the error of the server. */
static int refusal_of(const char *name, uint64_t offset, uint64_t bytes, uint32_t flags) {
    open_peer(&peers[0], AES);
    CHECK(write_over(&peers[0], name, offset, bytes, flags) != 0);
    return close_peer(&peers[0]);
}

static void wrong_writes_are_refused(void) {
    unlink(STAGED);

    CHECK(refusal_of("1/" STAGED, 0, 10, 0) == ENOENT);
    CHECK(refusal_of("1/.minio.sys/tmp/absent/part.1", 0, 10, LINK_CREATE) == ENOENT);
    CHECK(refusal_of("0/" STAGED, 0, 10, LINK_CREATE) == ENOENT);
    CHECK(refusal_of("2/" STAGED, 0, 10, LINK_CREATE) == EPROTO);
    CHECK(refusal_of("1/" STAGED, 1, 10, LINK_CREATE) == EPROTO);
    CHECK(refusal_of("1/" STAGED, 0, LINK_MEMORY_BYTES + 1, LINK_CREATE) == EPROTO);
    CHECK(refusal_of("1/shards/part.99", 0, 10, LINK_CREATE) == EPROTO);
    CHECK(refusal_of("1/.minio.sys/tmp/../../shards/part.99", 0, 10, LINK_CREATE) == EPROTO);

    CHECK(symlink("../../shards/part.99", STAGED) == 0);
    CHECK(refusal_of("1/" STAGED, 0, 10, LINK_CREATE) == ELOOP);
    unlink(STAGED);

    CHECK(access(STAGED, F_OK) != 0 && access("shards/part.99", F_OK) != 0);
}

static void a_sealed_server_refuses_clear_requests(void) {
    unlink(STAGED);
    open_peer(&peers[0], AES);
    peers[0].dialled.allows_clear = true;
    CHECK(write_over(&peers[0], "1/" STAGED, 0, 10, LINK_CREATE) != 0);
    CHECK(close_peer(&peers[0]) == EPROTO && access(STAGED, F_OK) != 0);

    store_part(1, 1, 1000, 1000);
    open_peer(&peers[0], AES);
    peers[0].dialled.allows_clear = true;
    plan_download("a", 0, part.bytes);
    CHECK(download_to(connect_reader(), true, 1, PATIENT_MS) != 0);
    CHECK(reader_got(0, 0, 0));
    CHECK(close_peer(&peers[0]) == EPROTO && peers[0].served.sent_bytes == 0);
}

enum { RECORDED_DATA = 24, RECORDED_ROOM = 512 };

/* Returns how many bytes a dialler sends for a small write. */
static uint64_t record_write(enum mode mode, uint8_t *wire) {
    int pair[2];
    open_pair(pair);
    init_link(&peers[0].dialled, pair[1], mode, true);
    shutdown(pair[0], SHUT_WR);
    CHECK(write_over(&peers[0], "1/" STAGED, 0, RECORDED_DATA, LINK_CREATE) == ECONNRESET);

    const uint64_t bytes = read_rest(pair[0], wire, RECORDED_ROOM);
    close_pair(pair);
    return bytes;
}

/* Sends the bytes to a new server with the same keys. Returns its error. */
static int play(enum mode mode, const uint8_t *wire, uint64_t bytes) {
    unlink(STAGED);
    open_peer(&peers[0], mode);
    send_whole((int)peers[0].dialled.fd, wire, bytes);
    return close_peer(&peers[0]);
}

static bool has_written_nothing(void) {
    return peers[0].served.sent_bytes == 0 && (access(STAGED, F_OK) != 0 || file_has(STAGED, content, 0));
}

static void only_authentic_records_are_served(void) {
    for (enum mode mode = AES; mode <= CHACHA; mode++) {
        uint8_t wire[2 * RECORDED_ROOM];
        const uint64_t bytes = record_write(mode, wire);
        CHECK(!memmem(wire, bytes, content, 8) && !memmem(wire, bytes, "part.", 5));
        CHECK(play(mode, wire, bytes) == ECONNRESET && file_has(STAGED, content, RECORDED_DATA));

        for (uint64_t at = 0; at < bytes; at++) {
            CHECK(play(mode, wire, at) == ECONNRESET && has_written_nothing());

            wire[at] ^= 0x10;
            CHECK(play(mode, wire, bytes) == EBADMSG && has_written_nothing());
            wire[at] ^= 0x10;
        }

        memcpy(wire + bytes, wire, bytes);
        CHECK(play(mode, wire, 2 * bytes) == EBADMSG);
    }
}

/* The dialler expects record 0, and gets record 1: as if one was dropped on the way. */
static void a_response_out_of_sequence_is_not_sent_on(void) {
    store_part(1, 1, 1000, 1000);
    open_peer(&peers[0], AES);
    CHECK(write_over(&peers[0], "1/" STAGED, 0, 10, LINK_CREATE) == 0);
    sherd_record_init(peers[0].dialled.receiving, SHERD_AES_256_GCM, (const uint8_t[32]){1});

    plan_download("a", 0, part.bytes);
    CHECK(download_to(connect_reader(), true, 1, PATIENT_MS) == EBADMSG);
    CHECK(reader_got(0, 0, 0));
    close_peer(&peers[0]);
}

/* ---- received bodies ---- */

enum { PIECES = 12, PIECE = 1001, STRIDE = PIECE + 32, BODY = PIECES * PIECE };
#define NEXT_REQUEST "GET / HTTP/1.1\r\n"

static uint8_t slots[PIECES * STRIDE];

static uint64_t receive(int socket, uint64_t from, uint64_t to, struct chunks *chunks) {
    const struct step step = {STEP_RECEIVE, .a = {address(slots), PIECE, STRIDE, from, to, address(chunks)}};
    struct job job;
    start(&job, socket, 0, step);
    CHECK(finish(&job) == 0);
    return (uint64_t)job.steps[1].result;
}

/* True if the slots have the content at [from, to), and zeros elsewhere. Clears them. */
static bool take_slots(uint64_t from, uint64_t to) {
    bool is_right = true;
    for (uint64_t i = 0; i < sizeof slots; i++) {
        const uint64_t at = i / STRIDE * PIECE + i % STRIDE;
        is_right &= slots[i] == (i % STRIDE < PIECE && at >= from && at < to ? content[at] : 0);
    }

    memset(slots, 0, sizeof slots);
    return is_right;
}

static bool socket_has(int socket, const char *text) {
    uint8_t rest[256];
    return read_rest(socket, rest, sizeof rest) == strlen(text) && memcmp(rest, text, strlen(text)) == 0;
}

static void a_plain_body_is_scattered(void) {
    int pair[2];
    open_pair(pair);

    for (uint32_t round = 0; round < 20; round++) {
        const uint64_t from = round == 0 ? 0 : noise_below(BODY);
        const uint64_t to = round == 0 ? BODY : from + 1 + noise_below((uint32_t)(BODY - from));
        send_whole(pair[1], content + from, to - from);
        send_whole(pair[1], NEXT_REQUEST, strlen(NEXT_REQUEST));

        CHECK(receive(pair[0], from, to, NULL) == to - from);
        CHECK(take_slots(from, to) && socket_has(pair[0], NEXT_REQUEST));
    }
    close_pair(pair);
}

static void a_client_that_stops_goes_back_to_javascript(void) {
    int pair[2];
    open_pair(pair);

    send_whole(pair[1], content, 1500);
    CHECK(receive(pair[0], 0, BODY, NULL) == 1500 && take_slots(0, 1500));

    send_whole(pair[1], content, 10);
    close(pair[1]);
    CHECK(receive(pair[0], 0, BODY, NULL) == 10 && take_slots(0, 10));
    close(pair[0]);
}

/* The body in chunks of `chunk_bytes`. The signature of each is its offset. */
static struct {
    char wire[2 * BODY];
    uint64_t bytes, chunk_bytes, digest[128];
} chunked;

static struct chunks encode_chunks(uint64_t chunk_bytes, bool is_signed) {
    char *end = chunked.wire;
    for (uint64_t at = 0; at < BODY; at += chunk_bytes) {
        const uint64_t bytes = smaller(chunk_bytes, BODY - at);
        end += sprintf(end, "\r\n%lx", bytes);
        if (is_signed) end += sprintf(end, ";chunk-signature=%064lx", at);
        end = mempcpy(stpcpy(end, "\r\n"), content + at, bytes);
    }

    chunked.bytes = (uint64_t)(end - chunked.wire);
    chunked.chunk_bytes = chunk_bytes;
    return (struct chunks){.digest = is_signed ? address(chunked.digest) : 0, .raw_left = chunked.bytes};
}

/* Checks the chunks that a call has ended, of which the first begins at `at`. Returns where the next one begins. */
static uint64_t check_ended(const struct chunks *chunks, uint64_t at) {
    for (uint64_t i = 0; i < chunks->ended_count; i++, at += chunked.chunk_bytes) {
        if (!chunks->digest) continue;

        uint64_t state[128];
        uint8_t digests[96];
        sherd_digest_init(state, DIGEST_SHA256);
        sherd_digest_update(state, content + at, smaller(chunked.chunk_bytes, BODY - at));
        sherd_digest_final(state, digests);
        CHECK(memcmp(chunks->ended[i].sha256, digests, 32) == 0);

        char signature[CHUNK_SIGNATURE_BYTES + 1];
        sprintf(signature, "%064lx", at);
        CHECK(memcmp(chunks->ended[i].signature, signature, CHUNK_SIGNATURE_BYTES) == 0);
    }
    return at;
}

/* The first call ends within a chunk. With the smallest chunks, the second ends after CHUNKS_PER_CALL. */
static void chunks_are_decoded_and_hashed(void) {
    static const uint64_t sizes[] = {100, PIECE, 4096, BODY};
    int pair[2];
    open_pair(pair);

    for (uint32_t i = 0; i < 2 * COUNT(sizes); i++) {
        struct chunks chunks = encode_chunks(sizes[i / 2], i % 2);
        send_whole(pair[1], chunked.wire, chunked.bytes);
        send_whole(pair[1], NEXT_REQUEST, strlen(NEXT_REQUEST));

        uint64_t at = 0, chunk_at = 0;
        for (uint32_t call = 0; call < 3 && at < BODY; call++) {
            at += receive(pair[0], at, call == 0 ? 150 : BODY, &chunks);
            chunk_at = check_ended(&chunks, chunk_at);
        }

        CHECK(at == BODY && chunk_at >= BODY && chunks.left == 0 && chunks.raw_left == 0);
        CHECK(take_slots(0, BODY) && socket_has(pair[0], NEXT_REQUEST));
    }
    close_pair(pair);
}

/* The body ends at each byte of a header and of the data behind it. What follows belongs to the next request. */
static void nothing_beyond_the_body_is_received(void) {
    for (int is_signed = 0; is_signed < 2; is_signed++) {
        for (uint64_t body_bytes = 0; body_bytes < 100; body_bytes++) {
            int pair[2];
            open_pair(pair);
            struct chunks chunks = encode_chunks(4096, is_signed);
            const uint64_t header_bytes = (uint64_t)(strchr(chunked.wire + 2, '\n') + 1 - chunked.wire);
            chunks.raw_left = body_bytes;
            send_whole(pair[1], chunked.wire, 200);

            const uint64_t stored = receive(pair[0], 0, BODY, &chunks);
            CHECK(stored == body_bytes - smaller(body_bytes, header_bytes) && take_slots(0, stored));

            uint8_t rest[200];
            CHECK(chunks.raw_left <= body_bytes);
            CHECK(read_rest(pair[0], rest, sizeof rest) == 200 - (body_bytes - chunks.raw_left));
            close_pair(pair);
        }
    }
}

static void unusual_headers_are_handed_back(void) {
    static const char *const headers[] = {
        "\r\n0\r\n", "\r\nA\r\n", "\r\n5;a=b\r\n", "\r\n5\n",
        "\n5\r\n",   "\r\n\r\n",  "\r\n1000001\r\n", "\r\n00000005\r\n",
    };

    for (uint32_t i = 0; i < COUNT(headers); i++) {
        char wire[64];
        const uint64_t bytes = (uint64_t)sprintf(wire, "%sthe data of the chunk", headers[i]);
        struct chunks chunks = {.left = 3, .raw_left = 3 + bytes};
        int pair[2];
        open_pair(pair);
        send_whole(pair[1], content, 3);
        send_whole(pair[1], wire, bytes);

        CHECK(receive(pair[0], 0, BODY, &chunks) == 3 && take_slots(0, 3));
        CHECK(chunks.left == 0 && chunks.header_bytes + chunks.raw_left == bytes);
        CHECK(memcmp(chunks.header, wire, chunks.header_bytes) == 0 && socket_has(pair[0], wire + chunks.header_bytes));
        close_pair(pair);
    }
}

/* ---- the program ---- */

static void (*running_test)(void);

static void run_with_pool(void) {
    const uint32_t before = open_descriptors();
    CHECK(sherd_pool_start(1, 1, on_wake) == 0);

    running_test();

    CHECK(sherd_pool_stop(PATIENT_MS) == 0);
    CHECK(open_descriptors() == before);
}

static void test(const char *name, void (*body)(void)) {
    running_test = body;
    run_test(name, run_with_pool);
}

static void enter_folder(void) {
    if (!mkdtemp(folder) || chdir(folder) != 0) abort();
    if (mkdir("shards", 0700) != 0 || mkdir(".minio.sys", 0700) != 0 || mkdir(".minio.sys/tmp", 0700) != 0) abort();

    const char *end = stpcpy(roots + strlen(roots) + 1, folder);
    roots_bytes = (uint64_t)(end + 1 - roots);
}

static void remove_folder(void) {
    sherd_pool_start(1, 1, on_wake);
    run(-1, (struct step){STEP_REMOVE_TREE, .a = {address(folder)}});
    sherd_pool_stop(PATIENT_MS);
}

int main(void) {
    sherd_init(-1);
    sem_init(&woken, 0, 0);
    noise_restart(2);
    noise_fill(content, sizeof content);
    enter_folder();

    test("downloads of any shape, size and range", downloads_of_any_shape);
    test("downloads of full blocks", downloads_of_full_blocks);
    test("a damaged block is not sent, and no head before it", a_damaged_block_is_not_sent);
    test("a missing file sends nothing", a_missing_file_sends_nothing);
    test("a slow client gets the rest from memory", a_slow_client_gets_the_rest_from_memory);
    test("bytes in the socket do not follow their file", bytes_in_the_socket_do_not_follow_their_file);
    test("a client that has left is no fault", a_client_that_has_left_is_no_fault);
    test("a download that hangs is abandoned", a_download_that_hangs_is_abandoned);
    test("an abandoned download sends no more", an_abandoned_download_sends_no_more);
    test("a silent peer is abandoned or times out", a_silent_peer_is_abandoned_or_times_out);

    test("writes arrive at their offsets", writes_arrive_at_their_offsets);
    test("wrong writes are refused", wrong_writes_are_refused);
    test("a sealed server refuses clear requests", a_sealed_server_refuses_clear_requests);
    test("forged, truncated and replayed records are not served", only_authentic_records_are_served);
    test("a response out of sequence is not sent on", a_response_out_of_sequence_is_not_sent_on);

    test("a plain body is scattered", a_plain_body_is_scattered);
    test("a client that stops goes back to JavaScript", a_client_that_stops_goes_back_to_javascript);
    test("chunks are decoded and hashed", chunks_are_decoded_and_hashed);
    test("nothing beyond the body is received", nothing_beyond_the_body_is_received);
    test("unusual headers are handed back", unusual_headers_are_handed_back);

    remove_folder();
    return finish_tests();
}
