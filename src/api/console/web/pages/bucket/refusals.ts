/** Shows a server's refusal beside the field that it is about. */
import { ApiError } from "../../api/errors.ts";
import { FieldError } from "../../ui/fields.tsx";

/**
 * Returns a handler for a failed request. `patterns` maps labels of fields to patterns, which are matched against
 * "code: message". It throws a FieldError for the first that matches, and any other error as it is.
 */
export function refusedAt(patterns: Readonly<Record<string, RegExp>>): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof ApiError)) throw error;

    const found = Object.entries(patterns).find(([, pattern]) => pattern.test(`${error.code}: ${error.message}`));
    throw found === undefined ? error : new FieldError(found[0], error.message);
  };
}
