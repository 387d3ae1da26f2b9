/** Events and the traffic by bucket, on a simulated clock. */
import { expect, test } from "bun:test";
import { NO_PEERS, type Peer, type Peers } from "#base/core/peers.ts";
import { Activity } from "#base/observe/history/activity.ts";
import type { HistorySample } from "#base/observe/history/series.ts";
import { Observers } from "#base/observe/live/observers.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
const START_MS = 20_000 * DAY_MS;
const NO_BOUND = Number.MAX_SAFE_INTEGER;

/** Starts a node whose buckets have these totals per second. */
function start(
  clock: SimulatedClock,
  documents: MemoryDocuments,
  rates: Record<string, HistorySample> = {},
  peers = NO_PEERS,
) {
  const observers = new Observers(clock);
  const log = observers.logTo(createLog({ json: true, quiet: true, clock, write: () => undefined }));
  const startedMs = clock.elapsedMs();
  const totalsOf = (rate: HistorySample): HistorySample =>
    Object.fromEntries(
      Object.entries(rate).map(([name, value]) => [name, (value * (clock.elapsedMs() - startedMs)) / 1000]),
    );
  const activity = new Activity({
    ...{ clock, log, peers, documents, entries: observers.serverLog.events, ownName: () => `n${peers.place.number}` },
    loops: new Loops(clock, log),
    counters: () => new Map(Object.entries(rates).map(([bucket, rate]) => [bucket, totalsOf(rate)])),
  });
  const texts = async (beforeMs = NO_BOUND) => (await activity.events.query(beforeMs, 10)).map(({ text }) => text);
  return { activity, log, texts };
}

test("events survive a restart, a lost quorum and a flood of other log entries", async () => {
  const [clock, documents] = [new SimulatedClock(START_MS), new MemoryDocuments()];
  const first = start(clock, documents);
  first.log.warn("drive state", { endpoint: "/d3", state: "faulty" });
  for (let i = 0; i < 2_000; i++) first.log.error("request failed");
  await clock.advance(4 * MINUTE_MS);
  expect(documents.size).toBe(0);
  documents.isOffline = true;
  await clock.advance(2 * MINUTE_MS);
  expect(await first.texts()).toEqual(["Drive /d3 is offline"]);
  documents.isOffline = false;
  await clock.advance(MINUTE_MS + 1);
  first.log.info("rebuild started", { pool: 1, set: 2 });
  await first.activity.stop();

  const second = start(clock, documents);
  expect(await second.texts()).toEqual(["Rebuild started in pool 1, set 2", "Drive /d3 is offline"]);
  expect(await second.texts(clock.nowMs())).toEqual(["Drive /d3 is offline"]);
  await second.activity.stop();
});

test("nodes add up, report one event once, and are remembered while they are offline", async () => {
  const [clock, documents] = [new SimulatedClock(START_MS), new MemoryDocuments()];
  const handlers = new Map<number, Parameters<Peers["handle"]>[1]>();
  const request: Peer["request"] = async (topic, bytes) => {
    const value = await handlers.get(topic)?.(bytes, "n0");
    return value === undefined ? ({ ok: false } as never) : { ok: true, value };
  };
  const others = [{ name: "n1", number: 1, isConnected: true, request }];
  const a = start(clock, documents, { logs: { requests: 5 } }, { ...NO_PEERS, others });
  const handle: Peers["handle"] = (topic, handler) => void handlers.set(topic, handler);
  const b = start(clock, documents, { logs: { requests: 2 } }, { others: [], handle, place: { number: 1, count: 2 } });
  for (const state of ["faulty", "ok", "faulty"]) {
    for (const { log } of [a, b]) log.warn("drive state", { endpoint: "/d", state });
    await clock.advance(1_000);
  }
  b.log.info("certificate renewed");
  const texts = ["A TLS certificate was renewed", "Drive /d is offline", "Drive /d is online", "Drive /d is offline"];
  expect(await a.texts()).toEqual(texts);
  await clock.advance(7 * MINUTE_MS);
  const rates = async (spanMs: number, node = "") =>
    (await a.activity.traffic.query(spanMs, "n0", node, "logs")).series.requests.slice(-2);
  expect([await rates(HOUR_MS), await rates(DAY_MS), await rates(DAY_MS, "n1")]).toEqual([
    [7, 7],
    [7, 7],
    [2, 2],
  ]);
  handlers.clear();
  expect([await a.texts(), await rates(DAY_MS)]).toEqual([texts, [7, 5]]);
  await Promise.all([a.activity.stop(), b.activity.stop()]);
});

test("of many buckets, those with the most requests and the most bytes are kept across a restart", async () => {
  const [clock, documents] = [new SimulatedClock(START_MS + DAY_MS - 5 * MINUTE_MS), new MemoryDocuments()];
  const rates = Object.fromEntries(
    Array.from({ length: 1_000 }, (_, i) => [`b${i}`, { requests: 1 + i, sentBytes: i }]),
  );
  const first = start(clock, documents, { ...rates, videos: { requests: 0.5, sentBytes: 1e6 } });
  await clock.advance(10 * MINUTE_MS);
  await first.activity.stop();
  const second = start(clock, documents);
  const { buckets, series } = await second.activity.traffic.query(DAY_MS, "n0", "", "videos");
  expect(buckets.map(({ name }) => name)).toEqual([...Array.from({ length: 10 }, (_, i) => `b${999 - i}`), "videos"]);
  expect(buckets.at(-1)?.totals).toMatchObject({ requests: 300, sentBytes: 6e8 });
  expect(series.sentBytes.slice(-4)).toEqual([0, 1e6, 1e6, 0]);
  await second.activity.stop();
});
