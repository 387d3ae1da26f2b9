/** The options and operands of `sherd lifecycle` and `sherd tier`. */
import { z } from "zod";
import type { Environment, ReadSettingFile } from "../environment-files.ts";
import { row } from "../option-row.ts";
import { anyText, onOff } from "../option-values.ts";
import { UsageError } from "../usage-error.ts";
import { type RemoteOperand, remoteOperandOf, rootKeys } from "./remote-operand.ts";

const VERBS = ["preview", "status", "start"] as const;

const optionalDate = z
  .string()
  .refine(
    (text) => text === "" || (/^\d{4}-\d\d-\d\d(T.+(Z|[+-]\d\d:\d\d))?$/.test(text) && !Number.isNaN(Date.parse(text))),
    "expected a date such as 2030-01-02 or 2030-01-02T15:04:05Z",
  );

export const LIFECYCLE_OPTIONS = {
  rulesFile: row({
    flag: "rules",
    env: "RULES",
    isOurs: true,
    schema: anyText,
    fallback: "",
    value: "FILE",
    isForCommand: true,
    help: "try these rules, in S3's XML or the JSON of `mc` or the AWS CLI",
  }),
  tierContent: row({
    flag: "content",
    env: "TIER_CONTENT",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    isForCommand: true,
    help: "also download every object, and check it against its hashes",
  }),
  previewAt: row({
    flag: "at",
    env: "AT",
    isOurs: true,
    schema: optionalDate,
    fallback: "",
    value: "DATE",
    isForCommand: true,
    help: "show what is due on this date instead of now",
  }),
} as const;

export interface LifecycleOperands {
  readonly verb: (typeof VERBS)[number];
  readonly server: RemoteOperand;
  /** The content of the file of `--rules`, or null. */
  readonly rules: string | null;
}

/** `words`: the arguments after "lifecycle". Throws UsageError. */
export function lifecycleOperandsOf(
  words: readonly string[],
  options: { readonly rootUser: string; readonly rootPassword: string; readonly rulesFile: string },
  { env, read }: { readonly env: Environment; readonly read: ReadSettingFile },
): LifecycleOperands {
  const [typed, target, extra] = words;
  const verb = VERBS.find((known) => known === typed);
  if (verb === undefined) throw new UsageError(`sherd lifecycle has these commands: ${VERBS.join(", ")}`);

  const operands = verb === "preview" ? "one server and bucket" : "one server, or one bucket";
  const usage = `sherd lifecycle ${verb} needs ${operands}: for example prod/logs or http://node1:9000/logs`;
  if (target === undefined || extra !== undefined) throw new UsageError(usage);
  const server = remoteOperandOf(target, rootKeys(options), env, read);
  if (server.prefix !== "" || (verb === "preview" && server.bucket === "")) throw new UsageError(usage);

  if (options.rulesFile === "") return { verb, server, rules: null };
  if (verb !== "preview") throw new UsageError("--rules is only for sherd lifecycle preview");

  const file = read(options.rulesFile);
  if (file.kind !== "text") {
    throw new UsageError(`${options.rulesFile} ${file.kind === "absent" ? "does not exist" : file.why}`);
  }
  return { verb, server, rules: rulesXml(options.rulesFile, file.text) };
}

/** `mc ilm rule export` and the AWS CLI write S3's document as JSON, with plural names for repeated elements. */
function rulesXml(path: string, text: string): string {
  if (text.trimStart().startsWith("<")) return text;

  try {
    return elementOf("LifecycleConfiguration", z.looseObject({ Rules: z.array(z.unknown()) }).parse(JSON.parse(text)));
  } catch {
    throw new UsageError(`${path} is neither a LifecycleConfiguration in XML nor JSON with a list "Rules"`);
  }
}

function elementOf(name: string, value: unknown): string {
  if (value === null) return "";
  if (Array.isArray(value)) return value.map((item) => elementOf(name.replace(/s$/, ""), item)).join("");

  const content =
    typeof value === "object"
      ? Object.entries(value).map(([child, inner]) => elementOf(child, inner))
      : [Bun.escapeHTML(String(value))];
  return `<${name}>${content.join("")}</${name}>`;
}

export interface TierOperands {
  readonly verb: "verify" | "recall";
  readonly server: RemoteOperand;
  readonly tierName: string;
}

/** `words`: the arguments after "tier". Throws UsageError. */
export function tierOperandsOf(
  [verb, target, name, extra]: readonly string[],
  options: { readonly rootUser: string; readonly rootPassword: string },
  { env, read }: { readonly env: Environment; readonly read: ReadSettingFile },
): TierOperands {
  const usage = new UsageError("usage: sherd tier verify|recall SERVER[/BUCKET] TIER");
  if ((verb !== "verify" && verb !== "recall") || target === undefined || extra !== undefined) throw usage;

  const server = remoteOperandOf(target, rootKeys(options), env, read);
  if (name === undefined || !/^\w[^/]*$/.test(name) || server.prefix !== "") throw usage;
  return { verb, server, tierName: name.toUpperCase() };
}
