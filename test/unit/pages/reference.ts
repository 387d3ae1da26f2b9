/**
 * Makes the pages of docs/reference from the tables in the sources. `make reference` writes them; a test says when they
 * differ.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { COMMANDS, EXIT_CODES } from "#app/cli/commands.ts";
import { OPTION_GROUPS, type OptionGroup } from "#app/config/option-groups.ts";
import type { OptionRow } from "#app/config/option-row.ts";
import { namesOf, OPTIONS } from "#app/config/options.ts";
import { supervisorFamilies } from "#base/observe/metrics/metric-totals.ts";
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
    "This page describes each `sherd` command. To read the same text in a terminal, run `sherd COMMAND --help`.",
    "For buckets, objects and users, see [the client](../features/client.md). For all flags and variables of",
    "`sherd server`, see [Settings](settings.md).",
    "",
    "You can put flags before or after the operands, with one dash or two. For example, `--address :9100` and",
    "`-address=:9100` are equivalent.",
    "",
    "The commands share the following exit codes. Each command's section explains what code 1 means for that command.",
    "",
    "| exit code | meaning |",
    "|---|---|",
    ...Object.entries(EXIT_CODES).map(([code, words]) => `| ${code} | ${words} |`),
    "",
    ...Object.keys(COMMANDS).flatMap((name) => [`## sherd ${name}`, "", "```text", help(name), "```", ""]),
  ].join("\n");
}

function settingsPage(): string {
  return [
    "# Settings",
    "",
    MADE,
    "",
    "This page lists the flags and environment variables of `sherd server`. To read the list in a terminal, run",
    "`sherd help settings`. Most deployments need to set only `SHERD_ROOT_USER` and `SHERD_ROOT_PASSWORD`. After you",
    "change a flag or variable, restart the server.",
    "",
    "For each setting, sherd uses the first value that it finds in this order:",
    "",
    "1. The flag, such as `--address`.",
    "2. The `SHERD_` variable, such as `SHERD_ADDRESS`.",
    "3. The same variable with the prefix `MINIO_`, such as `MINIO_ADDRESS`, unless the description excludes that",
    "   prefix. Any other names in the description come next.",
    "4. For some settings, the value [stored on the drives](../migrate/in-place.md#stored-settings).",
    "5. The default.",
    "",
    "An empty variable counts as unset. If you misspell a flag or a `SHERD_` variable, the server refuses to start and",
    "suggests the closest match.",
    "",
    "Write durations as `90s`, `1.5h` or `1h30m`, sizes as `64KiB` or `1GiB`, and switches as `on` or `off`.",
    "",
    "Separate guides describe the settings of [identity providers](../features/identities.md),",
    "[event targets](../features/events.md) and [audit targets](../operate/audit.md).",
    "",
    ...OPTION_GROUPS.flatMap(settingsSection),
  ].join("\n");
}

function settingsSection({ title, introduction, options, variables = [] }: OptionGroup): string[] {
  return [
    `## ${title}`,
    "",
    ...(introduction === undefined ? [] : [introduction, ""]),
    "| variable | flag | default | description |",
    "|---|---|---|---|",
    ...options.map((name) => settingLine(OPTIONS[name])),
    ...variables.map(([name, help]) => `| \`${name}\` |  |  | ${cell(help)} |`),
    "",
  ];
}

function settingLine(option: OptionRow): string {
  const { env, flag, value, fallback, help, isOurs } = option;
  const others = namesOf(option).filter((name) => name !== `SHERD_${env}` && name !== `MINIO_${env}`);
  const also = [
    ...(isOurs === true ? ["`SHERD_` prefix only"] : []),
    ...(others.length > 0 ? [`also ${others.map((name) => `\`${name}\``).join(", ")}`] : []),
  ];
  const values = flag === null && value !== null ? `\`${cell(value)}\`: ` : "";
  const shownFlag = flag === null ? "" : `\`--${flag}${value === null ? "" : ` ${cell(value)}`}\``;
  const shownDefault = fallback === "" ? "" : `\`${fallback}\``;
  return `| \`SHERD_${env}\` | ${shownFlag} | ${shownDefault} | ${values}${cell(help)}${also.length > 0 ? ` (${also.join("; ")})` : ""} |`;
}

const METRICS = {
  node: "These metrics describe the node that you scrape, including its drives and background work.",
  cluster: "This endpoint serves all `node` metrics, and adds the capacity, usage and health of the whole store.",
  bucket: "These metrics describe the requests and usage of each bucket.",
  resource: "These metrics describe the memory and load of the machine.",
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
    sections.push(`## ${kind}`, "", about, "", "| name | type | description |", "|---|---|---|", ...rows.sort(), "");
  }
  return [
    "# Metrics",
    "",
    MADE,
    "",
    "This page lists sherd's Prometheus metrics. To set up scraping, alerts and a dashboard, see",
    "[Monitoring](../operate/monitoring.md#prometheus).",
    "",
    "Each section corresponds to one endpoint on the S3 port. For example, you scrape the `cluster` metrics from",
    "`/minio/v2/metrics/cluster`. Every metric has a `server` label, which names the reporting node.",
    "",
    "Metrics that begin with `minio_` have the same names as in MinIO, so you can keep your MinIO dashboards. Metrics",
    "that begin with `sherd_` exist only in sherd.",
    "",
    ...sections,
    "## Several processes",
    "",
    "A node with [several processes](../deploy/sizing.md#cores) also reports these metrics.",
    "",
    "| name | type | description |",
    "|---|---|---|",
    ...supervisorFamilies({ processes: 0, serving: 0, restarts: 0, residentBytes: 0 })
      .filter(({ name }) => !shown.has(name))
      .map(({ name, type, help }) => `| \`${name}\` | ${type} | ${cell(help)} |`),
    "",
  ].join("\n");
}

/** Escapes what would end a cell of a table. */
const cell = (text: string): string => text.replaceAll("|", "\\|");

if (import.meta.main) for (const [path, text] of await referencePages()) writeFileSync(join(ROOT, path), text);
