/** Options for scanner, scrub and abandoned uploads. They are part of the table in `options.ts`. */
import { row } from "./option-row.ts";
import { durationMs, integerBetween, oneOf, onOff, optionalSizeBytes } from "./option-values.ts";

export const MAINTENANCE_OPTIONS = {
  scanSpeed: row({
    flag: "scanner-speed",
    env: "SCANNER_SPEED",
    schema: oneOf(["fastest", "fast", "default", "slow", "slowest"]),
    fallback: "default",
    value: "SPEED",
    help: "scanner speed: fastest, fast, default, slow, slowest; throttled to a tenth under client load",
  }),
  scanIntervalMs: row({
    flag: "scanner-interval",
    env: "SCANNER_INTERVAL",
    schema: durationMs,
    fallback: "1h",
    value: "DURATION",
    help: "interval between scanner passes",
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
    help: "scrub period: every shard is read and verified once in this many days; 0 disables the scrub",
  }),
  scrubBytesPerSecond: row({
    flag: "scrub-bandwidth",
    env: "SCRUB_BANDWIDTH",
    schema: optionalSizeBytes,
    fallback: "",
    value: "SIZE",
    help: "maximum bytes per second that the scrub reads from a set; default: the rate that --scrub-days needs",
  }),
  moveBytesPerSecond: row({
    flag: "move-bandwidth",
    env: "MOVE_BANDWIDTH",
    schema: optionalSizeBytes.transform((bytes) => bytes ?? 0),
    fallback: "100MiB",
    value: "SIZE",
    help: "bytes per second that a drain or rebalance copies from each set; 0 = no limit",
  }),
  detaches: row({
    flag: "detach",
    env: "DETACH",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "for `sherd pool drain` and `sherd pool rebalance`: start it, and do not wait for it to finish",
  }),
  staleUploadMs: row({
    flag: null,
    env: "API_STALE_UPLOADS_EXPIRY",
    schema: durationMs,
    fallback: "24h",
    value: "DURATION",
    help: "multipart uploads are removed after this long without a new part",
  }),
} as const;
