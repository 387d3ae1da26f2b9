/** The output of `sherd --help`, `sherd COMMAND --help` and `sherd help settings`, generated from the tables. */
import { FLAGS, type FlagName, type FlagRow } from "#app/client/flags.ts";
import { OPTION_GROUPS, type OptionGroup } from "#app/config/option-groups.ts";
import type { OptionRow } from "#app/config/option-row.ts";
import { OPTION_ROWS, OPTIONS } from "#app/config/options.ts";
import { VERSION } from "#app/config/version.ts";
import { COMMANDS, CONNECTION_FLAGS, type CommandName, type CommandRow, EXIT_CODES } from "./commands.ts";

const COLUMNS_MAX = 100;

type Row = readonly [left: string, right: string];

const ENDPOINTS =
  "An endpoint is a drive's directory, or its URL in a cluster. {1...4} expands to 1 2 3 4. " +
  "With this notation, each argument is a pool.";

const ONE_SERVER =
  "SERVER is a client alias, HOST:PORT or a URL. " +
  "Without an alias, the credentials come from SHERD_ROOT_USER and SHERD_ROOT_PASSWORD.";

const SERVER_OR_ENDPOINTS =
  "To heal a stopped server, name the directories of its drives instead. Write ./data if data is also an alias.";

const TWO_SERVERS =
  "Each operand is ALIAS[/BUCKET[/PREFIX]], with a client alias or a URL as ALIAS. For a URL in the first " +
  "operand, set SHERD_FROM_ACCESS_KEY and SHERD_FROM_SECRET_KEY. For a URL in the second operand, set " +
  "SHERD_TO_ACCESS_KEY and SHERD_TO_SECRET_KEY. The default is the root credentials.";

const CREDENTIALS: readonly Row[] = [
  ["SHERD_ROOT_USER", "access key of the administrator (default minioadmin)"],
  ["SHERD_ROOT_PASSWORD", "secret key, at least 8 characters (default minioadmin)"],
];

/** The client's texts name variables that these commands do not read. */
const OWN_HELP: Readonly<Record<string, string>> = {
  json: "print JSON",
  insecure: "accept any TLS certificate",
  force: "replace a heal that the server is running on the same path",
};

/** The commands of each of these groups share a row, so that the list fits a screen. */
export const GROUPS: Readonly<Record<string, string>> = {
  pool: "drain or rebalance the pools of a running server",
  replicate: "compare sites, and see or retry failed replication",
  tier: "check or empty a remote tier",
  drive: "apply or repair the commit logs of drives",
  lifecycle: "see what lifecycle rules remove",
  upgrade: "check and finish an upgrade",
};

/** Returns the overview of all commands. */
export function shortHelp(): string {
  return page([
    `sherd ${VERSION}: S3-compatible, erasure-coded object storage on MinIO's drive format`,
    table([
      ["sherd server ./data{1...4}", "run a test server on four directories"],
      ["sherd plan /mnt/disk{1...4}", "check whether MinIO's drives can be taken over; writes nothing"],
    ]),
    `Commands:\n${table(commandRows())}`,
    "Run sherd COMMAND --help for a command's flags, or sherd help settings for all settings.",
  ]);
}

function commandRows(): Row[] {
  const byFirstWord = Map.groupBy(Object.entries<CommandRow>(COMMANDS), ([name]) => name.split(" ")[0] as string);
  return [...byFirstWord].map(([word, rows]) => {
    const verbs = rows.map(([name]) => name.slice(word.length + 1)).join(", ");
    return word in GROUPS ? [`${word} …`, `${GROUPS[word]}: ${verbs}`] : [word, rows[0]?.[1].purpose ?? ""];
  });
}

/** Returns the list of the commands that begin with `group`, a key of GROUPS. */
export function groupHelp(group: string): string {
  const commands = Object.entries<CommandRow>(COMMANDS).filter(([name]) => name.startsWith(`${group} `));
  const rows = commands.map(([name, { purpose }]): Row => [name.slice(group.length + 1), purpose]);
  const examples = commands.map(([, command]) => `  ${command.examples[0]}`);

  return page([
    `sherd ${group}: ${GROUPS[group]}`,
    `Usage: sherd ${group} COMMAND [FLAGS] …`,
    `Commands:\n${table(rows)}`,
    `Examples:\n${examples.join("\n")}`,
    `Run sherd ${group} COMMAND --help for a command's flags and exit codes.`,
  ]);
}

