/** Sends a multipart version with its own part numbers and sizes, and resumes an upload that was interrupted. */

import { formatRfc3339 } from "../core/formats/go-time.ts";
import { allChildren, textOf, writeElement, type XmlContent } from "../core/formats/xml.ts";
import { forEachLimit } from "../core/map-limit.ts";
import type { ByteSink } from "../core/streams/byte-stream.ts";
import type { RemoteClient, WholeResponse } from "./client.ts";
import { isMissing, RemoteError } from "./errors.ts";
import {
  bareEtag,
  integrityHeaders,
  REPLICATION_REQUEST,
  type Replica,
  type ReplicaChecksum,
  type ReplicaPart,
  SOURCE_ETAG,
  SOURCE_MTIME,
  type TargetKind,
} from "./replica.ts";

const PARTS_AT_ONCE = 4;
/** Ten pages hold all parts. Those that a server lists later are sent again. */
const LISTED_PAGES_MAX = 20;
const PARTS_MAX = 10_000;
const ABORT_TIMEOUT_MS = 5_000;

/** Writes the bytes of `replica.parts[index]`, or all bytes if there are no parts. Parts are requested concurrently. */
export type ReplicaContent = (index: number, sink: ByteSink) => Promise<void>;

export interface PutOptions {
  readonly signal?: AbortSignal | undefined;
  /** The upload of an earlier attempt with this very content. If it is gone, a new one begins. */
  readonly uploadId?: string | undefined;
  /** Stores the id of a new upload. With this callback a failed upload is kept for the next attempt, else aborted. */
  readonly onUpload?: ((uploadId: string) => Promise<void>) | undefined;
  /** Computes the base64 checksum of `parts[index]`. With a full-object checksum none is stored for parts. */
  readonly partChecksum?: ((index: number, algorithm: string) => Promise<string>) | undefined;
}

export interface TargetBucket {
  readonly client: RemoteClient;
  readonly bucket: string;
  readonly kind: TargetKind;
}

interface SentPart {
  readonly etag: string;
  readonly size: number;
  readonly checksum: string | undefined;
}

export class ReplicaUpload {
  private readonly checksum: ReplicaChecksum | null;
  private readonly place: { readonly bucket: string; readonly key: string; readonly signal: AbortSignal | undefined };
  private readonly sent = new Map<number, SentPart>();

  constructor(
    private readonly target: TargetBucket,
    private readonly replica: Replica,
    private readonly options: PutOptions,
  ) {
    // Only sherd computes the checksums of parts that come without one.
    const hasPartChecksums =
      options.partChecksum !== undefined || replica.parts?.every((part) => part.checksum !== null);
    this.checksum = target.kind === "sherd" || hasPartChecksums ? replica.checksum : null;
    this.place = { bucket: target.bucket, key: replica.key, signal: options.signal };
  }

  /** `headers` are those of the version. Returns the response to CompleteMultipartUpload. Throws RemoteError. */
  async run(headers: Record<string, string>, content: ReplicaContent): Promise<WholeResponse> {
    const parts = this.replica.parts ?? [];
    const resumed = await this.resume();
    const uploadId = resumed ?? (await this.create(headers, parts.length));
    let isResumable = resumed !== null;
    try {
      if (!isResumable && this.options.onUpload !== undefined) {
        await this.options.onUpload(uploadId);
        isResumable = true;
      }
      await forEachLimit(parts.entries(), PARTS_AT_ONCE, async ([index, part]) => {
        if (this.sent.get(part.number)?.size === part.size) return;
        const checksum = part.checksum ?? (await this.computedChecksum(index));
        await this.sendPart(uploadId, { ...part, checksum }, (sink) => content(index, sink));
      });
      return await this.complete(uploadId, parts);
    } catch (error) {
      if (!isResumable || (error instanceof RemoteError && !error.isRetryable))
        await abortUpload(this.target, this.replica.key, uploadId);
      throw error;
    }
  }

