/* link-server.c — the end of a link that has the drives. It verifies no shard: the download does, after the network.
   That is safe because a shard file never changes, and the reader has pinned its key (ADR 0113). */
#define _GNU_SOURCE
#include "link.h"
#include "shard-files.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <unistd.h>

/* openat2 came with Linux 5.6. The headers may be older than the kernel. */
#ifndef SYS_openat2
#define SYS_openat2 437
#endif
#define OPEN_NO_SYMLINKS 0x04 /* RESOLVE_NO_SYMLINKS */
#define OPEN_BENEATH 0x08     /* RESOLVE_BENEATH */

struct served {
    struct link *link;
    uint8_t *memory;
    struct link_request request;
    int fd[SHERD_SHARDS_MAX];
};

/* Follows no symbolic link, if the kernel can see to that: one in a staged file's place would lead a write into another
   object's shard. Returns a descriptor or -errno. */
static int open_beneath(const struct named_file *file, int flags) {
    const int root = open(file->root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root < 0) return -errno;

    const struct {
        uint64_t flags, mode, resolve;
    } how = {(uint64_t)(flags | O_CLOEXEC), flags & O_CREAT ? 0666 : 0, OPEN_BENEATH | OPEN_NO_SYMLINKS};
    int fd = (int)syscall(SYS_openat2, root, file->path, &how, sizeof how);
    if (fd < 0 && (errno == ENOSYS || errno == EPERM)) {
        fd = openat(root, file->path, flags | O_CLOEXEC | O_NOFOLLOW, 0666);
    }

    const int result = fd < 0 ? -errno : fd;
    close(root);
    return result;
}

static int open_for(const struct link_request *request, const struct named_file *file) {
    if (request->verb == LINK_READ) return open_beneath(file, O_RDONLY);

    const int flags = O_WRONLY | (request->flags & LINK_CREATE ? O_CREAT : 0);
    const int fd = open_beneath(file, flags | O_DIRECT);
    return refuses_direct(-fd) ? open_beneath(file, flags) : fd;
}

/* ---- reads */

static int send_frames_sealed(const struct served *served, uint64_t offset, uint64_t frame_bytes,
                              struct read_ahead *ahead) {
    const uint32_t count = served->request.file_count;
    const uint64_t shard_bytes = frame_bytes - SHERD_HASH_BYTES;

    struct frame frames[SHERD_SHARDS_MAX];
    struct iovec pieces[2 * SHERD_SHARDS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *hash = served->memory + i * frame_bytes;
        frames[i] = (struct frame){served->fd[i], i, hash, hash + SHERD_HASH_BYTES};
        pieces[2 * i] = (struct iovec){frames[i].hash, SHERD_HASH_BYTES};
        pieces[2 * i + 1] = (struct iovec){frames[i].shard, shard_bytes};
    }

    struct gate unwatched = {0};
    const int error = read_frames(frames, count, shard_bytes, offset, ahead, &unwatched);
    return error ? error : link_send(served->link, pieces, 2 * count, false);
}

static int send_file_range(struct link *link, int fd, off_t offset, uint64_t bytes) {
    while (bytes > 0) {
        const ssize_t sent = sendfile((int)link->fd, fd, &offset, bytes);
        if (sent < 0 && errno == EINTR) continue;
        if (sent <= 0) return sent == 0 ? EBADMSG : errno;

        link->sent_bytes += (uint64_t)sent;
        bytes -= (uint64_t)sent;
    }
    return 0;
}

static int send_frames_clear(const struct served *served, uint64_t offset, uint64_t frame_bytes) {
    int error = 0;
    for (uint32_t i = 0; i < served->request.file_count && !error; i++) {
        error = send_file_range(served->link, served->fd[i], (off_t)offset, frame_bytes);
    }
    return error;
}

static int serve_read(const struct served *served) {
    const struct link_request *request = &served->request;
    const uint64_t end = request->offset + request->bytes;
    struct read_ahead ahead = {.end = end};

    int error = 0;
    for (uint64_t offset = request->offset; offset < end && !error; offset += request->frame_bytes) {
        const uint64_t frame_bytes = end - offset < request->frame_bytes ? end - offset : request->frame_bytes;
        if (request->flags & LINK_CLEAR) error = send_frames_clear(served, offset, frame_bytes);
        else error = send_frames_sealed(served, offset, frame_bytes, &ahead);
    }
    return error;
}

/* ---- writes */

/* Nothing is synced here: closing the file does that, or the commit that takes it. */
static int serve_write(const struct served *served) {
    const struct link_request *request = &served->request;
    const struct iovec data = {served->memory, request->bytes};

    int error = link_receive(served->link, &data, 1, request->flags & LINK_CLEAR);
    if (!error) error = write_direct(served->fd[0], served->memory, request->bytes, request->offset);
    if (error) return error;

    uint8_t acknowledgement = 0;
    return link_send(served->link, &(struct iovec){&acknowledgement, 1}, 1, false);
}

/* ---- requests */

/* `files` point into `names`. */
static int receive_request(struct served *served, struct roots roots, char *names, struct named_file *files) {
    struct link_request *request = &served->request;

    int error = link_receive(served->link, &(struct iovec){request, sizeof *request}, 1, false);
    if (error) return error;
    if (!request_is_valid(request)) return EPROTO;
    if (request->flags & LINK_CLEAR && !served->link->allows_clear) return EPROTO;

    error = link_receive(served->link, &(struct iovec){names, request->names_bytes}, 1, false);
    if (error) return error;
    return request_files(request, names, roots, files) ? 0 : EPROTO;
}

static int serve_one(struct served *served, struct roots roots) {
    char names[LINK_NAMES_BYTES_MAX];
    struct named_file files[SHERD_SHARDS_MAX];
    int error = receive_request(served, roots, names, files);

    uint32_t opened = 0;
    while (!error && opened < served->request.file_count) {
        const int fd = open_for(&served->request, &files[opened]);
        if (fd < 0) error = -fd;
        else served->fd[opened++] = fd;
    }

    if (!error) error = served->request.verb == LINK_READ ? serve_read(served) : serve_write(served);

    for (uint32_t i = 0; i < opened; i++) close(served->fd[i]);
    return error;
}

int link_serve(struct link *link, uint8_t *memory, struct roots roots) {
    struct served served = {.link = link, .memory = memory};

    int error = 0;
    while (!error) error = serve_one(&served, roots);
    return error;
}
