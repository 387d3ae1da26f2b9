/** The table of the commands of `sherd`. Parsing, help texts, shell completions and reference pages follow from it. */
import type { RunCommand } from "./command.ts";
import { flush } from "./flush.ts";
import { heal } from "./heal.ts";
import { planStart } from "./plan-start.ts";
import { quarantine } from "./quarantine.ts";
import { clock } from "./remote/clock.ts";
import { flushServer } from "./remote/flush-server.ts";
import { healServer } from "./remote/heal-server.ts";
import { importAll, verifyAll } from "./remote/import.ts";
import { inspect } from "./remote/inspect.ts";
import { lifecycleStatus, previewRules, startRules } from "./remote/lifecycle.ts";
import { lost } from "./remote/lost.ts";
import { onOneServer, type RunRemote } from "./remote/operands.ts";
import { pool } from "./remote/pool.ts";
import { listFailed, retryFailed } from "./remote/replicate.ts";
import { replicateStatus } from "./remote/replicate-status.ts";
import { status } from "./remote/status.ts";
import { tier } from "./remote/tier.ts";
import { upgrade } from "./remote/upgrade.ts";
import { repair } from "./repair.ts";

export interface CommandRow {
  readonly purpose: string;
  /** The operands as shown in the usage line. Those of a command that calls a server are checked against it. */
  readonly operands: string;
  /** Its own flags, and the settings that its help shows. A command on drives takes all settings of the server. */
  readonly flags: readonly string[];
  readonly examples: readonly string[];
  /** The meaning of exit code 1 for this command. */
  readonly failure: string;
  /** The meaning of exit code 4, for a command that has it. */
  readonly critical?: string;
  /** Runs a command that opens drives. */
  readonly onDrives?: RunCommand;
  /** Runs a command that calls a server. It also takes CONNECTION_FLAGS. If a row has both, the operands decide. */
  readonly remote?: RunRemote;
}

export const CONNECTION_FLAGS = ["config-dir", "certs-dir", "insecure"] as const;

