/**
 * The native codec: loads the C library, declares its functions (native/codec.h) and checks sizes, which C trusts.
 * Nothing else imports bun:ffi.
 *
 * The library is embedded in the executable. On Linux it is loaded from an anonymous file in memory, so that it works
 * with a temporary folder mounted noexec, and leaves nothing behind. A codec whose self-test fails is not used.
 */

import { dlopen, FFIType, JSCallback, ptr, toArrayBuffer } from "bun:ffi";
import { readFileSync, writeSync } from "node:fs";
import { assert } from "#base/core/assert.ts";
import embeddedLibrary from "../../../build/libsherd-codec.so" with { type: "file" };
import { HASH_BYTES } from "./bitrot.ts";
import { codecLoadError } from "./load-error.ts";
import { MetaComparer } from "./meta-comparer.ts";

const { ptr: P, u64, u64_fast: U, u32, i32, void: VOID } = FFIType;
const SYMBOLS = {
  sherd_init: { args: [i32], returns: i32 },
  sherd_isa: { args: [], returns: i32 },
  sherd_self_test: { args: [], returns: i32 },
  sherd_plan_bytes: { args: [], returns: U },
  sherd_plan_init: { args: [P, u32, u32], returns: i32 },
  sherd_encode: { args: [P, P, U, U], returns: i32 },
  sherd_rebuild: { args: [P, P, U, u32, u32], returns: i32 },
  sherd_rebuild_slots: { args: [P, P, U, U, u32, u32], returns: i32 },
  sherd_hash: { args: [P, U, P], returns: VOID },
  sherd_verify: { args: [P, P, U], returns: i32 },
  sherd_verify_slots: { args: [P, U, U, u32], returns: u32 },
  sherd_verify_many: { args: [P, P, U, u32], returns: u32 },
  sherd_digest_bytes: { args: [], returns: U },
  sherd_digest_init: { args: [P, u32], returns: VOID },
  sherd_digest_update: { args: [P, P, U], returns: VOID },
  sherd_digest_final: { args: [P, P], returns: VOID },
  sherd_digest_final_more: { args: [P, P], returns: VOID },
  sherd_sha256_lanes: { args: [], returns: u32 },
  sherd_digest_many: { args: [P, u32], returns: VOID },
  sherd_crc_combine: { args: [u32, u64, u64, u64], returns: u64 },
  sherd_aead_seal: { args: [P, P, U, P, U, P], returns: i32 },
  sherd_aead_open: { args: [P, P, U, P, U, P], returns: i32 },
  sherd_dare_seal: { args: [P, P, U, P, u32, u32], returns: i32 },
  sherd_dare_open: { args: [P, P, U, P, u32, u32], returns: i32 },
  sherd_record_init: { args: [P, u32, P], returns: VOID },
  sherd_record_seal: { args: [P, P, u32, P], returns: VOID },
  sherd_record_open: { args: [P, P, u32], returns: i32 },
  sherd_has_aes: { args: [], returns: i32 },
  sherd_s2_decode: { args: [P, U, P, U, u32], returns: FFIType.i64_fast },
  sherd_s2_check: { args: [P, U, u32], returns: i32 },
  sherd_s2_room: { args: [U], returns: U },
  sherd_s2_chunk: { args: [P, U, P], returns: FFIType.i64_fast },
  sherd_pool_start: { args: [u32, u32, P], returns: i32 },
  sherd_pool_submit: { args: [P, u32], returns: VOID },
  sherd_pool_drain: { args: [P, u32], returns: u32 },
  sherd_pool_stats: { args: [P], returns: VOID },
  sherd_pool_stop: { args: [u32], returns: u32 },
  sherd_read_ahead: { args: [u32], returns: VOID },
  sherd_large_pages_map: { args: [U], returns: P },
  sherd_large_pages_deallocator: { args: [], returns: P },
  sherd_read_cached: { args: [P, P, U, U], returns: FFIType.i64_fast },
  sherd_pread_cached: { args: [i32, P, U, U], returns: FFIType.i64_fast },
  sherd_compare_metas: { args: [P, U, P, u32, P], returns: i32 },
  sherd_cached_vfs: { args: [P], returns: VOID },
  sherd_only_cached: { args: [u32], returns: VOID },
  sherd_cached_missed: { args: [P], returns: i32 },
  sherd_notify: { args: [P, P], returns: i32 },
  sherd_duplicate: { args: [i32], returns: i32 },
  sherd_unacknowledged: { args: [i32], returns: i32 },
  sherd_limit_unsent: { args: [i32, i32], returns: i32 },
  sherd_set_backlog: { args: [i32, i32], returns: i32 },
  sherd_shutdown: { args: [i32], returns: VOID },
  sherd_close: { args: [i32], returns: VOID },
  sherd_link_socket: { args: [i32, u32], returns: i32 },
  sherd_download_ticket: { args: [P], returns: u32 },
  sherd_download_abandon: { args: [P, u32], returns: i32 },
} as const;

