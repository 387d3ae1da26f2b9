/**
 * WireError reports an invalid request. Its code is an S3 error code; errors.ts has the status and the default message.
 */
import { OperatingError } from "#base/core/errors.ts";
import type { Denial } from "#base/observe/live/records.ts";
import type { S3Code } from "./errors.ts";

export class WireError extends OperatingError<S3Code, { denial: Denial | undefined }> {}

/** Longest part of a client's value that an error repeats, in characters. */
const SHOWN_VALUE_MAX = 128;

/** Returns an InvalidArgument that names its argument, as AWS's do. `value` is left out for secrets. */
export function invalidArgument(message: string, name: string, value?: string, cause?: unknown): WireError {
  const detail = { argumentName: name, argumentValue: value?.slice(0, SHOWN_VALUE_MAX) };
  return new WireError("InvalidArgument", message, detail, { cause });
}
