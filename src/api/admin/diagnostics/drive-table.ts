/** Admin API: every drive with its disk, space, errors and latency. Source: docs/reference/admin.md §3.11. */

import type { DriveDetails } from "#base/observe/status/status-summary.ts";
import { StoreSpace } from "#store/erasure/pools/set-space.ts";
import { physicalDrives, secondPositionOf } from "#store/heal/drives/physical-drives.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";

export async function driveTable({ context }: AdminCall): Promise<AdminReply<"GET sherd/drives">> {
  const { pools } = context.node;
  const { nodes, server } = context;
  const { samples } = context.status;

  const [space, sampled] = await Promise.all([
    StoreSpace.measure(pools),
    samples.collect(server.endpoint, ["details"]),
  ]);
  const reported = [...sampled.values()].flatMap((sample) => sample?.details ?? []);
  const details = new Map(reported.map((one) => [one.driveId, one]));

  const rows = physicalDrives(pools, nodes).map((drive): DriveDetails => {
    const { endpoint, node, path, slots } = drive;
    const [{ set, position }] = slots;
    const ofSlots = slots.flatMap((slot) => details.get(slot.set.drives[slot.position]?.id ?? "") ?? []);
    const errors = ofSlots.flatMap((one) => one.errors ?? []);

    const found = space.fileSystemsOf(set)[position] ?? null;
    const sizes = found && {
      totalBytes: found.totalBytes,
      usedBytes: found.usedBytes,
      totalInodes: found.totalInodes,
      freeInodes: found.freeInodes,
    };

    return {
      endpoint,
      node: node ?? server.endpoint,
      path,
      pool: set.poolIndex,
      set: set.setIndex,
      position,
      alsoAt: secondPositionOf(drive),
      disk: ofSlots[0]?.disk ?? null,
      space: sizes,
      errors: errors.length === 0 ? null : errors.reduce((sum, count) => sum + count),
      latencyMs: ofSlots[0]?.latencyMs ?? null,
    };
  });
  return jsonReply(rows);
}
