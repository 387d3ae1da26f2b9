/** Builds what the diagnostic operations of the admin API need of this node, and registers their RPC handlers. */
import type { AdminContext } from "../admin/context.ts";
import { DriveFaults } from "../admin/diagnostics/drive-faults.ts";
import { SharedResult } from "../core/shared-result.ts";
import type { Clock } from "../sys/clock.ts";
import type { OpenedStore } from "./open-store.ts";

export function diagnosticsOf(store: OpenedStore, clock: Clock): Pick<AdminContext, "status" | "driveFaults"> {
  const ownBays = store.sets.flatMap(({ bays }) => bays).filter(({ remote }) => remote === null);
  const faults = () =>
    ownBays.flatMap(({ guard, fault }) => (fault === null ? [] : [{ driveId: guard.id, reason: fault }]));
  return {
    status: new SharedResult(() => clock.elapsedMs()),
    driveFaults: new DriveFaults(store.peers, clock, faults),
  };
}
