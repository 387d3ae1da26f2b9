/**
 * The servers of `mc admin info`: this node and the others, each with its drives. Source: docs/reference/admin.md §3.1.
 */

import type { DriveInfo, NodeInfo } from "#base/responses/servers.ts";
import type { AdminContext } from "./context.ts";

/** Returns one entry per node. `drives` lists the drives of all nodes. */
export function serverList(
  { server, node: { clock }, nodes }: AdminContext,
  drives: readonly DriveInfo[],
  poolNumbers: readonly number[],
): NodeInfo[] {
  const others = nodes?.others() ?? [];
  const own = { name: server.endpoint, isConnected: true, build: server, startedMs: server.startedMs };
  const all = [own, ...others];
  const network = Object.fromEntries(all.map(({ name, isConnected }) => [name, isConnected ? "online" : "offline"]));

  return all.map((node) => {
    const { name, isConnected, build, startedMs } = node;
    const has = ({ endpoint }: DriveInfo): boolean => nodes === null || nodes.placeOf(endpoint).node === name;
    return {
      state: isConnected ? "online" : "offline",
      endpoint: name,
      scheme: server.scheme,
      uptime: isConnected ? Math.max(0, Math.floor((clock.nowMs() - startedMs) / 1000)) : 0,
      version: build.version,
      commitID: "",
      network,
      drives: drives.filter(has),
      ...(poolNumbers.length === 1 ? { poolNumber: 1 } : {}),
      poolNumbers,
      mem_stats: { Alloc: 0, TotalAlloc: 0, Mallocs: 0, Frees: 0, HeapAlloc: 0 },
      num_cpu: node === own ? server.cores : 0,
      edition: "sherd",
      is_leader: node === own,
      ilm_expiry_in_progress: false,
    };
  });
}
