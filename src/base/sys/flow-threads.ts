/**
 * FlowThreads runs flows: tasks that move the bytes of a body between a socket and memory or files, and may wait for
 * that socket (ADR 0143). Each gets a thread of its own, so their number is limited. Nothing queues for one: a caller
 * that is refused moves its bytes on the JavaScript thread.
 */
import type { ChunkDecoding, Scatter, SocketLoan } from "#base/core/streams/byte-stream.ts";
import { type Disk, type DiskResult, inPieces, type Step } from "./disk.ts";

/** Opcodes, as in `src/base/codec/native/pool/task.h`. */
const FlowOp = { downloadClose: 34, download: 60, receive: 61, linkWrite: 62, linkServe: 63 } as const;

/** Constructors for the steps of flows. A client's socket is in register 0. */
export const flowStep = {
  download: (download: Uint8Array, memory: Uint8Array, blocks: number, loan: SocketLoan | null): Step => ({
    op: FlowOp.download,
    flags: 0,
    a: [download, memory, blocks, loan?.head ?? 0, loan?.head.length ?? 0, loan?.waitMs ?? 0],
  }),
  /** An ordinary step: it waits for no socket. */
  downloadClose: (download: Uint8Array): Step => ({ op: FlowOp.downloadClose, flags: 0, a: [download] }),
  /** Its result is the number of bytes that were stored, from `from` on and before `to`. */
  receive: (into: Scatter, from: number, to: number, chunks: ChunkDecoding | undefined): Step => ({
    op: FlowOp.receive,
    flags: 0,
    a: [inPieces(into.memory, into), into.pieceBytes, into.stride, from, to, chunks?.memory ?? 0],
  }),
  linkWrite: (link: Uint8Array, name: string, bytes: Uint8Array, offset: number, flags: number): Step => ({
    op: FlowOp.linkWrite,
    flags: 0,
    a: [link, name, bytes, bytes.length, offset, flags],
  }),
  linkServe: (link: Uint8Array, memory: Uint8Array, roots: Uint8Array): Step => ({
    op: FlowOp.linkServe,
    flags: 0,
    a: [link, memory, roots, roots.length],
  }),
} as const;

export class FlowThreads {
  /** For the metrics: the bytes that flows have moved, the flows that a drive or a link has ended, and refusals. */
  readonly counts = { downloadBytes: 0, uploadBytes: 0, linkWriteBytes: 0, faults: 0, refusals: 0 };
  running = 0;

  constructor(
    private readonly disk: Disk,
    readonly max: number,
  ) {}

  /** Whether a flow may start in this turn of the event loop. Counts a refusal if not. */
  admits(): boolean {
    if (this.running < this.max) return true;

    this.counts.refusals++;
    return false;
  }

  /** Runs a task that ends with a flow. Never rejects. */
  async run(steps: readonly Step[]): Promise<DiskResult> {
    this.running++;
    const result = await this.disk.run(steps);
    this.running--;
    return result;
  }
}
