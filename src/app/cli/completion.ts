/** Shell completions for bash, zsh and fish, generated from the option and command tables. */
import { COMMANDS, type CommandRow } from "./commands.ts";
import { flagsOf, type ShownFlag, settingFlags } from "./help-text.ts";

export const SHELLS = ["bash", "zsh", "fish"] as const;
export type Shell = (typeof SHELLS)[number];

interface Completed {
  /** One word, or two as in "drive flush". */
  readonly name: string;
  readonly purpose: string;
  readonly flags: readonly ShownFlag[];
  /** Words that may follow the command, or null if it takes directories. */
  readonly words: readonly string[] | null;
}

/** Returns the completion script for `shell`. */
export function completionFor(shell: Shell): string {
  const commands = Object.entries<CommandRow>(COMMANDS).map(([name, command]): Completed => {
    const own = name === "server" ? settingFlags() : flagsOf(command);
    const words = /^\[?[A-Z]/.test(command.operands) ? null : command.operands.split("|").filter((word) => word !== "");
    return { name, purpose: command.purpose, flags: own, words };
  });

  return { bash, zsh, fish }[shell](commands);
}

const firstWords = (commands: readonly Completed[]): string[] => [
  ...new Set(commands.map(({ name }) => name.split(" ")[0] as string)),
];

const secondWords = (commands: readonly Completed[], first: string): string[] =>
  commands.flatMap(({ name }) => (name.startsWith(`${first} `) ? name.split(" ").slice(1) : []));

/** Returns the commands that need a subcommand, each with its subcommands. */
const groupsOf = (commands: readonly Completed[]): [first: string, seconds: string][] =>
  firstWords(commands)
    .map((first): [string, string] => [first, secondWords(commands, first).join(" ")])
    .filter(([, seconds]) => seconds !== "");

const purposeOf = (commands: readonly Completed[], first: string): string =>
  commands.find(({ name }) => name === first)?.purpose ?? secondWords(commands, first).join(", ");

function bash(commands: readonly Completed[]): string {
  const cases = commands.map(({ name, flags, words }) => {
    const names = flags.map(({ flag }) => `--${flag}`);
    const operands = words === null ? "folders=yes" : `words="${words.join(" ")}"`;
    return `    "${name}") flags="${[...names, "--help"].join(" ")}" ${operands} ;;`;
  });

  const groups = groupsOf(commands);
  return `# sherd completion bash
_sherd() {
  local current=\${COMP_WORDS[COMP_CWORD]} command=\${COMP_WORDS[1]} flags="--help" words="" folders=""
  case $command in
    ${groups.map(([first]) => first).join("|")}) if [ "$COMP_CWORD" -gt 2 ]; then command="$command \${COMP_WORDS[2]}"; fi ;;
  esac
  if [ "$COMP_CWORD" = 1 ]; then command=""; fi
  case $command in
    "") words="${[...firstWords(commands), "help", "version"].join(" ")}" ;;
${groups.map(([first, seconds]) => `    ${first}) words="${seconds}" ;;`).join("\n")}
${cases.join("\n")}
  esac
  case $current in
    -*) mapfile -t COMPREPLY < <(compgen -W "$flags" -- "$current") ;;
    *)
      mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
      if [ -n "$folders" ]; then
        compopt -o filenames 2> /dev/null
        mapfile -t COMPREPLY < <(compgen -d -- "$current")
      fi ;;
  esac
}
complete -F _sherd sherd
`;
}

/** Returns the text in single quotes, as all three shells read it. */
const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

function zsh(commands: readonly Completed[]): string {
  const described = (word: string, help: string): string => quoted(`${word}:${help.replaceAll(":", "\\:")}`);
  const purposes = firstWords(commands).map((word) => `    ${described(word, purposeOf(commands, word))}`);
  const groups = groupsOf(commands).map(
    ([first, seconds]) =>
      `    ${first}) if (( CURRENT == 3 )); then compadd ${seconds}; return; fi; command="${first} $words[3]" ;;`,
  );

  const cases = commands.map(({ name, flags, words }) => {
    const lines = flags.map(({ flag, help }) => `      ${described(`--${flag}`, help)}`);
    return [
      `    "${name}")`,
      "      flags=(",
      ...lines,
      "      )",
      ...(words === null ? [] : [`      others=(${words.join(" ")})`]),
      "      ;;",
    ].join("\n");
  });

  return `#compdef sherd
# sherd completion zsh
_sherd() {
  local command=$words[2]
  local -a commands flags others
  commands=(
${purposes.join("\n")}
  )
  if (( CURRENT == 2 )); then _describe command commands; return; fi
  case $command in
${groups.join("\n")}
  esac
  case $command in
${cases.join("\n")}
  esac
  if [[ $PREFIX = -* ]]; then _describe -o flag flags
  elif (( $#others )); then compadd $others
  else _files -/
  fi
}
# zsh runs this file at the first completion, if it is in a directory of $fpath; otherwise it was sourced.
if [[ $funcstack[1] = _sherd ]]; then _sherd "$@"; else compdef _sherd sherd; fi
`;
}

function fish(commands: readonly Completed[]): string {
  const lines = firstWords(commands).map((word) => {
    return `complete -c sherd -n __fish_use_subcommand -a ${word} -d ${quoted(purposeOf(commands, word))}`;
  });

  for (const [first, seconds] of groupsOf(commands)) {
    const isNext = `__fish_seen_subcommand_from ${first}; and not __fish_seen_subcommand_from ${seconds}`;
    lines.push(`complete -c sherd -n '${isNext}' -a '${seconds}'`);
  }

  for (const { name, flags, words } of commands) {
    const seen = name.split(" ").map((word) => `__fish_seen_subcommand_from ${word}`);
    const when = `complete -c sherd -n '${seen.join("; and ")}'`;
    for (const { flag, help, value } of flags) {
      lines.push(`${when} -l ${flag}${value === null ? "" : " -x"} -d ${quoted(help)}`);
    }
    if (words === null) lines.push(`${when} -a '(__fish_complete_directories)'`);
    else if (words.length > 0) lines.push(`${when} -a '${words.join(" ")}'`);
  }

  return `# sherd completion fish\ncomplete -c sherd -f\n${lines.join("\n")}\n`;
}
