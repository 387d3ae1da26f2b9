/**
 * Makes the pages of docs/reference from the tables in the sources. `make reference` writes them; a test says when they
 * differ.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { COMMANDS, EXIT_CODES } from "#app/cli/commands.ts";
import { OTHER_VARIABLES } from "#app/cli/help-text.ts";
import type { OptionRow } from "#app/config/option-row.ts";
import { namesOf, OPTION_ROWS } from "#app/config/options.ts";
import { operationNamed } from "#base/observe/served-operation.ts";
import { KNOWN_DIFFERENCES } from "../../compat/differential/known-differences.ts";
import { setUp } from "../base/observe/metric-samples.ts";

export const ROOT = join(import.meta.dir, "../../..");

const MADE = "<!-- Generated from the sources by `make reference`. Do not edit. -->";

/** Returns the texts of the pages by their paths from the repository's root. */
export async function referencePages(): Promise<Map<string, string>> {
  return new Map([
    ["docs/reference/metrics.md", await metricsPage()],
    ["docs/reference/commands.md", commandsPage()],
    ["docs/reference/settings.md", settingsPage()],
    ["docs/migrate/differences.md", compatibilityPage()],
  ]);
}

/** Only the table of differences from MinIO is made. The rest of the page is written by hand. */
function compatibilityPage(): string {
  const page = readFileSync(join(ROOT, "docs/migrate/differences.md"), "utf8");
  const [before, after] = page.split(/(?<=^\| Request \| sherd \| MinIO \| Reason \|\n.*\n)(?:\|.*\n)*(?=\n)/m);
  if (after === undefined) throw new Error("docs/migrate/differences.md has no table of differences from MinIO");
  const rows = KNOWN_DIFFERENCES.filter(({ forUsers }) => forUsers).map(
    ({ when, sherd, minio, why }) => `| ${when} | ${sherd} | ${minio} | ${why} |\n`,
  );
  return before + rows.join("") + after;
}

function commandsPage(): string {
  const help = (name: string): string => {
    const command = parseCommandLine([...name.split(" "), "--help"], {});
    return command.name === "text" ? command.text.trimEnd() : "";
  };
  return [
    "# Commands",
    "",
    MADE,
    "",
    "`sherd COMMAND --help` prints the same text. Flags may appear anywhere, with one dash or two, as `--name value` or",
    "`--name=value`.",
    "",
    "| exit code | |",
    "|---|---|",
    ...Object.entries(EXIT_CODES).map(([code, words]) => `| ${code} | ${words} |`),
    "",
    "`sherd server` also accepts the flags in [settings](settings.md), which `sherd help settings` prints.",
    "",
    ...Object.keys(COMMANDS).flatMap((name) => [`## sherd ${name}`, "", "```text", help(name), "```", ""]),
  ].join("\n");
}

function settingsPage(): string {
  const rows = OPTION_ROWS.map(([, option]) => option).sort((a, b) => (a.env < b.env ? -1 : 1));
  return [
    "# Settings",
    "",
    MADE,
    "",
    "The order of precedence is: flag, `SHERD_` variable, the same name with `MINIO_`, default. An empty",
    "variable counts as unset. An unknown flag or `SHERD_` variable aborts startup and suggests the closest match.",
    "",
    "Durations are `90s`, `1.5h`, `1h30m`; sizes are `64KiB`, `1GiB`; switches are `on` and `off`.",
    "",
    "| variable | flag | default | |",
    "|---|---|---|---|",
    ...rows.map(settingLine),
    "",
    "| other variables | |",
    "|---|---|",
    ...OTHER_VARIABLES.map(([name, help]) => `| \`${name}\` | ${cell(help)} |`),
    "",
  ].join("\n");
}

function settingLine(option: OptionRow): string {
  const { env, flag, value, fallback, help, isOurs } = option;
  const others = namesOf(option).filter((name) => name !== `SHERD_${env}` && name !== `MINIO_${env}`);
  const also = [
    ...(isOurs === true ? ["no `MINIO_` name"] : []),
    ...(others.length > 0 ? [`also ${others.map((name) => `\`${name}\``).join(", ")}`] : []),
  ];
  const values = flag === null && value !== null ? `\`${cell(value)}\`: ` : "";
  const shownFlag = flag === null ? "" : `\`--${flag}${value === null ? "" : ` ${cell(value)}`}\``;
  const shownDefault = fallback === "" ? "" : `\`${fallback}\``;
  return `| \`SHERD_${env}\` | ${shownFlag} | ${shownDefault} | ${values}${cell(help)}${also.length > 0 ? ` (${also.join("; ")})` : ""} |`;
}

const METRICS = {
  node: "This server, its drives and its background work.",
  cluster: "All of `node`, and capacity, contents and health of the whole store.",
  bucket: "Requests and contents of each bucket.",
  resource: "Memory and load of the machine.",
} as const;

async function metricsPage(): Promise<string> {
  const { metrics } = setUp();
  metrics.requests.end(operationNamed("GetObject"), "b", 200, 0.01, 0, 1);
  metrics.adminRequests.end(operationNamed("ServerInfo"), "", 200, 0.01, 0, 1);
  const shown = new Set<string>();
  const sections: string[] = [];
  for (const [kind, about] of Object.entries(METRICS) as [keyof typeof METRICS, string][]) {
    const text = await metrics.render(kind);
    const rows = [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)/gm)].flatMap(
      ([, name = "", help = "", type]) => (shown.has(name) ? [] : [`| \`${name}\` | ${type} | ${cell(help)} |`]),
    );
    for (const [, name = ""] of text.matchAll(/^# HELP (\S+)/gm)) shown.add(name);
    sections.push(`## ${kind}`, "", about, "", "| name | type | |", "|---|---|---|", ...rows.sort(), "");
  }
  return [
    "# Metrics",
    "",
    MADE,
    "",
    "Each section below is served at `/minio/v2/metrics/SECTION`. See [monitoring](../operate/monitoring.md#prometheus).",
    "Names that begin with `minio_` match MinIO's, so that its dashboards work. Every metric has the label `server`.",
    "",
    ...sections,
  ].join("\n");
}

/** Escapes what would end a cell of a table. */
const cell = (text: string): string => text.replaceAll("|", "\\|");

if (import.meta.main) for (const [path, text] of await referencePages()) writeFileSync(join(ROOT, path), text);
