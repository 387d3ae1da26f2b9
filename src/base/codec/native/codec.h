/* The native codec's C interface: one prototype for each function that JavaScript calls.
   Callers own the memory, and only the pool allocates. After sherd_init every function is re-entrant and thread
   safe.
   A slot holds one shard as it is written to a drive: [32 B HighwayHash-256][S shard bytes]. Slot i of a block
   begins at base + i * stride. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define SHERD_SHARDS_MAX 16
#define SHERD_HASH_BYTES 32
#define SHERD_API __attribute__((visibility("default")))

/* ISAs, the best last: 0 portable, 1 NEON, 2 AVX2, 3 AVX2+GFNI, 4 AVX-512+GFNI. */

/* cpu.c — sets the ISA: the best of this CPU if `isa` < 0, else the best that is not above it. Returns the ISA in
   use. */
SHERD_API int32_t sherd_init(int32_t isa);
SHERD_API int32_t sherd_isa(void);
/* Checks the ISA in use against built-in vectors. Returns 0, or the number of the first wrong vector. */
SHERD_API int32_t sherd_self_test(void);

/* reed-solomon.c — MinIO's code over GF(2^8)/0x11D (docs/internals/format.md §3). A plan takes sherd_plan_bytes()
   bytes. */
SHERD_API uint64_t sherd_plan_bytes(void);
SHERD_API int32_t sherd_plan_init(void *plan, uint32_t k, uint32_t m);
/* Computes the parity slots k..k+m-1 from the data slots 0..k-1, and the hashes of all of them. */
SHERD_API int32_t sherd_encode(const void *plan, uint8_t *base, uint64_t stride, uint64_t shard_bytes);
/* Rebuilds the shards of the bit mask `want` from those of `have`. shards[i] points to S bytes. -1: fewer than k in
   `have`. */
SHERD_API int32_t sherd_rebuild(const void *plan, uint8_t *const *shards, uint64_t shard_bytes, uint32_t have,
                                uint32_t want);
/* Rebuilds slots. With `hash` != 0 it also writes the hash of each rebuilt slot. */
SHERD_API int32_t sherd_rebuild_slots(const void *plan, uint8_t *base, uint64_t stride, uint64_t shard_bytes,
                                      uint32_t have_want /* have | want << 16 */, uint32_t hash);

/* highwayhash.c — HighwayHash-256 with MinIO's bitrot key. */
SHERD_API void sherd_hash(const uint8_t *data, uint64_t bytes, uint8_t *out32);
/* Returns 1 if hash32 is the hash of `data`. */
SHERD_API int32_t sherd_verify(const uint8_t *hash32, const uint8_t *data, uint64_t bytes);
/* Verifies the slots of `mask` in parallel lanes. Returns the mask of those whose hash is wrong. */
SHERD_API uint32_t sherd_verify_slots(const uint8_t *base, uint64_t stride, uint64_t shard_bytes, uint32_t mask);
/* Verifies `count` (<= 16) messages of one length in parallel lanes. hashes[i] points to the 32 bytes expected of
   message i. Returns the mask of the wrong ones. */
SHERD_API uint32_t sherd_verify_many(const uint8_t *const *hashes, const uint8_t *const *data, uint64_t bytes,
                                     uint32_t count);

/* digests.c — streaming digests. A state takes sherd_digest_bytes() bytes, aligned to 8. It is plain data: callers
   may copy it, and drop it at any time. `flags` is any set of 1 MD5, 2 SHA-256, 4 CRC32, 8 CRC32C, 16 CRC64NVME, 32
   SHA-1, 64 SHA-512, 128 XXH64, 256 XXH3 of 64 bits, 512 XXH3 of 128 bits. */
SHERD_API uint64_t sherd_digest_bytes(void);
SHERD_API void sherd_digest_init(void *state, uint32_t flags);
SHERD_API void sherd_digest_update(void *state, const uint8_t *data, uint64_t bytes);
/* Writes the digests of the flags below 64 and leaves the state as it is, so that the stream may continue. The 96
 * bytes are sha256 @0, md5 @32, sha1 @48, crc32 @68 (4, big-endian), crc32c @72 (4, big-endian), crc64nvme @76 (8,
 * big-endian). Digests without a flag, and the rest, are zeros. */
SHERD_API void sherd_digest_final(const void *state, uint8_t *out96);
/* Writes the digests of the flags from 64 on, as sherd_digest_final does: sha512 @0, xxh64 @64 (8), xxh3 of 64 bits
   @72 (8), xxh3 of 128 bits @80 (16), all big-endian. */
