/**
 * Admin API: the speed tests of `mc support perf`. The field names are MinIO's. Source: docs/reference/admin.md §3.12.
 */

import { bytesText } from "#base/core/formats/bytes-text.ts";
import { onOtherNodes } from "#base/core/peers.ts";
import { nanoseconds } from "#base/observe/live/trace.ts";
import { createBucket, deleteBucket } from "#domain/object/buckets.ts";
import { usableSpaceOf } from "#store/erasure/pools/set-space.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "../call.ts";
import { AdminError } from "../errors.ts";
import { durationMsOf, streamReply, withKeepAlive } from "../live-operations.ts";
import { DURATION_MS_MAX, type Phase, SPEED_RANGES, type SpeedResult, type SpeedSpec } from "./speed-tests.ts";

const KIB = 2 ** 10;
const MIB = 2 ** 20;

const DURATION_MS = { fallback: 10_000, max: DURATION_MS_MAX };
/** The share of the free space that the object test may fill. */
const FREE_SHARE_MAX = 0.25;

export function driveSpeed(call: AdminCall): Promise<AdminReply<"POST speedtest/drive">> {
  call.requireWritable();

  const blockBytes = numberOf(call, "blocksize", { ...SPEED_RANGES.blockBytes, fallback: 4 * MIB });
  const fileBytes = numberOf(call, "filesize", { ...SPEED_RANGES.fileBytes, min: blockBytes });
  if (blockBytes % (4 * KIB) !== 0) throw new AdminError("InvalidArgument", "blocksize must be a multiple of 4 KiB.");

  const { version } = call.context.server;
  const isSerial = call.optional("serial") === "true";
  const lineOf = ({ endpoint, drives = [], error }: NodeResult) => {
    const drivePerf = drives.map(({ write, read, ...drive }) => ({
      ...drive,
      readThroughput: read,
      writeThroughput: write,
    }));
    return { version, endpoint, drivePerf, string: error };
  };

  const lines = run(call, { kind: "drive", blockBytes, fileBytes, isSerial }).then((nodes) => nodes.map(lineOf));
  return Promise.resolve(streamReply(withKeepAlive(call, lines)));
}

export function netSpeed(call: AdminCall): Promise<AdminReply<"POST speedtest/net">> {
  if (onOtherNodes(call.node.peers).length === 0) {
    throw new AdminError(
      "NotImplemented",
      "The network test measures the links between nodes, and this is the only node.",
    );
  }

  const lines = run(call, { kind: "net", durationMs: durationOf(call) }).then((nodes) => [
    {
      nodeResults: nodes.map(({ endpoint, net, error }) => ({
        endpoint,
        tx: net?.sent ?? 0,
        rx: net?.received ?? 0,
        error,
      })),
    },
  ]);
  return Promise.resolve(streamReply(withKeepAlive(call, lines)));
}

/** Runs the object speed test in a new bucket, which is deleted afterwards. The concurrency is not tuned. */
export async function objectSpeed(call: AdminCall): Promise<AdminReply<"POST speedtest/object">> {
  const { pools, peers, objects, rng } = call.node;
  const { server } = call.context;
  const sizeBytes = numberOf(call, "size", SPEED_RANGES.sizeBytes);
  const workers = numberOf(call, "concurrent", { ...SPEED_RANGES.workers, fallback: 32 });
  const durationMs = durationOf(call);

  if (call.optional("bucket") !== "") {
    throw new AdminError("InvalidArgument", "The test always uses a bucket of its own.");
  }
  if (objects.hooks.requiresVersioning()) {
    throw new AdminError(
      "NotImplemented",
      "With site replication, the test's objects would be sent to the other sites.",
    );
  }

  const bytesAtOnce = sizeBytes * workers * peers.place.count;
  const { freeBytes } = await usableSpaceOf(pools);
  const keysEach = Math.min(SPEED_RANGES.keysEach.max, Math.floor((FREE_SHARE_MAX * freeBytes) / bytesAtOnce));
  if (keysEach === 0) {
    throw new AdminError(
      "XMinioSpeedtestInsufficientCapacity",
      `The test needs ${bytesText(bytesAtOnce / FREE_SHARE_MAX)} of free space.`,
    );
  }

  const bucket = `sherd-speed-test-${rng.uuid()}`;
  await createBucket(call.objects(), bucket);
  // `run` does not throw: a node that fails has a result with an error.
  const lines = run(call, { kind: "object", bucket, sizeBytes, workers, keysEach, durationMs }).then(async (nodes) => {
    await deleteBucket(objects, bucket).catch(() => call.node.log.warn("speed test left its bucket", { bucket }));
    const disks = pools.activeSets.reduce((sum, set) => sum + set.size, 0);
    const shape = { version: server.version, servers: nodes.length, disks, size: sizeBytes, concurrent: workers };
    return [{ ...shape, PUTStats: statsOf(nodes, "put", sizeBytes), GETStats: statsOf(nodes, "get", sizeBytes) }];
  });
  return streamReply(withKeepAlive(call, lines));
}

