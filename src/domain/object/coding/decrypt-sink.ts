/**
 * DecryptSink decrypts a DARE stream and passes a range of its plaintext on. Packages are decrypted in native threads,
 * several at a time. Nothing is passed on before its package is authenticated. Throws ObjectTampered if a package is
 * not authentic. Source: docs/internals/format.md §5.13.
 */
import { PACKAGE_BYTES, SEALED_PACKAGE_BYTES, StreamKey, sealedSize } from "#base/codec/dare.ts";
import { assert } from "#base/core/assert.ts";
import type { Client } from "#base/core/client-queue.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { type Disk, type Step, step } from "#base/sys/disk.ts";
import { ObjectError } from "../context/errors.ts";

const BATCH_PACKAGES = 16;
/** The whole packages of a longer chunk are decrypted from where they are. Shorter chunks are collected first. */
const DIRECT_BYTES_MIN = 4 * SEALED_PACKAGE_BYTES;
const NO_BYTES = new Uint8Array(0);
export const DECRYPT_BYTES_MAX = BATCH_PACKAGES * SEALED_PACKAGE_BYTES;

/**
 * Returns the range of stored bytes that contains a range of the plaintext. `plainBytes` is the length of the whole
 * plaintext.
 */
export function sealedRange(plainBytes: number, offset: number, length: number): { offset: number; length: number } {
  const first = Math.floor(offset / PACKAGE_BYTES);
  const end = Math.min(plainBytes, Math.ceil((offset + length) / PACKAGE_BYTES) * PACKAGE_BYTES);
  const start = first * SEALED_PACKAGE_BYTES;
  return { offset: start, length: sealedSize(end) - start };
}

export class DecryptSink implements ByteSink, Disposable {
  private readonly stream: StreamKey;
  private held = 0;
  private next: number;
  private skip: number;
  private left: number;

  constructor(
    private readonly jobs: Disk,
    private readonly inner: ByteSink,
    /** Memory that nothing else uses: DECRYPT_BYTES_MAX, or the length of the stored bytes if that is less. */
    private readonly memory: Uint8Array,
    private readonly what: { key: Uint8Array; plainBytes: number; offset: number; length: number },
  ) {
    this.stream = StreamKey.of(what.key, null);
    this.next = Math.floor(what.offset / PACKAGE_BYTES);
    this.skip = what.offset - this.next * PACKAGE_BYTES;
    this.left = what.length;
  }

  get client(): Client | undefined {
    return this.inner.client;
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let rest = bytes; rest.length > 0; ) {
      const isLong = rest.length >= DIRECT_BYTES_MIN;
      rest = this.hold(rest, isLong ? wholePackageBytes(this.held + SEALED_PACKAGE_BYTES - 1) : DECRYPT_BYTES_MAX);

      const directBytes = isLong ? wholePackageBytes(Math.min(rest.length, DECRYPT_BYTES_MAX - this.held)) : 0;
      if (isLong || this.held === DECRYPT_BYTES_MAX) await this.open(rest.subarray(0, directBytes));
      rest = rest.subarray(directBytes);
    }
  }

  /** Copies bytes until `heldMax` are held. Returns the others. */
  private hold(bytes: Uint8Array, heldMax: number): Uint8Array {
    const count = Math.min(bytes.length, heldMax - this.held);
    assert(this.held + count <= this.memory.length, "the memory holds the range");

    this.memory.set(bytes.subarray(0, count), this.held);
    this.held += count;
    return bytes.subarray(count);
  }

  /** Decrypts what is still buffered after the last stored byte. Throws ObjectTampered if authentication fails. */
  async end(): Promise<void> {
    if (this.held > 0) await this.open(NO_BYTES);
    assert(this.left === 0, "the range is complete");
  }

  /** Decrypts the held packages and then `following` to the start of the memory, and passes their range on. */
  private async open(following: Uint8Array): Promise<void> {
    const steps: Step[] = [];
    let plain = 0;
    for (const sealed of [this.memory.subarray(0, this.held), following]) {
      if (sealed.length === 0) continue;
      const packages = Math.ceil(sealed.length / SEALED_PACKAGE_BYTES);
      const isLast = this.next + packages === Math.ceil(this.what.plainBytes / PACKAGE_BYTES);

      steps.push(step.dareOpen(this.stream.memory, sealed, this.memory.subarray(plain), this.next, isLast));
      plain += sealed.length - 32 * packages;
      this.next += packages;
    }

    const { error } = await this.jobs.run(steps);
    if (error !== 0) throw new ObjectError("ObjectTampered", "A part of the object is not authentic.");

    const from = this.skip;
    const to = Math.min(plain, from + this.left);
    this.held = 0;
    this.skip = 0;
    this.left -= to - from;
    if (to > from) await this.inner.write(this.memory.subarray(from, to));
  }

  [Symbol.dispose](): void {
    this.stream[Symbol.dispose]();
  }
}

function wholePackageBytes(bytes: number): number {
  return bytes - (bytes % SEALED_PACKAGE_BYTES);
}
