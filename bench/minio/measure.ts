/** Measures one row of the headline comparison on one server. */
import { Payload } from "../macro/load.ts";
import type { Deployment } from "./deployment.ts";
import { type Profile, profileBy } from "./profile.ts";
import { run } from "./programs.ts";
import type { Operation, Row } from "./rows.ts";

/** warp pauses for three seconds after its preparation, so the last sample before its first request is in the pause. */
const SAMPLE_MS = 1_000;

export type ServerName = "sherd" | "minio";

/** Totals of one row on one server. */
export interface Measurement {
  readonly operations: number;
  readonly bytes: number;
  /** From the start of the first operation to the end of the last. */
  readonly seconds: number;
  /** With at most 100 operations, this is the slowest. */
  readonly p99Ms: number;
  /** In seconds, with deferred work. For MinIO, only "kernel" and the sum have a meaning. */
  readonly cpu: Profile;
  readonly mainThreadSeconds: number;
}

interface Sample {
  readonly atMs: number;
  readonly cpu: Profile;
  readonly mainThreadSeconds: number;
}

function sampleOf(on: Deployment): Sample {
  return { atMs: Date.now(), cpu: on.profile, mainThreadSeconds: on.mainThreadSeconds };
}

/** Starts a deployment on empty drives, creates a bucket, and stores one small object. */
export async function measureStart(on: Deployment): Promise<Measurement> {
  const startMs = Date.now();
  await on.start();
  await on.send({ method: "PUT", path: "/first" });
  await on.send({ method: "PUT", path: "/first/object", body: Payload.random(4096) });

  const { atMs, cpu, mainThreadSeconds } = sampleOf(on);
  return { ...totalsOf([{ startMs, durationMs: atMs - startMs, bytes: 0 }]), cpu, mainThreadSeconds };
}

/** Runs a row in a new bucket, and leaves the server without deferred work. Throws if any request fails. */
export async function measureRow(row: Row, server: ServerName, on: Deployment, seconds: number): Promise<Measurement> {
  const trial = { on, seconds, bucket: row.name.toLowerCase().replaceAll(/\W+/g, "-") };
  await on.send({ method: "PUT", path: `/${trial.bucket}` });
  await row.prepare?.(trial);
  await finishDeferredWork(server, on);

  const { operations, before } = await runSampled(on, () => row.run(trial));
  const trashSeconds = row.isReadOnly === true ? 0 : await finishDeferredWork(server, on);
  const after = sampleOf(on);

  if (row.isLarge === true) {
    await on.send({ method: "DELETE", path: `/${trial.bucket}`, signedHeaders: { "x-minio-force-delete": "true" } });
  }
  await finishDeferredWork(server, on);

  const cpu = profileBy((part) => after.cpu[part] - before.cpu[part]);
  return {
    ...totalsOf(operations),
    cpu: { ...cpu, kernel: cpu.kernel + trashSeconds },
    mainThreadSeconds: after.mainThreadSeconds - before.mainThreadSeconds,
  };
}

/** Returns the operations of `work`, and the last sample of the server's CPU time before the first operation. */
async function runSampled(
  on: Deployment,
  work: () => Promise<Operation[]>,
): Promise<{ operations: Operation[]; before: Sample }> {
  const first = sampleOf(on);
  const samples: Sample[] = [];
  const working = work();
  const ended = Promise.allSettled([working]);
  while ((await Promise.race([ended, Bun.sleep(SAMPLE_MS)])) === undefined) samples.push(sampleOf(on));

  const operations = await working;
  if (operations.length === 0) throw new Error("no operation has finished");

  const startMs = startOf(operations);
  return { operations, before: samples.findLast(({ atMs }) => atMs < startMs) ?? first };
}

/** Does now what the server would do within minutes. Returns the CPU seconds that were spent on the server's behalf. */
async function finishDeferredWork(server: ServerName, on: Deployment): Promise<number> {
  if (server === "sherd") await on.flushLogs();
  await on.untilIdle();
  const trashSeconds = server === "minio" ? on.emptyTrash() : 0;

  // Otherwise the other server would wait for these dirty pages.
  await run(["sync", "-f", on.folder]);
  return trashSeconds;
}

function startOf(operations: readonly Operation[]): number {
  return operations.reduce((earliest, { startMs }) => Math.min(earliest, startMs), Number.POSITIVE_INFINITY);
}

function totalsOf(operations: readonly Operation[]): Omit<Measurement, "cpu" | "mainThreadSeconds"> {
  const endMs = operations.reduce((latest, { startMs, durationMs }) => Math.max(latest, startMs + durationMs), 0);
  return {
    operations: operations.length,
    bytes: operations.reduce((sum, { bytes }) => sum + bytes, 0),
    seconds: (endMs - startOf(operations)) / 1000,
    p99Ms: p99Of(operations.map(({ durationMs }) => durationMs)),
  };
}

export function p99Of(values: readonly number[]): number {
  return Float64Array.from(values).sort()[Math.floor(values.length * 0.99)] ?? 0;
}
