/** The line "N passed, N failed, N skipped", with which every test command ends. */

const COUNTS_LINE = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm;

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export function formatCounts({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}

export function sumOf(all: readonly Counts[]): Counts {
  const total = (field: keyof Counts): number => all.reduce((sum, counts) => sum + counts[field], 0);
  return { passed: total("passed"), failed: total("failed"), skipped: total("skipped") };
}

/**
 * Returns the last counts in a command's output. A command that prints no counts is one test. A command that did not
 * exit with 0 has at least one failure, whatever the command printed.
 */
export function countsOf(output: string, exitCode: number | null): Counts {
  const failedMin = exitCode === 0 ? 0 : 1;
  const line = [...output.matchAll(COUNTS_LINE)].at(-1);
  if (line === undefined) return { passed: 1 - failedMin, failed: failedMin, skipped: 0 };

  return { passed: Number(line[1]), failed: Math.max(Number(line[2]), failedMin), skipped: Number(line[3] ?? 0) };
}
