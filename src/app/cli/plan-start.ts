/** `sherd plan` as a whole: the report of `plan.ts`, unless that report approves what a start would refuse. */
import { startRefusal } from "#app/node/rehearse-start.ts";
import type { RunCommand } from "./command.ts";
import { plan } from "./plan.ts";

export const planStart: RunCommand = async (command, runtime, print) => {
  const refusal = await startRefusal(command.options, command.endpoints, runtime);
  if (refusal === null) return await plan(command, runtime, print);

  // If the report finds obstacles too, it is more helpful, because it lists all of them.
  const report: string[] = [];
  const exitCode = await plan(command, runtime, (text) => report.push(text));
  print(exitCode === 0 ? `startup would fail: ${refusal}\n` : report.join(""));
  return 1;
};
