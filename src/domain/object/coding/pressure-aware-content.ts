/**
 * Content for a reader that may hold a piece for a long time and cannot restart: a Select query, or an archive member.
 * While read memory is under pressure, the reader gets copies, which count against its client's share. It therefore
 * never holds a block that other requests are waiting for (ADR 0040).
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { Client } from "#base/core/client-queue.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { Transforms } from "../context/transforms.ts";
import type { VersionContent } from "./content.ts";

/** Copies end where blocks end, so that a block is read once. */
const COPY_BYTES = 1024 * 1024;

class UnderPressure extends Error {}

export type PressureAwareContent = Pick<VersionContent, "info" | "inline" | "stream">;

/** Fills `into` with the content from `offset` on. It holds no block afterwards. */
export async function copyContent(
  content: Omit<PressureAwareContent, "info">,
  into: Uint8Array,
  offset: number,
  client: Client | undefined,
): Promise<void> {
  if (content.inline !== null) return into.set(content.inline.subarray(offset, offset + into.length));

  let filled = 0;
  const write = (bytes: Uint8Array): Promise<void> => {
    into.set(bytes, filled);
    filled += bytes.length;
    return Promise.resolve();
  };
  if (into.length > 0) await content.stream({ client, write }, offset, into.length);
}

/** Wraps `content` so that it is streamed as copies under memory pressure. The copies count against `by.client`. */
export function pressureAware(
  content: PressureAwareContent,
  { reads }: Transforms,
  by: Cancellation,
): PressureAwareContent {
  const { client } = by;

  /** Passes the pool's blocks through without copying until the pool comes under pressure. Returns the bytes passed. */
  const lend = async (sink: ByteSink, offset: number, length: number): Promise<number> => {
    let lent = 0;
    const write = async (bytes: Uint8Array): Promise<void> => {
      if (reads.isUnderPressure) throw new UnderPressure();
      await sink.write(bytes);
      lent += bytes.length;
    };

    await content.stream({ client, write }, offset, length).catch((error: unknown) => {
      if (!(error instanceof UnderPressure)) throw error;
    });
    return lent;
  };

  const copy = async (offset: number, length: number): Promise<Uint8Array> => {
    const copied = new Uint8Array(length);
    await copyContent(content, copied, offset, client);
    by.holds?.(length);
    return copied;
  };

  const stream = async (sink: ByteSink, offset: number, length: number): Promise<void> => {
    for (let at = offset, end = offset + length; at < end; ) {
      if (!reads.isUnderPressure) at += await lend(sink, at, end - at);
      if (at === end) return;

      const copied = await copy(at, Math.min(end - at, COPY_BYTES - (at % COPY_BYTES)));
      await sink.write(copied);
      at += copied.length;
    }
  };

  return { info: content.info, inline: content.inline, stream };
}
