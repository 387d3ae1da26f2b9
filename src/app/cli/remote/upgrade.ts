/** `sherd upgrade`: shows the level of a running store and the releases of its nodes, and finishes an upgrade. */

import { rangeText } from "#base/core/build.ts";
import { counted } from "#base/core/formats/counted.ts";
import { LEVEL_FACTS, type LevelFacts, levelLine, type NodeLevel } from "#base/observe/status/level-facts.ts";
import type { RunOnServer } from "./operands.ts";

const CALLS = {
  status: { method: "GET", path: "/minio/admin/v3/sherd/upgrade" },
  finish: { method: "POST", path: "/minio/admin/v3/sherd/upgrade/finish" },
} as const;

/** The command throws RemoteError if the server refuses to finish. */
export const upgrade =
  (verb: keyof typeof CALLS): RunOnServer =>
  async ({ server }, call, print) => {
    const facts = LEVEL_FACTS.parse(await server.json(CALLS[verb]));

    print(`${call.has("json") ? JSON.stringify(facts) : upgradeText(facts)}\n`);
    return 0;
  };

function upgradeText(facts: LevelFacts): string {
  const columns = Math.max(...facts.nodes.map(({ name }) => name.length));
  const rows = facts.nodes.map(({ name, report }) => `${name.padEnd(columns)}  ${reportText(report)}`);

  const rest = facts.next === facts.level ? "; nothing to finish" : "";
  return [...rows, "", `The store is at feature level ${levelLine(facts)}${rest}`].join("\n");
}

function reportText(report: NodeLevel["report"]): string {
  if (report === null) return "offline or starting";

  const { release, commit, levels, floor, drivesBehind } = report;
  const behind = drivesBehind === 0 ? "" : `  ${counted(drivesBehind, "drive")} not at feature level ${floor} yet`;
  return `${release}  ${commit}  supports feature level ${rangeText(levels)}${behind}`;
}
