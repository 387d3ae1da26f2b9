/**
 * The MetaSys entries that record a version's pending work for each replication target. Each is a list of the form
 * `ARN=VALUE;ARN=VALUE;`. The two status entries are MinIO's, so a backlog survives a takeover in either direction.
 */

/** PENDING, COMPLETED or FAILED for each target, on an object version or a delete marker. */
export const STATUS_KEY = "x-minio-internal-replication-status";
/** PENDING, COMPLETE or FAILED for each target, on a tombstone. */
export const PURGE_STATUS_KEY = "x-minio-internal-purgestatus";
/** Time of the oldest unsent change for each target, in ns since 1970. Without it the version's own time applies. */
export const DUE_KEY = "x-minio-internal-sherd-outbox-due";
/** Time and reason of the last refusal by each target whose status is FAILED. MinIO does not record them. */
export const FAILURE_KEY = "x-minio-internal-sherd-outbox-failure";

export interface Failure {
  /** In ns since 1970. */
  readonly timeNs: bigint;
  readonly reason: string;
}

const REASON_LENGTH_MAX = 400;
const EMPTY: ReadonlyMap<string, string> = new Map();

/** Parses a list into ARN → value. Items without an ARN are ignored. */
export function parseTargetList(entry: Uint8Array | null | undefined): ReadonlyMap<string, string> {
  if (entry == null || entry.length === 0) return EMPTY;

  const values = new Map<string, string>();
  for (const item of Buffer.from(entry.buffer, entry.byteOffset, entry.length).toString("utf8").split(";")) {
    const at = item.lastIndexOf("=");
    if (at > 0) values.set(item.slice(0, at), item.slice(at + 1));
  }
  return values;
}

/** Encodes a list. Values must not contain `=` or `;`. */
export function encodeTargetList(values: ReadonlyMap<string, string>): Uint8Array {
  let text = "";
  for (const [arn, value] of values) text += `${arn}=${value};`;
  return Buffer.from(text);
}

/** True for a status that still requires a request to the target. */
export function isOutstanding(status: string | undefined): boolean {
  return status === "PENDING" || status === "FAILED";
}

/** The time from DUE_KEY for one target, or null. */
export function dueTimeOf(metaSys: ReadonlyMap<string, Uint8Array>, arn: string): bigint | null {
  const text = parseTargetList(metaSys.get(DUE_KEY)).get(arn) ?? "";
  return /^\d{1,19}$/.test(text) ? BigInt(text) : null;
}

/** Encodes a value for FAILURE_KEY. */
export function encodeFailure({ timeNs, reason }: Failure): string {
  return `${timeNs} ${Buffer.from(reason.slice(0, REASON_LENGTH_MAX)).toString("base64url")}`;
}

/** The entry of FAILURE_KEY for one target, or null. */
export function failureOf(metaSys: ReadonlyMap<string, Uint8Array>, arn: string): Failure | null {
  const text = parseTargetList(metaSys.get(FAILURE_KEY)).get(arn) ?? "";
  const [, time, reason = ""] = /^(\d{1,19}) (.*)$/.exec(text) ?? [];
  if (time === undefined) return null;
  return { timeNs: BigInt(time), reason: Buffer.from(reason, "base64url").toString("utf8") };
}
