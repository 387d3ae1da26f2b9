/**
 * Options for starting and reaching the server that MinIO's units, images and charts set. They are part of the table in
 * `options.ts`.
 */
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
    help: "accepted for MinIO's command lines; its sub-folder certs is the default of --certs-dir",
  }),
  certPassword: row({
    flag: null,
    env: "CERT_PASSWD",
    schema: optionalText,
    fallback: "",
    value: "SECRET",
    help: "password of encrypted private keys in --certs-dir",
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
    help: "buckets to make at the start; :download, :upload or :public gives everybody access",
  }),
  acceptClock: row({
    flag: "accept-clock",
    env: "ACCEPT_CLOCK",
    schema: onOff,
    fallback: "off",
    value: null,
    help: "believe the clock at this start, although it is more than 72 hours ahead of the last run",
  }),
  acceptLoss: row({
    flag: "accept-loss",
    env: "ACCEPT_LOSS",
    schema: onOff,
    fallback: "off",
    value: null,
    help: "start although drives are lost for good, and give up the data that only they had",
  }),
} as const;