SHERD_API void sherd_digest_final_more(const void *state, uint8_t *out96);
/* Updates many states, with MD5 and SHA-256 of different streams in SIMD lanes. `jobs` holds `count` times {uint64
   state, uint64 data, uint64 bytes}. Jobs of one state are done in their order. */
SHERD_API void sherd_digest_many(const uint64_t *jobs, uint32_t count);
/* Returns how many SHA-256 streams one thread hashes at once: 1 or 2 with SHA instructions, otherwise 4 to 16. */
SHERD_API uint32_t sherd_sha256_lanes(void);
/* Returns the CRC of A followed by B from crc(A), crc(B) and the length of B. width_flag is the flag of the CRC: 4,
 * 8 or 16. */
SHERD_API uint64_t sherd_crc_combine(uint32_t width_flag, uint64_t crc_a, uint64_t crc_b, uint64_t bytes_b);

/* dare.c — authenticated encryption, in a time that depends on no key. A stream takes SHERD_STREAM_BYTES: cipher,
   known, key[32], nonce[12], version. */
#define SHERD_STREAM_BYTES 56
#define SHERD_AES_256_GCM 0
#define SHERD_CHACHA20_POLY1305 1
/* Writes `bytes` bytes of ciphertext and a tag of 16. */
SHERD_API int32_t sherd_aead_seal(const void *stream, const uint8_t *aad, uint64_t aad_bytes, const uint8_t *in,
                                  uint64_t bytes, uint8_t *out);
/* Returns 1 if the message is authentic. Only then it writes the plaintext, which has bytes - 16 bytes. */
SHERD_API int32_t sherd_aead_open(const void *stream, const uint8_t *aad, uint64_t aad_bytes, const uint8_t *in,
                                  uint64_t bytes, uint8_t *out);
/* Encrypts into packages of 64 KiB of plaintext, the last one shorter; the first has number `first`. Each package is
   32 bytes longer than its plaintext. */
SHERD_API int32_t sherd_dare_seal(const void *stream, const uint8_t *in, uint64_t bytes, uint8_t *out, uint32_t first,
                                  uint32_t is_last);
/* Decrypts packages, in place if `out` is `in`. Returns 0, or -1 for a package that is wrong, of which no plaintext
   is written. The first package that a stream sees fixes version, cipher and, in DARE 2.0, the nonce of the others. */
SHERD_API int32_t sherd_dare_open(void *stream, const uint8_t *in, uint64_t bytes, uint8_t *out, uint32_t first,
                                  uint32_t is_last);

/* records.c — one direction of a connection between nodes. A state takes SHERD_RECORD_STATE_BYTES, and must not
   move. `cipher` is one of those above, `key` has 32 bytes. */
#define SHERD_RECORD_STATE_BYTES 1024
SHERD_API void sherd_record_init(void *state, uint32_t cipher, const uint8_t *key);
/* Writes the next record: 4 bytes of length, `bytes` bytes of ciphertext, 16 bytes of tag. */
SHERD_API void sherd_record_seal(void *state, const uint8_t *in, uint32_t bytes, uint8_t *out);
/* Returns 1 if `bytes` bytes of ciphertext and the tag after them are the next record. The plaintext has then
 * replaced the ciphertext. A record that is not authentic leaves no plaintext, but may be overwritten with zeros. */
SHERD_API int32_t sherd_record_open(void *state, uint8_t *sealed, uint32_t bytes);
/* Returns 1 if AES-GCM runs on instructions that the CPU has for it. */
SHERD_API int32_t sherd_has_aes(void);

/* s2.c — S2 blocks of at most 4 MiB. `crc` is the CRC-32C of the plain bytes, masked as in Snappy's framing format. */
/* Returns the plain size, or -1 for a block that is damaged, longer than `room`, or has another CRC. */
SHERD_API int64_t sherd_s2_decode(const uint8_t *in, uint64_t bytes, uint8_t *out, uint64_t room, uint32_t crc);
SHERD_API int32_t sherd_s2_check(const uint8_t *data, uint64_t bytes, uint32_t crc);
/* Returns the bytes that a chunk of `bytes` plain bytes may take. */
SHERD_API uint64_t sherd_s2_room(uint64_t bytes);
/* Writes a chunk with its header, uncompressed if compression gains nothing. Returns its size. */
SHERD_API int64_t sherd_s2_chunk(const uint8_t *in, uint64_t bytes, uint8_t *out);

