/** Reads and writes the content of objects, in bounded memory. */
import { forEachLimit } from "#base/core/map-limit.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { PARTS_MAX, type UploadedPart } from "#base/remote/remote-upload.ts";
import type { StreamedBody } from "#base/sys/net/transport.ts";
import { ClientError } from "./call.ts";
import { md5Header } from "./connection.ts";
import type { RemotePath } from "./places.ts";

const MIB = 1024 * 1024;
const PART_BYTES = 8 * MIB;
/** For a stream, which can then have 312 GiB. */
const UNKNOWN_PART_BYTES = 32 * MIB;
const PARTS_AT_ONCE = 3;
/** A request times out if one such piece makes no progress. */
const SENT_BYTES = 256 * 1024;
const ABORT_TIMEOUT_MS = 10_000;

export type Headers = Readonly<Record<string, string>>;

export interface Content {
  /** Null if it is not known before the end. */
  readonly size: number | null;
  /** A piece is valid until the next one is asked for. */
  readonly pieces: AsyncIterable<Uint8Array>;
}

export interface OpenObject extends Content, Disposable {
  readonly headers: ReadonlyMap<string, string>;
}

/**
 * Begins to read an object. After a broken connection it goes on where it was, if the object is still the same. Throws
 * RemoteError if the object cannot be read.
 */
export async function openObject({ server, bucket, key, versionId }: RemotePath): Promise<OpenObject> {
  const { signal } = server.shell;
  const get = (headers: Headers) => server.retry(() => server.bucket(bucket).get(key, { versionId, headers, signal }));

  let response = await get({});
  const { headers } = response;
  const size = headers.has("content-length") ? Number(headers.get("content-length")) : null;

  async function* pieces(): AsyncGenerator<Uint8Array> {
    let offset = 0;
    let failures = 0;

    while (offset !== size) {
      try {
        const piece = await response.body.next();
        if (piece === null && size === null) return;
        if (piece === null) throw new RemoteError("Unreachable", `the content ends after ${offset} of ${size} bytes`);

        offset += piece.length;
        failures = 0;
        yield piece;
      } catch (error) {
        failures++;
        await server.recover(error, failures);

        response = await get({ range: `bytes=${offset}-`, "if-match": headers.get("etag") ?? '""' });
        if (!response.headers.get("content-range")?.startsWith(`bytes ${offset}-`)) throw error;
      }
    }

    // Reading the end keeps the connection for the next request.
    await response.body.next();
  }

  return { size, headers, pieces: pieces(), [Symbol.dispose]: () => response[Symbol.dispose]() };
}

/**
 * Stores an object, a large one in parts. After a failure or an interruption the key is as it was, and the parts are
 * removed. `onSent` gets the size of each part that the server has taken. Returns the headers of the last response.
 * Throws RemoteError if a request fails, and ClientError if the content changes its size or is too long for one object.
 */
export async function upload(
  { server, bucket, key }: RemotePath,
  content: Content,
  headers: Headers,
  onSent: (bytes: number) => void,
): Promise<ReadonlyMap<string, string>> {
  const { signal } = server.shell;
  const parts = partsOf(content);

  try {
    const first = (await parts.next()).value as Part;
    if (first.isLast) {
      const options = { headers: { ...headers, ...md5Header(first.bytes) }, signal };
      const response = await server.retry(() => server.bucket(bucket).put(key, bodyOf(first.bytes), options));
      onSent(first.bytes.length);
      return response.headers;
    }

    // Not interrupted: an upload whose id never arrives could not be removed.
    const begun = await server.retry(() => server.bucket(bucket).upload(key, { headers }));
    const sent: UploadedPart[] = [];
    const send = async ({ number, bytes }: Part): Promise<void> => {
      const options = { headers: md5Header(bytes), signal };
      sent[number - 1] = await server.retry(() => begun.putPart(number, bodyOf(bytes), options));
      onSent(bytes.length);
    };

    try {
      await forEachLimit(startingWith(first, parts), PARTS_AT_ONCE, send);
      const response = await server.retry(() => begun.complete(sent, { signal }));
      return response.headers;
    } catch (error) {
      // If this fails too, the server removes the upload when it is stale.
      await Promise.allSettled([begun.abort({ timeoutMs: ABORT_TIMEOUT_MS })]);
      throw error;
    }
  } finally {
    await parts.return(undefined);
  }
}

interface Part {
  /** Counts from 1. */
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** Yields at least one part. Throws before the last one if the content does not have its size. */
async function* partsOf({ size, pieces }: Content): AsyncGenerator<Part> {
  const partBytes = size === null ? UNKNOWN_PART_BYTES : Math.max(PART_BYTES, Math.ceil(size / PARTS_MAX));
  const changed = (): Error => new ClientError("the source has changed its size while it was read");
  let part = Buffer.allocUnsafe(Math.min(partBytes, size ?? partBytes));
  let number = 1;
  let filled = 0;
  let total = 0;

  for await (const piece of pieces) {
    total += piece.length;
    if (size !== null && total > size) throw changed();

    for (let at = 0; at < piece.length; ) {
      if (filled === part.length) {
        if (number === PARTS_MAX) throw new ClientError("the stream is too long for one object; copy it from a file");
        yield { number, bytes: part, isLast: false };
        part = Buffer.allocUnsafe(partBytes);
        number++;
        filled = 0;
      }

      const taken = piece.subarray(at, at + part.length - filled);
      part.set(taken, filled);
      filled += taken.length;
      at += taken.length;
    }
  }

  if (size !== null && total !== size) throw changed();
  yield { number, bytes: part.subarray(0, filled), isLast: true };
}

async function* startingWith(first: Part, rest: AsyncIterable<Part>): AsyncGenerator<Part> {
  yield first;
  yield* rest;
}

function bodyOf(bytes: Uint8Array): StreamedBody {
  const writeTo = async (sink: ByteSink): Promise<void> => {
    for (let at = 0; at < bytes.length; at += SENT_BYTES) await sink.write(bytes.subarray(at, at + SENT_BYTES));
  };
  return { length: bytes.length, writeTo };
}
