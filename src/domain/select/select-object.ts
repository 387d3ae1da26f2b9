/**
 * SelectObjectContent without HTTP. It opens the object, reads the scan range, and runs the statement while content
 * arrives. Memory does not depend on the object's size. Throws ObjectError or SelectError.
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { Packing } from "#domain/object/archive/unpack-stream.ts";
import { copyContent, type PressureAwareContent, pressureAware } from "#domain/object/coding/pressure-aware-content.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import { openObject } from "#domain/object/get-object.ts";
import { gunzip, unpack } from "./formats/decompress.ts";
import type { OutputFormat } from "./formats/output-format.ts";
import { ScanRange } from "./formats/scan-range.ts";
import { QueryMemory } from "./parquet/query-memory.ts";
import type { Source } from "./parquet/source.ts";
import { headerOf, type InputFormat, SelectRun } from "./select-run.ts";
import { SelectError } from "./values/errors.ts";
import type { SelectStatement } from "./values/statement.ts";
import { RECORD_CHARACTERS_MAX } from "./values/value.ts";

export interface SelectObjectRequest {
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string;
  /** The client's key for SSE-C. */
  readonly customerKey?: Uint8Array | undefined;
  readonly signal: Cancellation;
  readonly statement: SelectStatement;
  readonly input: InputFormat;
  /** null if the content is not compressed. */
  readonly packing: Packing | null;
  readonly output: OutputFormat;
  /** Offsets of the first and last byte, both included. If `first` is null, the range is the last `last` bytes. */
  readonly scanRange: { readonly first: number | null; readonly last: number | null } | null;
}

export interface SelectProgress {
  /** Bytes of the object that were read. */
  readonly bytesScanned: number;
  /** Bytes after decompression. */
  readonly bytesProcessed: number;
}

type Counts = { -readonly [Name in keyof SelectProgress]: number };

export interface SelectReceiver {
  /** Receives the version before its content is read. */
  opened?(info: VersionInfo): void;
  /** Takes a block of the output. */
  records(text: string): Promise<void>;
  /** Receives the counts after each piece of the input. */
  progress(progress: SelectProgress): Promise<void>;
}

/**
 * Runs a statement and passes the output to `receiver`. Returns the final counts. Throws like `openObject`, and
 * SelectError if the input cannot be parsed or the statement fails on it.
 */
export async function selectObject(
  ctx: ObjectContext,
  request: SelectObjectRequest,
  receiver: SelectReceiver,
): Promise<SelectProgress> {
  const { bucket, key, versionId, signal } = request;
  await using object = await openObject(ctx, {
    bucket,
    key,
    versionId,
    customerKey: request.customerKey,
    conditions: {},
  });
  receiver.opened?.(object.info);

  const opened = pressureAware(object, ctx.transforms, signal);
  const count = { bytesScanned: 0, bytesProcessed: 0 };
  const yieldNow = async (): Promise<void> => {
    await ctx.clock.yieldNow();
    signal.throwIfAborted();
  };
  await yieldNow(); // the drives may respond to many selects at once

  const sizeBytes = opened.info.sizeBytes;
  const range = scanRangeOf(request, sizeBytes);
  const run = new SelectRun({
    statement: request.statement,
    input: request.input,
    output: request.output,
    header: range?.skipsFirst === true ? await headerBefore(opened, request.input, sizeBytes) : null,
    nowMs: ctx.clock.nowMs(),
    elapsedMs: () => ctx.clock.elapsedMs(),
    yieldNow,
    emit: (text) => receiver.records(text),
    holdsMore: (bytes) => signal.holdsMore?.(bytes),
  });

  if (request.input.kind === "parquet") {
    await readParquet(ctx, request, { opened, run, count, receiver });
    await run.end();
    return count;
  }

  const consume = async (bytes: Uint8Array): Promise<void> => {
    await yieldNow();
    count.bytesProcessed += bytes.length;
    await run.push(bytes);
    await receiver.progress(count);
    if (run.finished) throw new Finished();
  };
  const produce = (sink: ByteSink): Promise<void> => readAll(opened, range, sizeBytes, sink, count);

  try {
    if (run.finished) throw new Finished();
    if (request.packing === null) await produce({ write: consume });
    else if (request.packing === "gzip") await gunzip(produce, consume);
    else await unpack({ ...ctx, client: signal.client }, request.packing, produce, consume);
  } catch (error) {
    if (!(error instanceof Finished)) throw error;
  }

  await run.end();
  return count;
}

