/** Builds what the diagnostic operations of the admin API need of this node, and registers their RPC handlers. */
import type { AdminContext } from "../../admin/context.ts";
import { type NodeSample, NodeSamples, type Samplers } from "../../admin/diagnostics/node-samples.ts";
import { ObjectBytes } from "../../admin/diagnostics/object-bytes.ts";
import { isStuck } from "../../core/queue-state.ts";
import { SharedResult } from "../../core/shared-result.ts";
import type { HealJobs } from "../../heal/heal-jobs.ts";
import { busiestInterface, deviceCounters, readProcFile } from "../../observe/metrics/kernel-counters.ts";
import type { TimedCount } from "../../observe/metrics/last-minute.ts";
import type { QueueFacts } from "../../observe/queue-families.ts";
import type { Disk } from "../../observe/status/status-summary.ts";
import type { DriveSlot } from "../../storage/slot/drive-slot.ts";
import type { Clock } from "../../sys/clock.ts";
import type { OpenedStore } from "../store/open-store.ts";

export interface DiagnosticsParts {
  readonly store: OpenedStore;
  readonly jobs: HealJobs;
  /** The host of the listen address. */
  readonly host: string;
  readonly clock: Clock;
  readonly queues: () => readonly QueueFacts[];
}

export function diagnosticsOf({
  store,
  jobs,
  host,
  clock,
  queues,
}: DiagnosticsParts): Pick<AdminContext, "status" | "samples" | "objectBytes"> {
  const slots = store.sets.flatMap((set) => set.slots).filter(({ remote }) => remote === null);
  const samplers: Samplers = {
    faults: () => Promise.all(slots.filter(({ guard }) => guard.state !== "ok").map(faultSample)),
    details: () => slots.map(detailSample),
    stuckQueues: () => queues().filter(isStuck),
    stuckLoops: () => store.loops.facts().flatMap(({ stuck }) => stuck),
    async drives() {
      const diskstats = await readProcFile(store.native, "/proc/diskstats");
      return slots.map(({ guard, device }) => ({ driveId: guard.id, iostats: deviceCounters(diskstats, device) }));
    },
    net: async () =>
      busiestInterface(await readProcFile(store.native, "/proc/net/dev"), /^(?:127\.|::1$|localhost$)/.test(host)),
    scanner: () => scannerSample(jobs, clock.elapsedMs()),
  };
  return {
    status: new SharedResult(() => clock.elapsedMs()),
    samples: new NodeSamples(store.peers, clock, samplers),
    objectBytes: new ObjectBytes(store.pools, clock),
  };
}

async function faultSample(slot: DriveSlot): Promise<NonNullable<NodeSample["faults"]>[number]> {
  const { reason = "", advice = "" } = (await slot.fault()) ?? {};
  return { driveId: slot.guard.id, reason, advice, disk: diskOf(slot) };
}

function detailSample(slot: DriveSlot): NonNullable<NodeSample["details"]>[number] {
  const { ioErrors, timeouts, meanMs } = slot.guard.stats();
  const times = [...meanMs.values()];
  const latencyMs = times.length === 0 ? null : times.reduce((sum, ms) => sum + ms, 0) / times.length;
  return { driveId: slot.guard.id, disk: diskOf(slot), errors: ioErrors + timeouts, latencyMs };
}

function diskOf({ record }: DriveSlot): Disk | undefined {
  return record === null ? undefined : { device: record.device, model: record.model, serial: record.serial };
}

function scannerSample({ scanner, scanned }: HealJobs, elapsedMs: number): NodeSample["scanner"] {
  const recent = (of: "objects" | "versions"): TimedCount =>
    scanner.jobs
      .map(({ lastMinute }) => lastMinute[of].total(elapsedMs))
      .reduce((sum, { count, ms }) => ({ count: sum.count + count, ms: sum.ms + ms }), { count: 0, ms: 0 });
  const sets = scanner.loops.flatMap(({ status, isRunning }) => {
    if (status === null || status.round === 0) return [];
    const { round, startedMs, lastEndedMs, endedMs, bucket, path } = status;
    const ends = [lastEndedMs, endedMs].filter((ms) => ms !== null);
    return [{ round, startedMs, endedMs: ends, position: isRunning ? `${bucket}/${path}` : null }];
  });
  return { totals: scanned, lastMinute: { objects: recent("objects"), versions: recent("versions") }, sets };
}
