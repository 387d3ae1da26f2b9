/**
 * Flags of `minio server` that sherd does not implement. Most are accepted and logged, so that command lines need no
 * change. A flag is rejected if users may depend on its effect.
 */
import { UsageError } from "./usage-error.ts";

/** Flag → whether it has a value. */
const WITHOUT_EFFECT: Readonly<Record<string, boolean>> = {
  anonymous: false,
  compat: false,
  "no-compat": false,
  "log-compress": false,
  "log-dir": true,
  "log-prefix": true,
  listeners: true,
  interface: true,
  "conn-user-timeout": true,
  "dns-cache-ttl": true,
  "max-idle-conns-per-host": true,
  "crossdomain-xml": true,
  "send-buf-size": true,
  "recv-buf-size": true,
};

const REFUSED: Readonly<Record<string, string>> = {
  ftp: "there is no FTP server; use --sftp, or an S3 client such as rclone",
  config: "YAML configuration is not supported; pass its settings as flags and variables",
};

/**
 * Looks up a flag that is accepted without effect. Returns null for all others. Throws UsageError for flags that are
 * refused.
 */
export function flagWithoutEffect(name: string): { readonly takesValue: boolean } | null {
  const reason = Object.hasOwn(REFUSED, name) ? REFUSED[name] : undefined;
  if (reason !== undefined) throw new UsageError(`--${name}: ${reason}`);
  return Object.hasOwn(WITHOUT_EFFECT, name) ? { takesValue: WITHOUT_EFFECT[name] === true } : null;
}

/**
 * Whether the value is meant for MinIO's `--log-size`, the size of a log file in bytes. It is smaller than any commit
 * log.
 */
export function isSizeOfLogFile(flag: string, text: string): boolean {
  return flag === "log-size" && /^\d{1,8}$/.test(text) && Number(text) < 48 * 1024 * 1024;
}
