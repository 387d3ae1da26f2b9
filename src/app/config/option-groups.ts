/** Sorts the server's settings by subject, for `sherd help settings` and docs/reference/settings.md. */
import type { OptionName } from "./options.ts";

export interface OptionGroup {
  readonly title: string;
  /** Shown above the group's settings. */
  readonly introduction?: string;
  /** The most commonly used options come first. Every option is in exactly one group. */
  readonly options: readonly OptionName[];
  /** Environment variables that are not in the table of options. */
  readonly variables?: readonly (readonly [name: string, help: string])[];
}

export const OPTION_GROUPS: readonly OptionGroup[] = [
  {
    title: "Credentials and access",
    options: [
      "rootUser",
      "rootPassword",
      "rootAccess",
      "stsDurationMs",
      "objectOwnership",
      "versionActions",
      "replicationWildcard",
      "tierCompliance",
      "allowedDestinations",
    ],
  },
  {
    title: "Network and TLS",
    options: ["address", "certsDir", "certPassword", "configDir", "trustedProxies", "proxyHeader", "sftp"],
  },
  {
    title: "Web console",
    options: [
      "consoleAddress",
      "browser",
      "serverUrl",
      "browserRedirect",
      "browserRedirectUrl",
      "browserSessionMs",
      "consoleAdmin",
      "siteName",
    ],
  },
  {
    title: "Startup",
    options: ["initialBuckets", "initProgram", "readOnly"],
    variables: [
      ["SHERD_VOLUMES", "space-separated endpoints, used if the command line has none"],
      ["SHERD_CONFIG_ENV_FILE", "file of KEY=value lines, which override the environment"],
      ["SHERD_…_FILE", "file that contains a credential, key or password, as in SHERD_ROOT_PASSWORD_FILE"],
    ],
  },
  {
    title: "Drives and parity",
    options: [
      "standardClass",
      "reducedClass",
      "storageClassOptimize",
      "setDriveCount",
      "inlineBlockBytes",
      "allowRootDrive",
      "resizeFrom",
      "moveBytesPerSecond",
    ],
  },
  { title: "Cluster", options: ["node", "clusterSecret", "trustedNetwork"] },
  {
    title: "S3 API",
    options: [
      "region",
      "domains",
      "websiteDomains",
      "corsOrigins",
      "staleUploadMs",
      "leadingSlashes",
      "signatureV2",
      "defaultChecksum",
    ],
  },
  {
    title: "Resources and timeouts",
    options: [
      "memoryLimitBytes",
      "processes",
      "codecThreads",
      "connectionsMax",
      "headerMs",
      "idleMs",
      "drainTimeoutMs",
    ],
  },
  {
    title: "Logs, metrics and alerts",
    options: ["json", "quiet", "debug", "metricsAuth"],
    variables: [
      [
        "SHERD_ALERT_WEBHOOK_ENDPOINT",
        "URL that receives an alert when the store's health changes; related variables end in _AUTH_TOKEN and _DELAY",
      ],
      [
        "SHERD_ALERT_MAIL_SERVER",
        "HOST:PORT of a mail server for alerts; related variables end in _FROM, _TO, _SECURITY, _USERNAME, " +
          "_PASSWORD and _DELAY",
      ],
      ["NO_COLOR", "disable coloured output"],
    ],
  },
  { title: "Scrub and scanner", options: ["scrubDays", "scrubBytesPerSecond", "scanSpeed", "scanGraceMs"] },
  {
    title: "Encryption",
    options: [
      "kmsSecretKey",
      "kmsAutoEncryption",
      "kesEndpoint",
      "kesKeyName",
      "kesApiKey",
      "kesCertFile",
      "kesKeyFile",
      "kesKeyPassword",
      "kesCaPath",
      "vaultEndpoint",
      "vaultToken",
      "vaultKeyName",
      "vaultMount",
      "vaultCaPath",
    ],
  },
  {
    title: "Compression",
    options: ["compressionEnable", "compressionExtensions", "compressionTypes", "compressionEncrypted"],
  },
  {
    title: "Safety overrides",
    introduction:
      "Each of these settings turns off a safety check, and can lose or expose data. Use an override only when a " +
      "message asks for it. An --accept flag applies to one successful start, so remove the flag afterwards.",
    options: ["acceptLoss", "acceptKeyLoss", "acceptCopy", "acceptClock", "ignoredProtections"],
  },
  {
    title: "Internal settings",
    introduction:
      "These settings exist for tests and diagnosis. You do not need them in normal operation, and any release may " +
      "change or remove them.",
    options: ["applyAfterMs", "logSizeBytes", "driveWaitMs", "scanIntervalMs", "bodyIdleMs", "codecIsa", "cores"],
  },
];
