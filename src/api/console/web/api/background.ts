/** Promises that event handlers start and nobody awaits. */

/** Reports a rejection as an uncaught error, which the application shows as a notification. */
export function background(work: Promise<unknown>): void {
  work.catch(reportError);
}

/** Resolves after `ms` milliseconds. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
