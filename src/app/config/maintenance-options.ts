/** Options for scanner, scrub and abandoned uploads. They are part of the table in `options.ts`. */
import { row } from "./option-row.ts";
import { durationMs, integerBetween, oneOf, optionalSizeBytes } from "./option-values.ts";

const DAY_MS = 24 * 3_600_000;

export const MAINTENANCE_OPTIONS = {
  scanSpeed: row({
    flag: "scanner-speed",
    env: "SCANNER_SPEED",
    schema: oneOf(["fastest", "fast", "default", "slow", "slowest"]),
    fallback: "default",
    ifInvalid: "default",
    value: "SPEED",
    help: "scanner speed: fastest, fast, default, slow, slowest; throttled to a tenth under client load",
  }),
  scanIntervalMs: row({
    flag: "scanner-interval",
    env: "SCANNER_INTERVAL",
    isOurs: true,
    schema: durationMs,
    fallback: "1h",
    value: "DURATION",
    help:
      "pause between scanner rounds (each checks 10,000 keys per erasure set), " +
      "and between cleanups of abandoned uploads",
  }),
  scanGraceMs: row({
    flag: "scanner-grace",
    env: "SCANNER_GRACE",
    isOurs: true,
    schema: durationMs,
    fallback: "24h",
    value: "DURATION",
    help: "minimum age of orphaned files before they are removed, and of unreadable versions before quarantine",
  }),
  scrubDays: row({
    flag: "scrub-days",
    env: "SCRUB_DAYS",
    isOurs: true,
    schema: integerBetween(0, 3650),
    fallback: "30",
    value: "N",
    help:
      "read and verify every shard once in this many days; " +
      "0 disables the scrub, which is the only check of all data",
  }),
  scrubBytesPerSecond: row({
    flag: "scrub-bandwidth",
    env: "SCRUB_BANDWIDTH",
    isOurs: true,
    schema: optionalSizeBytes.transform((bytes) => bytes || null), // a rate of 0 would stop the scrub unnoticed
    fallback: "",
    value: "SIZE",
    help: "maximum bytes per second that the scrub reads from a set; default or 0: the rate that --scrub-days needs",
  }),
  moveBytesPerSecond: row({
    flag: "move-bandwidth",
    env: "MOVE_BANDWIDTH",
    isOurs: true,
    schema: optionalSizeBytes.transform((bytes) => bytes ?? 0),
    fallback: "100MiB",
    value: "SIZE",
    help: "maximum bytes per second that a resize, drain or rebalance copies from each erasure set; 0 means no limit",
  }),
  staleUploadMs: row({
    flag: null,
    env: "API_STALE_UPLOADS_EXPIRY",
    schema: durationMs.transform((ms) => ms || DAY_MS), // as in MinIO; 0 would remove every upload in progress
    fallback: "24h",
    ifInvalid: "24h",
    value: "DURATION",
    help: "multipart uploads are removed after this long without a new part",
  }),
} as const;
