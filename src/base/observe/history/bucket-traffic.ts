/**
 * BucketTraffic records the requests of the busiest buckets: by the minute for an hour in memory, and in steps of five
 * minutes for a week in the store. Its size does not depend on the number of buckets.
 */
import { z } from "zod";
import { type DocumentStore, documentType } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import { FINE, floorTo, nodeFolder } from "./archive.ts";
import { type BucketHistory, type HistorySample, REQUEST_SERIES, SERIES_NAMES, type SeriesValues } from "./series.ts";

export const MINUTE_MS = 60_000;
const RECENT_MS = 3_600_000;
export const BUCKET_SPAN_MS_MAX = FINE.chunkMs * (FINE.chunks - 1);
/** Each step keeps this many buckets with the most requests, and as many with the most bytes. */
const BUSIEST = 10;
const RANKED_MAX = 100;
const POINTS_MAX = 360;
const NODES_AT_ONCE = 4;

/** The start of a step, a bucket, and its totals during the step in the order of REQUEST_SERIES. */
type Row = [timeMs: number, bucket: string, totals: number[]];
const ROWS = z.array(z.tuple([z.number(), z.string(), z.array(z.number())]));
const RECENT = new RpcTopic(PEER_TOPIC.recentBucketTraffic, { request: z.object({}), response: ROWS });
/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-history/<node>/traffic-<number>.json",
  version: 1,
  schema: z.object({ entries: ROWS }),
  ifDamaged: "empty",
});

export interface BucketTrafficDeps {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly documents: DocumentStore;
  /** Each bucket's totals since the process started. */
  counters(): ReadonlyMap<string, HistorySample>;
}

export class BucketTraffic {
  private recent: Row[] = [];
  private last: { readonly timeMs: number; readonly counters: ReadonlyMap<string, HistorySample> };
  /** Rows before this time have been saved. */
  private savedMs = 0;

  constructor(private readonly deps: BucketTrafficDeps) {
    this.last = { timeMs: floorTo(deps.clock.nowMs(), MINUTE_MS), counters: deps.counters() };
    RECENT.handle(deps.peers, () => this.inMemory());
  }

  /** Ends a minute. Call it at the start of the next one. */
  sample(): void {
    const counters = this.deps.counters();
    const timeMs = Math.round(this.deps.clock.nowMs() / MINUTE_MS) * MINUTE_MS;

    this.recent = [...this.recent.filter(([time]) => timeMs - time <= RECENT_MS), ...this.sinceLast(counters)];
    this.last = { timeMs, counters };
    this.savedMs = Math.min(this.savedMs, timeMs); // the clock may have been set back
  }

  /** Saves the steps that have ended. Throws QuorumError, and the next call saves them. */
  async save(): Promise<void> {
    const { documents, peers } = this.deps;
    const endMs = floorTo(this.last.timeMs, FINE.stepMs);
    const unsaved = this.recent.filter(([timeMs]) => timeMs >= this.savedMs && timeMs < endMs);

    for (const [dayMs, rows] of Map.groupBy(unsaved, ([timeMs]) => floorTo(timeMs, FINE.chunkMs))) {
      const steps = Map.groupBy(rows, ([timeMs]) => floorTo(timeMs, FINE.stepMs));
      const added = [...steps].flatMap(([timeMs, ofStep]) => busiest(byBucket(ofStep, timeMs), BUSIEST));

      await DOCUMENT.at(documents, pathOf(peers.place.number, dayMs)).change((stored) => {
        const earlier = rowsOfDay(stored?.entries ?? [], dayMs).filter(([timeMs]) => !steps.has(timeMs));
        return { entries: [...earlier, ...added] };
      });
    }

    this.savedMs = endMs;
  }

