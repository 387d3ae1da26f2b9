/** The output of `sherd`, `sherd --help` and `sherd COMMAND --help`, generated from the option and command tables. */
import { COMMANDS, type CommandName, type CommandRow, EXIT_CODES } from "./commands.ts";
import type { OptionRow } from "./option-row.ts";
import { VERSION } from "./version.ts";

/** Environment variables that are not options, with their help texts. */
export const OTHER_VARIABLES = [
  ["SHERD_VOLUMES", "space-separated endpoints, used if the command line has none"],
  ["SHERD_…_FILE", "a file that contains the value; works for the credentials, keys and passwords above"],
  ["SHERD_CONFIG_ENV_FILE", "a file of KEY=value lines, which override the environment"],
  ["SHERD_ALERT_WEBHOOK_ENDPOINT", "a URL that is told when the store's health changes; also _AUTH_TOKEN and _DELAY"],
  [
    "SHERD_ALERT_MAIL_SERVER",
    "HOST:PORT for the same by mail; also _FROM, _TO, _SECURITY, _USERNAME, _PASSWORD, _DELAY",
  ],
  ["NO_COLOR", "disable coloured output"],
] as const;

const SERVER_OPERANDS = [
  "Each operand is ALIAS[/BUCKET[/PREFIX]] with an alias of mc (its configuration or MC_HOST_ALIAS), or a URL with",
  "such a path. For URLs set SHERD_FROM_ACCESS_KEY and SHERD_FROM_SECRET_KEY, and the same with TO for the second.",
];

const ENDPOINTS =
  "An endpoint is a drive's directory; {1...4} expands to 1 2 3 4. With ellipses, each argument is a pool.";

/** Returns the one-screen overview. */
export function shortHelp(): string {
  return [
    `sherd ${VERSION}: S3-compatible, erasure-coded object storage on MinIO's drive format`,
    "",
    "  sherd server ./data{1...4}          run a test server on four directories",
    "  sherd plan /mnt/disk{1...4}         check whether MinIO's drives can be taken over; writes nothing",
    "",
    "Commands:",
    table(commandRows()),
    "",
    "Run sherd COMMAND --help for a command's flags and exit codes, or sherd server --help for all settings.",
    "",
  ].join("\n");
}

/** The commands of each of these groups share a row, so that the list fits a screen. */
const GROUPS: Readonly<Record<string, string>> = {
  pool: "drain or rebalance the pools of a running server",
  replicate: "compare sites, and see or retry failed replication",
  tier: "check or empty a remote tier",
  drive: "apply or repair the commit logs of drives",
  lifecycle: "see what lifecycle rules remove",
};

function commandRows(): [string, string][] {
  const groupOf = ([name]: [string, CommandRow]): string =>
    Object.keys(GROUPS).find((group) => name.startsWith(`${group} `)) ?? name;
  return [...Map.groupBy(Object.entries<CommandRow>(COMMANDS), groupOf)].map(([group, rows]) => {
    const verbs = rows.map(([name]) => name.slice(group.length + 1)).join(", ");
    return group in GROUPS ? [`${group} …`, `${GROUPS[group]}: ${verbs}`] : [group, rows[0]?.[1].purpose ?? ""];
  });
}

export function commandHelp(name: CommandName, rows: readonly OptionRow[]): string {
  const command: CommandRow = COMMANDS[name];
  const { purpose, operands, examples, failure } = command;
  const own = name === "server" ? rows : rows.filter(({ flag }) => flag !== null && command.flags.includes(flag));
  const flags: [string, string][] = [...flagRows(own), ["--help", "show this help"]];
  return [
    `sherd ${name}: ${purpose}`,
    "",
    `Usage: sherd ${name} [FLAGS]${operands === "" ? "" : ` ${operands}`}`,
    ...(operands.includes("ENDPOINT") ? ["", ENDPOINTS] : []),
    ...(command.flags.includes("workers") ? ["", ...SERVER_OPERANDS] : []),
    "",
    "Examples:",
    ...examples.map((example) => `  ${example}`),
    "",
    "Flags:",
    table(flags),
    "",
    ...(name === "server" ? environmentLines(rows) : []),
    ...(/ENDPOINT|DRIVE/.test(operands) && name !== "server"
      ? ["Run it with the same environment and flags as the server.", ""]
      : []),
    "Exit codes:",
    exitCodes({ 1: failure, 4: command.critical ?? "" }),
    "",
  ].join("\n");
}

function environmentLines(rows: readonly OptionRow[]): string[] {
  const names = rows.map((option): [string, string] => [
    `SHERD_${option.env}`,
    option.flag === null ? `${option.help}${defaultOf(option)}` : `same as --${option.flag}`,
  ]);
  return [
    "Environment (every SHERD_ name also works as MINIO_; precedence is flags, then SHERD_, then MINIO_):",
    table([...names, ...OTHER_VARIABLES]),
    "",
  ];
}

function defaultOf({ value, fallback, secret }: OptionRow): string {
  const choice = value?.includes("|") === true ? `${value}, ` : "";
  return fallback === "" || secret === true ? "" : ` (${choice}default ${fallback})`;
}

function flagRows(rows: readonly OptionRow[]): [string, string][] {
  return rows.flatMap(({ flag, value, fallback, help }): [string, string][] => {
    if (flag === null) return [];
    const shown = value !== null && fallback !== "" ? ` (default ${fallback})` : "";
    return [[`--${flag}${value === null ? "" : ` ${value}`}`, `${help}${shown}`]];
  });
}

function exitCodes(other: Readonly<Record<number, string>>): string {
  const rows = Object.entries(EXIT_CODES).map(
    ([code, explanation]) => [code, other[Number(code)] ?? explanation] as const,
  );
  return table(rows.filter(([, words]) => words !== ""));
}

function table(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([left]) => left.length)) + 2;
  return rows.map(([left, right]) => `  ${left.padEnd(width)}${right}`).join("\n");
}
