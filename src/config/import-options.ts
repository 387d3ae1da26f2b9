/** The options of `sherd import` and `sherd replicate verify`, and their two operands. */
import { z } from "zod";
import { parseRfc3339 } from "../core/formats/go-time.ts";
import type { Environment, ReadSettingFile } from "./environment-files.ts";
import { type RemoteOperand, remoteOperandOf, type UrlKeys } from "./operands/remote-operand.ts";
import { row } from "./option-row.ts";
import { anyText, integerBetween, onOff } from "./option-values.ts";
import { UsageError } from "./usage-error.ts";

const optionalTimeMs = z
  .string()
  .refine((text) => text === "" || parseRfc3339(text) !== null, "expected a time such as 2030-01-02T15:04:05Z")
  .transform((text) => (text === "" ? null : Date.parse(text)));

export const switchRow = (flag: string, help: string) =>
  row({
    flag,
    env: flag.toUpperCase(),
    isOurs: true,
    isForCommand: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help,
  });

const keyRow = (env: string, help: string) =>
  row({
    flag: null,
    env,
    isOurs: true,
    isForCommand: true,
    schema: anyText,
    fallback: "",
    value: "KEY",
    help,
    secret: true,
  });

export const IMPORT_OPTIONS = {
  follow: switchRow("follow", "keep copying changes, deletes too, until interrupted"),
  final: switchRow("final", "copy and delete until both sides are equal, then apply lifecycle rules and quotas"),
  sinceMs: row({
    flag: "since",
    env: "SINCE",
    isOurs: true,
    schema: optionalTimeMs,
    fallback: "",
    value: "TIME",
    isForCommand: true,
    help: "with --final, after clients have switched: copy only versions written from this time on",
  }),
  deep: switchRow("deep", "also read and verify the content"),
  workers: row({
    flag: "workers",
    env: "WORKERS",
    isOurs: true,
    schema: integerBetween(1, 64),
    fallback: "16",
    value: "N",
    isForCommand: true,
    help: "keys that are processed at once",
  }),
  fromAccessKey: keyRow(
    "FROM_ACCESS_KEY",
    "access key of the first URL of `sherd import` and `sherd replicate verify`",
  ),
  fromSecretKey: keyRow(
    "FROM_SECRET_KEY",
    "secret key of the first URL; without the pair, the root credentials are used",
  ),
  toAccessKey: keyRow("TO_ACCESS_KEY", "access key of the second URL of `sherd import` and `sherd replicate verify`"),
  toSecretKey: keyRow("TO_SECRET_KEY", "secret key of the second URL; without the pair, the root credentials are used"),
} as const;

type Options = { readonly [Name in keyof typeof IMPORT_OPTIONS]: z.output<(typeof IMPORT_OPTIONS)[Name]["schema"]> } & {
  readonly rootUser: string;
  readonly rootPassword: string;
};

/** Reads the operands of a command that works on two servers. Throws UsageError. */
export function twoOperandsOf(
  name: "import" | "replicate verify",
  operands: readonly string[],
  options: Options,
  settings: { readonly env: Environment; readonly read: ReadSettingFile },
): { readonly from: RemoteOperand; readonly to: RemoteOperand } {
  const [first, second] = operands;
  if (first === undefined || second === undefined || operands.length > 2) {
    throw new UsageError(`sherd ${name} needs two servers or buckets: for example sherd ${name} old/photos new/photos`);
  }
  if (options.follow && options.final) throw new UsageError("--follow and --final exclude each other");
  if (options.sinceMs !== null && !options.final) throw new UsageError("--since needs --final");

  const keysOf = (side: string, accessKey: string, secretKey: string): UrlKeys => {
    const from = `SHERD_${side}_ACCESS_KEY and SHERD_${side}_SECRET_KEY`;
    if ((accessKey === "") !== (secretKey === "")) throw new UsageError(`set both ${from}`);
    return { accessKey: accessKey || options.rootUser, secretKey: secretKey || options.rootPassword, from };
  };
  const { env, read } = settings;
  const from = remoteOperandOf(first, keysOf("FROM", options.fromAccessKey, options.fromSecretKey), env, read);
  const to = remoteOperandOf(second, keysOf("TO", options.toAccessKey, options.toSecretKey), env, read);

  if (from.bucket === "" && to.bucket !== "") {
    throw new UsageError("a whole server does not fit into one bucket: name a bucket on both sides, or on neither");
  }
  if (to.prefix !== "" && to.prefix !== from.prefix) {
    throw new UsageError("keys keep their names: give a prefix on the first side only");
  }

  const bucket = to.bucket || from.bucket;
  if (from.origin === to.origin && from.bucket === bucket) throw new UsageError("both operands name the same place");
  return { from, to: { ...to, bucket, prefix: from.prefix } };
}
