/** When a node restarts with fewer processes, its first process takes over the hints of those that no longer exist. */
import { retiredPeers } from "#base/core/peers.ts";
import type { AssembledStore } from "../store/assemble-store.ts";

/** Takes over the hints of peers that no longer exist. Call before requests are served. */
export async function adoptRetiredHints({ sets, peers }: Pick<AssembledStore, "sets" | "peers">): Promise<void> {
  const adoptions = sets.map(async ({ hintStore }) => {
    const found: number[] = [];
    for (const peer of retiredPeers(peers)) {
      if (!(await hintStore.hasRun(peer))) break;
      found.push(peer);
    }
    // The highest first, so that the search finds the rest after a crash.
    for (const peer of found.reverse()) await hintStore.retire(peer);
  });
  await Promise.all(adoptions);
}