type Int = number | bigint;
/** The functions of codec.h. Pointers are addresses of memory that must not move during the call. */
export interface CodecSymbols {
  sherd_init(isa: number): number;
  sherd_isa(): number;
  sherd_self_test(): number;
  sherd_plan_bytes(): Int;
  sherd_plan_init(plan: number, k: number, m: number): number;
  sherd_encode(plan: number, base: number, stride: number, shardBytes: number): number;
  sherd_rebuild(plan: number, shards: number, shardBytes: number, have: number, want: number): number;
  sherd_rebuild_slots(
    plan: number,
    base: number,
    stride: number,
    shardBytes: number,
    haveWant: number,
    hash: number,
  ): number;
  sherd_hash(data: number, bytes: number, out: number): void;
  sherd_verify(hash: number, data: number, bytes: number): number;
  sherd_verify_slots(base: number, stride: number, shardBytes: number, mask: number): number;
  sherd_verify_many(hashes: number, data: number, bytes: number, count: number): number;
  sherd_digest_bytes(): Int;
  sherd_digest_init(state: number, flags: number): void;
  sherd_digest_update(state: number, data: number, bytes: number): void;
  sherd_digest_final(state: number, out: number): void;
  sherd_digest_final_more(state: number, out: number): void;
  sherd_sha256_lanes(): number;
  sherd_digest_many(jobs: number, count: number): void;
  sherd_crc_combine(width: number, a: bigint, b: bigint, bytesB: bigint): Int;
  sherd_aead_seal(stream: number, aad: number, aadBytes: number, data: number, bytes: number, out: number): number;
  sherd_aead_open(stream: number, aad: number, aadBytes: number, data: number, bytes: number, out: number): number;
  sherd_dare_seal(stream: number, data: number, bytes: number, out: number, first: number, last: number): number;
  sherd_dare_open(stream: number, data: number, bytes: number, out: number, first: number, last: number): number;
  sherd_record_init(state: number, cipher: number, key: number): void;
  sherd_record_seal(state: number, data: number, bytes: number, out: number): void;
  sherd_record_open(state: number, sealed: number, bytes: number): number;
  sherd_has_aes(): number;
  sherd_s2_decode(block: number, bytes: number, out: number, capacity: number, crc: number): Int;
  sherd_s2_check(data: number, bytes: number, crc: number): number;
  sherd_s2_room(bytes: number): Int;
  sherd_s2_chunk(data: number, bytes: number, out: number): Int;
  sherd_pool_start(threads: number, threadsMax: number, wake: number): number;
  sherd_pool_submit(tasks: number, count: number): void;
  sherd_pool_drain(ids: number, max: number): number;
  sherd_pool_stats(out: number): void;
  sherd_pool_stop(waitMs: number): number;
  sherd_read_ahead(bytes: number): void;
  sherd_large_pages_map(bytes: number): number | null;
  sherd_large_pages_deallocator(): number;
  sherd_read_cached(path: number, into: number, capacity: number, rootBytes: number): Int;
  sherd_pread_cached(descriptor: number, into: number, bytes: number, offset: number): Int;
  sherd_compare_metas(slots: number, stride: number, bytes: number, count: number, out: number): number;
  sherd_cached_vfs(name: number): void;
  sherd_only_cached(isOn: number): void;
  sherd_cached_missed(out: number): number;
  sherd_notify(path: number, state: number): number;
  sherd_duplicate(descriptor: number): number;
  sherd_unacknowledged(descriptor: number): number;
  sherd_limit_unsent(descriptor: number, bytes: number): number;
  sherd_set_backlog(descriptor: number, connections: number): number;
  sherd_shutdown(descriptor: number): void;
  sherd_close(descriptor: number): void;
  sherd_link_socket(descriptor: number, timeoutMs: number): number;
  sherd_download_ticket(download: number): number;
  sherd_download_abandon(download: number, ticket: number): number;
}