/** Discards an endless body, so that `mc` can measure its connection to this node. */
export async function discardUpload(call: AdminCall): Promise<AdminReply> {
  const { clock, observers } = call.node;
  const endMs = clock.elapsedMs() + DURATION_MS.max;
  await call.request.discardBody(() => clock.elapsedMs() < endMs && !observers.feeds.isStopped);
  call.confirm();
  return emptyReply();
}

/** The time that the server spent before it read the upload, which `mc` subtracts. */
export function uploadOverhead(): Promise<AdminReply> {
  return Promise.resolve(jsonReply({}));
}

type NodeResult = SpeedResult & { readonly endpoint: string };

async function run(call: AdminCall, spec: SpeedSpec): Promise<NodeResult[]> {
  const { rng } = call.node;
  const { speedTests, server } = call.context;
  const hasLeft = (): boolean => {
    try {
      call.request.signal.throwIfAborted();
      return false;
    } catch {
      return true;
    }
  };

  const results = await speedTests.run(server.endpoint, rng.uuid(), spec, hasLeft);
  return [...results].map(([name, result]) => ({ endpoint: `${server.scheme}://${name}`, ...result }));
}

/**
 * Parses an integer parameter within a range. Sizes have no fallback, so that a call without parameters cannot start a
 * heavy load.
 */
function numberOf(call: AdminCall, name: string, range: { fallback?: number; min: number; max: number }): number {
  const { fallback = Number.NaN, min, max } = range;
  const value = Number(call.optional(name) || "0") || fallback;
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new AdminError("InvalidArgument", `${name} must be a number from ${min} to ${max}.`);
}

function durationOf(call: AdminCall): number {
  return Math.min(DURATION_MS.max, durationMsOf(call, "duration", 0) || DURATION_MS.fallback);
}

function statsOf(nodes: readonly NodeResult[], phase: "put" | "get", sizeBytes: number) {
  const phases = nodes.flatMap(({ objects }): Phase[] => (objects === undefined ? [] : [objects[phase]]));
  const ratesOf = (perSecond: number) => ({
    throughputPerSec: Math.round(perSecond * sizeBytes),
    objectsPerSec: Math.round(perSecond),
  });

  return {
    ...ratesOf(phases.reduce((sum, { objectsPerSecond }) => sum + objectsPerSecond, 0)),
    responseTime: timingsOf(phases.flatMap(({ latenciesMs }) => latenciesMs)),
    ttfb: timingsOf(phases.flatMap(({ firstBytesMs }) => firstBytesMs)),
    servers: nodes.map(({ endpoint, objects, error = "" }) => ({
      endpoint,
      ...ratesOf(objects?.[phase].objectsPerSecond ?? 0),
      err: error,
    })),
  };
}

/**
 * Returns the statistics of some durations, in nanoseconds. `l5p` and `s5p` are the means of the longest and the
 * shortest 5 %.
 */
function timingsOf(samplesMs: readonly number[]) {
  const sorted = Float64Array.from(samplesMs).sort();
  const at = (share: number): number => sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0;
  const mean = (values: Float64Array): number =>
    values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);

  const avg = mean(sorted);
  const tail = Math.ceil(sorted.length / 20);
  const timings = {
    avg,
    p50: at(0.5),
    p75: at(0.75),
    p95: at(0.95),
    p99: at(0.99),
    p999: at(0.999),
    max: at(1),
    min: at(0),
    l5p: mean(sorted.subarray(-tail)),
    s5p: mean(sorted.subarray(0, tail)),
    range: at(1) - at(0),
    sdev: Math.sqrt(mean(sorted.map((value) => (value - avg) ** 2))),
  };
  const entries = Object.entries(timings).map(([name, ms]) => [name, nanoseconds(ms)]);
  return Object.fromEntries(entries) as typeof timings;
}