export function commandHelp(name: CommandName): string {
  const command: CommandRow = COMMANDS[name];
  const { purpose, operands, examples } = command;
  const opensDrives = /ENDPOINT|DRIVE/.test(operands);
  const onDrives = command.remote === undefined ? "Run this command" : "On drives, run this command";
  const flags = flagsOf(command).map((flag): Row => [flagText(flag), flag.help]);

  return page([
    paragraph(`sherd ${name}: ${purpose}`),
    `Usage: sherd ${name} [FLAGS] ${operands}`.trimEnd(),
    paragraph(aboutOperands(command)),
    `Examples:\n${examples.map((example) => `  ${example}`).join("\n")}`,
    flags.length === 0 ? "" : `Flags:\n${table(flags)}`,
    name === "server" ? `Environment:\n${table(CREDENTIALS)}` : "",
    name === "server" ? "Run sherd help settings for all flags and variables." : "",
    opensDrives && name !== "server" ? `${onDrives} as the server's user, with the same environment and flags.` : "",
    `Exit codes:\n${table(exitCodeRows(name))}`,
  ]);
}

function aboutOperands({ operands, flags, remote }: CommandRow): string {
  if (operands.includes("ENDPOINT")) {
    return remote === undefined ? ENDPOINTS : `${ONE_SERVER} ${SERVER_OR_ENDPOINTS}`;
  }
  if (flags.includes("workers")) return TWO_SERVERS;
  return remote === undefined ? "" : ONE_SERVER;
}

export interface ShownFlag {
  readonly flag: string;
  readonly value: string | null;
  readonly help: string;
}

/** Returns the flags that the command's help shows. */
export function flagsOf({ flags, remote }: CommandRow): ShownFlag[] {
  const settingOrOwn = (name: string): ShownFlag => settingFlags().find(({ flag }) => flag === name) ?? ownFlag(name);
  if (remote === undefined) return flags.map(settingOrOwn);
  return [...flags, ...CONNECTION_FLAGS].map((name) => (name in FLAGS ? ownFlag(name) : settingOrOwn(name)));
}

export function settingFlags(): ShownFlag[] {
  return OPTION_ROWS.flatMap(([, option]) => {
    const { flag, value, help } = option;
    return flag === null ? [] : [{ flag, value, help: value === null ? help : help + defaultOf(option) }];
  });
}

function ownFlag(flag: string): ShownFlag {
  const { value, help }: FlagRow = FLAGS[flag as FlagName];
  return { flag, value: value ?? null, help: OWN_HELP[flag] ?? help };
}

function exitCodeRows(name: CommandName): Row[] {
  const { failure, critical, flags }: CommandRow = COMMANDS[name];
  const rows: Row[] = [
    ["0", EXIT_CODES[0]],
    ["1", failure],
    ["2", EXIT_CODES[2]],
  ];

  if (name === "server" || flags.includes("drive-wait")) rows.push(["3", EXIT_CODES[3]]);
  if (critical !== undefined) rows.push(["4", critical]);
  return rows;
}

/** Returns all flags and variables of the server, grouped by subject. */
export function settingsHelp(): string {
  return page([
    "The settings of sherd server",
    paragraph(
      "A flag takes precedence over its variable. Settings that also exist in MinIO accept the prefix MINIO_ " +
        "instead of SHERD_. Write durations as 90s, 5m or 1h30m, sizes as 64KiB or 1GiB, and switches as on or off.",
    ),
    ...OPTION_GROUPS.map(settingsSection),
  ]);
}

function settingsSection({ title, introduction, options, variables = [] }: OptionGroup): string {
  const rows = [...options.map((name) => settingRow(OPTIONS[name])), ...variables];
  const entries = rows.map(([name, help]) => `  ${name}\n${paragraph(help, "      ")}`);
  const preface = introduction === undefined ? [] : [paragraph(introduction, "  "), ""];

  return [`${title}:`, ...preface, ...entries].join("\n");
}

function settingRow(option: OptionRow): Row {
  const variable = `SHERD_${option.env}`;
  const name = option.flag === null ? `${variable}=${option.value ?? "on|off"}` : `${flagText(option)}, ${variable}`;
  return [name, `${option.help}${defaultOf(option)}`];
}

function flagText({ flag, value }: Pick<OptionRow, "flag" | "value">): string {
  return value === null ? `--${flag}` : `--${flag} ${value}`;
}

function defaultOf({ fallback, secret }: OptionRow): string {
  return fallback === "" || secret === true ? "" : ` (default ${fallback})`;
}

/** Joins the sections that are not empty. */
function page(sections: readonly string[]): string {
  return `${sections.filter((section) => section !== "").join("\n\n")}\n`;
}

function table(rows: readonly Row[]): string {
  const width = Math.max(...rows.map(([left]) => left.length)) + 4;
  const indent = " ".repeat(width);
  return rows.map(([left, right]) => `  ${left}`.padEnd(width) + paragraph(right, indent).trimStart()).join("\n");
}

/** Wraps the text at spaces, and indents each line. */
function paragraph(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    const longer = line === "" ? word : `${line} ${word}`;
    const fits = line === "" || indent.length + longer.length <= COLUMNS_MAX;
    if (!fits) lines.push(line);
    line = fits ? longer : word;
  }

  return [...lines, line].map((one) => indent + one).join("\n");
}