  /** Learns which parts the earlier upload has. Returns its id, or null if there is none. */
  private async resume(): Promise<string | null> {
    const { uploadId } = this.options;
    if (uploadId === undefined) return null;
    try {
      for (let marker = 0, pages = 0; marker < PARTS_MAX && pages < LISTED_PAGES_MAX; pages++) {
        const query = { uploadId, "part-number-marker": String(marker) };
        const { xml } = await this.target.client.callXml({ ...this.place, method: "GET", query }, "ListPartsResult");
        for (const part of allChildren(xml, "Part"))
          this.sent.set(Number(textOf(part, "PartNumber")), {
            etag: bareEtag(textOf(part, "ETag")),
            size: Number(textOf(part, "Size")),
            checksum: textOf(part, `Checksum${this.checksum?.algorithm}`),
          });
        const next = Number(textOf(xml, "NextPartNumberMarker"));
        if (textOf(xml, "IsTruncated") !== "true" || !(next > marker)) break;
        marker = next;
      }
      return uploadId;
    } catch (error) {
      if (!(error instanceof RemoteError) || error.isRetryable) throw error;
      // Also without the right to list parts, the version can be sent from its start.
      if (!isMissing(error)) await abortUpload(this.target, this.replica.key, uploadId);
      this.sent.clear();
      return null;
    }
  }

  private async create(given: Record<string, string>, partCount: number): Promise<string> {
    const { client, kind } = this.target;
    const { checksum } = this;
    const headers = { ...given };
    if (checksum !== null) {
      headers["x-amz-checksum-algorithm"] = checksum.algorithm;
      headers["x-amz-checksum-type"] = checksum.type;
      const value = checksum.type === "COMPOSITE" ? `${checksum.value}-${partCount}` : checksum.value;
      if (kind !== "s3") Object.assign(headers, integrityHeaders(checksum.algorithm, value));
    }
    const query = { uploads: "", versionId: kind === "s3" ? undefined : this.replica.versionId };
    const { xml } = await client.callXml(
      { ...this.place, method: "POST", query, headers },
      "InitiateMultipartUploadResult",
    );
    const uploadId = textOf(xml, "UploadId") ?? "";
    if (uploadId === "") throw new RemoteError("BadResponse", `${client.host} began an upload without an id`);
    return uploadId;
  }

  private async computedChecksum(index: number): Promise<string | null> {
    if (this.checksum === null || this.target.kind === "sherd") return null;
    return (await this.options.partChecksum?.(index, this.checksum.algorithm)) ?? null;
  }

  private async sendPart(
    uploadId: string,
    part: ReplicaPart,
    writeTo: (sink: ByteSink) => Promise<void>,
  ): Promise<void> {
    const algorithm = this.checksum?.algorithm;
    const { headers } = await this.target.client.call({
      ...this.place,
      method: "PUT",
      query: { uploadId, partNumber: String(part.number) },
      headers: {
        ...(this.target.kind === "s3" ? {} : REPLICATION_REQUEST),
        ...integrityHeaders(algorithm, part.checksum, part.md5),
      },
      body: { length: part.size, writeTo },
    });
    const checksum = part.checksum ?? headers.get(`x-amz-checksum-${algorithm?.toLowerCase()}`);
    this.sent.set(part.number, { etag: bareEtag(headers.get("etag")), size: part.size, checksum });
  }

  private complete(uploadId: string, parts: readonly ReplicaPart[]): Promise<WholeResponse> {
    const { replica, checksum } = this;
    const elementOf = (part: ReplicaPart): XmlContent => {
      const sent = this.sent.get(part.number);
      const value = part.checksum ?? sent?.checksum;
      const sum: XmlContent | null =
        checksum === null || value === undefined ? null : [`Checksum${checksum.algorithm}`, value];
      return ["Part", [["PartNumber", part.number], ["ETag", sent?.etag ?? ""], sum]];
    };
    const headers: Record<string, string> = {
      "content-type": "application/octet-stream",
      ...integrityHeaders(checksum?.algorithm, checksum?.value),
      ...(checksum === null ? {} : { "x-amz-checksum-type": checksum.type }),
    };
    if (this.target.kind !== "s3")
      Object.assign(headers, REPLICATION_REQUEST, {
        [SOURCE_MTIME]: formatRfc3339(replica.modTimeNs),
        [SOURCE_ETAG]: replica.etag,
        "x-minio-replication-actual-object-size": String(replica.plainSize ?? replica.size),
      });
    const body = Buffer.from(writeElement(["CompleteMultipartUpload", parts.map(elementOf)]));
    const request = { ...this.place, method: "POST", query: { uploadId }, headers, body } as const;
    return this.target.client.callXml(request, "CompleteMultipartUploadResult");
  }
}

/** Removes an upload and its parts. Returns false if that failed; the target then expires the upload by itself. */
export async function abortUpload({ client, bucket }: TargetBucket, key: string, uploadId: string): Promise<boolean> {
  try {
    await client.call({ method: "DELETE", bucket, key, query: { uploadId }, timeoutMs: ABORT_TIMEOUT_MS });
    return true;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    return isMissing(error);
  }
}