/** `toArrayBuffer` with the two arguments that Bun documents, but does not declare. */
type AdoptMemory = (address: number, offset: number, bytes: number, context: number, free: number) => ArrayBuffer;

const PAGE_BYTES = 4096;
const LARGE_PAGE_BYTES = 2 * 1024 * 1024;
export const ISA_NAMES = ["portable", "NEON", "AVX2", "AVX2+GFNI", "AVX-512+GFNI"] as const;
const SHARDS_MAX = 16;

export class Codec {
  private knownComparer: MetaComparer | null = null;
  private readonly plans = new Map<number, { readonly memory: Uint8Array; readonly pointer: number }>();
  private readonly callbacks: JSCallback[] = [];

  constructor(
    readonly symbols: CodecSymbols,
    /** A path from which the same library can be loaded again. */
    readonly library: string,
  ) {}

  get isa(): number {
    return this.symbols.sherd_isa();
  }

  /** Whether SHA-256 runs on the CPU's SHA instructions. All other kernels have at least four lanes. */
  get hasShaInstructions(): boolean {
    return this.symbols.sherd_sha256_lanes() <= 2;
  }

  /** The address of a view's first byte, valid while the view lives. An empty view has none. */
  ptr(view: NodeJS.TypedArray): number {
    // Bun moves a small typed array when its buffer is first accessed, so access it before taking the address.
    assert(view.buffer.byteLength >= 0 && view.byteLength > 0, "an empty view has no address");
    return ptr(view) as unknown as number;
  }

  /**
   * Allocates zeroed memory for direct I/O, aligned to a page, or to a huge page from 2 MiB on (ADR 0002). The memory
   * is freed when its buffer is collected or detached. Throws a RangeError if no memory is left.
   */
  diskMemory(bytes: number): Uint8Array {
    if (bytes >= LARGE_PAGE_BYTES) return this.largePages(bytes);

    const memory = new Uint8Array(new ArrayBuffer(bytes + PAGE_BYTES));
    const start = (PAGE_BYTES - (this.ptr(memory) % PAGE_BYTES)) % PAGE_BYTES;
    return memory.subarray(start, start + bytes);
  }

  private largePages(bytes: number): Uint8Array {
    const address = this.symbols.sherd_large_pages_map(bytes);
    if (address === null) throw new RangeError("Out of memory");

    const deallocator = this.symbols.sherd_large_pages_deallocator();
    return new Uint8Array((toArrayBuffer as AdoptMemory)(address, 0, bytes, bytes, deallocator));
  }

  /** Makes a function that native threads may call. It runs on this thread, and lives as long as the codec. */
  threadsafeCallback(run: () => void): number {
    const callback = new JSCallback(run, { args: [], returns: FFIType.void, threadsafe: true });
    this.callbacks.push(callback);
    return callback.ptr as unknown as number;
  }

