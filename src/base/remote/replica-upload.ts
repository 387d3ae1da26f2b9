/** Sends a multipart version with its own part numbers and sizes, and resumes an upload that was interrupted. */

import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { RemoteClient, WholeResponse } from "./client.ts";
import { isMissing, RemoteError } from "./errors.ts";
import { RemoteBucket } from "./remote-bucket.ts";
import type { ListedPart, RemoteUpload } from "./remote-upload.ts";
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

export class ReplicaUpload {
  private readonly checksum: ReplicaChecksum | null;
  private readonly bucket: RemoteBucket;
  /** By number. */
  private readonly sent = new Map<number, ListedPart>();

  constructor(
    private readonly target: TargetBucket,
    private readonly replica: Replica,
    private readonly options: PutOptions,
  ) {
    // Only sherd computes the checksums of parts that come without one.
    const hasPartChecksums =
      options.partChecksum !== undefined || replica.parts?.every((part) => part.checksum !== null);
    this.checksum = target.kind === "sherd" || hasPartChecksums ? replica.checksum : null;
    this.bucket = new RemoteBucket(target.client, target.bucket);
  }

  /**
   * Sends the version in parts, and resumes an earlier upload if possible. `headers` are the version's headers. Returns
   * the response to CompleteMultipartUpload. Throws RemoteError if a request fails.
   */
  async run(headers: Record<string, string>, content: ReplicaContent): Promise<WholeResponse> {
    const parts = this.replica.parts ?? [];
    const resumed = await this.resume();
    const upload = resumed ?? (await this.create(headers, parts.length));

    let isResumable = resumed !== null;
    try {
      if (!isResumable && this.options.onUpload !== undefined) {
        await this.options.onUpload(upload.id);
        isResumable = true;
      }

      await forEachLimit(parts.entries(), PARTS_AT_ONCE, async ([index, part]) => {
        if (this.sent.get(part.number)?.size === part.size) return;
        const checksum = part.checksum ?? (await this.computedChecksum(index));
        await this.sendPart(upload, { ...part, checksum }, (sink) => content(index, sink));
      });
      return await this.complete(upload, parts);
    } catch (error) {
      const isFinal = error instanceof RemoteError && !error.isRetryable;
      if (!isResumable || isFinal) await abortUpload(upload);
      throw error;
    }
  }

  /** Learns which parts the earlier upload has. Returns it, or null if there is none. */
  private async resume(): Promise<RemoteUpload | null> {
    const { uploadId, signal } = this.options;
    if (uploadId === undefined) return null;

    const upload = this.bucket.uploadWithId(this.replica.key, uploadId);
    try {
      const parts = upload.parts({ algorithm: this.checksum?.algorithm, signal });
      for await (const part of parts) this.sent.set(part.number, part);
      return upload;
    } catch (error) {
      if (!(error instanceof RemoteError) || error.isRetryable) throw error;

      // Also without the right to list parts, the version can be sent from its start.
      if (!isMissing(error)) await abortUpload(upload);
      this.sent.clear();
      return null;
    }
  }

  private create(given: Record<string, string>, partCount: number): Promise<RemoteUpload> {
    const { kind } = this.target;
    const { checksum } = this;

    const headers = { ...given };
    if (checksum !== null) {
      headers["x-amz-checksum-algorithm"] = checksum.algorithm;
      headers["x-amz-checksum-type"] = checksum.type;
      const value = checksum.type === "COMPOSITE" ? `${checksum.value}-${partCount}` : checksum.value;
      if (kind !== "s3") Object.assign(headers, integrityHeaders(checksum.algorithm, value));
    }

    const versionId = kind === "s3" ? undefined : this.replica.versionId;
    return this.bucket.upload(this.replica.key, { versionId, headers, signal: this.options.signal });
  }

  private async computedChecksum(index: number): Promise<string | null> {
    if (this.checksum === null || this.target.kind === "sherd") return null;
    return (await this.options.partChecksum?.(index, this.checksum.algorithm)) ?? null;
  }

  private async sendPart(
    upload: RemoteUpload,
    part: ReplicaPart,
    writeTo: (sink: ByteSink) => Promise<void>,
  ): Promise<void> {
    const { number, size } = part;
    const algorithm = this.checksum?.algorithm;
    const headers = {
      ...(this.target.kind === "s3" ? {} : REPLICATION_REQUEST),
      ...integrityHeaders(algorithm, part.checksum, part.md5),
    };

    const options = { algorithm, headers, signal: this.options.signal };
    const { etag, checksum } = await upload.putPart(number, { length: size, writeTo }, options);
    this.sent.set(number, { number, etag, size, checksum: part.checksum ?? checksum });
  }

  private complete(upload: RemoteUpload, parts: readonly ReplicaPart[]): Promise<WholeResponse> {
    const { replica, checksum } = this;
    const uploaded = parts.map((part) => {
      const sent = this.sent.get(part.number);
      return { number: part.number, etag: bareEtag(sent?.etag), checksum: part.checksum ?? sent?.checksum };
    });

    const headers: Record<string, string> = {
      "content-type": "application/octet-stream",
      ...integrityHeaders(checksum?.algorithm, checksum?.value),
      ...(checksum === null ? {} : { "x-amz-checksum-type": checksum.type }),
    };
    if (this.target.kind !== "s3") {
      Object.assign(headers, REPLICATION_REQUEST, {
        [SOURCE_MTIME]: formatRfc3339(replica.modTimeNs),
        [SOURCE_ETAG]: replica.etag,
        "x-minio-replication-actual-object-size": String(replica.plainSize ?? replica.size),
      });
    }

    return upload.complete(uploaded, { algorithm: checksum?.algorithm, headers, signal: this.options.signal });
  }
}

/** Removes an upload and its parts. Returns false if that failed; the target then expires the upload by itself. */
export async function abortUpload(upload: RemoteUpload): Promise<boolean> {
  try {
    await upload.abort({ timeoutMs: ABORT_TIMEOUT_MS });
    return true;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    return isMissing(error);
  }
}
