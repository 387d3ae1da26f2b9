/**
 * Uploads one file: with one PUT up to 16 MiB, in parts above that. Every request carries a checksum. A resumed upload
 * keeps only the parts whose checksums match the file, so a file that changed meanwhile is never stored as a mixture.
 */
import { ApiError, orElse } from "../api/errors.ts";
import { splitKey, withSuffix } from "../api/objects.ts";
import { send } from "../api/request.ts";
import { pathOf, s3, s3Xml } from "../api/s3.ts";
import type { Query } from "../api/sign.ts";
import { partsOf } from "../api/space.ts";
import { element, textOf } from "../api/xml.ts";
import { crc32Of } from "./crc32.ts";
import { NameTaken, type Task, tasks } from "./queue.ts";
import {
  abortUpload,
  forgetUpload,
  rememberUpload,
  takeUnfinished,
  type UnfinishedUpload,
} from "./unfinished-uploads.ts";

const MIB = 1024 * 1024;
const PART_BYTES = 16 * MIB;
/** The smallest part that S3 allows, for proxies that limit the size of a request. */
const SMALL_PART_BYTES = 5 * MIB;
const PARTS_MAX = 9_000;
const PARTS_AT_ONCE = 3;

interface Part {
  readonly etag: string;
  readonly crc32: string;
}

export class Upload implements Task {
  readonly isUpload = true;
  readonly totalBytes: number;
  doneBytes = 0;
  note = "";
  private key: string;
  /** Counts the names that were tried for "keep both". */
  private copies = 0;
  private partBytesMin = PART_BYTES;
  private multipart: UnfinishedUpload | undefined;

  constructor(
    private readonly bucket: string,
    private readonly wantedKey: string,
    private readonly file: Blob,
    private mayReplace: boolean,
  ) {
    this.key = wantedKey;
    this.totalBytes = file.size;
  }

  get name(): string {
    return splitKey(this.key)[1];
  }

  resolve(choice: "replace" | "keep both"): void {
    if (choice === "replace") {
      this.mayReplace = true;
      return;
    }

    this.copies++;
    this.key = withSuffix(this.wantedKey, ` (${this.copies + 1})`);
  }

  async discard(): Promise<void> {
    if (this.multipart !== undefined) await abortUpload(this.multipart);
    this.multipart = undefined;
  }

  /**
   * Uploads the file, in parts if it is large. Throws NameTaken if the name exists already, an Error if a proxy refuses
   * the size of the requests, and ApiError for other failed requests.
   */
  async run(signal: AbortSignal): Promise<void> {
    this.doneBytes = 0;
    try {
      if (this.file.size > this.partBytesMin) await this.sendInParts(signal);
      else await this.put(this.file, {}, { ...this.contentType, ...this.guard }, await crc32Of(this.file), signal);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      await this.adaptTo(error);
      await this.run(signal);
    }
  }

  /** Prepares another attempt, with another name or with smaller parts. Throws if neither can help. */
  private async adaptTo(error: ApiError): Promise<void> {
    if (error.code === "PreconditionFailed") {
      if (this.copies === 0) throw new NameTaken();
      return this.resolve("keep both");
    }

    if (error.status !== 413) throw error;
    if (this.partBytesMin === SMALL_PART_BYTES)
      throw new Error("A proxy refuses requests of this size. Raise its limit (nginx: client_max_body_size).");

    this.partBytesMin = SMALL_PART_BYTES;
    await this.discard();
  }

  private get contentType(): Record<string, string> {
    return { "content-type": this.file.type || "application/octet-stream" };
  }

  private get guard(): Record<string, string> {
    return this.mayReplace ? {} : { "if-none-match": "*" };
  }

  /** Sends the file or a part of it, and returns the ETag. */
  private async put(body: Blob, query: Query, more: Record<string, string>, crc32: string, signal: AbortSignal) {
    let counted = 0;

    const onProgress = (bytes: number): void => {
      this.doneBytes += bytes - counted;
      counted = bytes;
    };

    const headers = { ...more, "x-amz-checksum-crc32": crc32 };
    const request = { method: "PUT", path: pathOf(this.bucket, this.key), query, headers, body, signal };
    const response = await tasks.request(signal, () => send(request, { onProgress }));
    onProgress(body.size);
    return response.headers.get("etag") ?? "";
  }

