/** `sherd clock`: shows what would expire if a running store believed its clock, and lets it. */

import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import type { RemotePath } from "#app/client/places.ts";
import { CLOCK_FACTS } from "#base/core/cautious-time.ts";
import { preview, previewLines } from "./lifecycle.ts";
import type { Print } from "./operands.ts";
import { timeText } from "./time-text.ts";

const PATH = "/minio/admin/v3";
const BUCKETS = z.array(z.object({ bucket: z.string() }));

/** Returns the exit code: 1 if the clock is still not believed. Throws RemoteError. */
export async function clock({ server }: RemotePath, call: Call, print: Print): Promise<number> {
  const get = (path: string): Promise<unknown> => server.json({ method: "GET", path: `${PATH}/${path}` });

  const { clockMs, believedMs, isBelieved } = CLOCK_FACTS.parse(await get("sherd/clock"));
  if (isBelieved) {
    print(`The server's clock says ${timeText(clockMs)}, and is trusted.\n`);
    return 0;
  }

  print(`The server's clock says ${timeText(clockMs)}, but the store still uses ${timeText(believedMs)}.\n`);
  const buckets = BUCKETS.parse(await get("lifecycle/status"));
  for (const { bucket } of buckets) {
    const due = await preview(server, { bucket, at: new Date(clockMs).toISOString() }, call);
    print(`${previewLines(bucket, due).join("\n")}\n`);
  }
  if (buckets.length === 0) print("No bucket has lifecycle rules.\n");

  if (!call.has("accept")) {
    print("If the clock is wrong, correct it. If it is right, run this command again with --accept.\n");
    return 1;
  }

  await server.call({ method: "POST", path: `${PATH}/sherd/clock/accept` });
  print("The clock is trusted now.\n");
  return 0;
}
