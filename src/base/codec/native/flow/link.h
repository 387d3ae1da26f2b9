/* link.h — a link is a TCP connection that carries shard files between the flow threads of two processes (ADR 0143).

   src/store/cluster/flows/shard-links.ts dials and authenticates it, and then hands over its descriptor and keys. The
   dialler sends one request at a time, so TCP is the flow control. A link has no message for errors: the server closes
   it, and the dialler repeats the call by RPC, which reports the error and tells the drive's circuit breaker.

   Both ends know the size of everything that is sent. So a record has no header: it is up to RECORD_BYTES of
   ciphertext and a tag, with its number as the nonce. Functions that return int return an errno, 0 for success. */
#pragma once
#include "../codec.h"
#include "link-request.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <sys/uio.h>

/* src/store/storage/files/native-link.ts has the same fields. */
struct link {
    uint64_t fd;
    uint64_t allows_clear; /* shards may travel without encryption; requests never do */
    _Atomic uint64_t sent_bytes, received_bytes;
    uint8_t sending[SHERD_RECORD_STATE_BYTES], receiving[SHERD_RECORD_STATE_BYTES];
};

/* The two ends must pass pieces of the same sizes. They fail with ETIMEDOUT after the timeout of sherd_link_socket.
   link_receive fails with EBADMSG for a record that is not authentic. After an error the link is of no more use. */
int link_send(struct link *link, const struct iovec *pieces, uint32_t count, bool is_clear);
int link_receive(struct link *link, const struct iovec *pieces, uint32_t count, bool is_clear);

/* Sends a request with the names of its files. Adds LINK_CLEAR if the link allows it. */
int link_ask(struct link *link, struct link_request request, const char *names);

/* Writes `data` to the staged file `name` at the other end, and waits until the drive has taken it. */
int link_write(struct link *link, const char *name, struct iovec data, uint64_t offset, uint32_t flags);

/* link-server.c — serves requests until the link fails or is closed. `memory` has LINK_MEMORY_BYTES, aligned to a
   page. */
int link_serve(struct link *link, uint8_t *memory, struct roots roots);
