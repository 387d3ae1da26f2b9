/**
 * Parses the object lock headers of a new version. Source: docs/reference/s3.md §4.11.
 */
import { type RequestedLock, type Retention, retainUntil } from "#domain/bucket/object-lock.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import type { Call } from "./call.ts";

const LOCK_HEADER = "x-amz-object-lock-";

/**
 * Returns the retention and legal hold that a new version asks for. Throws InvalidArgument if the headers are invalid
 * or incomplete, or if the date is not in the future.
 */
export function lockFrom(call: Call): RequestedLock {
  const mode = call.parameterAsSent(`${LOCK_HEADER}mode`);
  const date = call.parameterAsSent(`${LOCK_HEADER}retain-until-date`);
  const hold = call.parameterAsSent(`${LOCK_HEADER}legal-hold`)?.toUpperCase();

  if (hold !== undefined && hold !== "ON" && hold !== "OFF") {
    throw invalidArgument("The legal hold must be ON or OFF.", `${LOCK_HEADER}legal-hold`, hold);
  }

  if (mode === undefined && date === undefined) return { retention: null, legalHold: hold ?? null };
  if (mode === undefined || date === undefined) {
    const argumentName = `${LOCK_HEADER}${mode === undefined ? "mode" : "retain-until-date"}`;
    const both = `${LOCK_HEADER}retain-until-date and ${LOCK_HEADER}mode must both be supplied`;
    throw new WireError("InvalidArgument", both, { argumentName });
  }
  if (!["GOVERNANCE", "COMPLIANCE"].includes(mode.toUpperCase())) {
    throw new WireError("InvalidArgument", "Unknown wormMode directive.", {
      argumentName: `${LOCK_HEADER}mode`,
      argumentValue: mode.slice(0, 128),
    });
  }

  const retention = retentionFrom(mode.toUpperCase(), date, "InvalidArgument");
  if (Date.parse(retention.until) <= call.objects.clock.nowMs()) {
    throw invalidArgument("The retain until date must be in the future!", `${LOCK_HEADER}retain-until-date`, date);
  }
  return { retention, legalHold: hold ?? null };
}

/** Checks a retention's mode and date. Throws a WireError with this code. */
export function retentionFrom(
  mode: string | undefined,
  date: string | undefined,
  code: "MalformedXML" | "InvalidArgument",
): Retention {
  if (mode === undefined || date === undefined) {
    throw new WireError(code, "A retention mode and a date to retain until must both be given.");
  }
  if (mode !== "GOVERNANCE" && mode !== "COMPLIANCE") {
    throw new WireError(code, "The retention mode must be GOVERNANCE or COMPLIANCE.");
  }

  const until = retainUntil(date.trim());
  if (until === null) throw new WireError(code, "The date to retain until is not an ISO 8601 date.");
  return { mode, until };
}

/**
 * Refuses object lock headers in CompleteMultipartUpload, with InvalidRequest. They belong to CreateMultipartUpload.
 */
export function refuseLockHeaders(call: Call): void {
  for (const name of call.request.headers.keys()) {
    if (name.startsWith(LOCK_HEADER)) {
      throw new WireError("InvalidRequest", "Object lock headers belong to the request that starts the upload.");
    }
  }
}
