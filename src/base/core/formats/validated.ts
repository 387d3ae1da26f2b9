/**
 * Checks a value from outside against a schema. zod's own `parse` describes every wrong element, which takes seconds
 * for a megabyte of them.
 */
import { z } from "zod";
import { FormatError } from "../format-error.ts";

/** Returns what `schema.parse` returns. Throws FormatError, which has the path and the message of the first issue. */
export function validated<Schema extends z.ZodType>(schema: Schema, value: unknown): z.output<Schema> {
  // zod has `abortEarly` in public only for `validate`, which returns neither the value nor an issue.
  const context = { async: false, abortEarly: true };
  const result = schema._zod.run({ value, issues: [] }, context) as z.core.ParsePayload<z.output<Schema>>;

  const [issue] = result.issues;
  if (issue === undefined) return result.value;

  const { path, message } = z.core.util.finalizeIssue(issue, context, z.config());
  throw new FormatError(`${path.join(".") || "the document"}: ${message.slice(0, 300)}`);
}
