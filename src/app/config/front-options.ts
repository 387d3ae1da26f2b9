/** Startup options that MinIO's systemd units, images and charts set. They are part of the table in `options.ts`. */
import { row } from "./option-row.ts";
import { bucketList, onOff, optionalText } from "./option-values.ts";

export const FRONT_OPTIONS = {
  configDir: row({
    flag: "config-dir",
    env: "CONFIG_DIR",
    isOurs: true, // MinIO has the flag, but not the variable
    schema: optionalText,
    fallback: "",
    value: "DIR",
    help: "accepted for compatibility with MinIO; its subdirectory certs is the default for --certs-dir",
  }),
  certPassword: row({
    flag: null,
    env: "CERT_PASSWD",
    schema: optionalText,
    fallback: "",
    value: "SECRET",
    help: "passphrase for encrypted private keys in --certs-dir",
    secret: true,
  }),
  initialBuckets: row({
    flag: null,
    env: "BUCKETS",
    aliases: ["MINIO_DEFAULT_BUCKETS"],
    isOurs: true,
    schema: bucketList,
    fallback: "",
    value: "NAME[:ACCESS],…",
    help: "buckets to create at startup; :download, :upload or :public allows anonymous access",
  }),
  initProgram: row({
    flag: null,
    env: "INIT_PROGRAM",
    isOurs: true,
    schema: optionalText,
    fallback: "",
    value: "FILE",
    help:
      "program to run after startup, with the root credentials in the AWS environment variables; " +
      "if the program fails, the server stops",
  }),
  acceptClock: row({
    flag: "accept-clock",
    env: "ACCEPT_CLOCK",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "for one start: trust the clock, even if it is more than 72 hours ahead of the last run",
  }),
  readOnly: row({
    flag: "read-only",
    env: "READ_ONLY",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "change nothing on the drives or on other servers",
  }),
  acceptCopy: row({
    flag: "accept-copy",
    env: "ACCEPT_COPY",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help:
      "for one start: confirm that these copied or moved drives replace the original store, " +
      "which allows deletes in tiers and replication targets",
  }),
  acceptLoss: row({
    flag: "accept-loss",
    env: "ACCEPT_LOSS",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help:
      "for one start: give up the data on permanently lost drives, and merge stale drives, " +
      "which can restore deleted objects",
  }),
} as const;
