/** All commands of the program in one table. The help, the completions and the reference are made from it. */

export interface CommandRow {
  readonly purpose: string;
  /** What follows the name, as the help shows it. Empty if nothing does. */
  readonly operands: string;
  /** Flags that a person at a terminal gives this command. The server takes all. */
  readonly flags: readonly string[];
  readonly examples: readonly string[];
  /** What its exit code 1 means. */
  readonly failure: string;
}

export const COMMANDS = {
  server: {
    purpose: "serve S3 on these drives",
    operands: "ENDPOINT…",
    flags: [],
    examples: [
      "sherd server ./data{1...4}",
      "sherd server --address :9100 --certs-dir /etc/sherd/certs /mnt/disk{1...4}",
      "sherd server http://node{1...4}:9000/mnt/disk{1...4}",
    ],
    failure: "the server could not start, or lost its drives to another process",
  },
  plan: {
    purpose: "say whether these drives can be served or taken over from MinIO; writes nothing",
    operands: "ENDPOINT…",
    flags: ["allow-root-drive", "node"],
    examples: ["sherd plan /mnt/disk{1...4}", "sherd plan --node node1:9000 http://node{1...4}:9000/mnt/disk{1...4}"],
    failure: "the drives cannot be served as they are; the last lines say why",
  },
  heal: {
    purpose: "rebuild what is missing or damaged on these drives, with the server stopped",
    operands: "ENDPOINT…",
    flags: ["drive-wait"],
    examples: ["sherd heal /mnt/disk{1...4}"],
    failure: "some objects could not be healed; the log names them",
  },
  lost: {
    purpose: "list the versions that have too few shards to be read, by asking a running server",
    operands: "URL",
    flags: ["json", "certs-dir"],
    examples: ["sherd lost http://127.0.0.1:9000", "sherd lost --json https://node1:9000"],
    failure: "versions are lost, or the server or one of its sets could not tell",
  },
  quarantine: {
    purpose: "show, restore or remove versions that were set aside because too few drives have them",
    operands: "ENDPOINT…",
    flags: ["restore", "drop", "drive-wait"],
    examples: ["sherd quarantine /mnt/disk{1...4}", "sherd quarantine --restore ID /mnt/disk{1...4}"],
    failure: "a drive could not be read, or the version was not restored or removed",
  },
  "drive flush": {
    purpose: "bring what the commit logs hold into MinIO's layout, for example after a crash, without serving",
    operands: "ENDPOINT…",
    flags: ["drive-wait"],
    examples: ["sherd drive flush /mnt/disk{1...4}"],
    failure: "a commit log could not be applied; the log names the drive",
  },
  "drive repair": {
    purpose: "make a damaged commit log of these drives usable, also while the server runs",
    operands: "DRIVE…",
    flags: ["dry-run", "drive-wait"],
    examples: ["sherd drive repair --dry-run /mnt/disk3", "sherd drive repair /mnt/disk3"],
    failure: "a damaged log is left",
  },
  codec: {
    purpose: "show the instruction set and the speed of this CPU",
    operands: "",
    flags: ["codec-isa"],
    examples: ["sherd codec"],
    failure: "the codec does not work on this machine",
  },
  completion: {
    purpose: "print the completions for a shell",
    operands: "bash|zsh|fish",
    flags: [],
    examples: ["sherd completion bash > ~/.local/share/bash-completion/completions/sherd"],
    failure: "never",
  },
} as const satisfies Readonly<Record<string, CommandRow>>;

export type CommandName = keyof typeof COMMANDS;

/** Exit codes of all commands. */
export const EXIT_CODES = {
  0: "done",
  1: "failed, or something needs a person: the output says what",
  2: "wrong arguments or settings: the same command fails again",
  3: "another process uses the drives: try again when it has ended",
} as const;
