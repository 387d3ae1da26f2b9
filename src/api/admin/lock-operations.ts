/** Admin API: the locks between nodes, as `mc support top locks` shows them. Source: docs/reference/admin.md §3.7. */

import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { peerAt } from "#base/core/peers.ts";
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const COUNT_DEFAULT = "10";

export async function topLocks(call: AdminCall): Promise<AdminReply<"GET top/locks">> {
  const { nodeLocks, peers, clock } = call.node;
  const { server } = call.context;
  const count = call.optional("count") || COUNT_DEFAULT;
  if (!/^\d{1,9}$/.test(count)) throw new AdminError("InvalidArgument", "count is not a number.");

  const withStale = call.optional("stale") === "true";
  const locks = (await nodeLocks.list()).filter(({ grantedBy, quorum }) => withStale || grantedBy.length >= quorum);
  const nameOf = (node: number): string => peerAt(peers, node)?.name ?? server.endpoint;
  const listed = locks.slice(0, Number(count));
  const resources = await Promise.all(listed.map(({ name }) => call.shownPath(name)));

  return jsonReply(
    listed.map(({ purpose, id, node, ageMs, quorum, grantedBy }, i) => {
      const elapsed = Math.round(ageMs * 1e6);
      return {
        time: formatRfc3339(clock.nowNs() - BigInt(elapsed)),
        elapsed,
        resource: resources[i],
        type: "WRITE",
        source: purpose,
        serverlist: grantedBy.map(nameOf),
        owner: nameOf(node),
        id,
        quorum,
      };
    }),
  );
}
