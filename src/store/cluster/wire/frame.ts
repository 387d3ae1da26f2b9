/**
 * The wire format between nodes: frames of a head, fields (msgpack) and an opaque bulk payload. The head is big-endian:
 *
 * u32 check | u32 bytes of the fields | u32 bytes of the bulk | u32 id of the call | u8 kind | u8 number |
 * u16 drive | u16 place | u16 zero
 *
 * The check is the lower half of xxHash3 over the rest of the head and the fields. It detects a reader that is out of
 * step. Damage in transit is detected by the connection, which authenticates every byte (ADR 0068), so the bulk is not
 * hashed again. An empty bulk arrives as none.
 */
import type { MsgpackReader } from "#base/core/formats/msgpack.ts";

export const HEAD_BYTES = 24;

/** Numbers are never reused: two versions run side by side during an update. A frame of an unknown kind is dropped. */
export const FRAME = {
  /** The first frame from the acceptor. */
  hello: 0,
  call: 1,
  response: 2,
  /** An error response. The number is the error code. */
  refusal: 3,
  /** An RPC to the node itself rather than to a drive. The number is the topic. */
  request: 4,
  /** The caller has stopped waiting for the call. It still gets a response. */
  cancel: 6,
  ping: 7,
  pong: 8,
} as const;

export interface FrameHead {
  readonly kind: number;
  /** The caller's id of a call. Its response and its cancellation carry it too. */
  readonly id: number;
  /** The number of the call, or the error code. */
  readonly number: number;
  /** Which of the node's drives is meant. */
  readonly drive: number;
  /** Bytes of padding that the receiver must leave before the bulk. */
  readonly place: number;
}

export interface Frame extends FrameHead {
  /** Must be read before the receiver returns. The values that it returns are copies. */
  readonly fields: MsgpackReader;
  /** `place` bytes of padding, then the bulk; null = none, or it was scattered. The receiver owns it. */
  readonly region: Uint8Array | null;
  /** True if the bulk was written to the buffers that the receiver named for it. */
  readonly isScattered: boolean;
}

/** The checksum of a frame. `headAndFields`: the head after its check field, and the fields. */
export function checkOf(headAndFields: Uint8Array): number {
  return Number((Bun.hash.xxHash3(headAndFields) as bigint) & 0xffff_ffffn);
}
