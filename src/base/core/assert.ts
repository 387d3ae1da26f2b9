/**
 * Assertions about the program's own state. They stay on in production. Input from clients, peers and drives is never
 * asserted, but checked. The message is built even if the assertion holds, so it must be a constant on paths that every
 * request takes.
 */
export class AssertionError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "AssertionError";
  }
}

/**
 * Checks an invariant, and throws AssertionError if `condition` is false. That ends the current HTTP request or the
 * round of a background loop, and is logged. Anywhere else it ends the process.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Returns `value`, and throws AssertionError if it is null or undefined. */
export function present<T>(value: T | null | undefined, what: string): T {
  if (value === null || value === undefined) throw new AssertionError(`${what} is missing`);
  return value;
}

/**
 * The rejection handler of a promise that nobody awaits, and that rejects only for a bug. The error stays unhandled,
 * which ends the process.
 */
export function crash(error: unknown): never {
  throw error;
}
