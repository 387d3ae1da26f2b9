/**
 * Returns the error with which `work` fails, and throws if it succeeds.
 *
 * Simulations use this instead of `expect(work).rejects`, which runs an event loop of its own until `work` has settled.
 * In a process that other test files have used, that loop can sleep at each turn, and simulated time takes thousands.
 */
export async function rejectionOf(work: Promise<unknown>): Promise<unknown> {
  try {
    await work;
  } catch (error) {
    return error;
  }
  throw new Error("it has succeeded, but should fail");
}
