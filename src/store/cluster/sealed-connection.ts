/**
 * SealedConnection encrypts and authenticates a connection between nodes that has no TLS (ADR 0068). Each write becomes
 * records, so the small frames of one event-loop tick share one tag. A record that was changed, dropped, repeated or
 * reordered closes the connection before any of its bytes is passed on.
 *
 * A record is: u32 bytes of the ciphertext (big-endian) | ciphertext | tag of 16 bytes.
 */
import { createHmac } from "node:crypto";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";

const LENGTH_BYTES = 4;
const OVERHEAD = LENGTH_BYTES + 16;
/** Each record costs a few calls on both ends, but one that spans two reads of the socket has to be copied. */
const PAYLOAD_MAX = 128 * 1024;
/** Bytes that are encrypted for one write to the socket. */
const WRITE_BYTES = 4 * (PAYLOAD_MAX + OVERHEAD);
/** A key encrypts at most 128 GiB, which is within the limit for AES-GCM in RFC 8446 §5.5. */
const RECORDS_PER_KEY = 2 ** 20;
const NO_BYTES = new Uint8Array(0);

/** One direction of a connection. It counts its records. Offsets and sizes are in bytes. */
interface RecordCipher {
  /** Writes a whole record, made of `bytes` bytes of `plain` from offset `from`, to `out` at offset `at`. */
  seal(plain: Uint8Array, from: number, bytes: number, out: Uint8Array, at: number): void;
  /** Decrypts `bytes` bytes at offset `at` in place; the tag follows them. Returns false if they are not authentic. */
  open(sealed: Uint8Array, at: number, bytes: number): boolean;
}

/** The codec implements it. */
export interface RecordCiphers {
  /** Whether AES-GCM is fast on this machine. */
  readonly hasAes: boolean;
  /** AES-256-GCM or ChaCha20-Poly1305 with a key of 32 bytes. */
  create(key: Uint8Array, isAes: boolean): RecordCipher;
}

export interface SealOptions {
  readonly ciphers: RecordCiphers;
  readonly isAes: boolean;
  readonly sendKey: Uint8Array;
  readonly receiveKey: Uint8Array;
  /** Called before the connection is closed because of a record that is not authentic. */
  readonly forged: () => void;
  /** For tests. */
  readonly recordsPerKey?: number;
}

/** Both ends replace the key of a direction after the same number of records. */
class KeySchedule {
  private cipher: RecordCipher;
  private records = 0;

  constructor(
    private key: Uint8Array,
    private readonly options: SealOptions,
  ) {
    this.cipher = options.ciphers.create(key, options.isAes);
  }

  forNextRecord(): RecordCipher {
    const { ciphers, isAes, recordsPerKey = RECORDS_PER_KEY } = this.options;
    this.records++;
    if (this.records <= recordsPerKey) return this.cipher;

    this.key = createHmac("sha256", this.key).update("next key").digest();
    this.cipher = ciphers.create(this.key, isAes);
    this.records = 1;
    return this.cipher;
  }
}

export class SealedConnection implements Connection, ConnectionEnd {
  private end: ConnectionEnd | null = null;
  private isClosed = false;
  private readonly sending: KeySchedule;
  private readonly receiving: KeySchedule;
  /** Written, and not encrypted yet. Of the first one, `sealedBytes` are done. */
  private queue: Uint8Array[] = [];
  private sealedBytes = 0;
  private queuedBytes = 0;
  /** The socket reads from here until it has no unsent bytes. */
  private readonly out = new Uint8Array(new ArrayBuffer(WRITE_BYTES));
  /** A record that arrives in several pieces. */
  private readonly partial = new Uint8Array(new ArrayBuffer(PAYLOAD_MAX + OVERHEAD));
  private partialBytes = 0;

  constructor(
    private readonly wire: Connection,
    private readonly options: SealOptions,
  ) {
    this.sending = new KeySchedule(options.sendKey, options);
    this.receiving = new KeySchedule(options.receiveKey, options);
  }

  // ---- Connection

  start(end: ConnectionEnd): void {
    this.end = end;
    this.wire.start(this);
  }

