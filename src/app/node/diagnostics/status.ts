/** Connects `sherd status` to what only this node knows: its drives, network interface, scanner and queues. */

import { type NodeSample, NodeSamples, type Samplers } from "#api/admin/diagnostics/node-samples.ts";
import { StatusCollector } from "#api/admin/diagnostics/status-collector.ts";
import { BUILD } from "#app/config/version.ts";
import { isStuck } from "#base/core/queue-state.ts";
import { busiestInterface, deviceCounters, readProcFile } from "#base/observe/metrics/kernel-counters.ts";
import type { TimedCount } from "#base/observe/metrics/last-minute.ts";
import type { DiskLabel } from "#base/observe/status/status-summary.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import type { HealJobs } from "#store/heal/heal-jobs.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { BuiltNode } from "../assembly/build-node.ts";

/** Creates the status collector. From now on the peers can ask for this node's samples. */
export function openStatus(node: BuiltNode, replicator: Replicator, findings: Samplers["findings"]): StatusCollector {
  const { clock, maintenance } = node;
  return new StatusCollector({
    pools: node.pools,
    buckets: node.objects.buckets,
    healReports: maintenance.reports,
    moves: maintenance.moves,
    resizer: maintenance.resizer,
    level: node.store.level,
    replicator,
    nodes: node.peerNodes,
    endpoint: node.endpoint,
    build: BUILD,
    samples: new NodeSamples(node.peers, clock, { ...samplersOf(node), findings }),
    clock,
  });
}

function samplersOf({ options, facilities, store, maintenance, queues, clock }: BuiltNode): Omit<Samplers, "findings"> {
  const { native } = facilities.threads;
  const slots = store.localSlots;
  const isLoopback = /^(?:127\.|::1$|localhost$)/.test(options.address.host);

  return {
    faults: () => Promise.all(slots.filter(hasFault).map(faultSample)),
    details: () => slots.map(detailSample),
    stuckQueues: () => queues.facts().filter(isStuck),
    stuckLoops: () => store.loops.facts().flatMap(({ stuck }) => stuck),
    indexing: () => store.drives().flatMap(({ endpoint, indexProgress: at }) => (at ? [{ endpoint, ...at }] : [])),
    async drives() {
      const diskstats = await readProcFile(native, "/proc/diskstats");
      return slots.map(({ guard, device }) => ({ driveId: guard.id, iostats: deviceCounters(diskstats, device) }));
    },
    net: async () => busiestInterface(await readProcFile(native, "/proc/net/dev"), isLoopback),
    scanner: () => scannerSample(maintenance.healJobs, clock.elapsedMs()),
  };
}

function hasFault({ guard, drive }: DriveSlot): boolean {
  return guard.state !== "ok" || drive?.hasDamagedLog === true;
}

async function faultSample(slot: DriveSlot): Promise<NonNullable<NodeSample["faults"]>[number]> {
  const { reason = "", advice = "" } = (await slot.fault()) ?? {};
  return {
    driveId: slot.guard.id,
    reason,
    advice,
    disk: diskOf(slot),
    hasDamagedLog: slot.drive?.hasDamagedLog === true,
  };
}

function detailSample(slot: DriveSlot): NonNullable<NodeSample["details"]>[number] {
  const { ioErrors, timeouts, meanMs } = slot.guard.stats();
  const times = [...meanMs.values()];
  const latencyMs = times.length === 0 ? null : times.reduce((sum, ms) => sum + ms, 0) / times.length;
  return { driveId: slot.guard.id, disk: diskOf(slot), errors: ioErrors + timeouts, latencyMs };
}

function diskOf({ record }: DriveSlot): DiskLabel | undefined {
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
