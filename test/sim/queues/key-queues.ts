/** The users of KeyQueue. Each is the class that ships; only the work on one key is the world's. */
import { spyOn } from "bun:test";
import { ChangeFeed } from "#app/migration/change-feed.ts";
import { present } from "#base/core/assert.ts";
import { KeyQueue } from "#base/core/key-queue.ts";
import type { Clock } from "#base/sys/clock.ts";
import { RecentKeys } from "#features/lifecycle/recent-keys.ts";
import { Tiers } from "#features/tiers/tiers.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import type { PeriodicWork } from "#store/jobs/periodic-task.ts";
import { seededRng } from "../../support/seeded.ts";
import { type Queue, type Subject, silentLog, type World } from "./subject.ts";

const HEAL: Subject = {
  name: "heals",
  retries: true,
  isDurable: false,
  install: (world, bytesMax) => (clock) => {
    const queue = new HealQueue(clock, silentLog(clock), bytesMax);
    queue.start(({ path }) => world.take(path).then(() => 0));

    return {
      root: queue,
      add: (path) => queue.report({ bucket: "bucket", path, why: "differs" }),
      stop: () => queue.stop(),
      state: () => queue.state(),
    };
  },
};

const RECENT_KEYS: Subject = {
  name: "lifecycle's recent keys",
  retries: false,
  isDurable: false,
  install: (world, bytesMax) => (clock) => {
    const objects = { clock, time: clock } as never;
    const recent = new RecentKeys(objects, { apply: ({ key }) => world.take(key) }, silentLog(clock), bytesMax);
    recent.queue.start();

    const bucket = { name: "bucket", lifecycle: [{ isEnabled: true, filter: { prefix: "" } }] };
    return {
      root: recent,
      add: (key) => recent.afterCommit({ bucket, key, kind: "put", after: { modTimeNs: 0n } } as never),
      stop: () => recent.queue.stop(),
    };
  },
};

const CHANGE_FEED: Subject = {
  name: "the change feed of an import",
  retries: false,
  isDurable: false,
  install: (world, bytesMax) => (clock) => {
    const stopping = new AbortController();
    const { readable, writable } = new TransformStream<Buffer, Buffer>();
    const reader = readable.getReader();
    const writer = writable.getWriter();
    const send = ({ query }: { query: { events: string } }) => {
      const isUsed = query.events.includes("Created");
      const next = () => (isUsed ? reader.read().then(({ value }) => value) : new Promise(() => undefined));
      return Promise.resolve({ headers: new Map(), body: { next }, [Symbol.dispose]() {} });
    };

    using starts = spyOn(KeyQueue.prototype, "start");
    const source = { client: { clock, send }, bucket: "", prefix: "", signal: stopping.signal };
    // An import reports the failure of a key itself, and ends on any other error.
    const sync = (_: string, key: string) => world.take(key).catch(() => undefined);
    const running = new ChangeFeed(source as never, bytesMax).run(16, sync).catch(() => "stopped");

    return {
      root: starts.mock.contexts[0] as KeyQueue,
      add(key) {
        const event = { Records: [{ s3: { bucket: { name: "bucket" }, object: { key } } }] };
        return writer.write(Buffer.from(`${JSON.stringify(event)}\n`));
      },
      stop() {
        stopping.abort();
        return running;
      },
    };
  },
};

/** Starts Tiers on a journal in memory, and sweeps that once. */
export function startTiers(world: World, clock: Clock, journal: Map<string, Uint8Array>, queueBytes: number) {
  const store = {
    configuredSets: [],
    readDocument: (path: string) => Promise.resolve(journal.get(path) ?? null),
    writeDocument: (path: string, bytes: Uint8Array) => Promise.resolve(journal.set(path, bytes)),
    changeDocument(path: string, change: (bytes: Uint8Array | null) => Uint8Array | null) {
      const bytes = change(journal.get(path) ?? null);
      return Promise.resolve(bytes === null ? journal.delete(path) : journal.set(path, bytes));
    },
    listDocuments: (folder: string) => Promise.resolve([...journal.keys()].filter((path) => path.startsWith(folder))),
  };
  const workers: { start(): void; stop(): Promise<void> }[] = [];
  const sweeps: PeriodicWork[] = [];
  const jobs = {
    add: () => ({ wake() {} }),
    addPeriodic(sweep: PeriodicWork) {
      sweeps.push(sweep);
      return { wake() {} };
    },
    addWorker: (worker: (typeof workers)[number]) => workers.push(worker),
  };

  const objects = { store, clock, time: clock, rng: seededRng(1 + journal.size) };
  const register = { listen() {} };
  const tiers = new Tiers({ objects, pools: store, register, log: silentLog(clock), jobs, queueBytes } as never);
  tiers.work.transitionKey = ({ key }) => world.take(key);
  tiers.work.settleRecord = (path, record, gate) => {
    const settle = () => world.take(record.key).then(() => void journal.delete(path));
    return record.kind === "restore" ? gate(settle, record) : settle();
  };
  for (const worker of workers) worker.start();

  const pass = { pace: () => Promise.resolve() } as never;
  const swept = Promise.all(sweeps.map((sweep) => sweep.run(pass)));
  return { tiers, stop: () => Promise.all([swept, ...workers.map((worker) => worker.stop())]) };
}

function tierQueue(
  name: "transitions" | "restores" | "tier-journal",
  add: (tiers: Tiers, place: { bucket: string; key: string }) => unknown,
): Subject {
  return {
    name: `tiers: ${name}`,
    retries: true,
    isDurable: name !== "transitions",
    install(world, bytesMax) {
      const journal = new Map<string, Uint8Array>();

      return (clock): Queue => {
        const { tiers, stop } = startTiers(world, clock, journal, bytesMax);
        return {
          root: tiers,
          add: (key) => add(tiers, { bucket: "bucket", key }),
          stop,
          state: () =>
            present(
              tiers.queueFacts().find(({ kind }) => kind === name),
              name,
            ),
        };
      };
    },
  };
}

export const KEY_QUEUES: readonly Subject[] = [
  HEAL,
  RECENT_KEYS,
  CHANGE_FEED,
  tierQueue("transitions", (tiers, place) => tiers.queueTransitions(place)),
  tierQueue("restores", (tiers, place) => tiers.journalRestore(place, "null").then((start) => start())),
  tierQueue("tier-journal", (tiers, place) => tiers.release(place, []).then((start) => start())),
];
