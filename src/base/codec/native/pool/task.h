/* task.h — the format of the thread pool's tasks, shared with src/base/codec/pool.ts: change both together.

   A task is a small program: a header and its steps, which one worker runs in order until one fails. It lives in
   JavaScript's memory, which must not move or be freed until sherd_pool_drain returns the task's id. Descriptors that a
   task opened are closed when it ends, unless STEP_KEEP took them out. */
#pragma once
#include <stdint.h>

#define TASK_REGISTERS 4

/* The steps. a0 to a5 are their arguments, reg is the register that the flags name, and "result <-" writes the field
   `result` of the step. a0[a1] is memory: a1 bytes at address a0. Paths end with a zero. A step that fails ends the
   task with an errno. */
enum step_op {
    /* Files by descriptor. */
    STEP_OPEN = 1,      /* reg <- open(path a0, flags a1, mode a2) */
    STEP_CLOSE = 2,     /* close(reg) */
    STEP_PREAD = 3,     /* a0[a1] <- reg at offset a2; result <- bytes read, fewer at the end of the file */
    STEP_PWRITE = 4,    /* reg at offset a2 <- a0[a1] */
    STEP_FDATASYNC = 5, /* fdatasync(reg) */
    STEP_FSYNC = 6,     /* fsync(reg) */
    STEP_FSTAT = 7,     /* result <- size of reg */
    STEP_KEEP = 25,     /* result <- descriptor of reg, which the task no longer closes */
    STEP_USE = 26,      /* reg <- descriptor a0, which the task closes only with STEP_OWN */
    STEP_TRUNCATE = 28, /* ftruncate(reg, a0) */
    /* Exclusive flock of reg, or EAGAIN if another open file has it; result <- type of the file system (statfs(2)). */
    STEP_LOCK = 44,
    /* Socket reg <- as much of a0[a1] as it takes without waiting; result <- these bytes. */
    STEP_SEND = 47,

    /* Files and folders by path. */
    /* result <- size of path a0; if a1 is not 0, a1 <- u64 each: mode | owner << 32, mtime in ns, device, inode. */
    STEP_STAT = 8,
    STEP_MKDIR = 9,        /* mkdir(path a0, 0777) */
    STEP_MKDIR_PATH = 10,  /* makes path a0 and its parents below the first a1 bytes of it, which must exist */
    STEP_RENAME = 11,      /* rename(a0, a1) */
    STEP_LINK = 12,        /* link(a0, a1) */
    STEP_UNLINK = 13,      /* unlink(path a0) */
    STEP_RMDIR = 14,       /* rmdir(path a0) */
    STEP_RMDIR_UP = 15,    /* removes path a0 and its parents while they are empty, never the first a1 bytes of it */
    STEP_REMOVE_TREE = 16, /* removes path a0 with everything in it; E2BIG after a1 entries, unless a1 is 0 */
    /* a1[a2] <- entries of folder a0: u8 type (1 file, 2 folder, 3 other), u16 LE length, name. result <- bytes; E2BIG
       with the bytes needed if they do not fit. If a3 is not 0, it stops there, with the bytes that did fit. */
    STEP_READDIR = 17,
    /* Window a0[a1] (folder-steps.h) <- the names after a2, of the C strings in a3[a4] and of the next subfolders of
       reg, if that is open. result <- 1 if reg may have more; 0 if not, and then the window is sorted. */
    STEP_GATHER_NAMES = 48,
    /* a1 <- u64 each: total, free and available bytes, inodes, free inodes, device; result <- type (statfs(2)). */
    STEP_STATVFS = 27,
    STEP_SYNCFS = 18,             /* syncfs of the file system of path a0, through descriptor a1 unless that is 0 */
    STEP_SYNC_MACHINE = 32,       /* sync(2) */
    STEP_READ_FILE = 19,          /* a1[a2] <- file a0; result <- its size; E2BIG with the size if it does not fit */
    STEP_WRITE_FILE = 20,         /* creates or replaces file a0 with a1[a2]; a3 is a set of 1 exclusive, 2 fdatasync */
    STEP_EXPECT = 45,             /* ESTALE unless file a0 exists and begins with a1[a2], at most 256 bytes */
    STEP_CHMOD = 46,              /* chmod(path a0, a1) */
    STEP_UNRELATED_CHILDREN = 42, /* tells the file system that the folders in folder a0 are unrelated: a hint */

