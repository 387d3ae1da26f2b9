/** HttpError: an exchange ended because of its client, or an address could not be listened on or reached. */
import { OperatingError } from "#base/core/errors.ts";

export class HttpError extends OperatingError<
  | "ClientGone"
  | "BodyTimeout"
  | "MalformedBody"
  | "Overloaded"
  | "Revoked"
  | "CannotListen"
  | "Unreachable"
  | "Untrusted"
> {}
