/** Invalid command-line arguments or settings. The message is shown to the user and contains no secrets. */
export class UsageError extends Error {}
