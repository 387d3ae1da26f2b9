/** Connects one node, for tests that do not run a whole cluster. */

import type { Outcome } from "#base/core/fan-out.ts";
import { dialPair } from "#store/cluster/node-connections.ts";
import type { RemoteNode } from "#store/cluster/remote-node.ts";

/** Opens both connections, and attaches them to a node that has no connection. */
export async function dialNode(node: RemoteNode, ...dial: Parameters<typeof dialPair>): Promise<Outcome<void>> {
  const pair = await dialPair(...dial);
  return pair.ok ? await node.attach(...pair.value) : pair;
}
