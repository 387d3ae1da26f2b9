/* link.c — the records of a link, and the dialler's requests. See link.h. */
#define _GNU_SOURCE
#include "link.h"
#include "../cipher/aead.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#define RECORD_BYTES (64 * 1024)
/* What one system call moves. It is still in the processor's cache when it is sent or decrypted. */
#define BATCH_BYTES (272 * 1024)
#define BATCH_RECORDS 32
/* Bounds what the kernel holds for a link whose download waits for its client. */
#define UNSENT_BYTES (512 * 1024)

SHERD_API int32_t sherd_link_socket(int32_t fd, uint32_t timeout_ms) {
    const struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0) return -errno;
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0) return -errno;

    /* These two are only tuning. */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    sherd_limit_unsent(fd, UNSENT_BYTES);

    const int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && fcntl(fd, F_SETFL, flags & ~O_NONBLOCK) == 0 ? 0 : -errno;
}

/* ---- bytes */

/* Removes the first `bytes` bytes from the message, and the empty parts after them. */
static void advance(struct msghdr *message, size_t bytes) {
    while (message->msg_iovlen > 0 && bytes >= message->msg_iov->iov_len) {
        bytes -= message->msg_iov->iov_len;
        message->msg_iov++;
        message->msg_iovlen--;
    }
    if (message->msg_iovlen == 0) return;

    message->msg_iov->iov_base = (uint8_t *)message->msg_iov->iov_base + bytes;
    message->msg_iov->iov_len -= bytes;
}

static int socket_error(void) { return errno == EAGAIN ? ETIMEDOUT : errno; }

static int send_all(struct link *link, struct iovec bytes) {
    struct msghdr message = {.msg_iov = &bytes, .msg_iovlen = 1};

    while (message.msg_iovlen > 0) {
        const ssize_t sent = sendmsg((int)link->fd, &message, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) continue;
        if (sent < 0) return socket_error();

        link->sent_bytes += (uint64_t)sent;
        advance(&message, (size_t)sent);
    }
    return 0;
}

/* Changes `parts`. */
static int receive_all(struct link *link, struct iovec *parts, uint32_t count) {
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};

    while (message.msg_iovlen > 0) {
        const ssize_t got = recvmsg((int)link->fd, &message, MSG_WAITALL);
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return socket_error();
        if (got == 0) return ECONNRESET;

        link->received_bytes += (uint64_t)got;
        advance(&message, (size_t)got);
    }
    return 0;
}

/* ---- records */

/* Walks through pieces, record by record. */
struct cursor {
    const struct iovec *piece, *end;
    size_t offset;
};

/* Takes the next records that fit into a batch with their tags. Returns their number, 0 at the end. */
static uint32_t next_batch(struct cursor *cursor, struct iovec *records) {
    uint32_t count = 0;
    size_t room = BATCH_BYTES;

    while (cursor->piece < cursor->end && count < BATCH_RECORDS) {
        const size_t rest = cursor->piece->iov_len - cursor->offset;
        const size_t bytes = rest < RECORD_BYTES ? rest : RECORD_BYTES;
        if (bytes + AEAD_TAG_BYTES > room) break;

        records[count++] = (struct iovec){(uint8_t *)cursor->piece->iov_base + cursor->offset, bytes};
        room -= bytes + AEAD_TAG_BYTES;

        cursor->offset += bytes;
        if (bytes == rest) *cursor = (struct cursor){cursor->piece + 1, cursor->end, 0};
    }
    return count;
}

static int send_sealed(struct link *link, const struct iovec *records, uint32_t count) {
    _Alignas(64) uint8_t batch[BATCH_BYTES];
    uint8_t *end = batch;

    for (uint32_t i = 0; i < count; i++) {
        record_seal(link->sending, records[i].iov_base, records[i].iov_len, end, end + records[i].iov_len);
        end += records[i].iov_len + AEAD_TAG_BYTES;
    }
    return send_all(link, (struct iovec){batch, (size_t)(end - batch)});
}

static int send_clear(struct link *link, const struct iovec *pieces, uint32_t count) {
    int error = 0;
    for (uint32_t i = 0; i < count && !error; i++) error = send_all(link, pieces[i]);
    return error;
}

int link_send(struct link *link, const struct iovec *pieces, uint32_t count, bool is_clear) {
    if (is_clear) return send_clear(link, pieces, count);

    struct cursor cursor = {pieces, pieces + count, 0};
    struct iovec records[BATCH_RECORDS];
    for (;;) {
        const uint32_t batch = next_batch(&cursor, records);
        if (batch == 0) return 0;

        const int error = send_sealed(link, records, batch);
        if (error) return error;
    }
}

/* The ciphertext arrives where its plaintext belongs, and is decrypted there. */
static int receive_sealed(struct link *link, const struct iovec *records, uint32_t count) {
    uint8_t tags[BATCH_RECORDS][AEAD_TAG_BYTES];
    struct iovec parts[2 * BATCH_RECORDS];
    for (uint32_t i = 0; i < count; i++) {
        parts[2 * i] = records[i];
        parts[2 * i + 1] = (struct iovec){tags[i], AEAD_TAG_BYTES};
    }

    const int error = receive_all(link, parts, 2 * count);
    if (error) return error;

    for (uint32_t i = 0; i < count; i++) {
        if (!record_open(link->receiving, records[i].iov_base, records[i].iov_len, tags[i])) return EBADMSG;
    }
    return 0;
}

int link_receive(struct link *link, const struct iovec *pieces, uint32_t count, bool is_clear) {
    struct cursor cursor = {pieces, pieces + count, 0};
    struct iovec records[BATCH_RECORDS];
    for (;;) {
        const uint32_t batch = next_batch(&cursor, records);
        if (batch == 0) return 0;

        const int error = is_clear ? receive_all(link, records, batch) : receive_sealed(link, records, batch);
        if (error) return error;
    }
}

/* ---- requests */

int link_ask(struct link *link, struct link_request request, const char *names) {
    if (link->allows_clear) request.flags |= LINK_CLEAR;

    const struct iovec pieces[2] = {{&request, sizeof request}, {(void *)names, request.names_bytes}};
    return link_send(link, pieces, 2, false);
}

int link_write(struct link *link, const char *name, struct iovec data, uint64_t offset, uint32_t flags) {
    const struct link_request request = {
        .verb = LINK_WRITE,
        .flags = flags,
        .file_count = 1,
        .names_bytes = (uint32_t)strlen(name) + 1,
        .offset = offset,
        .bytes = data.iov_len,
    };

    int error = link_ask(link, request, name);
    if (!error) error = link_send(link, &data, 1, link->allows_clear);
    if (error) return error;

    uint8_t acknowledgement;
    return link_receive(link, &(struct iovec){&acknowledgement, 1}, 1, false);
}
