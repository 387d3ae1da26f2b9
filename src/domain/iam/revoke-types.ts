/** Revoke types, by which sessions are told apart. The console's browser application imports this too. */

/** How the revoke type of each session of the console begins. */
export const CONSOLE_SESSION = "console-";
