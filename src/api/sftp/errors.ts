/** SftpError is a failed SFTP request. Its code names the status that the client gets. */
import { OperatingError } from "#base/core/errors.ts";

export class SftpError extends OperatingError<"noSuchFile" | "permissionDenied" | "failure" | "unsupported"> {}
