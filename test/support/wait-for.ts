/** The one way in which tests wait for something that sends no notification. */

const FIRST_PAUSE_MS = 2;
const LONGEST_PAUSE_MS = 100;
/** Ends a test that hangs with a reason, before the runner ends it without one. No machine is this slow. */
const HANG_MS = 480_000;

type NotYet = false | null | undefined;

/**
 * Calls `probe` until it returns something other than false, null or undefined, and returns that.
 * `what` completes the sentence "waiting for …". An error of `probe` ends the wait.
 */
export async function waitFor<T>(what: string, probe: () => T | NotYet | Promise<T | NotYet>): Promise<T> {
  const startedMs = performance.now();

  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    const value = await probe();
    if (value !== false && value !== null && value !== undefined) return value;

    if (performance.now() - startedMs > HANG_MS) throw new Error(`gave up waiting for ${what}`);
    await Bun.sleep(pauseMs);
  }
}
