/** The users of Delivery. Each is the class that ships, on documents and files in memory. */

import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import { LogTarget } from "#base/observe/targets/log-target.ts";
import type { Spool, SpoolFile } from "#base/sys/targets/spool.ts";
import { TargetConnector } from "#base/sys/targets/target-connector.ts";
import { newRecord } from "#features/batch/job-store.ts";
import { RunningJob } from "#features/batch/running-job.ts";
import type { JournalEntry, JournalStore } from "#features/events/journal.ts";
import { TargetQueue } from "#features/events/target-queue.ts";
import { seededRng } from "../../support/seeded.ts";
import { type Subject, silentLog } from "./subject.ts";

function documentsInMemory(): JournalStore {
  const documents = new Map<string, Uint8Array>();
  const store = {
    readDocument: (path: string) => Promise.resolve(documents.get(path) ?? null),
    writeDocument: (path: string, bytes: Uint8Array) => Promise.resolve(documents.set(path, bytes)),
    changeDocument(path: string, change: (bytes: Uint8Array | null) => Uint8Array | null) {
      const bytes = change(documents.get(path) ?? null);
      return Promise.resolve(bytes === null ? documents.delete(path) : documents.set(path, bytes));
    },
    listDocuments(folder: string) {
      const below = [...documents.keys()].filter((path) => path.startsWith(folder));
      return Promise.resolve([...new Set(below.map((path) => folder + path.slice(folder.length).split("/")[0]))]);
    },
  };
  return store as unknown as JournalStore;
}

function events(name: string, limits: { batchMax: number; requestsMax: number }): Subject {
  return {
    name,
    retries: true,
    isDurable: true,
    fixedBytes: 2 * 1024 * 1024, // the loaded segments
    install(world, bytesMax) {
      const store = documentsInMemory();
      const rng = seededRng(1);
      const send = (entries: readonly JournalEntry[]) => Promise.all(entries.map(({ event }) => world.take(event.key)));

      return (clock) => {
        const log = silentLog(clock);
        const loops = new Loops(clock, log);
        const deps = { store, rng, clock, log, loops, peers: NO_PEERS, hasHappened: null as never };
        const queue = new TargetQueue("target:webhook", deps, () => bytesMax);
        const connect = () => Promise.resolve({ ...limits, send });
        queue.delivery.connectTo(new TargetConnector(connect, clock, { connectMs: 10_000, sendMs: 30_000 }));
        queue.start(() => Promise.resolve());

        const common = { name: "s3:ObjectCreated:Put", bucket: "bucket", sequencer: "1", origin: "", agent: "" };
        return {
          root: queue,
          add: (key) => queue.add({ ...common, key, timeMs: clock.nowMs() }),
          stop: () => queue.stop(),
          state: () => queue.facts().state,
        };
      };
    },
  };
}

/** The files outlast the spool that it returns. */
function spoolOn(files: Map<SpoolFile, readonly string[]>): Spool {
  const queued = [...files.keys()];
  const spool = {
    length: queued.reduce((sum, { lines }) => sum + lines, 0),
    get oldest() {
      return queued[0];
    },
    append(lines: readonly string[], timeMs: number) {
      const file = { path: "", lines: lines.length, timeMs };
      files.set(file, lines);
      queued.push(file);
      spool.length += lines.length;
    },
    takeOldest() {
      const file = queued.shift() as SpoolFile;
      spool.length -= file.lines;
      return { file, lines: files.get(file) };
    },
    remove: (file: SpoolFile) => Promise.resolve(files.delete(file)),
  };
  return spool as unknown as Spool;
}

function logTarget(name: string, hasSpool: boolean): Subject {
  return {
    name,
    retries: true,
    isDurable: hasSpool,
    install(world, bytesMax) {
      const files = new Map<SpoolFile, readonly string[]>();

      return (clock) => {
        const target = new LogTarget({
          name,
          clock,
          log: silentLog(clock),
          batchSize: 1,
          queueSize: 200_000,
          bytesMax: () => bytesMax,
          attemptsMax: Number.POSITIVE_INFINITY,
          retryMs: 3_000,
          timeoutMs: 15_000,
          connect: () => Promise.resolve(([line]) => world.take(line as string)),
          openSpool: hasSpool ? () => Promise.resolve(spoolOn(files)) : null,
        });
        return {
          root: target,
          add: (line) => target.offer(line),
          stop: () => target.stop(0),
          state: () => target.state(),
        };
      };
    },
  };
}

/** Each job that has ended sends its own. The server refuses new jobs while it has 100 unfinished ones. */
const BATCH_NOTIFICATIONS: Subject = {
  name: "batch notifications",
  retries: false,
  isDurable: true,
  install(world) {
    const unnotified = new Set<string>();
    const notify = { endpoint: "http://receiver/" };
    const document = { expire: { apiVersion: "v1", bucket: "bucket", rules: [{ type: "object" }], notify } };
    const times = { startedMs: 0, agesFromMs: 0, updatedMs: 0 };
    const job = { id: "", type: "expire", bucket: "bucket", bucketCreated: "0", user: "", accessKey: null } as const;
    const connection = { isAddressKnown: false, isSchemeKnown: false, tlsVersion: null };
    const origin = { address: "", isTls: false, connection, userAgent: "" };
    const record = newRecord({ ...job, ...times, document, origin, secretDigest: null, state: "complete" });
    const transport = ({ body }: { body: Buffer }) =>
      world.take(JSON.parse(body.toString()).jobID).then(
        () => ({ status: 200 }),
        () => ({ status: 500 }),
      );
    const store = { update: ({ id }: { id: string }) => unnotified.delete(id) };

    return (clock) => {
      const deps = {
        objects: { clock },
        log: silentLog(clock),
        loops: new Loops(clock, silentLog(clock)),
        destinations: { allows: () => true },
        store,
        transport,
      };
      const running = new Map<RunningJob, { stopping: AbortController; ended: Promise<unknown> }>();
      const add = (id: string): void => {
        if (running.size >= 100) return;
        const stopping = new AbortController();
        const job = new RunningJob(deps as never, { ...record, id }, { signal: stopping.signal } as never);
        const forget = () => running.delete(job);
        unnotified.add(id);
        running.set(job, { stopping, ended: job.run().then(forget, forget) });
      };
      for (const id of unnotified) add(id);

      const stop = () => {
        for (const { stopping } of running.values()) stopping.abort();
        return Promise.all(running.values().map(({ ended }) => ended));
      };
      return { root: running, add, stop };
    };
  },
};

export const EVENTS_SINGLY = events("events to a webhook", { batchMax: 1, requestsMax: 32 });
export const EVENTS_IN_BATCHES = events("events in batches", { batchMax: 256, requestsMax: 1 });
export const LOG_IN_MEMORY = logTarget("audit and log entries", false);
export const LOG_WITH_SPOOL = logTarget("audit and log entries with queue_dir", true);

export const DELIVERIES: readonly Subject[] = [
  EVENTS_SINGLY,
  EVENTS_IN_BATCHES,
  LOG_IN_MEMORY,
  LOG_WITH_SPOOL,
  BATCH_NOTIFICATIONS,
];
