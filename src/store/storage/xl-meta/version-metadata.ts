/**
 * MetaUsr and MetaSys of any version. A legacy version has one map of texts for both, in which only the name tells them
 * apart. Source: docs/internals/format.md §5.14.
 */
import { isUtf8 } from "node:buffer";
import { VERSION_TYPE } from "./version-type.ts";
import type { AnyVersion } from "./xl-meta-version.ts";

const SYSTEM_NAME = /^x-(minio-internal|sherd)-/i;
const NO_TEXTS: ReadonlyMap<string, string> = new Map();

export function metaUsrOf(body: AnyVersion): ReadonlyMap<string, string> {
  if (body.type !== VERSION_TYPE.legacy) return body.type === VERSION_TYPE.object ? body.metaUsr : NO_TEXTS;

  return new Map([...body.meta].filter(([name]) => !SYSTEM_NAME.test(name)));
}

export function metaSysOf(body: AnyVersion): ReadonlyMap<string, Uint8Array> {
  if (body.type !== VERSION_TYPE.legacy) return body.metaSys;

  const entries = [...body.meta].filter(([name]) => SYSTEM_NAME.test(name));
  return new Map(entries.map(([name, text]) => [name, Buffer.from(text)]));
}

/** A patch of MetaSys for the map of a legacy version. That has no place for bytes, such as those of a checksum. */
export function legacyPatchOf(metaSys: ReadonlyMap<string, Uint8Array | null>): ReadonlyMap<string, string | null> {
  const textOf = (value: Uint8Array | null): string | null =>
    value !== null && isUtf8(value) ? Buffer.from(value).toString() : null;

  const entries = [...metaSys].filter(([name]) => SYSTEM_NAME.test(name));
  return new Map(entries.map(([name, value]) => [name, textOf(value)]));
}
