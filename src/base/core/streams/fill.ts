/** Fills memory from a ByteSource. Where the source allows it, the bytes do not pass the JavaScript thread. */
import type { ByteSource, Scatter } from "./byte-stream.ts";

export interface Filled {
  /** Fewer than wanted if the source has ended. */
  readonly bytes: number;
  /** What came after them. It is valid until the next read from the source. */
  readonly rest: Uint8Array | null;
}

/** Describes memory that is one piece. */
export function inOnePiece(memory: Uint8Array): Scatter {
  return { memory, totalBytes: memory.length, pieceBytes: memory.length, stride: 0 };
}

/** Stores `first` and the bytes of the source that follow it. Throws the source's errors. */
export async function fill(into: Scatter, first: Uint8Array | null, source: ByteSource): Promise<Filled> {
  let at = 0;
  let chunk = first;

  while (at < into.totalBytes) {
    const receiving = chunk === null ? (source.receive?.(into, at) ?? null) : null;
    const received = receiving === null ? 0 : await receiving;
    at += received;
    if (received > 0) continue;

    chunk ??= await source.next();
    if (chunk === null) break;

    const copied = copyToPiece(into, at, chunk);
    at += copied;
    chunk = copied === chunk.length ? null : chunk.subarray(copied);
  }

  return { bytes: at, rest: chunk };
}

/** Copies as much of the chunk as the piece that `at` lies in has room for. Returns how many bytes that were. */
function copyToPiece({ memory, totalBytes, pieceBytes, stride }: Scatter, at: number, chunk: Uint8Array): number {
  const piece = Math.floor(at / pieceBytes);
  const inPiece = at - piece * pieceBytes;
  const bytes = Math.min(chunk.length, pieceBytes - inPiece, totalBytes - at);

  memory.set(bytes === chunk.length ? chunk : chunk.subarray(0, bytes), piece * stride + inPiece);
  return bytes;
}
