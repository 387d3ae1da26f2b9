/** `sherd upgrade`: shows the level of a running store and the releases of its nodes, and finishes an upgrade. */
import type { UpgradeCommand } from "../config/operands/diagnostic-commands.ts";
import { rangeText } from "../core/build.ts";
import { counted } from "../core/formats/counted.ts";
import { LEVEL_FACTS, type LevelFacts, levelLine, type NodeLevel } from "../observe/status/level-facts.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";

const CALLS = {
  status: { method: "GET", path: "/minio/admin/v3/sherd/upgrade" },
  finish: { method: "POST", path: "/minio/admin/v3/sherd/upgrade/finish" },
} as const;

/** Returns the exit code. Throws RemoteError if the server refuses to finish. */
export async function upgrade(
  { verb, server, options }: UpgradeCommand,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const { body } = await clientOf(server, options, runtime).call(CALLS[verb]);
  const facts = LEVEL_FACTS.parse(JSON.parse(body.toString()));

  print(`${options.json ? JSON.stringify(facts) : upgradeText(facts)}\n`);
  return 0;
}

export function upgradeText(facts: LevelFacts): string {
  const columns = Math.max(...facts.nodes.map(({ name }) => name.length));
  const rows = facts.nodes.map(({ name, report }) => `${name.padEnd(columns)}  ${reportText(report)}`);

  const rest = facts.next === facts.level ? "; nothing to finish" : "";
  return [...rows, "", `The store is at level ${levelLine(facts)}${rest}`].join("\n");
}

function reportText(report: NodeLevel["report"]): string {
  if (report === null) return "offline or starting";

  const { release, commit, levels, floor, drivesBehind } = report;
  const behind = drivesBehind === 0 ? "" : `  ${counted(drivesBehind, "drive")} not at level ${floor} yet`;
  return `${release}  ${commit}  runs level ${rangeText(levels)}${behind}`;
}