async function readParquet(
  ctx: ObjectContext,
  { scanRange, signal }: SelectObjectRequest,
  query: { opened: PressureAwareContent; run: SelectRun; count: Counts; receiver: SelectReceiver },
): Promise<void> {
  const { opened, run, count, receiver } = query;
  const { sizeBytes } = opened.info;
  const range = scanRange === null ? null : offsetsOf(scanRange, sizeBytes);
  if (run.finished) return;

  const { selectParquet } = await import("./select-parquet.ts");
  using memory = new QueryMemory(ctx.transforms.parquetMemory, signal.client);
  const source: Source = {
    sizeBytes,
    memory,
    decoders: { pool: ctx.transforms.unpackBlocks, client: signal.client },
    async read(into, offset) {
      signal.throwIfAborted();
      await copyContent(opened, into, offset, signal.client);
      count.bytesScanned += into.length;
    },
    processed(bytes) {
      count.bytesProcessed += bytes;
    },
    async pause() {
      await run.pause();
      await receiver.progress(count);
    },
  };
  await selectParquet(source, { run, range });
}

/** Ends the reading early when nothing more is needed. */
class Finished extends Error {}

/**
 * Makes `write` fail with its first error again. The erasure reader repeats a failed read with other drives, even if
 * the error came from `write`.
 */
function onceFailed(write: ByteSink["write"]): ByteSink["write"] {
  let failure: { readonly error: unknown } | null = null;
  return async (bytes) => {
    if (failure !== null) throw failure.error;
    try {
      await write(bytes);
    } catch (error) {
      failure = { error };
      throw error;
    }
  };
}

async function readAll(
  opened: PressureAwareContent,
  range: ScanRange | null,
  sizeBytes: number,
  sink: ByteSink,
  count: { bytesScanned: number },
): Promise<void> {
  const write = onceFailed(async (bytes) => {
    count.bytesScanned += bytes.length;
    const wanted = range === null ? bytes : range.take(bytes);
    if (wanted.length > 0) await sink.write(wanted);
    if (range?.finished === true) throw new Finished();
  });

  const from = range?.readFrom ?? 0;
  if (from >= sizeBytes) return;

  const { inline } = opened;
  if (inline === null) await opened.stream({ write }, from, sizeBytes - from);
  else await write(inline.subarray(from));

  const rest = range?.rest() ?? null;
  if (rest !== null && rest.length > 0) await sink.write(rest);
}

function scanRangeOf(request: SelectObjectRequest, sizeBytes: number): ScanRange | null {
  const { scanRange, input, packing } = request;
  if (scanRange === null || input.kind === "parquet") return null;

  const isSupported =
    packing === null && (input.kind === "csv" ? !input.csv.allowQuotedRecordDelimiter : input.type === "LINES");
  if (!isSupported) {
    throw new SelectError(
      "UnsupportedScanRangeInput",
      "A scan range is possible for uncompressed CSV without quoted record delimiters, JSON in lines, and Parquet.",
    );
  }

  const { start, end } = offsetsOf(scanRange, sizeBytes);
  const delimiter = input.kind === "csv" ? input.csv.recordDelimiter : "\n";
  return new ScanRange(start, end, Buffer.from(delimiter));
}

/** Returns the offsets of the first and the last byte of a scan range. */
function offsetsOf(
  { first, last }: NonNullable<SelectObjectRequest["scanRange"]>,
  sizeBytes: number,
): { readonly start: number; readonly end: number } {
  const start = first ?? Math.max(0, sizeBytes - (last ?? 0));
  const end = first === null || last === null ? sizeBytes - 1 : Math.min(last, sizeBytes - 1);
  if (start > end || start >= sizeBytes) {
    throw new SelectError("InvalidScanRange", "The scan range is not valid for the size of the object.");
  }
  return { start, end };
}

/**
 * Reads the column names from the start of a file of which only a later part is selected. Returns an empty list if
 * FileHeaderInfo is IGNORE, and null if the file has no header.
 */
async function headerBefore(
  opened: PressureAwareContent,
  input: InputFormat,
  sizeBytes: number,
): Promise<readonly string[] | null> {
  if (input.kind !== "csv" || input.header === "NONE") return null;
  if (input.header === "IGNORE") return [];

  const length = Math.min(sizeBytes, RECORD_CHARACTERS_MAX);
  let read: Uint8Array = new Uint8Array(0);
  let header: readonly string[] | null = null;
  const write = onceFailed((bytes) => {
    read = Buffer.concat([read, bytes]);
    header = headerOf(read, input.csv, false);
    return header === null ? Promise.resolve() : Promise.reject(new Finished());
  });

  try {
    const { inline } = opened;
    if (inline === null) await opened.stream({ write }, 0, length);
    else await write(inline.subarray(0, length));
  } catch (error) {
    if (!(error instanceof Finished)) throw error;
  }

  return header ?? headerOf(read, input.csv, true) ?? [];
}
