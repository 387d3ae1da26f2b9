/**
 * Admin API: the stream of samples behind `mc admin scanner status` and `mc support top drive|net`. The field names are
 * MinIO's. Source: docs/reference/admin.md §3.10.
 */
import { formatRfc3339, GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { nanoseconds } from "#base/observe/live/trace.ts";
import type { Counters } from "#base/observe/metrics/kernel-counters.ts";
import type { TimedCount } from "#base/observe/metrics/last-minute.ts";
import type { Node } from "#features/node.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { durationMsOf, streamReply } from "../live-operations.ts";
import type { NodeSample, SamplePart } from "./node-samples.ts";

/** Bits of the parameter `types`. */
const TYPES = { scanner: 1, drives: 2, net: 32 } as const satisfies Partial<Record<SamplePart, number>>;
const INTERVAL_MS_MIN = 1_000;

export function realtimeMetrics(call: AdminCall): Promise<AdminReply> {
  const types = Number(call.optional("types")) || -1;
  const parts = (Object.keys(TYPES) as (keyof typeof TYPES)[]).filter((part) => (types & TYPES[part]) !== 0);
  if (parts.length === 0) {
    // `mc` discards the body of an error response to this call, but shows the errors of a sample.
    const errors = ["sherd samples only the scanner, drives and network. The Prometheus metrics have the rest."];
    return Promise.resolve(jsonReply({ errors, hosts: [call.context.server.endpoint], aggregated: {}, final: true }));
  }

  const intervalMs = Math.max(INTERVAL_MS_MIN, durationMsOf(call, "interval", 0));
  return Promise.resolve(streamReply(lines(call, parts, intervalMs)));
}

async function* lines(call: AdminCall, parts: readonly SamplePart[], intervalMs: number): AsyncGenerator<string> {
  const { clock, observers } = call.node;
  const limit = Number(call.optional("n")) || Number.POSITIVE_INFINITY;

  for (let count = 1; ; count++) {
    const nextMs = clock.elapsedMs() + intervalMs;
    const final = count >= limit || observers.feeds.isStopped;
    yield `${JSON.stringify({ ...(await snapshot(call, parts)), final })}\n`;
    if (final) return;

    // Short sleeps, so that a disconnect or a shutdown ends even a long interval.
    while (clock.elapsedMs() < nextMs && !observers.feeds.isStopped) {
      await clock.sleep(Math.max(0, Math.min(INTERVAL_MS_MIN, nextMs - clock.elapsedMs())));
      call.request.signal.throwIfAborted();
      call.confirm();
    }
  }
}

async function snapshot(call: AdminCall, parts: readonly SamplePart[]): Promise<object> {
  const { context } = call;
  const selects = (parameter: string, name: string): boolean =>
    call.optional(parameter) === "" || call.optional(parameter).split(",").includes(name);
  const sampled = await context.status.samples.collect(context.server.endpoint, parts);
  const all = [...sampled].filter(([host]) => selects("hosts", host));

  const samples: { host: string; sample: NodeSample }[] = [];
  for (const [host, sample] of all) {
    if (sample !== null) samples.push({ host, sample: await shownSample(call, sample) });
  }

  const collected = new Date(context.node.clock.nowMs()).toISOString();
  const drivesIn = (of: readonly NodeSample[]): DriveSample[] =>
    drivesOf(context.node, of).filter(({ endpoint }) => selects("disks", endpoint));
  const metricsOf = (of: readonly NodeSample[]): object => ({
    scanner: parts.includes("scanner")
      ? { collected, ...scannerOf(of.flatMap(({ scanner }) => scanner ?? [])) }
      : undefined,
    disk: parts.includes("drives") ? { collected, ...diskOf(drivesIn(of)) } : undefined,
    net: parts.includes("net") ? { collected, ...netOf(of.flatMap(({ net }) => net ?? [])) } : undefined,
  });

  const everything = samples.map(({ sample }) => sample);
  const byHost = samples.map(({ host, sample }) => [host, metricsOf([sample])]);
  const byDisk = drivesIn(everything).map((drive) => [drive.endpoint, { collected, ...diskOf([drive]) }]);
  const offline = all.flatMap(([host, sample]) => (sample === null ? [host] : []));

  return {
    errors: offline.length === 0 ? undefined : offline.map((host) => `${host}: the node did not respond`),
    // `mc` attributes the first error to the first host.
    hosts: [...offline, ...samples.map(({ host }) => host)],
    aggregated: metricsOf(everything),
    by_host: call.optional("by-host") === "true" ? Object.fromEntries(byHost) : undefined,
    by_disk: call.optional("by-disk") === "true" ? Object.fromEntries(byDisk) : undefined,
  };
}

async function shownSample(call: AdminCall, sample: NodeSample): Promise<NodeSample> {
  const { scanner } = sample;
  if (scanner === undefined) return sample;

  const sets = scanner.sets.map(async (set) => ({
    ...set,
    position: set.position && (await call.shownPath(set.position)),
  }));
  return { ...sample, scanner: { ...scanner, sets: await Promise.all(sets) } };
}

function added(all: readonly (Counters | null)[]): Counters {
  const sums: Counters = {};
  for (const [name, value] of all.flatMap((counters) => Object.entries(counters ?? {}))) {
    sums[name] = (sums[name] ?? 0) + value;
  }
  return sums;
}

interface DriveSample {
  readonly endpoint: string;
  readonly counts: { readonly n_disks: 1; readonly offline: number; readonly healing: number };
  readonly iostats: Counters | null;
}

/** Returns the I/O statistics of each drive. Matches by id, because each node may spell the endpoints differently. */
function drivesOf({ pools }: Node, samples: readonly NodeSample[]): DriveSample[] {
  const byId = new Map(samples.flatMap(({ drives = [] }) => drives).map(({ driveId, iostats }) => [driveId, iostats]));
  return pools.activeSets.flatMap((set) =>
    set.drives.flatMap((drive, position) => {
      const iostats = byId.get(drive?.id ?? "");
      if (drive === null || iostats === undefined) return [];

      const counts = {
        n_disks: 1,
        offline: Number(!isOnline(drive)),
        healing: Number(set.rebuilding.has(position)),
      } as const;
      return [{ endpoint: drive.endpoint, counts, iostats }];
    }),
  );
}

function diskOf(drives: readonly DriveSample[]): object {
  return { ...added(drives.map(({ counts }) => counts)), iostats: added(drives.map(({ iostats }) => iostats)) };
}

function netOf(interfaces: readonly NonNullable<NodeSample["net"]>[]): object {
  const name = interfaces.length === 1 ? interfaces[0]?.name : "";
  return { interfaceName: name, netstats: { name, ...added(interfaces.map(({ counters }) => counters)) } };
}

/**
 * Combines the nodes' scanner samples in MinIO's form. Each set is scanned on its own schedule. The store's cycle is
 * that of the set that lags most.
 */
function scannerOf(nodes: readonly NonNullable<NodeSample["scanner"]>[]): object {
  const sets = nodes.flatMap((node) => node.sets);
  const active = sets.flatMap(({ position }) => position ?? []);
  const [slowest] = sets.toSorted((a, b) => (a.endedMs.at(-1) ?? 0) - (b.endedMs.at(-1) ?? 0));
  const totals = added(nodes.map((node) => node.totals));

  const timed = (all: readonly TimedCount[]): object => {
    const { count = 0, ms = 0 } = added(all.map((one) => ({ ...one })));
    return { count, acc_time_ns: nanoseconds(ms) };
  };
  const versions = timed(nodes.map(({ lastMinute }) => lastMinute.versions));

  return {
    current_cycle: slowest?.round ?? 0,
    current_started: slowest === undefined ? formatRfc3339(GO_ZERO_TIME) : new Date(slowest.startedMs),
    cycle_complete_times: (slowest?.endedMs ?? []).map((ms) => new Date(ms)),
    ongoing_buckets: active.length,
    life_time_ops: {
      ScanObject: totals["objects"],
      ScanFolder: totals["directories"],
      HealCheck: totals["versions"],
      ScanBucketDrive: totals["buckets"],
      ScanCycle: totals["rounds"],
    },
    last_minute: {
      actions: {
        ScanObject: timed(nodes.map(({ lastMinute }) => lastMinute.objects)),
        HealCheck: versions,
        ApplyVersion: versions,
      },
    },
    active,
  };
}
