/** `sherd lifecycle`: previews rules, shows the state of the passes, and starts found rules on a running server. */

import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import type { Connection } from "#app/client/connection.ts";
import { jsonLines } from "#app/client/json-lines.ts";
import type { RemotePath } from "#app/client/places.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { durationText } from "#base/observe/progress.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { type LifecycleCounts, PREVIEW, type Preview, STATUS_ROW, type StatusRow } from "#base/responses/lifecycle.ts";
import type { Print } from "./operands.ts";
import { timeText } from "./time-text.ts";

const PATH = "/minio/admin/v3/lifecycle";
const DATE = /^\d{4}-\d\d-\d\d(T.+(Z|[+-]\d\d:\d\d))?$/;

export async function previewRules({ server, bucket }: RemotePath, call: Call, print: Print): Promise<number> {
  const at = call.text("at") ?? "";
  if (at !== "" && (!DATE.test(at) || Number.isNaN(Date.parse(at)))) {
    throw new UsageError(`--at "${at}": expected a date such as 2030-01-02 or 2030-01-02T15:04:05Z`);
  }

  const path = call.text("rules");
  const rules = path ? rulesXml(path, await call.document(path)) : "";
  const result = await preview(server, { bucket, at, rules }, call);

  const hasRules = (result.rules ?? []).length > 0;
  print(shown(call, result, [...previewLines(bucket, result), ...(hasRules ? ["Nothing was changed."] : [])]));
  return 0;
}

export async function startRules({ server, bucket }: RemotePath, call: Call, print: Print): Promise<number> {
  const query = { bucket: bucket || undefined };
  const names = z.array(z.string()).parse(await server.json({ method: "POST", path: `${PATH}/start`, query }));

  print(
    shown(call, names, names.length === 0 ? noRules(bucket) : names.map((name) => `${name}: the rules are active`)),
  );
  return 0;
}

/** Returns the exit code: 1 if a bucket's rules are not carried out, or its state is not known. */
export async function lifecycleStatus({ server, bucket }: RemotePath, call: Call, print: Print): Promise<number> {
  const query = { bucket: bucket || undefined };
  const buckets = z.array(STATUS_ROW).parse(await server.json({ method: "GET", path: `${PATH}/status`, query }));

  print(shown(call, buckets, buckets.length === 0 ? noRules(bucket) : buckets.flatMap(statusLines)));
  return buckets.some(needsAttention) ? 1 : 0;
}

function shown(call: Call, value: unknown, lines: readonly string[]): string {
  return `${call.has("json") ? JSON.stringify(value) : lines.join("\n")}\n`;
}

function noRules(bucket: string): string[] {
  return [bucket === "" ? "No bucket has lifecycle rules." : `${bucket} has no lifecycle rules.`];
}

/**
 * Converts lifecycle rules to XML, unless they are XML already. `mc ilm rule export` and the AWS CLI write S3's
 * document as JSON, with plural names for repeated elements.
 */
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

function needsAttention(status: StatusRow): boolean {
  if ("error" in status) return true;
  const hasFailed = [status.running, status.last].some((pass) => pass !== null && pass.failed > 0);
  return hasFailed || status.isOverdue || status.failingTransitions !== null;
}

/**
 * Runs a lifecycle preview on the server, and shows its progress. `at` is a date, or "" for now. `rules` is a document
 * to use instead of the bucket's rules. Throws RemoteError if the request fails or the preview ends early.
 */
export async function preview(
  server: Connection,
  { bucket, at, rules }: { readonly bucket: string; readonly at: string; readonly rules?: string },
  { progress }: Call,
): Promise<Preview> {
  const query = { bucket, at: at || undefined };
  const body = Buffer.from(rules ?? "");
  using response = await server.send({ method: "POST", path: `${PATH}/preview`, query, body });
  using _ = { [Symbol.dispose]: () => progress.end() };

  for await (const line of jsonLines(response.body, PREVIEW)) {
    progress.show({ done: line.keys, total: null, unit: "keys" });
    if (line.rules !== undefined) return line;
  }
  throw new RemoteError("BadResponse", `${server.name} ended the preview early: see its log`);
}

export function previewLines(bucket: string, { keys, atMs, rules = [] }: Preview): string[] {
  if (rules.length === 0) return [`${bucket} has no lifecycle rules: try some with --rules FILE.`];
  return [
    `${bucket}: ${counted(keys, "key")} searched. Due at ${timeText(atMs)}:`,
    ...rules.flatMap((rule) => [
      `  rule ${JSON.stringify(rule.id)}: ${rule.isEnabled ? countsText(rule, "would be ") : "disabled"}`,
      ...rule.examples.map((key) => `    ${JSON.stringify(key)}`),
    ]),
  ];
}

function statusLines(status: StatusRow): string[] {
  if ("error" in status) return [`${status.bucket}: not known, because ${status.error}`];

  const { bucket, rules, hasStarted, nextMs, isOverdue, running, last, failingTransitions } = status;
  const due = isOverdue ? "a pass is overdue by more than a day: see the server's log" : "a pass is due now";
  const next = nextMs === null ? due : `next pass at ${timeText(nextMs)}`;
  const start = nextMs === null ? "a day after their dry run" : `at ${timeText(nextMs)}`;
  const waiting = `found on the drives; they start ${start}, or with "sherd lifecycle start"`;
  const schedule = hasStarted ? next : waiting;
  const state = rules === 0 ? "nothing to do" : schedule;

  const lines = [`${bucket}: ${counted(rules, "enabled rule")}, ${state}`];
  for (const pass of [running, last]) {
    if (pass === null) continue;
    const kind = pass.isDryRun ? "dry run" : "pass";
    const when =
      pass.endedMs === null
        ? `${kind} since ${timeText(pass.startedMs)}`
        : `last ${kind} ended ${timeText(pass.endedMs)}`;

    lines.push(
      `  ${when}: ${counted(pass.keys, "key")} searched, ${countsText(pass, pass.isDryRun ? "would be " : "")}`,
    );
    if (pass.failed > 0) {
      lines.push(`  ${counted(pass.failed, "key")} failed; the last was ${JSON.stringify(pass.failure)}`);
    }
  }

  if (failingTransitions !== null) {
    const { keys, ageMs, failure } = failingTransitions;
    lines.push(
      `  transitions fail for at least ${counted(keys, "key")}; the oldest has been due for ${durationText(ageMs / 1000)}`,
      `  the last failure was ${JSON.stringify(failure)}`,
    );
  }
  return lines;
}

function countsText(counts: LifecycleCounts, would: string): string {
  const parts: [number, string][] = [
    [counts.versions, `${counted(counts.versions, "version")} (${bytesText(counts.bytes)}) ${would}removed`],
    [counts.markersAdded, `${counted(counts.markersAdded, "delete marker")} ${would}added`],
    [counts.markersRemoved, `${counted(counts.markersRemoved, "delete marker")} ${would}removed`],
    [counts.uploads, `${counted(counts.uploads, "upload")} ${would}aborted`],
    [counts.transitions, `${counted(counts.transitions, "version")} due for a tier`],
    [counts.held, `${counted(counts.held, "version")} due but locked or not replicated yet`],
  ];
  return parts.flatMap(([count, text]) => (count === 0 ? [] : [text])).join(", ") || "nothing due";
}
