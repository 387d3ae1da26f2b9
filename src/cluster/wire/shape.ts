/**
 * Shape: the codec of one kind of value in a frame. Reading validates everything: the result has its declared type, or
 * a FormatError is thrown. Shapes compose into structures, which the compiler checks.
 */
import { FormatError } from "../../core/format-error.ts";
import type { MsgpackReader, MsgpackWriter } from "../../core/formats/msgpack.ts";

export interface Shape<T> {
  write(to: MsgpackWriter, value: T): void;
  read(from: MsgpackReader): T;
}

export function shape<T>(write: Shape<T>["write"], read: Shape<T>["read"]): Shape<T> {
  return { write, read };
}

export const text: Shape<string> = shape(
  (to, value) => to.str(value),
  (from) => from.str(),
);

/** A non-negative integer. */
export const count: Shape<number> = shape(
  (to, value) => to.uint(value),
  (from) => from.uint(),
);

export const flag: Shape<boolean> = shape(
  (to, value) => to.bool(value),
  (from) => from.bool(),
);

export const bytes: Shape<Uint8Array> = shape(
  (to, value) => to.bin(value),
  (from) => from.bin(),
);

/** A stamp or a time: ns since 1970. */
export const nanoseconds: Shape<bigint> = shape(
  (to, value) => to.int64(value),
  (from) => from.int64(),
);

/** An unsigned 64-bit integer. */
export const hash: Shape<bigint> = shape(
  (to, value) => to.int64(BigInt.asIntN(64, value)),
  (from) => BigInt.asUintN(64, from.int64()),
);

export const nothing: Shape<void> = shape(
  (to) => to.nil(),
  (from) => {
    if (!from.takeNil()) throw new FormatError("a value where none is expected");
  },
);

export function nullable<T>(inner: Shape<T>): Shape<T | null> {
  return shape(
    (to, value) => (value === null ? to.nil() : inner.write(to, value)),
    (from) => (from.takeNil() ? null : inner.read(from)),
  );
}

/** An argument that may be left out. */
export function optional<T>(inner: Shape<T>): Shape<T | undefined> {
  return shape(
    (to, value) => (value === undefined ? to.nil() : inner.write(to, value)),
    (from) => (from.takeNil() ? undefined : inner.read(from)),
  );
}

export function list<T>(inner: Shape<T>): Shape<readonly T[]> {
  return shape(
    (to, values) => {
      to.arrayHeader(values.length);
      for (const value of values) inner.write(to, value);
    },
    (from) => {
      const values: T[] = [];
      for (let left = from.arrayHeader(); left > 0; left--) values.push(inner.read(from));
      return values;
    },
  );
}

export function mapOf<K, V>(key: Shape<K>, value: Shape<V>): Shape<ReadonlyMap<K, V>> {
  return shape(
    (to, map) => {
      to.mapHeader(map.size);
      for (const [name, held] of map) {
        key.write(to, name);
        value.write(to, held);
      }
    },
    (from) => {
      const map = new Map<K, V>();
      for (let left = from.mapHeader(); left > 0; left--) map.set(key.read(from), value.read(from));
      return map;
    },
  );
}

/**
 * A record with its members in the order of `members`. Extra members that a newer node appended are skipped.
 * `defaults`: for the last members, which an older node does not send.
 */
export function record<T extends object>(
  members: { readonly [K in keyof T]-?: Shape<T[K]> },
  defaults: Partial<T> = {},
): Shape<T> {
  const missingMax = Object.keys(defaults).length;
  const each = Object.entries(members) as [keyof T, Shape<T[keyof T]>][];

  return shape(
    (to, value) => {
      to.arrayHeader(each.length);
      for (const [name, member] of each) member.write(to, value[name]);
    },
    (from) => {
      const more = from.arrayHeader() - each.length;
      if (more < -missingMax) throw new FormatError(`${-more} members are missing`);

      const value = (more < 0 ? { ...defaults } : {}) as T;
      for (const [name, member] of more < 0 ? each.slice(0, more) : each) value[name] = member.read(from);
      for (let left = more; left > 0; left--) from.skip();
      return value;
    },
  );
}

/** An enumeration, encoded by index. */
export function oneOf<T extends string>(words: readonly T[]): Shape<T> {
  return shape(
    (to, word) => to.uint(words.indexOf(word)),
    (from) => {
      const word = words[from.uint()];
      if (word === undefined) throw new FormatError("unknown enumeration value");
      return word;
    },
  );
}
