/**
 * ReplicaTarget writes versions to a bucket of another deployment, in the dialect of MinIO's replication: ordinary S3
 * requests with `?versionId` and `X-Minio-Source-*` headers. Towards sherd and MinIO every method may be repeated after
 * a failure. On plain S3 a repeated `put` or `putMarker` makes one more version. All methods throw RemoteError.
 */
import { createHash } from "node:crypto";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { writeElement, type XmlContent } from "#base/core/formats/xml.ts";
import { encodeS3 } from "#base/core/sigv4.ts";
import type { RemoteClient, WholeResponse } from "./client.ts";
import { isMissing, isRefusal, RemoteError } from "./errors.ts";
import { RemoteBucket } from "./remote-bucket.ts";
import {
  AS_REPLICA,
  BUCKET_GENERATION,
  bareEtag,
  HOLD_TIME,
  integrityHeaders,
  isAmbiguousKey,
  NO_PROXY,
  REPLICATION_REQUEST,
  type Replica,
  type Setting,
  SOURCE_DELETE_MARKER,
  SOURCE_ETAG,
  SOURCE_MTIME,
  settingHeaders,
  type TargetKind,
  type VersionRef,
} from "./replica.ts";
import { abortUpload, type PutOptions, type ReplicaContent, ReplicaUpload } from "./replica-upload.ts";

/**
 * Before a larger single PUT the sender checks whether the target has the version. It would refuse the PUT without
 * reading the body, and the connection could break before that response is read.
 */
const UNREQUESTED_BYTES_MAX = 8 * 1024 * 1024;
const SSE = "x-amz-server-side-encryption";

export interface PutResult {
  /** "present": the target had the version, or a newer null version, or has purged it. */
  readonly outcome: "stored" | "present";
  /** The id at the target. Only on plain S3 it differs from the replica's. */
  readonly versionId: string;
}

export interface Purge extends VersionRef {
  /** When the version's legal hold last changed. A hold at the target that is older does not stop the purge. */
  readonly holdTimeNs?: bigint | null | undefined;
}

export interface RemoteVersion {
  readonly isMarker: boolean;
  readonly headers: ReadonlyMap<string, string>;
}

export class ReplicaTarget {
  private scoped: { readonly generation: number; readonly target: ReplicaTarget } | null = null;

  constructor(
    readonly client: RemoteClient,
    readonly bucket: string,
    readonly kind: TargetKind,
    private readonly keepsAnyKey = false,
  ) {}

  /**
   * Checks that the target can store the key safely. Throws RemoteError Unsendable if a request for the key could read,
   * replace or remove the versions of another key.
   */
  requireKey(key: string): void {
    if (this.keepsAnyKey || !isAmbiguousKey(key)) return;

    const message = `${this.client.host} may take a key that begins with / or ends with __XLDIR__ for another key`;
    throw new RemoteError("Unsendable", message);
  }

  /** Returns the same target for requests that name the generation of the sender's bucket. */
  forGeneration(generation: number): ReplicaTarget {
    if (this.scoped?.generation !== generation) {
      const client = this.client.withHeaders({ [BUCKET_GENERATION]: `${generation}` });
      this.scoped = { generation, target: new ReplicaTarget(client, this.bucket, this.kind, this.keepsAnyKey) };
    }
    return this.scoped.target;
  }

  /** Stores a version. An error of `content` is rethrown unchanged. */
  async put(replica: Replica, content: ReplicaContent, options: PutOptions = {}): Promise<PutResult> {
    const { key, versionId, checksum } = replica;
    this.requireKey(key);

    const isPlain = this.kind === "s3";
    const headers = {
      ...replica.headers,
      ...settingHeaders(replica.settings, this.kind, this.client.clock.nowMs()),
      ...(isPlain ? {} : { ...AS_REPLICA, [SOURCE_ETAG]: replica.etag }),
    };

    try {
      if (replica.parts !== null) return this.stored(replica, await this.upload(replica, headers, content, options));

      if (!isPlain && replica.size > UNREQUESTED_BYTES_MAX && versionId !== "null") {
        const there = await this.head(key, versionId, options.signal);
        if (bareEtag(there?.headers.get("etag")) === replica.etag) return { outcome: "present", versionId };
      }

      const response = await this.client.call({
        method: "PUT",
        bucket: this.bucket,
        key,
        query: isPlain ? {} : { versionId },
        headers: {
          ...headers,
          ...integrityHeaders(checksum?.algorithm, checksum?.value, replica.md5),
          ...(isPlain ? {} : { [SOURCE_MTIME]: formatRfc3339(replica.modTimeNs) }),
        },
        body: { length: replica.size, writeTo: (sink) => content(0, sink) },
        signal: options.signal,
      });
      return this.stored(replica, response);
    } catch (error) {
      if (!isPlain && isRefusal(error, 412)) return { outcome: "present", versionId };
      throw error;
    }
  }

