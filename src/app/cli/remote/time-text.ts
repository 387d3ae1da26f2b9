/** Formats times for the output of commands. */

/** To the minute, such as `2030-01-02 15:04 UTC`. `ms` is since 1970. */
export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
