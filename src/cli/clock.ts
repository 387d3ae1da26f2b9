/** `sherd clock`: shows what would expire if a running store believed its clock, and lets it. */
import { z } from "zod";
import type { Command } from "../config/command-line.ts";
import { CLOCK_FACTS } from "../core/cautious-time.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";
import { preview, previewLines } from "./lifecycle.ts";
import { timeText } from "./time-text.ts";

const PATH = "/minio/admin/v3";
const BUCKETS = z.array(z.object({ bucket: z.string() }));

/** Returns the exit code: 1 if the clock is still not believed. Throws RemoteError. */
export async function clock(
  { server, options }: Extract<Command, { name: "clock" }>,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const client = clientOf(server, options, runtime);
  const get = async (path: string): Promise<unknown> =>
    JSON.parse((await client.call({ method: "GET", path: `${PATH}/${path}` })).body.toString());

  const { clockMs, believedMs, isBelieved } = CLOCK_FACTS.parse(await get("sherd/clock"));
  if (isBelieved) {
    print(`The server's clock says ${timeText(clockMs)}, and is believed.\n`);
    return 0;
  }

  print(`The server's clock says ${timeText(clockMs)}, but expiry and retention go by ${timeText(believedMs)}.\n`);
  const buckets = BUCKETS.parse(await get("lifecycle/status"));
  for (const { bucket } of buckets) {
    const due = await preview(client, { bucket, at: new Date(clockMs).toISOString() }, runtime);
    print(`${previewLines(bucket, due).join("\n")}\n`);
  }
  if (buckets.length === 0) print("No bucket has lifecycle rules.\n");

  if (!options.accepts) {
    print("If the clock is wrong, correct it. If it is right, run this command again with --accept.\n");
    return 1;
  }

  await client.call({ method: "POST", path: `${PATH}/sherd/clock/accept` });
  print("The clock is believed now.\n");
  return 0;
}