  /** Stores a delete marker. Throws RemoteError if a request fails, or if `requireKey` refuses the key. */
  async putMarker(marker: VersionRef, signal?: AbortSignal): Promise<PutResult> {
    const { key, versionId } = marker;
    this.requireKey(key);

    const request = { method: "DELETE", bucket: this.bucket, key, signal } as const;
    if (this.kind === "s3") return this.stored(marker, await this.client.call(request));

    // MinIO removes a marker that it receives a second time.
    if (this.kind === "minio" && (await this.head(key, versionId, signal))?.isMarker === true) {
      return { outcome: "present", versionId };
    }

    const headers = { ...AS_REPLICA, [SOURCE_DELETE_MARKER]: "true", [SOURCE_MTIME]: formatRfc3339(marker.modTimeNs) };
    await this.client.call({ ...request, query: { versionId }, headers });
    return { outcome: "stored", versionId };
  }

  /**
   * Removes a version or a delete marker. It succeeds if there is none. `modTimeNs` is that of the version. Throws
   * RemoteError if a request fails, or if `requireKey` refuses the key.
   */
  async purge({ key, versionId, modTimeNs, holdTimeNs }: Purge, signal?: AbortSignal): Promise<void> {
    this.requireKey(key);

    const headers = {
      ...AS_REPLICA,
      [SOURCE_MTIME]: formatRfc3339(BigInt(this.client.clock.nowMs()) * 1_000_000n),
      "x-sherd-version-mtime": formatRfc3339(modTimeNs),
      ...(holdTimeNs == null ? {} : { [HOLD_TIME]: formatRfc3339(holdTimeNs) }),
    };

    try {
      const request = { method: "DELETE", bucket: this.bucket, key, query: { versionId }, signal } as const;
      await this.client.call(this.kind === "s3" ? request : { ...request, headers });
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  }

  /**
   * Sends tags, retention and hold of a version. Returns "missing" if the target does not have the version. Throws
   * RemoteError if a request fails, or if `requireKey` refuses the key.
   */
  async copySettings(replica: Replica, signal?: AbortSignal): Promise<"copied" | "missing"> {
    this.requireKey(replica.key);

    try {
      if (this.kind === "s3") await this.putSettings(replica, signal);
      else if (this.kind === "minio") await this.copyAtMinio(replica, signal);
      else await this.copyOntoItself(replica, signal);
      return "copied";
    } catch (error) {
      if (isMissing(error)) return "missing";
      throw error;
    }
  }

  /**
   * Sends the settings of a version that may not have arrived yet, and the version itself if it has not. Throws like
   * `copySettings` and `put`.
   */
  async sendSettings(replica: Replica, content: ReplicaContent, options: PutOptions = {}): Promise<PutResult> {
    if ((await this.copySettings(replica, options.signal)) === "copied") {
      return { outcome: "present", versionId: replica.versionId };
    }

    const result = await this.put(replica, content, options);
    // An earlier PUT, with older settings, may have arrived between the two requests.
    if (result.outcome === "present") await this.copySettings(replica, options.signal);
    return result;
  }

  /**
   * Returns what the target itself has under this id, or null. Throws RemoteError if a request fails, or if
   * `requireKey` refuses the key.
   */
  async head(key: string, versionId: string, signal?: AbortSignal): Promise<RemoteVersion | null> {
    this.requireKey(key);

    const headers = { ...NO_PROXY, "x-amz-tagging-directive": "ACCESS" };
    try {
      const request = { method: "HEAD", bucket: this.bucket, key, query: { versionId }, headers, signal } as const;
      return { isMarker: false, headers: (await this.client.call(request)).headers };
    } catch (error) {
      if (isRefusal(error, 405)) return { isMarker: true, headers: error.headers };
      // A version with SSE-C exists, but is not described to a caller without its key.
      if (isRefusal(error, 400) && error.s3Code === "InvalidRequest") {
        return { isMarker: false, headers: error.headers };
      }
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** Removes an upload that `put` has kept. Returns false if that failed. */
  abortUpload(key: string, uploadId: string): Promise<boolean> {
    return abortUpload(new RemoteBucket(this.client, this.bucket).uploadWithId(key, uploadId));
  }

  private async upload(
    replica: Replica,
    headers: Record<string, string>,
    content: ReplicaContent,
    options: PutOptions,
  ): Promise<WholeResponse> {
    try {
      return await new ReplicaUpload(this, replica, options).run(headers, content);
    } catch (error) {
      // Servers from before 2025 know no full-object checksums of uploads. The version matters more than its checksum.
      const isRefused = isRefusal(error, 400) && !error.isRetryable;
      const mayBeChecksum = this.kind !== "sherd" && replica.checksum?.type === "FULL_OBJECT";
      if (!isRefused || !mayBeChecksum) throw error;

      const restarted = { ...options, uploadId: undefined };
      return await new ReplicaUpload(this, { ...replica, checksum: null }, restarted).run(headers, content);
    }
  }

  /**
   * Returns the result of a write, after checking that a sherd or MinIO target has kept the version id. A server that
   * ignores `?versionId` responds with 200 as well. Later deletes and changes would then miss.
   */
  private stored(version: VersionRef, { headers }: WholeResponse): PutResult {
    const versionId = headers.get("x-amz-version-id") ?? "null";
    if (this.kind === "s3" || versionId === version.versionId) return { outcome: "stored", versionId };
    const message = `${this.client.host} stored version ${version.versionId} under another id`;
    throw new RemoteError("BadResponse", message);
  }

  /**
   * Sends the settings of a version to a MinIO target. MinIO's copy rewrites an SSE-S3 or SSE-KMS version, and
   * sometimes a multipart one, which changes its ETag. Those get their settings by the ordinary operations, if the
   * credentials allow them.
   */
  private async copyAtMinio(replica: Replica, signal: AbortSignal | undefined): Promise<void> {
    if (replica.parts !== null || SSE in replica.headers) {
      try {
        return await this.putSettings(replica, signal);
      } catch (error) {
        if (!isRefusal(error, 403)) throw error;
      }
    }

    // MinIO removes a setting whose time is not later than the stored one, even if its value is unchanged.
    const nowNs = this.client.clock.nowNs();
    const renewed = <T>(setting: Setting<T> | null): Setting<T> | null =>
      setting === null || setting.timeNs > nowNs ? setting : { ...setting, timeNs: nowNs };
    const { tags, retention, legalHold } = replica.settings;
    const settings = { tags: renewed(tags), retention: renewed(retention), legalHold: renewed(legalHold) };

    // Without these headers the rewritten version would be stored in plaintext.
    const encryption = Object.entries(replica.headers).filter(([name]) => name.startsWith(SSE));
    await this.copyOntoItself({ ...replica, settings }, signal, Object.fromEntries(encryption));
  }

  private async copyOntoItself(
    replica: Replica,
    signal: AbortSignal | undefined,
    more: Record<string, string> = {},
  ): Promise<void> {
    const { key, versionId, settings } = replica;
    const headers = {
      ...(settings.retention === null
        ? {}
        : { "x-amz-object-lock-mode": "", "x-amz-object-lock-retain-until-date": "" }),
      ...more,
      "x-amz-tagging": "",
      ...settingHeaders(settings, this.kind, this.client.clock.nowMs()),
      ...AS_REPLICA,
      "x-amz-copy-source": `${encodeS3(`${this.bucket}/${key}`, true)}?versionId=${versionId}`,
      "x-amz-tagging-directive": "REPLACE",
      [SOURCE_ETAG]: replica.etag,
      [SOURCE_MTIME]: formatRfc3339(replica.modTimeNs),
    };

    const request = { method: "PUT", bucket: this.bucket, key, query: { versionId }, headers, signal } as const;
    await this.client.callXml(request, "CopyObjectResult");
  }

  /** Sets each setting by its own S3 operation, as a client would. */
  private async putSettings({ key, versionId, settings }: Replica, signal: AbortSignal | undefined): Promise<void> {
    const put = async (resource: string, document: XmlContent, more: Record<string, string> = {}): Promise<void> => {
      const body = Buffer.from(writeElement(document));
      const asPeer = this.kind === "s3" ? {} : { ...REPLICATION_REQUEST, ...NO_PROXY };
      const headers = { ...more, ...asPeer, "content-md5": createHash("md5").update(body).digest("base64") };
      const query = { [resource]: "", versionId };
      await this.client.call({ method: "PUT", bucket: this.bucket, key, query, headers, body, signal });
    };

    const { tags, retention, legalHold } = settings;
    if (tags !== null) await put("tagging", taggingOf(tags.value));

    if (retention !== null) {
      const { value } = retention;
      const isActive = value !== null && Date.parse(value.until) > this.client.clock.nowMs();
      const fields: XmlContent[] = isActive
        ? [
            ["Mode", value.mode],
            ["RetainUntilDate", value.until],
          ]
        : [];
      await put("retention", ["Retention", fields], { "x-amz-bypass-governance-retention": "true" });
    }

    if (legalHold !== null) await put("legal-hold", ["LegalHold", [["Status", legalHold.value]]]);
  }
}

/** Builds a Tagging document from URL-encoded tags. */
function taggingOf(tags: string): XmlContent {
  const elements = [...new URLSearchParams(tags)].map(([name, value]): XmlContent => {
    return [
      "Tag",
      [
        ["Key", name],
        ["Value", value],
      ],
    ];
  });
  return ["Tagging", [["TagSet", elements]]];
}
