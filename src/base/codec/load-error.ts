/** Explains why the codec's library did not load. Bun reports the cause only as text, without an error number. */
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";

const CHECK_POLICY = "check that the security policy allows executable memory and memory files (memfd_create)";

/** The first matching row applies. */
const ADVICE: readonly (readonly [cause: RegExp, advice: string])[] = [
  [/too many open files/i, "raise the limit on open files (ulimit -n)"],
  [/file too large/i, "raise the limit on file sizes (ulimit -f)"],
  [/cannot allocate memory|out of memory|ENOMEM/i, "give the machine or the container more memory"],
  [/symbol|ELF |file too short/i, "the library is damaged or from another build: reinstall or rebuild sherd"],
  [/not permitted|permission denied|failed to map segment|requires the JIT/i, CHECK_POLICY],
];

/**
 * Returns the `CodecNotLoaded` error for `cause`, with advice only if the cause is recognized. `lacksMemoryFile` means
 * that `memfd_create` failed first, so that `cause` describes only the fallback to a file on disk.
 */
export function codecLoadError(cause: unknown, lacksMemoryFile: boolean): OperatingError<"CodecNotLoaded"> {
  const reason = messageOf(cause);
  const recognized = ADVICE.find(([pattern]) => pattern.test(reason))?.[1];
  const advice = recognized ?? (lacksMemoryFile ? CHECK_POLICY : null);

  const message = `cannot load the codec (${reason})`;
  return new OperatingError("CodecNotLoaded", advice === null ? message : `${message}; ${advice}`);
}