export const COMMANDS = {
  server: {
    purpose: "serve S3 on these drives",
    operands: "ENDPOINT…",
    flags: [
      "address",
      "console-address",
      "certs-dir",
      "processes",
      "memlimit",
      "resize-from",
      "allow-root-drive",
      "read-only",
      "json",
    ],
    examples: [
      "sherd server ./data{1...4}",
      "sherd server --address :9100 --certs-dir /etc/sherd/certs /mnt/disk{1...4}",
      "sherd server http://node{1...4}:9000/mnt/disk{1...4}",
    ],
    failure: "the server could not start, or lost its drives to another process",
  },
  plan: {
    purpose: "check whether drives can be served, resized or taken over from MinIO; writes nothing",
    operands: "ENDPOINT…",
    flags: ["resize-from", "allow-root-drive", "node"],
    examples: [
      "sherd plan /mnt/disk{1...4}",
      "sherd plan /mnt/disk{1...5} --resize-from /mnt/disk{1...4}",
      "sherd plan --node node1:9000 http://node{1...4}:9000/mnt/disk{1...4}",
    ],
    failure:
      "the drives cannot be served in their current state, or the resize would be refused; the last lines give the reason",
    onDrives: planStart,
  },
  heal: {
    purpose: "verify and repair the data of a running server, or of stopped drives",
    operands: "SERVER[/BUCKET[/PREFIX]] | ENDPOINT…",
    flags: ["dry-run", "force", "json", "drive-wait"],
    examples: ["sherd heal prod", "sherd heal --dry-run prod/photos/2026/", "sherd heal /mnt/disk{1...4}"],
    failure: "something is still damaged, a drive is offline, or the heal did not finish; the output says which",
    onDrives: heal,
    remote: onOneServer(healServer),
  },
  client: {
    purpose: "manage buckets, objects and users with mc-compatible commands",
    operands: "COMMAND …",
    flags: [],
    examples: ["sherd client --help", "sherd client mb one/photos", "sherd client cp -r ./photos/ one/photos"],
    failure: "the command failed, or its arguments are wrong",
  },
  status: {
    purpose: "show whether all data is safe, what is being repaired, and what needs attention",
    operands: "[SERVER]",
    flags: ["watch", "json"],
    examples: ["sherd status", "sherd status --watch one", "sherd status --json https://node1:9000"],
    failure: "redundancy is reduced or something needs attention, or the server could not be queried",
    critical: "reads or writes fail, or data is lost",
    remote: onOneServer(status),
  },
  inspect: {
    purpose: "show an object's metadata and shards on each drive; changes nothing",
    operands: "[SERVER/]BUCKET/KEY",
    flags: ["deep", "version-id", "json"],
    examples: ["sherd inspect photos/2024/beach.jpg", "sherd inspect --deep one/photos/2024/beach.jpg"],
    failure: "the key does not exist, a drive lacks some of the key's data, or the server could not be queried",
    remote: onOneServer(inspect),
  },
  lost: {
    purpose: "list the object versions that have too few shards to be read",
    operands: "[SERVER]",
    flags: ["json"],
    examples: ["sherd lost", "sherd lost one", "sherd lost --json https://node1:9000"],
    failure: "versions are lost, or the server or one of its sets could not be queried",
    remote: onOneServer(lost),
  },
  clock: {
    purpose: "review and accept a jump of the system clock",
    operands: "[SERVER]",
    flags: ["accept"],
    examples: ["sherd clock", "sherd clock --accept prod"],
    failure: "the clock is not trusted, or the server could not be queried",
    remote: onOneServer(clock),
  },
  flush: {
    purpose: "make a running server apply its commit logs, before you copy the drives' files",
    operands: "[SERVER]",
    flags: [],
    examples: ["sherd flush", "sherd flush prod"],
    failure: "a drive or node has not applied its log, or the server could not be queried",
    remote: onOneServer(flushServer),
  },
  import: {
    purpose: "copy identities, buckets and all versions from a running MinIO, or the objects of any S3 server",
    operands: "FROM TO",
    flags: ["follow", "final", "since", "workers", "json"],
    examples: [
      "sherd import old new",
      "sherd import --follow old new",
      "sherd import --final old new",
      "sherd import https://s3.eu-west-1.amazonaws.com/photos new/photos",
    ],
    failure: "something was not moved, or the command was interrupted; run it again to continue",
    remote: importAll,
  },
  "replicate verify": {
    purpose: "compare two buckets or servers, version by version; changes nothing",
    operands: "A B",
    flags: ["deep", "workers", "json"],
    examples: ["sherd replicate verify one/photos two/photos", "sherd replicate verify --deep old new"],
    failure: "there are differences, or a server could not be read",
    remote: verifyAll,
  },
  "replicate status": {
    purpose: "show the backlog and the last comparison result of each replication target or site",
    operands: "SERVER[/BUCKET]",
    flags: ["json"],
    examples: ["sherd replicate status one", "sherd replicate status one/photos"],
    failure: "a target is offline, differs, has refused versions or was not compared, or the query failed",
    remote: onOneServer(replicateStatus),
  },
  "replicate failed": {
    purpose: "list the versions of a bucket that a replication target has refused, with the reasons",
    operands: "SERVER/BUCKET[/PREFIX]",
    flags: ["json"],
    examples: ["sherd replicate failed one/photos"],
    failure: "there are failed versions, or the server could not be queried",
    remote: onOneServer(listFailed),
  },
  "replicate retry": {
    purpose: "retry a bucket's refused versions now; otherwise they are retried within an hour",
    operands: "SERVER/BUCKET[/PREFIX]",
    flags: ["json"],
    examples: ["sherd replicate retry one/photos"],
    failure: "the server could not be queried",
    remote: onOneServer(retryFailed),
  },
  "pool status": {
    purpose: "show the pools of a running server, and the progress of a drain or a rebalance",
    operands: "SERVER",
    flags: ["json"],
    examples: ["sherd pool status prod", "sherd pool status --json http://node1:9000"],
    failure: "only keys that cannot be moved are left, or the server could not be queried",
    remote: onOneServer(pool("status")),
  },
  "pool drain": {
    purpose: "move everything out of these pools, so that they can be removed",
    operands: "SERVER POOL…",
    flags: ["detach", "leave-quarantine", "json"],
    examples: ["sherd pool drain prod 1", "sherd pool drain --detach prod 'http://node{1...4}:9000/mnt/disk{1...4}'"],
    failure: "the drain was refused or canceled, or only keys that cannot be moved are left",
    remote: onOneServer(pool("drain")),
  },
  "pool rebalance": {
    purpose: "move objects from the fuller pools to the emptier ones",
    operands: "SERVER",
    flags: ["detach", "json"],
    examples: ["sherd pool rebalance prod"],
    failure: "the rebalance was refused or canceled",
    remote: onOneServer(pool("rebalance")),
  },
  "pool cancel": {
    purpose: "stop a drain or a rebalance, and open the pools for new objects again",
    operands: "SERVER [POOL…]",
    flags: ["json"],
    examples: ["sherd pool cancel prod", "sherd pool cancel prod 2"],
    failure: "the drain is too far along to be canceled, or the server could not be queried",
    remote: onOneServer(pool("cancel")),
  },
  "pool limit": {
    purpose: "limit the bytes per second that a drain or rebalance copies from each set; 0 means no limit",
    operands: "SERVER SIZE|default",
    flags: ["json"],
    examples: ["sherd pool limit prod 400MiB", "sherd pool limit prod default"],
    failure: "the server could not be queried",
    remote: onOneServer(pool("limit")),
  },
  "upgrade status": {
    purpose: "show the store's feature level, each node's release, and whether an upgrade can be finished",
    operands: "[SERVER]",
    flags: ["json"],
    examples: ["sherd upgrade status prod", "sherd upgrade status --json http://node1:9000"],
    failure: "the server could not be queried",
    remote: onOneServer(upgrade("status")),
  },
  "upgrade finish": {
    purpose: "raise the store's feature level once every node runs the new release; you cannot downgrade afterwards",
    operands: "[SERVER]",
    flags: ["json"],
    examples: ["sherd upgrade finish prod"],
    failure: "a node is offline or runs an older release, or the server could not be queried; it is safe to repeat",
    remote: onOneServer(upgrade("finish")),
  },
  "lifecycle preview": {
    purpose: "show what a bucket's lifecycle rules would remove; changes nothing",
    operands: "SERVER/BUCKET",
    flags: ["rules", "at", "json"],
    examples: [
      "sherd lifecycle preview prod/logs",
      "sherd lifecycle preview --rules new.json --at 2030-01-02 prod/logs",
    ],
    failure: "the rules are invalid, or the server could not be queried",
    remote: onOneServer(previewRules),
  },
  "lifecycle status": {
    purpose: "show when each bucket's last lifecycle pass ended, what it removed, and what is still due",
    operands: "SERVER[/BUCKET]",
    flags: ["json"],
    examples: ["sherd lifecycle status prod"],
    failure: "removals or transitions fail, a pass is overdue, or a bucket or the server could not be queried",
    remote: onOneServer(lifecycleStatus),
  },
  "lifecycle start": {
    purpose: "activate the lifecycle rules inherited from MinIO now, instead of after 24 hours",
    operands: "SERVER[/BUCKET]",
    flags: ["json"],
    examples: ["sherd lifecycle start prod/logs"],
    failure: "the server refused, or could not be queried",
    remote: onOneServer(startRules),
  },
  "tier verify": {
    purpose: "check that a remote tier has every transitioned version, and list orphaned objects in the tier",
    operands: "SERVER[/BUCKET] TIER",
    flags: ["content"],
    examples: ["sherd tier verify prod WARM", "sherd tier verify --content prod/logs WARM"],
    failure: "data is missing or damaged in the tier, or the server could not be queried",
    remote: onOneServer(tier("verify")),
  },
  "tier recall": {
    purpose: "move versions from a remote tier back to the local drives",
    operands: "SERVER[/BUCKET] TIER",
    flags: [],
    examples: ["sherd tier recall prod WARM", "sherd tier recall prod/logs WARM"],
    failure: "some versions are still in the tier, or a lifecycle rule still moves versions there",
    remote: onOneServer(tier("recall")),
  },
  quarantine: {
    purpose: "list, restore or remove versions that were quarantined because too few drives have them",
    operands: "ENDPOINT…",
    flags: ["restore", "drop", "drive-wait"],
    examples: ["sherd quarantine /mnt/disk{1...4}", "sherd quarantine --restore ID /mnt/disk{1...4}"],
    failure: "a drive could not be read, or the version was not restored or removed",
    onDrives: quarantine,
  },
  "drive flush": {
    purpose: "apply the commit logs while the server is stopped, so that MinIO can read all writes",
    operands: "ENDPOINT…",
    flags: ["drive-wait"],
    examples: ["sherd drive flush /mnt/disk{1...4}"],
    failure: "a commit log could not be applied; the log names the drive",
    onDrives: flush,
  },
  "drive repair": {
    purpose: "repair a corrupt commit log on these drives; safe while the server is running",
    operands: "DRIVE…",
    flags: ["dry-run", "acknowledge", "drive-wait"],
    examples: [
      "sherd drive repair --dry-run /mnt/disk3",
      "sherd drive repair /mnt/disk3",
      "sherd drive repair --acknowledge /data",
    ],
    failure: "a commit log is still corrupt",
    onDrives: repair,
  },
  codec: {
    purpose: "show the instruction set in use and benchmark the codec on this CPU",
    operands: "",
    flags: ["codec-isa"],
    examples: ["sherd codec"],
    failure: "the codec does not work on this machine",
  },
  completion: {
    purpose: "print a shell completion script",
    operands: "bash|zsh|fish",
    flags: [],
    examples: ["sherd completion bash > ~/.local/share/bash-completion/completions/sherd"],
    failure: "never",
  },
} as const satisfies Readonly<Record<string, CommandRow>>;

export type CommandName = keyof typeof COMMANDS;

/** The commands that have no other form than that of calling a server. */
type RemoteName = {
  [Name in CommandName]: (typeof COMMANDS)[Name] extends { readonly remote: RunRemote } ? Name : never;
}[Exclude<CommandName, "heal">];

export function onlyCallsServer(name: CommandName): name is RemoteName {
  const { remote, onDrives }: CommandRow = COMMANDS[name];
  return remote !== undefined && onDrives === undefined;
}

/** Exit codes of all commands. */
export const EXIT_CODES = {
  0: "success",
  1: "failure, or something needs attention: see the output",
  2: "invalid arguments or settings: retrying will not help",
  3: "another process is using the drives: retry when it has exited",
  4: "`sherd status` only: reads or writes fail, or data is lost",
} as const;
