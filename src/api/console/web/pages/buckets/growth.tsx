/** How each bucket has grown in the last 30 days, from the sizes that the server records once a day. */
import { useQuery } from "@tanstack/react-query";
import type { BucketInfo } from "#base/responses/buckets.ts";
import { admin } from "../../api/admin.ts";
import { serverNowMs } from "../../api/server.ts";
import { DAY_MS } from "../../ui/format.ts";

const SPAN_MS = 31 * DAY_MS;
const WIDTH = 72;
const HEIGHT = 20;
const MARGIN = 2;

type Point = readonly [timeMs: number, bytes: number];

/** Returns a function that gives a bucket's recorded sizes and then its current one, or none without a record. */
export function useGrowth(): (bucket: BucketInfo) => readonly Point[] {
  const { data } = useQuery({
    queryKey: ["bucket sizes"],
    queryFn: async () => new Map(Object.entries(await admin("GET", "sherd/bucket-sizes"))),
    staleTime: "static", // it changes once a day
  });

  return ({ name, size, created, objectHistogram }) => {
    // Earlier points belong to a deleted bucket of the same name.
    const recorded = data?.get(name)?.filter(([timeMs]) => timeMs >= Date.parse(created)) ?? [];
    return recorded.length === 0 || objectHistogram === null ? [] : [...recorded, [serverNowMs(), size]];
  };
}

/** The difference between the last and the first size, in bytes. */
export function changeOf(points: readonly Point[]): number {
  return (points.at(-1)?.[1] ?? 0) - (points[0]?.[1] ?? 0);
}

/** A small curve. The column beside it says the same in a number. */
export function Sparkline({ points }: { points: readonly Point[] }) {
  const sizes = points.map(([, bytes]) => bytes);
  const low = Math.min(...sizes);
  const high = Math.max(...sizes);
  const endMs = points.at(-1)?.[0] ?? 0;

  const x = (timeMs: number) => (WIDTH - MARGIN) * (1 - (endMs - timeMs) / SPAN_MS);
  const y = (bytes: number) =>
    HEIGHT - MARGIN - (HEIGHT - 2 * MARGIN) * (high === low ? 0.5 : (bytes - low) / (high - low));
  const path = points.map(([timeMs, bytes]) => `${x(timeMs).toFixed(1)} ${y(bytes).toFixed(1)}`).join("L");

  return (
    <svg className="spark" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      <path d={`M${path}`} />
    </svg>
  );
}
