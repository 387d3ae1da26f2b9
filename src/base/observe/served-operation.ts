/**
 * What the counters, the history, the trace and the audit log know of a request's operation. The API's table of
 * operations says it and the request carries it here, so that nothing in this layer compares names.
 */

/** The series of the history that count requests by what they do. */
export type RequestKind = "reads" | "writes" | "lists" | "deletes";

export interface ServedOperation {
  /** The name in logs and metrics. */
  readonly name: string;
  /** The name in the trace and the audit log. Filters and rules of log collectors match on MinIO's names. */
  readonly minioName: string;
  /** Null if the history counts it only among all requests. */
  readonly counts: RequestKind | null;
  /** Whether the bucket of a request that has succeeded exists. Only then does it get counters of its own. */
  readonly provesBucket: boolean;
}

/** Returns an operation that differs from others only in its name. */
export function operationNamed(name: string, minioName = name): ServedOperation {
  return { name, minioName, counts: null, provesBucket: true };
}

export const UNKNOWN_OPERATION = operationNamed("Unknown");
