/** Options for scanner, scrub and abandoned uploads. They are part of the table in `options.ts`. */
import { row } from "./option-row.ts";
import { durationMs, integerBetween, oneOf, optionalSizeBytes } from "./option-values.ts";

export const MAINTENANCE_OPTIONS = {
  scanSpeed: row({
    flag: "scanner-speed",
    env: "SCANNER_SPEED",
    schema: oneOf(["fastest", "fast", "default", "slow", "slowest"]),
    fallback: "default",
    value: "SPEED",
    help: "speed of the scanner: fastest, fast, default, slow, slowest; a tenth of it while clients are served",
  }),
  scanIntervalMs: row({
    flag: "scanner-interval",
    env: "SCANNER_INTERVAL",
    schema: durationMs,
    fallback: "1h",
    value: "DURATION",
    help: "pause between two rounds of the scanner",
  }),
  scanGraceMs: row({
    flag: "scanner-grace",
    env: "SCANNER_GRACE",
    schema: durationMs,
    fallback: "24h",
    value: "DURATION",
    help: "minimum age of orphaned files before the scanner removes them, and of unreadable versions before quarantine",
  }),
  scrubDays: row({
    flag: "scrub-days",
    env: "SCRUB_DAYS",
    schema: integerBetween(0, 3650),
    fallback: "30",
    value: "N",
    help: "days in which the scrub reads and verifies every shard once; 0 turns it off",
  }),
  scrubBytesPerSecond: row({
    flag: "scrub-bandwidth",
    env: "SCRUB_BANDWIDTH",
    schema: optionalSizeBytes,
    fallback: "",
    value: "SIZE",
    help: "limit for the bytes that the scrub reads from a set per second; default: what --scrub-days needs",
  }),
  staleUploadMs: row({
    flag: null,
    env: "API_STALE_UPLOADS_EXPIRY",
    schema: durationMs,
    fallback: "24h",
    value: "DURATION",
    help: "multipart uploads are removed after so long without a new part",
  }),
} as const;
