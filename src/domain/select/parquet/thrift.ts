/**
 * Guards hyparquet's decoder of Thrift's compact protocol, which trusts every count and recurses without a limit. It
 * only gets structures that were measured here. Throws SelectError. Source: Thrift's compact protocol specification.
 */
import { deserializeTCompactProtocol } from "hyparquet/src/thrift.js";
import type { z } from "zod";
import { Cursor, damaged, tooLarge } from "./cursor.ts";

export const TYPE = { true: 1, false: 2, i8: 3, i16: 4, i32: 5, i64: 6, double: 7, binary: 8, list: 9, struct: 12 };

const DEPTH_MAX = 16;
/** The most values in one piece that is skipped or decoded without a pause. */
const VALUES_MAX = 64 * 1024;

export interface Field {
  readonly id: number;
  readonly type: number;
}

/** Yields the fields of the struct at the cursor. The caller must read or skip the value of each. */
export function* fieldsOf(cursor: Cursor): Generator<Field> {
  let id = 0;
  for (let header = cursor.byte(); header !== 0; header = cursor.byte()) {
    const delta = header >> 4;
    id = delta === 0 ? Number(cursor.zigzag()) : id + delta;
    yield { id, type: header & 0x0f };
  }
}

/** Reads the header of a list. */
export function listHeader(cursor: Cursor): { readonly type: number; readonly length: number } {
  const header = cursor.byte();
  const length = header >> 4 === 15 ? cursor.count() : header >> 4;
  if (length > cursor.left) throw damaged("a list is longer than what contains it");

  return { type: header & 0x0f, length };
}

/** Moves past a value, and returns its bytes. */
export function skip(cursor: Cursor, type: number): Uint8Array {
  const start = cursor.at;
  skipValue(cursor, type, 0, { left: VALUES_MAX });
  return cursor.bytes.subarray(start, cursor.at);
}

/** Decodes the struct at the cursor, whose members are named `field_1` and so on. `what` names it in the error. */
export function decodeStruct<T>(cursor: Cursor, shape: z.ZodType<T>, what: string): T {
  const { view } = new Cursor(skip(cursor, TYPE.struct));
  try {
    return shape.parse(deserializeTCompactProtocol({ view, offset: 0 }));
  } catch (cause) {
    throw damaged(`${what} is not valid`, cause);
  }
}

function skipValue(cursor: Cursor, type: number, depth: number, budget: { left: number }): void {
  if (depth > DEPTH_MAX) throw damaged("its metadata is nested too deeply");
  budget.left--;
  if (budget.left < 0) throw tooLarge("its metadata has too many parts");

  switch (type) {
    case TYPE.true:
    case TYPE.false:
      return;
    case TYPE.i8:
      cursor.advance(1);
      return;
    case TYPE.i16:
    case TYPE.i32:
    case TYPE.i64:
      cursor.skipVarint();
      return;
    case TYPE.double:
      cursor.advance(8);
      return;
    case TYPE.binary:
      cursor.advance(cursor.count());
      return;
    case TYPE.list: {
      const list = listHeader(cursor);
      // A boolean is part of its field's header, but takes a byte in a list.
      const element = list.type === TYPE.true || list.type === TYPE.false ? TYPE.i8 : list.type;
      for (let i = 0; i < list.length; i++) skipValue(cursor, element, depth + 1, budget);
      return;
    }
    case TYPE.struct:
      for (const field of fieldsOf(cursor)) skipValue(cursor, field.type, depth + 1, budget);
      return;
    default:
      throw damaged("its metadata has a value of an unknown type");
  }
}
