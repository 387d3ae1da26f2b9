/**
 * HistoryArchive keeps each node's metric history in documents of the store, where any node can read it. Each
 * resolution is a ring of a fixed number of documents, so the history never grows and needs no cleanup.
 */
import { z } from "zod";
import { type DocumentStore, documentType } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { type HistorySample, meanOf, SERIES_NAMES } from "./series.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
const FOLDER = "config/sherd-history";
const READS_AT_ONCE = 4;

export interface Resolution {
  readonly name: string;
  readonly stepMs: number;
  /** The time that one document covers. */
  readonly chunkMs: number;
  readonly chunks: number;
}

export const FINE: Resolution = { name: "5m", stepMs: 5 * MINUTE_MS, chunkMs: DAY_MS, chunks: 8 };
export const COARSE: Resolution = { name: "1h", stepMs: HOUR_MS, chunkMs: 30 * DAY_MS, chunks: 26 };

/** A sample, and the start of the step that it describes. */
export type Point = readonly [timeMs: number, sample: HistorySample];

/** Each row is a time, followed by one value for each of `names`. */
const CHUNK = z.object({ names: z.array(z.string()), rows: z.array(z.array(z.number().nullable())) });
type Chunk = z.infer<typeof CHUNK>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-history/<node>/<step>-<number>.json",
  version: 1,
  schema: CHUNK,
  ifDamaged: "empty",
});

/** Returns the start of the period that contains `timeMs`. */
export function floorTo(timeMs: number, periodMs: number): number {
  return Math.floor(timeMs / periodMs) * periodMs;
}

export class HistoryArchive {
  constructor(private readonly documents: DocumentStore) {}

  /** Stores a point of the fine resolution, and updates the mean of its hour. Only its node may call this. */
  async add(node: number, point: Point): Promise<void> {
    const day = await this.put(node, FINE, point);

    const hourMs = floorTo(point[0], HOUR_MS);
    const ofHour = day.filter(([timeMs]) => floorTo(timeMs, HOUR_MS) === hourMs);
    await this.put(node, COARSE, [hourMs, meanOf(ofHour.map(([, sample]) => sample))]);
  }

  /** Returns the points of all documents that overlap the period. Throws QuorumError. */
  async read(node: number, resolution: Resolution, fromMs: number, toMs: number): Promise<Point[]> {
    const { chunkMs, chunks } = resolution;
    const count = Math.min(chunks, 1 + (floorTo(toMs, chunkMs) - floorTo(fromMs, chunkMs)) / chunkMs);
    const times = Array.from({ length: count }, (_, i) => toMs - i * chunkMs);
    return (await mapLimit(times, READS_AT_ONCE, (timeMs) => this.chunkAt(node, resolution, timeMs))).flat();
  }

  private async put(node: number, resolution: Resolution, point: Point): Promise<Point[]> {
    const [timeMs] = point;
    let points: Point[] = [];
    await DOCUMENT.at(this.documents, pathOf(node, resolution, timeMs)).change((stored) => {
      const others = pointsIn(stored, resolution, timeMs).filter(([other]) => other !== timeMs);
      points = [...others, point];
      return chunkOf(points);
    });
    return points;
  }

  private async chunkAt(node: number, resolution: Resolution, timeMs: number): Promise<Point[]> {
    const stored = await DOCUMENT.at(this.documents, pathOf(node, resolution, timeMs)).read();
    return pointsIn(stored, resolution, timeMs);
  }
}

function pathOf(node: number, { name, chunkMs, chunks }: Resolution, timeMs: number): string {
  return `${nodeFolder(node)}/${name}-${Math.floor(timeMs / chunkMs) % chunks}.json`;
}

/** Returns the folder of a node's documents. */
export function nodeFolder(node: number): string {
  return `${FOLDER}/${node}`;
}

function chunkOf(points: readonly Point[]): Chunk {
  const rounded = (value: number | undefined) => (value === undefined ? null : Number(value.toPrecision(6)));
  const rows = points.map(([time, sample]) => [time, ...SERIES_NAMES.map((name) => rounded(sample[name]))]);
  return { names: [...SERIES_NAMES], rows };
}

/** The points of the chunk that covers `timeMs`, without what an earlier round of the ring has left in its document. */
function pointsIn(chunk: Chunk | null, { chunkMs }: Resolution, timeMs: number): Point[] {
  const { names = [], rows = [] } = chunk ?? {};
  const columns = SERIES_NAMES.map((name) => [name, names.indexOf(name)] as const).filter(([, at]) => at >= 0);

  const points = rows.map((row): Point => {
    const sample: HistorySample = {};
    for (const [name, at] of columns) if (row[at + 1] != null) sample[name] = row[at + 1] as number;
    return [row[0] ?? 0, sample];
  });

  return points.filter(([time]) => floorTo(time, chunkMs) === floorTo(timeMs, chunkMs));
}
