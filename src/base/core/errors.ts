/**
 * OperatingError is an expected failure, caused by a client, a peer or a drive. Each layer has a closed union of codes.
 * Bugs throw AssertionError (`assert.ts`) instead.
 */
export class OperatingError<Code extends string, Flags = unknown> extends Error {
  constructor(
    readonly code: Code,
    message: string,
    /** Facts for messages and logs. Those on which code branches are declared in `Flags`. */
    readonly detail: Readonly<Record<string, unknown> & Partial<Flags>> = {} as never,
    options?: { cause?: unknown },
  ) {
    super(message, options);
    this.name = new.target.name;
  }
}
