/** Restarts all nodes, and waits until this one responds again. */

import { admin } from "../../api/admin.ts";
import { sleep } from "../../api/background.ts";
import { ApiError } from "../../api/errors.ts";
import { Store } from "../../api/store.ts";
import { notify } from "../../ui/toasts.tsx";

const POLL_MS = 500;
const TIMEOUT_MS = 300_000;

/** Whether a change that was saved in this tab still waits for a restart. */
export const needsRestart = new Store(false);

/** Restarts the server and waits until it is back. Throws if the server refuses, or is not back after five minutes. */
export async function restartServer(): Promise<void> {
  const orderedMs = performance.now();
  const { results } = await admin("POST", "service", { query: { action: "restart", type: "2" } });

  while (!(await hasStartedSince(orderedMs))) {
    if (performance.now() - orderedMs > TIMEOUT_MS) throw new Error("The server has not come back. Check its log.");
    await sleep(POLL_MS);
  }

  needsRestart.set(false);
  const missed = results.filter(({ err }) => err !== undefined).map(({ host }) => host);
  if (missed.length === 0) notify("The server has restarted.");
  else notify(`These nodes did not confirm the restart: ${missed.join(", ")}.`, { isError: true });
}

async function hasStartedSince(timeMs: number): Promise<boolean> {
  try {
    // The first server is the one that responds. Its uptime is in whole seconds.
    const [own] = (await admin("GET", "info")).servers;
    return 1000 * ((own?.uptime ?? 0) + 1) <= performance.now() - timeMs;
  } catch (error) {
    if (error instanceof ApiError && error.isTransient) return false;
    throw error;
  }
}
