/** The requests to one remote tier. All methods throw RemoteError. */
import { allChildren, textOf } from "../core/formats/xml.ts";
import type { ByteSink } from "../core/streams/byte-stream.ts";
import type { VersionReader } from "../erasure/store.ts";
import type { RemoteData } from "../object/context/remote-data.ts";
import { RemoteClient, type RemoteDeps } from "../remote/client.ts";
import { isMissing, RemoteError } from "../remote/errors.ts";
import { type Backend, originOf } from "./tier-config.ts";

/** Larger objects are uploaded in parts. */
export const PART_BYTES = 256 * 1024 * 1024;
const PARTS_MAX = 10_000;
/** In a row. A server may send some while it skips delete markers. */
const EMPTY_PAGES_MAX = 1000;
const TIMEOUT_MS = 30_000;

type Remote = Pick<RemoteData, "name" | "versionId">;
type Source = Pick<VersionReader, "stream">;

export class TierClient {
  private readonly client: RemoteClient;
  private readonly bucket: string;
  private readonly prefix: string;
  private readonly classHeader: Record<string, string>;

  constructor(
    backend: Backend,
    deps: RemoteDeps,
    private readonly signal: AbortSignal,
  ) {
    const credentials = { accessKey: backend.AccessKey, secretKey: backend.SecretKey, sessionToken: "" };
    const origin = originOf(backend);
    this.client = new RemoteClient({ origin, region: backend.Region, credentials }, deps);
    this.bucket = backend.Bucket;
    this.prefix = backend.Prefix === "" ? "" : `${backend.Prefix.replace(/\/$/, "")}/`;
    this.classHeader = backend.StorageClass ? { "x-amz-storage-class": backend.StorageClass } : {};
  }

  /** Checks that the object has `sizeBytes`, and that the whole range arrives. */
  async read(
    remote: Remote,
    sizeBytes: number,
    sink: ByteSink,
    [offset, length]: readonly [number, number],
  ): Promise<void> {
    if (length === 0) return;
    const range = `${offset}-${offset + length - 1}`;
    using response = await this.client.send({
      ...this.at(remote),
      method: "GET",
      headers: { range: `bytes=${range}` },
    });
    const isWhole = length === sizeBytes && response.headers.get("content-length") === String(length);
    if (response.status === 200 ? !isWhole : response.headers.get("content-range") !== `bytes ${range}/${sizeBytes}`)
      throw new RemoteError("BadResponse", `${remote.name} does not have the size of the version`);
    let left = length;
    for (let bytes = await response.body.next(); bytes !== null; bytes = await response.body.next()) {
      left -= bytes.length;
      if (left < 0) break;
      await sink.write(bytes);
    }
    if (left !== 0)
      throw new RemoteError("BadResponse", `${this.client.host} did not send the range of ${remote.name}`);
  }

  /** Returns null if the object does not exist. */
  async head(remote: Remote): Promise<{ readonly sizeBytes: number; readonly versionId: string } | null> {
    try {
      const { headers } = await this.client.call({ ...this.at(remote), method: "HEAD" });
      return { sizeBytes: Number(headers.get("content-length")), versionId: headers.get("x-amz-version-id") ?? "" };
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** Uploads the object and returns its version id, or "". */
  async write(name: string, source: Source, sizeBytes: number): Promise<string> {
    const at = this.at({ name, versionId: "" });
    if (sizeBytes <= PART_BYTES) {
      const { headers, body } = await withMd5(source, 0, sizeBytes);
      const put = await this.client.call({ ...at, method: "PUT", headers: { ...headers, ...this.classHeader }, body });
      return put.headers.get("x-amz-version-id") ?? "";
    }
    const begin = { ...at, method: "POST", query: { uploads: "" }, headers: this.classHeader } as const;
    const uploadId = textOf((await this.client.callXml(begin, "InitiateMultipartUploadResult")).xml, "UploadId");
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeBytes / PARTS_MAX));
    const parts: string[] = [];
    for (let offset = 0; offset < sizeBytes; offset += partBytes) {
      const query = { uploadId, partNumber: String(parts.length + 1) };
      const content = await withMd5(source, offset, Math.min(partBytes, sizeBytes - offset));
      const etag = (await this.client.call({ ...at, method: "PUT", query, ...content })).headers.get("etag") ?? "";
      parts.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${Bun.escapeHTML(etag)}</ETag></Part>`);
    }
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    const end = { ...at, method: "POST", query: { uploadId }, body, timeoutMs: 10 * TIMEOUT_MS } as const;
    return (await this.client.callXml(end, "CompleteMultipartUploadResult")).headers.get("x-amz-version-id") ?? "";
  }

  /** Deletes by version id, because a versioned bucket would otherwise keep the data under a delete marker. */
  async remove({ name, versionId }: Remote): Promise<void> {
    const found = versionId === "" ? await this.head({ name, versionId }) : { versionId };
    if (found === null) return;
    try {
      await this.client.call({ ...this.at({ name, versionId: found.versionId }), method: "DELETE" });
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  }

  /** Aborts the incomplete uploads of one object. */
  async abortUploads(name: string): Promise<void> {
    const { key, ...bucket } = this.at({ name, versionId: "" });
    const list = { ...bucket, method: "GET", query: { uploads: "", prefix: key } } as const;
    for (const upload of allChildren((await this.client.callXml(list, "ListMultipartUploadsResult")).xml, "Upload")) {
      const uploadId = textOf(upload, "UploadId");
      if (uploadId) await this.client.call({ ...bucket, key, method: "DELETE", query: { uploadId } });
    }
  }

  /** Yields the names of all objects below the tier's prefix. */
  async *list(): AsyncGenerator<string> {
    const { bucket, prefix, signal } = this;
    let token: string | undefined;
    let emptyPages = 0;
    do {
      const query = { "list-type": "2", prefix, "continuation-token": token };
      const { xml } = await this.client.callXml({ bucket, signal, method: "GET", query }, "ListBucketResult");
      const entries = allChildren(xml, "Contents");
      emptyPages = entries.length === 0 ? emptyPages + 1 : 0;
      if (emptyPages > EMPTY_PAGES_MAX)
        throw new RemoteError("BadResponse", `${this.client.host} lists without an end`);

      for (const entry of entries) yield (textOf(entry, "Key") ?? "").slice(prefix.length);
      token = textOf(xml, "NextContinuationToken") || undefined;
    } while (token !== undefined);
  }

  private at({ name, versionId }: Remote) {
    const query = { versionId: versionId || undefined };
    return { bucket: this.bucket, key: this.prefix + name, query, signal: this.signal, timeoutMs: TIMEOUT_MS };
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
