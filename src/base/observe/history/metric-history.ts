/**
 * MetricHistory records a few series of this node, so that the console has charts without Prometheus. A sample is taken
 * every ten seconds and kept in memory for an hour. Every five minutes their mean goes to the archive.
 *
 * `node/diagnostics/history.ts` names the series, archive.ts stores them, and activity.ts adds the events and the
 * traffic by bucket.
 */
import { z } from "zod";
import type { DocumentStore } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Log } from "../log.ts";
import type { Loop, Loops } from "../loops.ts";
import { COARSE, FINE, floorTo, HistoryArchive, type Point, type Resolution } from "./archive.ts";
import { combine, type History, type HistorySample, meanOf, SERIES_NAMES, type SeriesName } from "./series.ts";

const SAMPLE_MS = 10_000;
const RECENT_MS = 3_600_000;
const FINE_SPAN_MS = FINE.chunkMs * (FINE.chunks - 1);
export const SPAN_MS_MAX = COARSE.chunkMs * COARSE.chunks;
const POINTS_MAX = 360;
const NODES_AT_ONCE = 4;

const RECENT = new RpcTopic(PEER_TOPIC.recentMetrics, {
  request: z.object({}),
  response: z.array(z.tuple([z.number(), z.record(z.string(), z.number())])),
});

export interface HistoryDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
  readonly peers: Peers;
  readonly documents: DocumentStore;
  /** Totals since the process started. The history records their rates. */
  counters(): HistorySample;
  gauges(): HistorySample;
  /** Gauges that need the drives. They are read only when a point is archived. */
  space(): Promise<HistorySample>;
  /** Other records. Each is given the time after a point has been archived. */
  readonly recorders?: readonly ((nowMs: number) => Promise<void>)[];
}

export class MetricHistory {
  private readonly archive: HistoryArchive;
  private readonly recent: Point[] = [];
  private last: { readonly elapsedMs: number; readonly counters: HistorySample };
  /** The end of the last step that was archived, or the start of the process. */
  private archivedMs: number;
  private saving: Promise<void> | null = null;
  private readonly loop: Loop;

  constructor(private readonly deps: HistoryDeps) {
    this.archive = new HistoryArchive(deps.documents);
    this.last = { elapsedMs: deps.clock.elapsedMs(), counters: deps.counters() };
    this.archivedMs = deps.clock.nowMs();
    this.loop = deps.loops.add({
      name: "metric-history",
      everyMs: SAMPLE_MS,
      isAligned: true,
      round: () => this.sample(),
    });
  }

  start(): void {
    RECENT.handle(this.deps.peers, () => this.recent as [number, Record<string, number>][]);
    this.loop.start(SAMPLE_MS);
  }

  async stop(): Promise<void> {
    this.loop.cancel();
    await this.saving;
  }

  /**
   * Returns the last `spanMs` in at most POINTS_MAX steps, of the node with this name or, for "", of all. `ownName` is
   * the name of this node. Throws QuorumError.
   */
  async query(spanMs: number, ownName: string, node = ""): Promise<History> {
    const { clock, peers } = this.deps;
    const { others } = peers;
    const responses = await RECENT.broadcast(others, {}, clock);
    const nodes = [
      { name: ownName, number: peers.place.number, recent: this.recent },
      ...others.map(({ name, number }, i) => ({ name, number, recent: (responses[i] ?? []) as Point[] })),
    ].filter(({ name }) => node === "" || name === node);

    const resolution = resolutionFor(spanMs);
    const unitMs = resolution?.stepMs ?? SAMPLE_MS;
    const stepMs = unitMs * Math.ceil(spanMs / unitMs / POINTS_MAX);
    const count = Math.ceil(spanMs / stepMs);
    // The latest sample describes the step before the current one.
    const toMs = clock.nowMs() - SAMPLE_MS;
    const fromMs = floorTo(toMs, stepMs) - (count - 1) * stepMs;

    const ofNodes = await mapLimit(nodes, NODES_AT_ONCE, async ({ number, recent }) => {
      const stored = resolution === null ? [] : await this.archive.read(number, resolution, fromMs, toMs);
      const stepOf = ([timeMs]: Point): number => Math.floor((timeMs - fromMs) / stepMs);
      const archived = Map.groupBy(stored, stepOf);
      const live = Map.groupBy(recent, stepOf);
      return Array.from({ length: count }, (_, i) => meanOf((archived.get(i) ?? live.get(i) ?? []).map(sampleOf)));
    });

    const steps = Array.from({ length: count }, (_, i) => combine(ofNodes.map((means) => means[i] ?? {})));
    const series = Object.fromEntries(SERIES_NAMES.map((name) => [name, steps.map((step) => step[name] ?? null)]));

    const sampled = nodes.filter(({ recent }) => recent.length > 0);
    const latest = Array.from(
      Map.groupBy(sampled, ({ name }) => name),
      ([name, processes]) => [name, combine(processes.flatMap(({ recent }) => recent.slice(-1).map(sampleOf)))],
    );

    return {
      fromMs,
      stepMs,
      series: series as Record<SeriesName, (number | null)[]>,
      latest: Object.fromEntries(latest),
    };
  }

  private sample(): void {
    const { clock } = this.deps;
    const now = { elapsedMs: clock.elapsedMs(), counters: this.deps.counters() };
    const seconds = Math.max(1, now.elapsedMs - this.last.elapsedMs) / 1000;

    const sample = this.deps.gauges();
    for (const [name, total] of Object.entries(now.counters) as [SeriesName, number][]) {
      sample[name] = Math.max(0, total - (this.last.counters[name] ?? 0)) / seconds;
    }
    this.last = now;

    const endMs = Math.round(clock.nowMs() / SAMPLE_MS) * SAMPLE_MS;
    this.recent.push([endMs - SAMPLE_MS, sample]);
    if (this.recent.length > RECENT_MS / SAMPLE_MS) this.recent.shift();

    // Only whole steps are archived, so a process that runs for less than five minutes writes nothing.
    const startMs = floorTo(endMs, FINE.stepMs) - FINE.stepMs;
    this.archivedMs = Math.min(this.archivedMs, endMs); // the clock may have been set back
    if (startMs < this.archivedMs || this.saving !== null) return;

    this.archivedMs = startMs + FINE.stepMs;
    this.saving = this.save(startMs).finally(() => {
      this.saving = null;
    });
  }

  /**
   * Archives the mean of the samples in the step that begins at `startMs`. A failure leaves a gap in the charts. Its
   * cause, such as a lost quorum, is logged where it is detected.
   */
  private async save(startMs: number): Promise<void> {
    const samples = this.recent.filter(([timeMs]) => floorTo(timeMs, FINE.stepMs) === startMs).map(sampleOf);
    if (samples.length < FINE.stepMs / SAMPLE_MS / 2) return; // the clock has jumped, or the process was suspended

    try {
      const sample = { ...meanOf(samples), ...(await this.deps.space()) };
      await this.archive.add(this.deps.peers.place.number, [startMs, sample]);
      for (const record of this.deps.recorders ?? []) await record(this.deps.clock.nowMs());
    } catch (error) {
      this.deps.log.debug("metric history not saved", { message: String(error) });
    }
  }
}

/** Chooses the archive's resolution for a time span. Returns null if the samples in memory cover the span. */
function resolutionFor(spanMs: number): Resolution | null {
  if (spanMs <= RECENT_MS) return null;
  return spanMs <= FINE_SPAN_MS ? FINE : COARSE;
}

function sampleOf([, sample]: Point): HistorySample {
  return sample;
}