  /** Returns the last `spanMs` of one bucket, and the totals of the busiest. `node`: "" = all. Throws QuorumError. */
  async query(spanMs: number, ownName: string, node: string, bucket: string): Promise<BucketHistory> {
    const { clock, peers } = this.deps;
    const unitMs = spanMs <= RECENT_MS ? MINUTE_MS : FINE.stepMs;
    const stepMs = unitMs * Math.ceil(spanMs / unitMs / POINTS_MAX);
    const count = Math.ceil(spanMs / stepMs);
    const nowMs = clock.nowMs();
    const fromMs = floorTo(nowMs, stepMs) - (count - 1) * stepMs;

    const responses = await RECENT.broadcast(peers.others, {}, clock);
    const nodes = [
      { name: ownName, number: peers.place.number, recent: this.inMemory() },
      ...peers.others.map(({ name, number }, i) => ({ name, number, recent: responses[i] ?? [] })),
    ].filter(({ name }) => node === "" || name === node);

    const totals = new Map<string, number[]>();
    const steps = new Map<number, number[]>();
    const add = (rows: readonly Row[]): void => {
      for (const [timeMs, name, values] of rows.filter(([time]) => time >= fromMs)) {
        addTo(totals, name, values);
        if (name === bucket) addTo(steps, Math.floor((timeMs - fromMs) / stepMs), values);
      }
    };

    await mapLimit(nodes, NODES_AT_ONCE, async ({ number, recent }) => {
      const saved = new Set<number>();
      for (let dayMs = floorTo(fromMs, FINE.chunkMs); unitMs > MINUTE_MS && dayMs <= nowMs; dayMs += FINE.chunkMs) {
        const rows = await this.stored(number, dayMs);
        for (const [timeMs] of rows) saved.add(timeMs);
        add(rows);
      }
      add(recent.filter(([timeMs]) => !saved.has(floorTo(timeMs, FINE.stepMs))));
    });

    // The last step is still running.
    const secondsOf = (i: number): number => Math.max(1000, Math.min(stepMs, nowMs - fromMs - i * stepMs)) / 1000;
    const ratesOf = (column: number): SeriesValues =>
      Array.from({ length: count }, (_, i) => (column < 0 ? null : (steps.get(i)?.[column] ?? 0) / secondsOf(i)));
    const series = SERIES_NAMES.map((name) => [name, ratesOf(REQUEST_SERIES.indexOf(name))]);
    return { fromMs, stepMs, series: Object.fromEntries(series), latest: {}, buckets: rankingOf(totals) };
  }

  private inMemory(): Row[] {
    return [...this.recent, ...this.sinceLast(this.deps.counters())];
  }

  private sinceLast(counters: ReadonlyMap<string, HistorySample>): Row[] {
    const rows = [...counters].map(([bucket, now]): Row => {
      const before = this.last.counters.get(bucket);
      // The counters of a bucket that was deleted and made again have started at 0.
      const added = REQUEST_SERIES.map((name) => Math.max(0, (now[name] ?? 0) - (before?.[name] ?? 0)));
      return [this.last.timeMs, bucket, added];
    });
    const active = rows.filter((row) => requestsOf(row) > 0);
    return busiest(active, BUSIEST);
  }

  private async stored(node: number, dayMs: number): Promise<Row[]> {
    const stored = await DOCUMENT.at(this.deps.documents, pathOf(node, dayMs)).read();
    return rowsOfDay(stored?.entries ?? [], dayMs);
  }
}

/** Leaves out what an earlier round of the ring has left in a document. */
function rowsOfDay(rows: readonly Row[], dayMs: number): Row[] {
  return rows.filter(([timeMs]) => floorTo(timeMs, FINE.chunkMs) === dayMs);
}

function pathOf(node: number, dayMs: number): string {
  return `${nodeFolder(node)}/traffic-${(dayMs / FINE.chunkMs) % FINE.chunks}.json`;
}

function addTo<Key>(sums: Map<Key, number[]>, key: Key, values: readonly number[]): void {
  const before = sums.get(key);
  const sum = values.map((value, i) => value + (before?.[i] ?? 0));
  sums.set(key, sum);
}

/** Returns one row for each bucket. Seconds are rounded to milliseconds, which keeps the documents short. */
function byBucket(rows: readonly Row[], timeMs: number): Row[] {
  const sums = new Map<string, number[]>();
  for (const [, bucket, values] of rows) addTo(sums, bucket, values);
  return [...sums].map(([bucket, values]) => [timeMs, bucket, values.map((value) => Math.round(1000 * value) / 1000)]);
}

/** Returns the busiest buckets, with their totals by the names of the series. */
function rankingOf(totals: ReadonlyMap<string, number[]>): BucketHistory["buckets"] {
  const rows = [...totals].map(([name, values]): Row => [0, name, values]);
  return busiest(rows, RANKED_MAX).map(([, name, values]) => ({
    name,
    totals: Object.fromEntries(REQUEST_SERIES.map((one, i) => [one, values[i] ?? 0])),
  }));
}

const REQUESTS = REQUEST_SERIES.indexOf("requests");
const SENT = REQUEST_SERIES.indexOf("sentBytes");
const RECEIVED = REQUEST_SERIES.indexOf("receivedBytes");

const requestsOf = ([, , totals]: Row): number => totals[REQUESTS] ?? 0;
const bytesOf = ([, , totals]: Row): number => (totals[SENT] ?? 0) + (totals[RECEIVED] ?? 0);

/** Returns the `count` rows with the most requests, followed by any others among the `count` with the most bytes. */
function busiest(rows: readonly Row[], count: number): Row[] {
  const top = (sizeOf: (row: Row) => number): Row[] => rows.toSorted((a, b) => sizeOf(b) - sizeOf(a)).slice(0, count);
  return [...new Set([...top(requestsOf), ...top(bytesOf)])];
}
