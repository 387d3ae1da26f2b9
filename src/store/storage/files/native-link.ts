/** NativeLink: one end of a link, on the threads of the codec. It fills `struct link` of native/flow/link.h. */
import { initRecordState, RECORD_STATE_BYTES } from "#base/codec/record-cipher.ts";
import { NativeStruct } from "#base/codec/struct.ts";
import { assert } from "#base/core/assert.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { flowStep } from "#base/sys/flow-threads.ts";
import { LINK_MEMORY_BYTES, type LinkWrite, type ShardLink } from "../drive/shard-access.ts";
import type { FlowDeps } from "./native-flows.ts";

const FIELD = { descriptor: 0, allowsClear: 1, sentBytes: 2, receivedBytes: 3 } as const;
const SENDING_AT = 4 * 8;
const RECEIVING_AT = SENDING_AT + RECORD_STATE_BYTES;
const LINK_CREATE = 2;

export interface LinkKeys {
  /** AES-256-GCM, or else ChaCha20-Poly1305. */
  readonly isAes: boolean;
  readonly sendKey: Uint8Array;
  readonly receiveKey: Uint8Array;
}

export interface LinkTerms {
  readonly keys: LinkKeys;
  /** Shards may travel without encryption. */
  readonly allowsClear: boolean;
  /** For each call on the socket. */
  readonly timeoutMs: number;
}

/** Makes the links of a process, and limits them. */
export class NativeLinks {
  /** Each has a descriptor. A served link also has a thread and LINK_MEMORY_BYTES. */
  readonly dialled: Semaphore;
  readonly served: Semaphore;

  constructor(
    private readonly deps: FlowDeps,
    linksMax: number,
  ) {
    this.dialled = new Semaphore(linksMax);
    this.served = new Semaphore(linksMax);
  }

  /** Makes a link of an authenticated socket, whose owner then closes `descriptor`. Null: that has failed. */
  adopt(descriptor: number, terms: LinkTerms): NativeLink | null {
    const { codec } = this.deps;
    const own = codec.duplicate(descriptor);
    if (own < 0) return null;

    if (codec.symbols.sherd_link_socket(own, terms.timeoutMs) === 0) return new NativeLink(own, terms, this.deps);
    codec.symbols.sherd_close(own);
    return null;
  }
}

export class NativeLink implements ShardLink {
  private readonly struct = new NativeStruct(RECEIVING_AT + RECORD_STATE_BYTES);
  readonly memory: Uint8Array = this.struct.bytes;
  private readonly counted = { sentBytes: 0, receivedBytes: 0 };
  private state: "open" | "shut down" | "closed" = "open";

  constructor(
    private readonly descriptor: number,
    { keys, allowsClear }: LinkTerms,
    private readonly deps: FlowDeps,
  ) {
    this.struct.set(FIELD.descriptor, descriptor);
    this.struct.set(FIELD.allowsClear, Number(allowsClear));
    initRecordState(deps.codec, this.memory.subarray(SENDING_AT), keys.sendKey, keys.isAes);
    initRecordState(deps.codec, this.memory.subarray(RECEIVING_AT), keys.receiveKey, keys.isAes);
  }

  get isOpen(): boolean {
    return this.state === "open";
  }

  /** All bytes of its life, in both directions. */
  get totalBytes(): number {
    return this.struct.get(FIELD.sentBytes) + this.receivedBytes;
  }

  get receivedBytes(): number {
    return this.struct.get(FIELD.receivedBytes);
  }

  /** Adds the bytes since the last call to `traffic`. */
  addTraffic(traffic: { sentBytes: number; receivedBytes: number }): void {
    for (const direction of ["sentBytes", "receivedBytes"] as const) {
      const bytes = this.struct.get(FIELD[direction]);
      traffic[direction] += bytes - this.counted[direction];
      this.counted[direction] = bytes;
    }
  }

  write({ drive, path, bytes, offset, creates }: LinkWrite): Promise<number> | null {
    assert(bytes.length > 0 && bytes.length <= LINK_MEMORY_BYTES, "a write fits into the memory of a link");
    const { threads } = this.deps;
    if (!threads.admits()) return null;

    const write = flowStep.linkWrite(this.memory, `${drive}/${path}`, bytes, offset, creates ? LINK_CREATE : 0);
    return threads.run([write]).then(({ error }) => {
      if (error === 0) threads.counts.linkWriteBytes += bytes.length;
      else threads.counts.faults++;
      return error;
    });
  }

  /** Serves the peer's requests until the link fails or ends, and resolves to that errno. `roots`: by drive number. */
  async serve(roots: readonly string[]): Promise<number> {
    const { codec, disk } = this.deps;
    const memory = codec.diskMemory(LINK_MEMORY_BYTES);
    const text = Buffer.from(roots.map((root) => `${root}\0`).join(""));

    const { error } = await disk.run([flowStep.linkServe(this.memory, memory, text)]);
    (memory.buffer as ArrayBuffer).transfer(0);
    return error;
  }

  shutdown(): void {
    if (this.state !== "open") return;
    this.state = "shut down";
    this.deps.codec.symbols.sherd_shutdown(this.descriptor);
  }

  /** Closes the link. No thread may be using it, because the descriptor's number may be reused at once. */
  close(): void {
    assert(this.state !== "closed", "a link is closed once");
    this.state = "closed";
    this.deps.codec.symbols.sherd_close(this.descriptor);
    this.memory.fill(0, SENDING_AT);
  }
}
