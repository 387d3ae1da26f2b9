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

/** Returns what `decode` returns, or null if it throws FormatError. */
export function unlessMalformed<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}
