/** Admin API: every drive with its disk, space, errors and latency. Source: docs/admin.md §3.11. */
import { StoreSpace } from "../../erasure/pools/set-space.ts";
import type { DriveDetails } from "../../observe/status/status-summary.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";

export async function driveTable({ context }: AdminCall): Promise<AdminReply> {
  const { pools } = context.node;
  const { nodes, server } = context;
  const { samples } = context.status;

  const sets = pools.activeSets;
  const [space, sampled] = await Promise.all([StoreSpace.measure(pools), samples.collect(server.endpoint, ["details"])]);
  const reported = [...sampled.values()].flatMap((sample) => sample?.details ?? []);
  const details = new Map(reported.map((one) => [one.driveId, one]));

  const rows = sets.flatMap((set) =>
    set.drives.map((drive, position): DriveDetails => {
      const endpoint = drive?.endpoint ?? "";
      const { node, path } = nodes?.placeOf(endpoint) ?? { node: server.endpoint, path: endpoint };
      const { disk = null, errors = null, latencyMs = null } = details.get(drive?.id ?? "") ?? {};

      const found = space.fileSystemsOf(set)[position] ?? null;
      const sizes = found && {
        totalBytes: found.totalBytes,
        usedBytes: found.usedBytes,
        totalInodes: found.totalInodes,
        freeInodes: found.freeInodes,
      };

      return {
        endpoint,
        node,
        path,
        pool: set.poolIndex,
        set: set.setIndex,
        position,
        disk,
        space: sizes,
        errors,
        latencyMs,
      };
    }),
  );
  return jsonReply(rows);
}
