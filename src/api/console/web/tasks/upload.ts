/**
 * Uploads one file: with one PUT up to 16 MiB, in parts above that. Every request carries a checksum. A resumed upload
 * keeps only the parts whose checksums match the file, so a file that changed meanwhile is never stored as a mixture.
 */
import { ApiError, orElse } from "../api/errors.ts";
import { splitKey } from "../api/objects.ts";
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
    if (choice === "replace") this.mayReplace = true;
    else this.key = this.wantedKey.replace(/(?<=[^/])(\.[^./]*)?$/, ` (${++this.copies + 1})$1`);
  }

  async discard(): Promise<void> {
    if (this.multipart !== undefined) await abortUpload(this.multipart);
    this.multipart = undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    this.doneBytes = 0;
    try {
      if (this.file.size > this.partBytesMin) await this.sendInParts(signal);
      else await this.put(this.file, {}, { ...this.contentType, ...this.guard }, await crc32Of(this.file), signal);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === "PreconditionFailed" && this.copies === 0) throw new NameTaken();
      if (error.code === "PreconditionFailed") this.resolve("keep both");
      else if (error.status !== 413) throw error;
      else if (this.partBytesMin === SMALL_PART_BYTES)
        throw new Error("A proxy refuses requests of this size. Raise its limit (nginx: client_max_body_size).");
      else {
        this.partBytesMin = SMALL_PART_BYTES;
        await this.discard();
      }
      await this.run(signal);
    }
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
    const { bucket, key, file } = this;
    if (this.multipart?.key !== key) await this.discard();
    if (!this.mayReplace) await this.refuseExisting(signal);
    const { upload, stored } = await this.open(signal);
    const { uploadId, partBytes } = upload;
    const count = Math.ceil(file.size / partBytes);
    const parts: Part[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < count) {
        const index = next++;
        const body = file.slice(index * partBytes, (index + 1) * partBytes);
        const [crc32, known] = [await crc32Of(body), stored.get(index + 1)];
        const query = { uploadId, partNumber: String(index + 1) };
        signal.throwIfAborted();
        this.note = `${stored.size > 0 ? "resumed, " : ""}part ${index + 1} of ${count}`;
        if (known?.crc32 === crc32) this.doneBytes += body.size;
        parts[index] = known?.crc32 === crc32 ? known : { crc32, etag: await this.put(body, query, {}, crc32, signal) };
      }
    };
    const stop = (error: unknown): never => {
      next = count;
      throw error;
    };
    const outcomes = await Promise.allSettled(Array.from({ length: PARTS_AT_ONCE }, () => work().catch(stop)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    const list = parts.map(({ etag, crc32 }, i) =>
      element("Part", [element("PartNumber", i + 1), element("ETag", etag), element("ChecksumCRC32", crc32)]),
    );
    const complete = { key, query: { uploadId }, headers: this.guard, body: element("CompleteMultipartUpload", list) };
    await tasks.request(signal, () => s3Xml("POST", bucket, { ...complete, signal }));
    forgetUpload(upload);
    this.multipart = undefined;
  }

  /** Completing the upload would find the conflict too, but only after all bytes have been sent. */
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
      const stored = await orElse(
        tasks.request(signal, () => storedParts(earlier, signal)),
        null,
        "NoSuchUpload",
        "AccessDenied",
      );
      if (stored !== null) return { upload: (this.multipart = earlier), stored };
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
