/** `sherd plan` as a whole: the report of `plan.ts`, unless that report approves a start that would go wrong. */
import { rehearseStart } from "#app/node/rehearse-start.ts";
import type { RunCommand } from "./command.ts";
import { plan } from "./plan.ts";

export const planStart: RunCommand = async (command, runtime, print) => {
  const { refusal, damagedLogs } = await rehearseStart(command.options, command.endpoints, runtime);
  if (refusal === null && damagedLogs.length === 0) return await plan(command, runtime, print);

  // If the report finds obstacles too, it is more helpful, because it lists all of them.
  const report: string[] = [];
  const exitCode = await plan(command, runtime, (text) => report.push(text));
  if (exitCode !== 0) print(report.join(""));
  else if (refusal !== null) print(`startup would fail: ${refusal}\n`);

  for (const path of damagedLogs) print(`the commit log of ${path} is damaged. Run: sherd drive repair ${path}\n`);
  return 1;
};
