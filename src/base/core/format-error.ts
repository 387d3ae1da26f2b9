/**
 * FormatError says that bytes do not follow their format: they are truncated, corrupt, or of an unknown version.
 * Damaged drives cause it, so callers treat the copy as missing.
 */
export class FormatError extends Error {
  constructor(message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = "FormatError";
  }
}
