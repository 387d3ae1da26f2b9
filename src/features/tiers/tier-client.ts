/** The requests to one remote tier. All methods throw RemoteError. */
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { type CallOptions, RemoteClient, type RemoteDeps } from "#base/remote/client.ts";
import { isMissing, RemoteError } from "#base/remote/errors.ts";
import { type ObjectOptions, RemoteBucket } from "#base/remote/remote-bucket.ts";
import { PARTS_MAX, type UploadedPart } from "#base/remote/remote-upload.ts";
import type { RemoteData } from "#domain/object/context/remote-data.ts";
import type { VersionReader } from "#store/erasure/store.ts";
import { type Backend, originOf } from "./tier-config.ts";

/** Larger objects are uploaded in parts. */
export const PART_BYTES = 256 * 1024 * 1024;
/** In a row. A server may send some while it skips delete markers. */
const EMPTY_PAGES_MAX = 1000;
const TIMEOUT_MS = 30_000;

type Remote = Pick<RemoteData, "name" | "versionId">;
type Source = Pick<VersionReader, "stream">;

export class TierClient {
  private readonly bucket: RemoteBucket;
  private readonly prefix: string;
  private readonly classHeader: Record<string, string>;
  private readonly options: CallOptions;

  constructor(backend: Backend, deps: RemoteDeps, signal: AbortSignal) {
    const credentials = { accessKey: backend.AccessKey, secretKey: backend.SecretKey, sessionToken: "" };
    const origin = originOf(backend);
    const client = new RemoteClient({ origin, region: backend.Region, credentials }, deps);

    this.bucket = new RemoteBucket(client, backend.Bucket);
    this.prefix = backend.Prefix === "" ? "" : `${backend.Prefix.replace(/\/$/, "")}/`;
    this.classHeader = backend.StorageClass ? { "x-amz-storage-class": backend.StorageClass } : {};
    this.options = { signal, timeoutMs: TIMEOUT_MS };
  }

  /**
   * Streams a range of a remote object. Throws RemoteError if the request fails, if the object does not have
   * `sizeBytes`, or if the range arrives incomplete.
   */
  async read(
    remote: Remote,
    sizeBytes: number,
    sink: ByteSink,
    [offset, length]: readonly [number, number],
  ): Promise<void> {
    if (length === 0) return;

    const range = `${offset}-${offset + length - 1}`;
    const headers = { range: `bytes=${range}` };
    using response = await this.bucket.get(this.prefix + remote.name, { ...this.optionsFor(remote), headers });

    // A server may respond to a range that covers the whole object with 200.
    const isWhole = length === sizeBytes && response.headers.get("content-length") === String(length);
    const hasSize =
      response.status === 200 ? isWhole : response.headers.get("content-range") === `bytes ${range}/${sizeBytes}`;
    if (!hasSize) throw new RemoteError("BadResponse", `${remote.name} does not have the size of the version`);

    let left = length;
    for (let bytes = await response.body.next(); bytes !== null; bytes = await response.body.next()) {
      left -= bytes.length;
      if (left < 0) break;
      await sink.write(bytes);
    }
    if (left !== 0) {
      throw new RemoteError("BadResponse", `${this.bucket.client.host} did not send the range of ${remote.name}`);
    }
  }

  /** Returns the size and version id of a remote object, or null if the object does not exist. */
  async head(remote: Remote): Promise<{ readonly sizeBytes: number; readonly versionId: string } | null> {
    const headers = await this.bucket.head(this.prefix + remote.name, this.optionsFor(remote));
    if (headers === null) return null;
    return { sizeBytes: Number(headers.get("content-length")), versionId: headers.get("x-amz-version-id") ?? "" };
  }

  /** Uploads the object and returns its version id, or "". */
  async write(name: string, source: Source, sizeBytes: number): Promise<string> {
    const { bucket, options, classHeader } = this;
    const key = this.prefix + name;

    if (sizeBytes <= PART_BYTES) {
      const { headers, body } = await withMd5(source, 0, sizeBytes);
      const put = await bucket.put(key, body, { ...options, headers: { ...headers, ...classHeader } });
      return put.headers.get("x-amz-version-id") ?? "";
    }

    const upload = await bucket.upload(key, { ...options, headers: classHeader });
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeBytes / PARTS_MAX));
    const parts: UploadedPart[] = [];
    for (let offset = 0; offset < sizeBytes; offset += partBytes) {
      const { headers, body } = await withMd5(source, offset, Math.min(partBytes, sizeBytes - offset));
      parts.push(await upload.putPart(parts.length + 1, body, { ...options, headers }));
    }

    const completed = await upload.complete(parts, { ...options, timeoutMs: 10 * TIMEOUT_MS });
    return completed.headers.get("x-amz-version-id") ?? "";
  }

  /**
   * Deletes by version id, because a versioned bucket would otherwise keep the data under a delete marker. Throws
   * RemoteError if a request fails.
   */
  async remove({ name, versionId }: Remote): Promise<void> {
    const found = versionId === "" ? await this.head({ name, versionId }) : { versionId };
    if (found === null) return;

    try {
      await this.bucket.delete(this.prefix + name, this.optionsFor(found));
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  }

  /** Aborts the incomplete uploads of one object. */
  async abortUploads(name: string): Promise<void> {
    const uploads = await this.bucket.uploadsOf(this.prefix + name, this.options);
    for (const upload of uploads) await upload.abort(this.options);
  }

  /**
   * Yields the names of all objects below the tier's prefix. Throws RemoteError if the listing fails or does not end.
   */
  async *list(): AsyncGenerator<string> {
    const { bucket, prefix } = this;
    let emptyPages = 0;
    for await (const { entries } of bucket.pages({ scope: "current", prefix }, { signal: this.options.signal })) {
      emptyPages = entries.length === 0 ? emptyPages + 1 : 0;
      if (emptyPages > EMPTY_PAGES_MAX) {
        throw new RemoteError("BadResponse", `${bucket.client.host} lists without an end`);
      }

      for (const { key } of entries) yield key.slice(prefix.length);
    }
  }

  private optionsFor({ versionId }: Pick<Remote, "versionId">): ObjectOptions {
    return { ...this.options, versionId: versionId || undefined };
  }
}

/** Reads the range twice. The tier then rejects damaged bytes, before the only other copy is freed. */
async function withMd5(source: Source, offset: number, length: number) {
  const md5 = new Bun.CryptoHasher("md5");
  const write = (bytes: Uint8Array): Promise<void> => {
    md5.update(bytes);
    return Promise.resolve();
  };
  await source.stream({ write }, offset, length);

  const body = { length, writeTo: (sink: ByteSink) => source.stream(sink, offset, length) };
  return { headers: { "content-md5": md5.digest("base64") }, body };
}
