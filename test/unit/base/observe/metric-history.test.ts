/** The metric history on a simulated clock, and the forecast that the console makes from it. */
import { expect, test } from "bun:test";
import { growthOf } from "#api/console/web/charts/forecast.ts";
import { DAY_MS } from "#api/console/web/ui/format.ts";
import { NO_PEERS, type Peer, type Peers } from "#base/core/peers.ts";
import { COARSE, FINE, HistoryArchive } from "#base/observe/history/archive.ts";
import { MetricHistory } from "#base/observe/history/metric-history.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
const START_MS = 20_000 * DAY_MS;

/** Starts the history of a node that serves `rate` requests per second. */
function record(
  clock: SimulatedClock,
  documents: MemoryDocuments,
  rate: number,
  peers: Peers = NO_PEERS,
): MetricHistory {
  const log = createLog({ json: true, quiet: true, clock, write: () => undefined });
  const history = new MetricHistory({
    ...{ clock, documents, peers, log, loops: new Loops(clock, log) },
    counters: () => ({ requests: (rate * clock.elapsedMs()) / 1000 }),
    gauges: () => ({ memoryBytes: 100 }),
    space: async () => ({ usedBytes: 7 }),
  });
  history.start();
  return history;
}

test("rates survive a restart, and the time without a process or a quorum is a gap", async () => {
  const [clock, documents] = [new SimulatedClock(START_MS), new MemoryDocuments()];
  const first = record(clock, documents, 5);
  await clock.advance(4 * MINUTE_MS);
  expect(documents.size).toBe(0);
  expect((await first.query(MINUTE_MS, "a")).series.requests).toEqual([5, 5, 5, 5, 5, 5]);
  await clock.advance(2 * MINUTE_MS);
  documents.isOffline = true;
  await clock.advance(5 * MINUTE_MS);
  documents.isOffline = false;
  await clock.advance(5 * MINUTE_MS);
  await first.stop();
  await clock.advance(9 * MINUTE_MS);

  const second = record(clock, documents, 8);
  await clock.advance(7 * MINUTE_MS);
  const { series, latest } = await second.query(2 * HOUR_MS, "a");
  expect(series.requests.slice(-7)).toEqual([5, null, 5, null, null, 8, 8]);
  expect(latest).toEqual({ a: { requests: 8, memoryBytes: 100 } });
  const month = (await second.query(30 * DAY_MS, "a")).series;
  expect([month.requests.at(-1), month.usedBytes.at(-1)]).toEqual([6, 7]);
  await second.stop();
});

test("nodes add up, and the past of an offline node is still known", async () => {
  const [clock, documents] = [new SimulatedClock(START_MS), new MemoryDocuments()];
  let handler: Parameters<Peers["handle"]>[1] | null = null;
  const request: Peer["request"] = async (_, bytes) =>
    handler === null ? ({ ok: false } as never) : { ok: true, value: await handler(bytes, "a") };
  const handle: Peers["handle"] = (_, given) => {
    handler = given;
  };
  const others = [{ name: "b", number: 1, isConnected: true, request }];
  const a = record(clock, documents, 5, { ...NO_PEERS, others });
  const b = record(clock, documents, 2, { others: [], handle, place: { number: 1, count: 2 } });
  await clock.advance(5 * MINUTE_MS);
  expect((await a.query(HOUR_MS, "a")).series.requests.at(-1)).toBe(7);
  handler = null;
  const all = (await a.query(DAY_MS, "a")).series;
  expect([all.requests.at(-1), all.usedBytes.at(-1)]).toEqual([7, 7]);
  expect((await a.query(DAY_MS, "a", "b")).series.requests.at(-1)).toBe(2);
  await Promise.all([a.stop(), b.stop()]);
});

test("the archive has a fixed number of documents, and replaces one that is damaged", async () => {
  const documents = new MemoryDocuments();
  const archive = new HistoryArchive(documents);
  for (let day = 0; day <= 900; day += 9) await archive.add(0, [START_MS + day * DAY_MS, { usedBytes: day }]);
  expect(documents.size).toBe(FINE.chunks + COARSE.chunks);
  const endMs = START_MS + 900 * DAY_MS;
  expect(await archive.read(0, FINE, endMs - 7 * DAY_MS, endMs)).toEqual([[endMs, { usedBytes: 900 }]]);
  for (const path of documents.keys()) documents.set(path, Buffer.from("{"));
  await archive.add(0, [endMs, { usedBytes: 1 }]);
  expect(await archive.read(0, COARSE, START_MS, endMs)).toEqual([[endMs, { usedBytes: 1 }]]);
});

test("the forecast needs a week, and one large deletion does not tilt it", () => {
  const days = Array.from({ length: 31 }, (_, day) => [day * DAY_MS, 1000 + 10 * day - (day > 26 ? 500 : 0)] as const);
  expect(growthOf(days.slice(0, 7))).toBeNull();
  expect(growthOf(days)?.perDay).toBeCloseTo(10);
});

test("other records are made after each archived point", async () => {
  const [clock, times] = [new SimulatedClock(START_MS), [] as number[]];
  const log = createLog({ json: true, quiet: true, clock, write: () => undefined });
  const history = new MetricHistory({
    ...{ clock, log, documents: new MemoryDocuments(), peers: NO_PEERS, loops: new Loops(clock, log) },
    ...{ counters: () => ({}), gauges: () => ({}), space: async () => ({}) },
    recorders: [
      async (nowMs) => {
        times.push(nowMs);
      },
    ],
  });
  history.start();
  await clock.advance(11 * MINUTE_MS);
  await history.stop();
  expect(times).toHaveLength(2);
});
