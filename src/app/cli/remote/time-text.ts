/** Formats times for the output of commands. */

/** Formats ms since 1970 to the minute, such as `2030-01-02 15:04 UTC`. */
export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