    /* Shards. */
    STEP_READ_FRAME = 21,    /* a0[32] <- hash, a1[a2] <- shard, from offset a3 of reg; EBADMSG if the hash is wrong */
    STEP_VERIFY_FRAME = 30,  /* EBADMSG unless a0[32] is the hash of the shard a1[a2] */
    STEP_ENCODE = 22,        /* sherd_encode(plan a0, base a1, stride a2, shard bytes a3) */
    STEP_REBUILD = 24,       /* sherd_rebuild(plan a0, pointers a1, shard bytes a2, have a3, want a4) */
    STEP_REBUILD_SLOTS = 29, /* sherd_rebuild_slots(plan a0, base a1, stride a2, shard bytes a3, have_want a4, 1) */
    /* sherd_digest_update(state a0, a1, a2 bytes), the bytes in pieces of a3 whose beginnings are a4 apart; a3 = 0: in
       one piece. A task with a digest has no other kind of step. Its streams run in SIMD lanes. */
    STEP_DIGEST = 23,
    STEP_WRITE_DIRECT = 31, /* reg at offset a2 <- a0[a1]; see write_direct in flow/shard-files.h */
    STEP_DOWNLOAD_CLOSE = 34, /* download_close(a0) */

    /* Commit logs: src/store/storage/log/log-record.ts. */
    STEP_SEAL = 40,  /* numbers the records in a0[a1] from a2 + a3 * 2^32 and writes their checksums */
    STEP_SOUND = 43, /* result <- bytes of a0[a1] before the first record whose checksum is wrong */
    STEP_VERIFY_RECORD = 49, /* EBADMSG unless reg has the intact record a1 + a2 * 2^32 at offset a0 */
    /* File a0 <- a2 bytes at offset a1 of reg. Missing folders below the first a3 bytes of the path are made. If a4 is
       not 0, the file is written at path a4 and renamed. */
    STEP_PLACE = 41,

    /* Encryption and compression. */
    STEP_DARE_SEAL = 50, /* sherd_dare_seal(stream a0, in a1, bytes a2, out a3, first a4, is last a5) */
    STEP_DARE_OPEN = 51, /* sherd_dare_open(stream a0, in a1, bytes a2, out a3, first a4, is last a5), or EBADMSG */
    STEP_S2_DECODE = 52, /* result <- sherd_s2_decode(in a0, bytes a1, out a2, capacity a3, crc a4), or EBADMSG */
    STEP_S2_CHECK = 53,  /* EBADMSG unless a2 is the masked CRC of a0[a1] */
    STEP_S2_CHUNK = 54,  /* result <- sherd_s2_chunk(in a0, bytes a1, out a2) */

    /* Flows (flow/): steps that wait for a socket. One of them ends its task, which gets a thread of its own. */
    /* A slice of download a0 in memory a1, of a2 blocks. If reg is a socket: after the head a3[a4], for up to a5 ms. */
    STEP_DOWNLOAD = 60,
    /* result <- bytes from socket reg that are stored at [a3, a4) of memory a0, in pieces of a1 that are a2 apart. a5:
       struct chunks, or 0. */
    STEP_RECEIVE = 61,
    STEP_LINK_WRITE = 62, /* over link a0, the file with the name a1 at offset a4 <- a2[a3], with the flags a5 */
    STEP_LINK_SERVE = 63, /* link_serve(link a0, memory a1, roots a2[a3]) */
};

/* Flags of a step: its register, and the errors that do not end the task but go to `result` as -errno. */
#define STEP_REG(flags) ((flags) & 3)
#define STEP_IGNORE_ENOENT 0x10
#define STEP_IGNORE_EEXIST 0x20
#define STEP_IGNORE_ENOTEMPTY 0x40
#define STEP_IGNORE_ANY 0x80
#define STEP_OWN 0x100
#define STEP_PARALLEL 0x200 /* any worker may run this digest: the caller has no other task for its stream */
#define TASK_LIGHT 1 /* it ends in microseconds unless its drive is slow, for example a read of cached metadata */
#define TASK_SYNCS 2 /* set by the pool: it may sleep in a sync */

struct step {
    uint32_t op, flags;
    int64_t result;
    uint64_t a[6];
};

struct task {
    uint64_t next; /* the next task in the pool's list */
    uint64_t id;
    uint32_t steps, flags;
    int32_t error;       /* errno of the failed step, 0 = none */
    int32_t failed_step; /* -1 = none */
    int32_t fd[TASK_REGISTERS];
    uint32_t own_fd; /* mask of descriptors to close */
    uint32_t lane;   /* its drive, 1..255; 0: it has none */
    struct step step[];
};
