/**
 * Shape: the codec of one kind of value in a frame. Reading validates everything: the result has its declared type, or
 * a FormatError is thrown. Shapes compose into structures, which the compiler checks. `to.version` and `from.version`
 * are the wire version of the connection (docs/internals/wire.md).
 */
import { assert } from "#base/core/assert.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";

export interface Shape<T> {
  write(to: MsgpackWriter, value: T): void;
  read(from: MsgpackReader): T;
  /** Set by `since`. */
  readonly added?: { readonly version: number; readonly absent: T };
}

/** A well-formed value that only a later release knows. It fails its call, and leaves the connection open. */
export class UnknownValueError extends FormatError {}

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
 * A last member or argument that the wire has had since `version`. On an older connection it is not sent, and is read
 * as `absent`. So the call must be safe without it.
 */
export function since<T>(version: number, inner: Shape<T>, absent: T): Shape<T> {
  return {
    write: (to, value) => (to.version < version ? undefined : inner.write(to, value)),
    read: (from) => (from.version < version ? absent : inner.read(from)),
    added: { version, absent },
  };
}

/**
 * A record with its members in the order of `members`. Extra members that a newer node appended are skipped. Reading
 * throws FormatError if a required member is missing.
 */
export function record<T extends object>(members: { readonly [K in keyof T]-?: Shape<T[K]> }): Shape<T> {
  const each = Object.entries(members) as [keyof T, Shape<T[keyof T]>][];
  const versions = each.map(([, { added }]) => added?.version ?? 0);
  assert(
    versions.every((version, i) => version >= (versions[i - 1] ?? 0)),
    "members are appended to a record",
  );

  const newest = Math.max(...versions);
  const countAt = (version: number): number =>
    version >= newest ? each.length : versions.findIndex((added) => added > version);

  const absent: Partial<T> = {};
  for (const [name, { added }] of each) if (added !== undefined) absent[name] = added.absent;
  const required = each.length - Object.keys(absent).length;

  return shape(
    (to, value) => {
      to.arrayHeader(countAt(to.version));
      for (const [name, member] of each) member.write(to, value[name]);
    },
    (from) => {
      const sent = from.arrayHeader();
      if (sent < required) throw new FormatError(`${required - sent} members are missing`);

      const known = Math.min(sent, countAt(from.version));
      const isWhole = known === each.length;
      const value = (isWhole ? {} : { ...absent }) as T;
      for (const [name, member] of isWhole ? each : each.slice(0, known)) value[name] = member.read(from);
      for (let left = sent - known; left > 0; left--) from.skip();
      return value;
    },
  );
}

/** An enumeration, encoded by index. A word of a later release is read as `unknown`, which must be safe for any. */
export function oneOf<T extends string>(words: readonly T[], unknown: NoInfer<T>): Shape<T> {
  return shape(
    (to, word) => to.uint(words.indexOf(word)),
    (from) => words[from.uint()] ?? unknown,
  );
}
