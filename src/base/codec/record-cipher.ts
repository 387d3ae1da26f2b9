/**
 * Encrypts and authenticates the records of a connection between nodes, on the calling thread (native/cipher/records.c,
 * ADR 0068). A record is a length of 4 bytes, the ciphertext, and a tag of 16 bytes.
 */
import { assert } from "#base/core/assert.ts";
import type { Codec } from "./native.ts";

const KEY_BYTES = 32;
const LENGTH_BYTES = 4;
const TAG_BYTES = 16;
/** SHERD_RECORD_STATE_BYTES. */
export const RECORD_STATE_BYTES = 1024;
const CIPHER = { aes: 0, chacha: 1 } as const;

export class NativeRecordCiphers {
  /** Whether the processor has instructions for AES-GCM. Without them ChaCha20-Poly1305 is many times faster. */
  readonly hasAes: boolean;

  constructor(private readonly codec: Codec) {
    this.hasAes = codec.symbols.sherd_has_aes() === 1;
  }

  /** Returns the cipher of one direction. `key` has 32 bytes, and must never be used for another stream. */
  create(key: Uint8Array, isAes: boolean): NativeRecordCipher {
    return new NativeRecordCipher(this.codec, key, isAes);
  }
}

/** Sets up the state of one direction in `state`, which must not move. */
export function initRecordState(codec: Codec, state: Uint8Array, key: Uint8Array, isAes: boolean): void {
  assert(key.length === KEY_BYTES && state.length >= RECORD_STATE_BYTES, "a key has 32 bytes, and its state fits");
  codec.symbols.sherd_record_init(codec.ptr(state), isAes ? CIPHER.aes : CIPHER.chacha, codec.ptr(key));
}

class NativeRecordCipher {
  private readonly state = new Uint8Array(new ArrayBuffer(RECORD_STATE_BYTES));
  private readonly statePointer: number;

  constructor(
    private readonly codec: Codec,
    key: Uint8Array,
    isAes: boolean,
  ) {
    this.statePointer = codec.ptr(this.state);
    initRecordState(codec, this.state, key, isAes);
  }

  /** Writes the next record, made of `bytes` bytes of `plain` from offset `from`, to `out` at offset `at`. */
  seal(plain: Uint8Array, from: number, bytes: number, out: Uint8Array, at: number): void {
    assert(from + bytes <= plain.length && at + LENGTH_BYTES + bytes + TAG_BYTES <= out.length, "the record fits");
    const { codec } = this;
    codec.symbols.sherd_record_seal(this.statePointer, codec.ptr(plain) + from, bytes, codec.ptr(out) + at);
  }

  /** Decrypts `bytes` bytes at offset `at` in place; the tag follows them. Returns false if they are not authentic. */
  open(sealed: Uint8Array, at: number, bytes: number): boolean {
    assert(at + bytes + TAG_BYTES <= sealed.length, "the record is complete");
    const { codec } = this;
    return codec.symbols.sherd_record_open(this.statePointer, codec.ptr(sealed) + at, bytes) === 1;
  }
}
