/**
 * RPCs with well-typed but invalid values. They are generated from the tables of calls and from EVERY_CALL, so a new
 * call is covered automatically: each value that a sample writes is replaced in turn by each invalid value of its type.
 */

import { FormatError } from "#base/core/format-error.ts";
import { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { NODE_CALL } from "#store/cluster/node-calls.ts";
import { PLAIN_CALLS, type PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import { DATA_CALL, framesRequest, stagedFile } from "#store/cluster/wire/data-calls.ts";
import { objectPath } from "#store/cluster/wire/name-shapes.ts";
import { count, list, nanoseconds, type Shape } from "#store/cluster/wire/shape.ts";
import type { PutChange } from "#store/storage/drive/drive.ts";
import { InlineSection, writeContainer } from "#store/storage/xl-meta/xl-meta-container.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { parseXlJson } from "#store/storage/xl-meta/xl-meta-legacy.ts";
import { decodeVersion, encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { put } from "../../unit/drive-contract/changes.ts";

export const D1 = "d1111111-1111-4111-8111-111111111111";
/** The name of the folders that lie beside and above the drives. */
export const OUTSIDE = "outside";

export interface Call {
  readonly name: string;
  readonly number: number;
  readonly shapes: readonly Shape<unknown>[];
  readonly args: readonly unknown[];
  readonly bulk?: Uint8Array;
}

export function plainCall(name: PlainCallName, ...args: readonly unknown[]): Call {
  return { name, number: PLAIN_CALLS[name].number, shapes: PLAIN_CALLS[name].args as readonly Shape<unknown>[], args };
}

type OtherName = `${keyof typeof DATA_CALL}` | `node ${keyof typeof NODE_CALL}`;

/** The calls beside PLAIN_CALLS. The compiler refuses a call that is missing here. */
export function otherCalls(writer: number): Readonly<Record<OtherName, Call>> {
  const key = { bucket: "bucket", path: "a/kéy" };
  const staged = { op: `op${writer}`, dataDir: D1, part: 1 };
  const frames = { file: { ...key, dataDir: D1, part: 1 }, lengths: [100], offsets: [0] };
  const bulk = new Uint8Array(100);
  const call = (name: string, number: number, shapes: readonly unknown[], ...args: unknown[]): Call => ({
    ...{ name, number, args },
    shapes: shapes as readonly Shape<unknown>[],
  });
  return {
    stage: call("stage", DATA_CALL.stage, [count, stagedFile], writer, staged),
    write: { ...call("write", DATA_CALL.write, [count, count], writer, 0), bulk },
    close: call("close", DATA_CALL.close, [count], writer),
    abort: call("abort", DATA_CALL.abort, [count], writer),
    stageWhole: { ...call("stageWhole", DATA_CALL.stageWhole, [stagedFile], staged), bulk },
    readFrames: call("readFrames", DATA_CALL.readFrames, [framesRequest], frames),
    "node hold": call("hold", NODE_CALL.hold, [list(count), objectPath, count], [0, 1], key, writer),
    "node release": call("release", NODE_CALL.release, [list(count), objectPath, count], [], key, writer),
    "node settle": call("settle", NODE_CALL.settle, [list(count), objectPath, nanoseconds], [0, 1], key, 5n),
    "node copyMetas": call("copyMetas", NODE_CALL.copyMetas, [list(count), objectPath, count], [0, 1], key, 0),
  };
}

const WAYS_OUT = [2, 3, 4, 5].map((levels) => `${"../".repeat(levels)}${OUTSIDE}`);
const NO_INLINE = new InlineSection(new Uint8Array(0));
const { body: BODY } = put(20n, "tag", { dataDir: D1 }) as PutChange;

export const META: Uint8Array = metaOf(BODY, BODY);

/** An xl.meta with a good checksum, whatever its version is. */
function metaOf(body: Uint8Array, headerFrom: Uint8Array): Uint8Array {
  return writeContainer([{ header: headerOf(decodeVersion(headerFrom)), body }], NO_INLINE);
}

/** Versions of before 2020 name their data directory by any text. */
function legacyBody(dataDir: string): Uint8Array {
  const erasure = { algorithm: "klauspost/reedsolomon/vandermonde", data: 2, parity: 2, blockSize: 1024, index: 1 };
  const stat = { size: 1, modTime: "2019-01-01T00:00:00Z" };
  const json = { version: "1.0.1", format: "xl", stat, erasure: { ...erasure, distribution: [1, 2, 3, 4] } };
  return encodeVersion({ ...parseXlJson(Buffer.from(JSON.stringify(json))), dataDir });
}

export const ODD_TEXTS: readonly string[] = [
  ...WAYS_OUT,
  ...[
    "",
    ".",
    "..",
    "/",
    "./",
    "a//b/",
    "a/xl.meta",
    "\0",
    "\ud800\n",
    "__proto__",
    "é".repeat(255),
    "x/".repeat(8_000),
  ],
  ...[".minio.sys", "sherd", "owner", "./owner", "log", "index.db", "multipart/", "multipart/../sherd"],
];
export const ODD_NUMBERS: readonly number[] = [0, 33, 2 ** 31, 2 ** 32, Number.MAX_SAFE_INTEGER];
const ODD: Readonly<Record<string, readonly unknown[]>> = {
  str: ODD_TEXTS,
  uint: ODD_NUMBERS,
  int64: [0n, -1n, -(2n ** 63n), 2n ** 63n - 1n],
  bool: [true, false],
  bin: [
    ...[0, 1, 300_000].map((bytes) => new Uint8Array(bytes)),
    ...[BODY, META, META.subarray(0, 40), metaOf(new Uint8Array([0xc1]), BODY), metaOf(new Uint8Array([0x80]), BODY)],
    ...WAYS_OUT.slice(0, 2).flatMap((path) => [legacyBody(path), metaOf(legacyBody(path), legacyBody("legacy"))]),
  ],
};

/** The `at`-th value that a call writes is `value` instead. */
export interface Oddity {
  readonly at: number;
  readonly value: unknown;
}

/** Returns the fields of a call, and the types of the values in them. */
export function encoded(call: Call, oddity: Oddity | null): { readonly fields: Uint8Array; readonly types: string[] } {
  const writer = new MsgpackWriter();
  const types: string[] = [];
  const replacing = new Proxy(writer, {
    get: (_, method: "str") => (value: unknown) => {
      const isReplaced = method in ODD && types.push(method) - 1 === oddity?.at;
      return writer[method]((isReplaced ? oddity.value : value) as string);
    },
  });
  for (const [i, shape] of call.shapes.entries()) shape.write(replacing, call.args[i]);
  return { fields: writer.finish(), types };
}

/** All invalid values that the call's schema accepts. The others close the connection before a drive sees them. */
export function odditiesOf(call: Call): Oddity[] {
  const all = encoded(call, null).types.flatMap((type, at) => (ODD[type] ?? []).map((value) => ({ at, value })));
  return all.filter((oddity) => {
    const reader = new MsgpackReader(encoded(call, oddity).fields);
    try {
      for (const shape of call.shapes) shape.read(reader);
      return true;
    } catch (error) {
      return !(error instanceof FormatError);
    }
  });
}
