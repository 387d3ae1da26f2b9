/** The commands `admin kms key usage` and `admin kms key retire`. */
import { counted } from "#base/core/formats/counted.ts";
import { type KeyScanLine, type KeyUsage, usageText } from "#base/observe/status/key-usage.ts";
import { AdminApi } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";

/** Prints what needs each master key. If a key is named, the command fails unless that key can be removed. */
export async function keyUsage(call: Call): Promise<void> {
  const keys = await printScan(call, new AdminApi(call).lines("POST", "sherd/key-usage"));
  if (call.operand(1) !== "") return requireUnused(keys, call.operand(1));

  const missing = keys.find(({ state }) => state === "missing");
  if (missing !== undefined) throw new ClientError(`the master key ${missing.name} is missing`);
}

/** Moves everything from a master key to the default key. Fails unless the key can be removed afterwards. */
export async function retireKey(call: Call): Promise<void> {
  const name = call.operand(1);
  const keys = await printScan(call, new AdminApi(call).lines("POST", "sherd/retire-key", { "key-id": name }));
  requireUnused(keys, name);
}

/** Shows the progress of a scan, and prints and returns the result. Throws ClientError if the scan is incomplete. */
async function printScan(call: Call, lines: AsyncIterable<KeyScanLine>): Promise<readonly KeyUsage[]> {
  for await (const line of lines) {
    const { objects, moved, failures, lastFailure, keys } = line;
    if (keys === undefined) {
      call.progress.show({ done: objects, total: null, unit: "objects" });
      continue;
    }

    const movedText = moved === 0 ? "" : `, and moved ${counted(moved, "version")} to the default key`;
    const text = `Checked ${counted(objects, "object")}${movedText}.`;
    await call.say([text, ...keys.map((key) => `${key.name}: ${usageText(key)}`)], line);
    if (failures > 0)
      throw new ClientError(`keep all keys: the scan had ${counted(failures, "failure")}. ${lastFailure}`);
    return keys;
  }
  throw new ClientError("the scan was interrupted: run the command again");
}

function requireUnused(keys: readonly KeyUsage[], name: string): void {
  const key = keys.find((one) => one.name === name);
  if (key === undefined) throw new ClientError(`the server knows no master key ${name}`);
  if (key.state === "unused") return;

  const advice = key.uploads > 0 ? ". Complete or abort the open uploads, or let them expire. Then retire the key" : "";
  throw new ClientError(`the master key ${name} is still needed${advice}`);
}