/* pool.c — the thread pool. task.h has the format of its tasks. */
SHERD_API int32_t sherd_pool_start(uint32_t threads, uint32_t threads_max, void (*wake)(void));
SHERD_API void sherd_pool_submit(const uint64_t *tasks, uint32_t count);
SHERD_API uint32_t sherd_pool_drain(uint64_t *ids, uint32_t max);
SHERD_API void sherd_pool_stats(uint64_t *out8);
/* Stops the pool and waits up to wait_ms for its threads. Returns how many are left. With 0 left, the tasks' memory
   may be freed and the pool started again. */
SHERD_API uint32_t sherd_pool_stop(uint32_t wait_ms);

/* shard-files.c — how much of a shard file a download asks the kernel to read after a cache miss. At first: none. */
SHERD_API void sherd_read_ahead(uint32_t bytes);

/* cached-file.c — reads from the page cache on the calling thread, and never blocks on a drive. Both return the
 * bytes read or -errno; -EAGAIN means that the read might block and belongs in the pool. sherd_read_cached reads a
 * whole file. It returns -ENOENT only while the drive, whose root is the first root_bytes of the path, is mounted.
 * sherd_pread_cached reads a whole range of an open file, or returns -EAGAIN. */
SHERD_API int64_t sherd_read_cached(const char *path, uint8_t *into, uint64_t room, uint64_t root_bytes);
SHERD_API int64_t sherd_pread_cached(int32_t fd, uint8_t *into, uint64_t bytes, uint64_t offset);

/* sqlite-cached.c — a SQLite VFS that can read without blocking on a drive. SQLite loads the library as an extension
 * with the entry point sherd_sqlite_cached. sherd_cached_vfs writes the NUL-terminated VFS name, which is empty
 * before the extension is loaded. Only one thread uses the VFS. Between SQLite calls, sherd_only_cached restricts
 * reads to the page cache; a statement that needs more fails with SQLITE_INTERRUPT. sherd_cached_missed then returns
 * the descriptor and writes the offset and length of the missing range, or returns -1 if nothing was missing.
 * Other threads use a second VFS, whose name has the suffix "-writer". Both VFSes verify a checksum in each page. */
SHERD_API int sherd_sqlite_cached(void *db, char **error, const void *api);
SHERD_API void sherd_cached_vfs(uint8_t *name32);
SHERD_API void sherd_only_cached(uint32_t is_on);
SHERD_API int32_t sherd_cached_missed(int64_t *offset_bytes);

/* notify.c — sends a state such as "READY=1" to systemd's socket: a path, or `@` and an abstract name. Returns 0 or
   -errno. */
SHERD_API int32_t sherd_notify(const char *path, const char *state);

/* sockets.c — returns a second descriptor of the same file, or -errno. */
SHERD_API int32_t sherd_duplicate(int32_t descriptor);
/* Sets the length of a listening socket's queue. Returns 0 or -errno. */
SHERD_API int32_t sherd_set_backlog(int32_t descriptor, int32_t connections);
/* Sets how many unsent bytes the kernel takes for a TCP socket; 0 = its default. Returns 0 or -errno. */
SHERD_API int32_t sherd_limit_unsent(int32_t descriptor, int32_t bytes);
/* Returns the bytes in a socket's send buffer that the peer has not acknowledged, or a negative errno. */
SHERD_API int32_t sherd_unacknowledged(int32_t descriptor);
/* Ends both directions of a socket, which wakes a thread that waits for it. The descriptor stays open. */
SHERD_API void sherd_shutdown(int32_t descriptor);
SHERD_API void sherd_close(int32_t descriptor);

/* flow/link.c — makes a socket blocking, with this timeout for each call, for use as a link. Returns 0 or -errno. */
SHERD_API int32_t sherd_link_socket(int32_t fd, uint32_t timeout_ms);
/* flow/download.c — these two may be called during a slice. The first returns the state of the download's gate
   (flow/gate.h). The second returns 1 if that was still `ticket`: the download will never touch its client again. */
SHERD_API uint32_t sherd_download_ticket(const void *download);
SHERD_API int32_t sherd_download_abandon(void *download, uint32_t ticket);

/* meta-comparer.c — finds inline data in `count` xl.meta files of one key; file i has bytes[i] bytes at slots + i *
 * stride. Returns 1 if each file has one version and they differ only in the shard number, else 0: a full parser has
 * to read them. `out` gets pairs of offset (from `slots`) and length: [0] header, [2] body and [4] key of the inline
 * data in the first file, and for file i [6 + 3 i] its inline data. [8 + 3 i] is its shard number, 0 if the files do
 * not differ. */
SHERD_API int32_t sherd_compare_metas(const uint8_t *slots, uint64_t stride, const uint32_t *bytes, uint32_t count,
                                      uint32_t *out);
