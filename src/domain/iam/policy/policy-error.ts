/** PolicyError: a policy document is invalid. The message is for its author. */
import { OperatingError } from "#base/core/errors.ts";

export class PolicyError extends OperatingError<"MalformedPolicy" | "PolicyTooLarge"> {}

export function malformed(message: string): PolicyError {
  return new PolicyError("MalformedPolicy", message);
}
