/** Preloaded into a server: every operation that takes a millisecond counts as a long one. */
import { KEEP_ALIVE } from "#api/s3/call/early-response.ts";

KEEP_ALIVE.intervalMs = 0;