  private async sendInParts(signal: AbortSignal): Promise<void> {
    const { bucket, key } = this;
    if (this.multipart?.key !== key) await this.discard();
    if (!this.mayReplace) await this.refuseExisting(signal);

    const { upload, stored } = await this.open(signal);
    const parts = await this.sendParts(upload, stored, signal);

    const { uploadId } = upload;
    const list = parts.map(({ etag, crc32 }, i) =>
      element("Part", [element("PartNumber", i + 1), element("ETag", etag), element("ChecksumCRC32", crc32)]),
    );
    const complete = { key, query: { uploadId }, headers: this.guard, body: element("CompleteMultipartUpload", list) };
    await tasks.request(signal, () => s3Xml("POST", bucket, { ...complete, signal }));

    forgetUpload(upload);
    this.multipart = undefined;
  }

  /** Sends the parts that are not `stored`, a few at a time. After a failure, it waits for those that are under way. */
  private async sendParts(
    { uploadId, partBytes }: UnfinishedUpload,
    stored: ReadonlyMap<number, Part>,
    signal: AbortSignal,
  ): Promise<Part[]> {
    const count = Math.ceil(this.file.size / partBytes);
    const parts: Part[] = [];
    let next = 0;

    const sendPart = async (index: number): Promise<void> => {
      const body = this.file.slice(index * partBytes, (index + 1) * partBytes);
      const crc32 = await crc32Of(body);
      signal.throwIfAborted();
      this.note = `${stored.size > 0 ? "resumed, " : ""}part ${index + 1} of ${count}`;

      const known = stored.get(index + 1);
      if (known?.crc32 === crc32) {
        this.doneBytes += body.size;
        parts[index] = known;
        return;
      }

      const query = { uploadId, partNumber: String(index + 1) };
      parts[index] = { crc32, etag: await this.put(body, query, {}, crc32, signal) };
    };

    const work = async (): Promise<void> => {
      try {
        while (next < count) await sendPart(next++);
      } finally {
        next = count; // after a failure, the other workers take no further part
      }
    };

    const outcomes = await Promise.allSettled(Array.from({ length: PARTS_AT_ONCE }, work));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    return parts;
  }

  /**
   * Checks early that the name is free. Completing the upload would find the conflict too, but only after all bytes
   * have been sent.
   */
  private async refuseExisting(signal: AbortSignal): Promise<void> {
    const head = tasks.request(signal, () => s3("HEAD", this.bucket, { key: this.key, signal }));
    const found = await orElse(head, null, "NoSuchKey", "AccessDenied", "HTTP 404", "HTTP 403");
    if (found !== null) throw new ApiError(412, "PreconditionFailed", "The name is taken.");
  }

  /** Takes up an earlier upload of this file with the parts that the server has, or begins a new one. */
  private async open(signal: AbortSignal): Promise<{ upload: UnfinishedUpload; stored: Map<number, Part> }> {
    const { bucket, key, totalBytes: size } = this;
    const earlier = takeUnfinished(bucket, key, size);

    if (earlier !== undefined) {
      const listing = tasks.request(signal, () => storedParts(earlier, signal));
      const stored = await orElse(listing, null, "NoSuchUpload", "AccessDenied");

      if (stored !== null) {
        this.multipart = earlier;
        return { upload: earlier, stored };
      }
      forgetUpload(earlier);
    }

    const headers = { ...this.contentType, "x-amz-checksum-algorithm": "CRC32" };
    const root = await tasks.request(signal, () =>
      s3Xml("POST", bucket, { key, query: { uploads: "" }, headers, signal }),
    );

    const partBytes = Math.max(this.partBytesMin, Math.ceil(size / PARTS_MAX / MIB) * MIB);
    this.multipart = { bucket, key, size, partBytes, uploadId: textOf(root, "UploadId") };
    rememberUpload(this.multipart);
    return { upload: this.multipart, stored: new Map() };
  }
}

async function storedParts(upload: UnfinishedUpload, signal: AbortSignal): Promise<Map<number, Part>> {
  const parts = new Map<number, Part>();
  for await (const part of partsOf(upload.bucket, upload, signal)) {
    parts.set(Number(textOf(part, "PartNumber")), { etag: textOf(part, "ETag"), crc32: textOf(part, "ChecksumCRC32") });
  }
  return parts;
}
