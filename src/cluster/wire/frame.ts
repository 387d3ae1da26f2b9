/**
 * What nodes send each other: frames of a head, fields (msgpack) and bulk, which nobody decodes. Big-endian:
 *   u32 check | u32 bytes of the fields | u32 bytes of the bulk | u32 id of the call |
 *   u8 kind | u8 number | u16 drive | u16 place | u16 zero
 * The check is the lower half of xxHash3 over all that follows it; the bulk is hashed apart, with the hash of the rest
 * as its seed. An empty bulk arrives as none.
 */
import type { MsgpackReader } from "../../core/formats/msgpack.ts";

export const HEAD_BYTES = 24;

/** Numbers are never given anew: nodes of two versions talk to each other during an update. */
export const FRAME = {
  /** The first one of each side. */
  hello: 0,
  call: 1,
  answer: 2,
  /** An answer too: the number is that of the error. */
  refusal: 3,
  /** What nodes ask each other beside the calls to drives. The number is that of the topic. */
  request: 4,
  /** The caller does not wait for the call any more; it is answered all the same. */
  cancel: 6,
  ping: 7,
  pong: 8,
} as const;

export interface FrameHead {
  readonly kind: number;
  /** The caller's, of a call; its answer and its cancellation carry it too. */
  readonly id: number;
  /** Of the call, or of the error. */
  readonly number: number;
  /** Which of the node's drives is meant. */
  readonly drive: number;
  /** So many bytes of room the bulk is to have before it, where it is received. */
  readonly place: number;
}

export interface Frame extends FrameHead {
  /** To be read before the receiver returns: what it gives out are copies. */
  readonly fields: MsgpackReader;
  /** `place` bytes of room, and then the bulk; null = none. It is the receiver's. */
  readonly region: Uint8Array | null;
}

/** What a check is made of: the hash over the head behind the check, and the fields. */
export function checkOf(headAndFields: Uint8Array, bulk: Uint8Array | null): number {
  const hash = Bun.hash.xxHash3(headAndFields) as bigint;
  const whole = bulk === null || bulk.length === 0 ? hash : (Bun.hash.xxHash3(bulk, hash) as bigint);
  return Number(whole & 0xffff_ffffn);
}
