/**
 * ServedRequest tracks an S3, admin or STS request from its first byte to the last byte of the response. It sends the
 * response or the error, logs server errors, and updates the counters. No other code logs a request's error or sends it
 * to the client.
 */
import { AssertionError } from "#base/core/assert.ts";
import { messageOf } from "#base/core/message-of.ts";
import { drivesOf } from "#base/core/quorum-error.ts";
import type { HeaderList } from "#base/http/response.ts";
import type { HttpExchange } from "#base/http/server.ts";
import type { Denial } from "./live/records.ts";
import type { Log } from "./log.ts";
import type { ApiCounter, RequestCounters } from "./metrics/request-counters.ts";
import { type ServedOperation, UNKNOWN_OPERATION } from "./served-operation.ts";

/** Status that is logged when the client disconnected before the response. MinIO and nginx use the same number. */
const CANCELED = 499;
/** S3 says with a 404 that a setting is not set. The request has got its answer, so it is not counted as an error. */
const NOT_SET_CODES: ReadonlySet<string> = new Set([
  "NoSuchBucketPolicy",
  "NoSuchCORSConfiguration",
  "NoSuchLifecycleConfiguration",
  "NoSuchObjectLockConfiguration",
  "NoSuchPublicAccessBlockConfiguration",
  "NoSuchTagSet",
  "NoSuchWebsiteConfiguration",
  "ObjectLockConfigurationNotFoundError",
  "OwnershipControlsNotFoundError",
  "ReplicationConfigurationNotFoundError",
  "ServerSideEncryptionConfigurationNotFoundError",
]);

export interface ServingDeps {
  readonly log: Log;
  /** Returns a new request id in upper-case hexadecimal. */
  readonly newRequestId: () => string;
  readonly elapsedMs: () => number;
  readonly counts: RequestCounters;
  readonly observer?: RequestObserver;
}

/** Receives finished requests, for traces and audit logs. */
export interface RequestObserver {
  /** While it is false, `finished` is not called and its argument is not built. */
  readonly isActive: boolean;
  finished(request: FinishedRequest): void;
}

export interface FinishedRequest {
  readonly id: string;
  readonly exchange: HttpExchange;
  readonly family: Surface["family"];
  readonly operation: ServedOperation;
  readonly bucket: string;
  readonly key: string;
  readonly objects: NamedObjects | undefined;
  readonly caller: RequestSigner | null;
  readonly status: number;
  readonly refusal: ErrorResponse | null;
  readonly durationMs: number;
  /** NaN if nothing was sent. */
  readonly firstByteMs: number;
}

/** The objects that the body of a request names. `versionText` is "" if no version is named. */
export type NamedObjects = readonly { readonly key: string; readonly versionText: string }[];

/** Who signed a request. */
export interface RequestSigner {
  readonly accessKey: string;
  /** The user who owns a service account or a session. Otherwise "". */
  readonly parentUser: string;
  readonly claims: ReadonlyMap<string, string | readonly string[]>;
}

/** An error response. */
export interface ErrorResponse {
  readonly status: number;
  readonly code: string;
  readonly headers: HeaderList;
  readonly body: string;
  /** Reports the error inside a response whose headers are already sent. Without it, such a response is aborted. */
  readonly sendLate?: () => Promise<void>;
  /** The error to be logged, if it is not the one that was thrown. */
  readonly error?: unknown;
  /** Additional fields for the log line. */
  readonly about?: Readonly<Record<string, unknown>>;
  /** Only the trace shows it: it may tell of a key that the caller must not know. */
  readonly denial?: Denial | undefined;
}

export interface Surface {
  readonly family: "s3" | "admin" | "sts";
  /** Handles the request and sends the response. Returns its status. */
  handle(): Promise<number>;
  refusal(error: unknown): ErrorResponse | Promise<ErrorResponse>;
}

export class ServedRequest {
  readonly id: string;
  /** The bucket in the request, or "". */
  bucket = "";
  key = "";
  objects: NamedObjects | undefined = undefined;
  /** Null until the request is authenticated. */
  caller: RequestSigner | null = null;
  private readonly startedMs: number;
  private isBegun = false;
  /** The bucket counter in which this request is counted as in flight. */
  private ofBucket: ApiCounter | null = null;

  /** Gives a request its id and starts to time it. The request is counted under `operation` until `named` is called. */
  constructor(
    readonly exchange: HttpExchange,
    private readonly deps: ServingDeps,
    private operation = UNKNOWN_OPERATION,
  ) {
    this.startedMs = deps.elapsedMs();
    this.id = deps.newRequestId();
  }

  /** Sets the operation. Called once, when it is known. */
  named(operation: ServedOperation): void {
    this.operation = operation;
    this.exchange.named(operation.name);
    this.begin();
  }

  async serve(surface: Surface): Promise<void> {
    let status = 500;
    let refusal: ErrorResponse | null = null;
    try {
      status = await surface.handle();
    } catch (error) {
      if (error instanceof AssertionError) throw error; // the HTTP server logs the bug and aborts the response
      refusal = await surface.refusal(error);
      status = await this.refuse(refusal, error);
    } finally {
      const isNotSet = refusal !== null && NOT_SET_CODES.has(refusal.code);
      this.count(isNotSet ? 200 : status);

      const { observer } = this.deps;
      if (observer?.isActive === true) observer.finished(this.summary(surface.family, status, refusal));
    }
  }

  private summary(family: Surface["family"], status: number, refusal: ErrorResponse | null): FinishedRequest {
    const { id, exchange, operation, bucket, key, objects, caller, startedMs } = this;
    const { clientLeft, firstByteMs } = exchange.response;
    return {
      id,
      exchange,
      family,
      operation,
      bucket,
      key,
      objects,
      caller,
      refusal,
      status: clientLeft ? CANCELED : status,
      durationMs: this.deps.elapsedMs() - startedMs,
      firstByteMs: firstByteMs - startedMs,
    };
  }

  private async refuse(refusal: ErrorResponse, thrown: unknown): Promise<number> {
    const { status, code, headers, body, error = thrown, about } = refusal;
    if (status >= 500 && status !== 501) {
      const stack = code === "InternalError" && error instanceof Error ? error.stack : undefined;
      const facts = { requestId: this.id, api: this.operation.name, ...about, code, message: messageOf(error) };
      this.deps.log.error("request failed", { ...facts, drives: drivesOf(error), stack });
    }

    const { response } = this.exchange;
    if (refusal.sendLate !== undefined) await refusal.sendLate();
    else if (response.headSent) response.destroy();
    else await response.send(status, headers, body);
    return status;
  }

  private begin(): void {
    this.isBegun = true;
    this.ofBucket = this.deps.counts.begin(this.operation, this.bucket);
  }

  /**
   * Updates the counters. A client that disconnected got no error response. Its time to the first byte counts only if a
   * byte was sent.
   */
  private count(status: number): void {
    const { operation, bucket } = this;
    const { counts } = this.deps;
    const { response, receivedBytes } = this.exchange;
    if (!this.isBegun) this.begin();

    const isCanceled = response.clientLeft;
    const seconds = (response.firstByteMs - this.startedMs) / 1000;
    const counted = isCanceled ? CANCELED : status;
    counts.end(operation, bucket, counted, seconds, receivedBytes, response.bytesSent, this.ofBucket);
    if (isCanceled) counts.canceled(operation, bucket);
  }
}
