/** A callback that does nothing. Sharing it spares a closure for each use. */
export function noop(): void {
  // deliberately empty
}