  /** The address of the coding plan for k + m shards, which is made once. */
  plan(k: number, m: number): number {
    const isWhole = Number.isInteger(k) && Number.isInteger(m);
    assert(isWhole && k >= 1 && m >= 0 && m <= k && k + m <= SHARDS_MAX, "the shard counts are supported");

    const key = k * 32 + m;
    const known = this.plans.get(key);
    if (known !== undefined) return known.pointer;

    const memory = new Uint8Array(new ArrayBuffer(Math.max(2048, Number(this.symbols.sherd_plan_bytes()))));
    const pointer = this.ptr(memory);
    const error = this.symbols.sherd_plan_init(pointer, k, m);
    assert(error === 0, `a plan of ${k}+${m} shards`);
    this.plans.set(key, { memory, pointer });
    return pointer;
  }

  /** Checks the sizes of a block's slots. */
  private assertSlots(slots: number, base: Uint8Array, stride: number, shardBytes: number): void {
    const areWhole = Number.isSafeInteger(stride) && Number.isSafeInteger(shardBytes) && shardBytes >= 0;
    assert(areWhole, "sizes are whole numbers");
    const frameBytes = HASH_BYTES + shardBytes;
    assert(stride >= frameBytes && base.length >= stride * (slots - 1) + frameBytes, "slots hold the block");
  }

  /** Sends a state such as "READY=1" to the supervisor at `socket` (systemd's NOTIFY_SOCKET). Returns 0 or -errno. */
  notify(socket: string, state: string): number {
    const text = new TextEncoder();
    return this.symbols.sherd_notify(this.ptr(text.encode(`${socket}\0`)), this.ptr(text.encode(`${state}\0`)));
  }

  /** Returns a second descriptor of the same socket, or -errno. */
  duplicate(descriptor: number): number {
    return this.symbols.sherd_duplicate(descriptor);
  }

  /** Sets how many connections may wait at a listening socket. */
  setBacklog(descriptor: number, connections: number): void {
    this.symbols.sherd_set_backlog(descriptor, connections);
  }

  limitUnsent(descriptor: number, bytes: number): void {
    this.symbols.sherd_limit_unsent(descriptor, bytes);
  }

  unacknowledgedBytes(descriptor: number): number {
    return Math.max(0, this.symbols.sherd_unacknowledged(descriptor));
  }

  /** This thread's MetaComparer. */
  get metaComparer(): MetaComparer {
    this.knownComparer ??= new MetaComparer(this);
    return this.knownComparer;
  }

  /** Writes the HighwayHash-256 of `data` with MinIO's bitrot key to `out`. */
  hash(data: Uint8Array, out: Uint8Array): void {
    assert(out.length >= HASH_BYTES, "room for a hash");
    this.symbols.sherd_hash(data.length === 0 ? 0 : this.ptr(data), data.length, this.ptr(out));
  }

  /** Decodes a bare S2 block of at most 64 MiB. It has no checksum, so the caller must validate the result. */
  decodeS2Block(block: Uint8Array): Uint8Array {
    let length = 0;
    for (let at = 0; at < 4; at++) {
      const byte = block[at] ?? 0;
      length += (byte & 0x7f) * 128 ** at;
      if (byte < 0x80) break;
    }

    const out = new Uint8Array(new ArrayBuffer(Math.min(length, 64 * 1024 * 1024)));
    if (out.length > 0) this.symbols.sherd_s2_decode(this.ptr(block), block.length, this.ptr(out), out.length, 0);
    return out;
  }

  verify(hash: Uint8Array, data: Uint8Array): boolean {
    assert(hash.length >= HASH_BYTES, "a whole hash");
    return this.symbols.sherd_verify(this.ptr(hash), data.length === 0 ? 0 : this.ptr(data), data.length) === 1;
  }

  /** Verifies a frame: its hash, and the data behind it. */
  verifyFrame(frame: Uint8Array): boolean {
    assert(frame.length > HASH_BYTES, "a frame has a hash and data");
    const at = this.ptr(frame);
    return this.symbols.sherd_verify(at, at + HASH_BYTES, frame.length - HASH_BYTES) === 1;
  }

