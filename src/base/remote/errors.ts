/** RemoteError is every way in which a request to another deployment fails. Its message never contains a secret. */
import { OperatingError } from "#base/core/errors.ts";

export type RemoteErrorCode =
  /** No connection, or it broke. The request may have been carried out. */
  | "Unreachable"
  /** No progress within the deadline. The request may have been carried out. */
  | "Timeout"
  /** The response has an error status. */
  | "Refused"
  /** The response is a success, but not the one that the request must have. */
  | "BadResponse"
  /** This server holds the request back for now. Nothing was sent, and the other server is not at fault. */
  | "HeldBack"
  /** The request cannot be expressed in HTTP. Nothing was sent. */
  | "Unsendable";

export interface Refusal {
  readonly status: number;
  /** Such as "NoSuchKey". Empty if the response names none. */
  readonly s3Code: string;
  readonly headers: ReadonlyMap<string, string>;
}

/** These concern all requests to the server alike, and end when the configuration or the clock is corrected. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  "AuthorizationHeaderMalformed",
  "ExpiredToken",
  "IncompleteBody",
  "InvalidAccessKeyId",
  "InvalidToken",
  "InvalidTokenId",
  "OperationAborted",
  "RequestTimeTooSkewed",
  "RequestTimeout",
  "SignatureDoesNotMatch",
  "XMinioAdminBucketQuotaExceeded",
  "XMinioAccessKeyDisabled",
]);

export class RemoteError extends OperatingError<RemoteErrorCode> {
  /** The HTTP status of a refusal, else 0. */
  readonly status: number;
  readonly s3Code: string;
  /** The response headers of a refusal. */
  readonly headers: ReadonlyMap<string, string>;

  constructor(code: RemoteErrorCode, message: string, more: { refusal?: Refusal; cause?: unknown } = {}) {
    super(code, message, {}, { cause: more.cause });
    this.status = more.refusal?.status ?? 0;
    this.s3Code = more.refusal?.s3Code ?? "";
    this.headers = more.refusal?.headers ?? new Map();
  }

  /** Whether the same request may succeed later. If not, the server objects to this very request. */
  get isRetryable(): boolean {
    if (this.code !== "Refused") return ["Unreachable", "Timeout", "HeldBack"].includes(this.code);
    const { status } = this;
    return status === 408 || status === 429 || (status >= 500 && status !== 501) || TRANSIENT_CODES.has(this.s3Code);
  }

  /** The wait that the server asks for by `Retry-After` in seconds, or null. */
  get retryAfterMs(): number | null {
    const text = this.headers.get("retry-after") ?? "";
    return /^\d{1,6}$/.test(text) ? Number(text) * 1000 : null;
  }
}

/** Whether `error` is a refusal with one of these statuses. */
export function isRefusal(error: unknown, ...statuses: readonly number[]): error is RemoteError & { code: "Refused" } {
  return error instanceof RemoteError && statuses.includes(error.status);
}

const CREDENTIAL_PROBLEMS: ReadonlyMap<string, string> = new Map([
  ["SignatureDoesNotMatch", "the secret key is wrong"],
  ["InvalidAccessKeyId", "the access key is not known there"],
  ["XMinioAccessKeyDisabled", "the access key is disabled there"],
]);

/** Says in a few words why the server has refused the credentials. Null for any other error. */
export function credentialsProblem({ s3Code }: RemoteError): string | null {
  return CREDENTIAL_PROBLEMS.get(s3Code) ?? null;
}

/** Whether `error` says that the key or version does not exist. A missing bucket does not count. */
export function isMissing(error: unknown): boolean {
  return isRefusal(error, 404) && error.s3Code !== "NoSuchBucket";
}