  write(bytes: Uint8Array): void {
    this.enqueue(bytes);
    this.flush();
  }

  writeAll(pieces: readonly Uint8Array[]): void {
    for (const bytes of pieces) this.enqueue(bytes);
    this.flush();
  }

  get unsentBytes(): number {
    return this.queuedBytes + this.wire.unsentBytes;
  }

  get isFull(): boolean {
    return this.unsentBytes > 0;
  }

  pause(): void {
    this.wire.pause();
  }

  resume(): void {
    this.wire.resume();
  }

  close(): void {
    this.discard();
    this.wire.close();
  }

  private enqueue(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    this.queue.push(bytes);
    this.queuedBytes += bytes.length;
  }

  private discard(): void {
    this.isClosed = true;
    this.queue = [];
    this.queuedBytes = 0;
  }

  private flush(): void {
    while (this.queuedBytes > 0 && this.wire.unsentBytes === 0) {
      let used = 0;
      while (this.queuedBytes > 0 && used + this.nextBytes + OVERHEAD <= WRITE_BYTES) used += this.sealNext(used);
      this.wire.write(this.out.subarray(0, used));
    }
  }

  /** The payload size of the next record. */
  private get nextBytes(): number {
    return Math.min((this.queue[0] as Uint8Array).length - this.sealedBytes, PAYLOAD_MAX);
  }

  /** Returns the size of the record. */
  private sealNext(at: number): number {
    const plain = this.queue[0] as Uint8Array;
    const bytes = this.nextBytes;
    this.sending.forNextRecord().seal(plain, this.sealedBytes, bytes, this.out, at);

    this.queuedBytes -= bytes;
    this.sealedBytes += bytes;
    if (this.sealedBytes === plain.length) {
      this.queue.shift();
      this.sealedBytes = 0;
    }
    return bytes + OVERHEAD;
  }

  // ---- ConnectionEnd

  received(piece: Uint8Array): void {
    let at = 0;
    while (at < piece.length && !this.isClosed) {
      const size = this.partialBytes === 0 ? recordSize(piece, at, piece.length) : null;
      if (size !== null && size <= Math.min(piece.length - at, this.partial.length)) {
        this.deliver(piece, at, size);
        at += size;
      } else {
        at += this.gather(piece, at);
      }
    }

    // On a slow network a record takes a while. Its pieces show that the peer is alive.
    if (this.partialBytes >= piece.length && !this.isClosed) this.end?.received(NO_BYTES);
  }

  drained(): void {
    this.flush();
    if (this.unsentBytes === 0) this.end?.drained();
  }

  closed(): void {
    this.discard();
    this.end?.closed();
  }

  /** Copies bytes of an incomplete record. Returns how many. */
  private gather(piece: Uint8Array, at: number): number {
    const { partial } = this;
    const wanted = recordSize(partial, 0, this.partialBytes) ?? LENGTH_BYTES;
    const count = Math.min(wanted - this.partialBytes, piece.length - at);
    partial.set(piece.subarray(at, at + count), this.partialBytes);
    this.partialBytes += count;

    const size = recordSize(partial, 0, this.partialBytes);
    if (size !== null && size > partial.length) {
      this.refuse();
    } else if (size === this.partialBytes) {
      this.partialBytes = 0;
      this.deliver(partial, 0, size);
    }
    return count;
  }

  private deliver(source: Uint8Array, at: number, size: number): void {
    const start = at + LENGTH_BYTES;
    const bytes = size - OVERHEAD;
    const isAuthentic = this.receiving.forNextRecord().open(source, start, bytes);
    if (isAuthentic) this.end?.received(source.subarray(start, start + bytes));
    else this.refuse();
  }

  private refuse(): void {
    this.options.forged();
    this.close();
  }
}

/** Returns the total size of the record at `at`, or null if its length field does not end before `end`. */
function recordSize(source: Uint8Array, at: number, end: number): number | null {
  if (end - at < LENGTH_BYTES) return null;
  let length = 0;
  for (let i = at; i < at + LENGTH_BYTES; i++) length = length * 256 + (source[i] as number);
  return length + OVERHEAD;
}