  /** Computes the parity and the hashes of a block in slots of [hash][shard]. */
  encode(
    shape: { readonly k: number; readonly m: number },
    base: Uint8Array,
    stride: number,
    shardBytes: number,
  ): void {
    this.assertSlots(shape.k + shape.m, base, stride, shardBytes);
    const error = this.symbols.sherd_encode(this.plan(shape.k, shape.m), this.ptr(base), stride, shardBytes);
    assert(error === 0, "a block of valid shape is coded");
  }

  /** Rebuilds the slots of the bit mask `want` from those of `have`. Returns false if `have` has fewer than k. */
  rebuildSlots(
    shape: { readonly k: number; readonly m: number },
    base: Uint8Array,
    layout: { readonly stride: number; readonly shardBytes: number; readonly have: number; readonly want: number },
  ): boolean {
    const { stride, shardBytes, have, want } = layout;
    this.assertSlots(shape.k + shape.m, base, stride, shardBytes);

    const plan = this.plan(shape.k, shape.m);
    const haveWant = (have | (want << 16)) >>> 0;
    return this.symbols.sherd_rebuild_slots(plan, this.ptr(base), stride, shardBytes, haveWant, 1) === 0;
  }
}

export interface CodecOptions {
  /** The highest ISA allowed; -1: the best of this CPU. */
  readonly isa?: number;
  /** The path of another build of the library than the embedded one. */
  readonly library?: string;
}

/** Loads the library, chooses the ISA and runs its self-test. Throws if the library cannot be used. */
export function loadCodec(options: CodecOptions = {}): Codec {
  const { library, symbols } = openLibrary(options.library ?? embeddedLibrary);
  symbols.sherd_init(options.isa ?? -1);

  const wrong = symbols.sherd_self_test();
  if (wrong !== 0) {
    throw new Error(
      `the codec gives a wrong result in self-test ${wrong} (isa ${ISA_NAMES[symbols.sherd_isa()]}); refusing to start`,
    );
  }
  return new Codec(symbols, library);
}

/**
 * Loads the codec's shared library and binds its symbols. Throws an OperatingError if the library does not load, for
 * example under systemd's MemoryDenyWriteExecute.
 */
function openLibrary(file: string): { readonly library: string; readonly symbols: CodecSymbols } {
  let lacksMemoryFile = false;
  try {
    const library = loadable(file);
    lacksMemoryFile = process.platform === "linux" && library === file;
    // Bun could load a file that is embedded in the executable, but SQLite needs the library too, and cannot.
    if (lacksMemoryFile && file.startsWith("/$bunfs/")) {
      throw new Error("the kernel must support memfd_create, which came with Linux 3.17");
    }

    return { library, symbols: dlopen(library, SYMBOLS).symbols as unknown as CodecSymbols };
  } catch (error) {
    throw codecLoadError(error, lacksMemoryFile);
  }
}

/** Copies the library into memory on Linux. Returns the path to load it from. */
function loadable(library: string): string {
  if (process.platform !== "linux") return library;

  const libc = dlopen("libc.so.6", { memfd_create: { args: [FFIType.cstring, FFIType.u32], returns: FFIType.i32 } });
  const name = new TextEncoder().encode("sherd-codec\0");
  const descriptor = libc.symbols.memfd_create(ptr(name), 1);
  if (descriptor < 0) return library;

  const bytes = readFileSync(library);
  for (let at = 0; at < bytes.length; ) at += writeSync(descriptor, bytes, at);
  // The descriptor stays open, so that the next load in this process gets another name. The loader knows libraries by
  // name: a second node, as in tests, would get this one again, whose pool is in use.
  return `/proc/self/fd/${descriptor}`;
}

const PR_SET_PDEATHSIG = 1;
const SIGKILL = 9;

/**
 * Has the kernel kill this process when its parent ends, even if it is stopped or busy. It needs no codec, so a child
 * can call it before it knows its options.
 */
export function setParentDeathSignal(): void {
  const libc = dlopen("libc.so.6", { prctl: { args: [FFIType.i32, FFIType.u64], returns: FFIType.i32 } });
  libc.symbols.prctl(PR_SET_PDEATHSIG, SIGKILL);
}
