/**
 * Makes thumbnails in the browser, since the server keeps none. A few pictures are read at a time, each of a bounded
 * size, and only while their tile is shown. What stays in memory is the small copy.
 */

import { useQuery } from "@tanstack/react-query";
import { sleep } from "../../../api/background.ts";
import { base64Of } from "../../../api/encoding.ts";
import type { Entry } from "../../../api/objects.ts";
import { queryClient } from "../../../ui/queries.ts";
import { readRange } from "./content.ts";

const PICTURE_BYTES_MAX = 16 * 1024 * 1024;
/** An SVG is kept as it is. */
const SVG_BYTES_MAX = 128 * 1024;
/** Browsers open six connections to a server. The others are for the listing and the panel. */
const READS_MAX = 3;
const SIDE_PX = 320;
/** Thumbnails that are kept after their tiles have left the view. */
const KEPT_MAX = 300;
/** A tile that scrolls by faster than this costs no request. */
const SETTLE_MS = 120;
const RASTER = /\.(?:png|jpe?g|gif|webp|avif|bmp|ico)$/i;
const SVG = /\.svg$/i;

const reads = { running: 0, waiting: new Set<() => void>() };

/** Whether this is a picture that all browsers can decode. */
export function isPicture({ kind, key }: Entry): boolean {
  return kind === "object" && (RASTER.test(key) || SVG.test(key));
}

/** Returns a data URL, or undefined while it loads and if there is none. */
export function useThumbnail(bucket: string, entry: Entry, mayRead: boolean): string | undefined {
  const bytesMax = SVG.test(entry.key) ? SVG_BYTES_MAX : PICTURE_BYTES_MAX;
  const { data } = useQuery({
    queryKey: ["thumbnail", bucket, entry.key, entry.etag],
    queryFn: ({ signal }) => withReadSlot(signal, () => thumbnailOf(bucket, entry, signal)),
    enabled: mayRead && isPicture(entry) && entry.size > 0 && entry.size <= bytesMax,
    staleTime: "static",
    // Otherwise a file that is no picture would be read again whenever its tile or the window comes back.
    retryOnMount: false,
    refetchOnWindowFocus: false,
  });

  return data;
}

async function withReadSlot<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  await sleep(SETTLE_MS);
  signal.throwIfAborted();

  await takeReadSlot(signal);

  try {
    return await work();
  } finally {
    releaseReadSlot();
    forgetOldest();
  }
}

async function takeReadSlot(signal: AbortSignal): Promise<void> {
  if (reads.running < READS_MAX) {
    reads.running++;
    return;
  }

  await new Promise<void>((resolve, reject) => {
    reads.waiting.add(resolve);
    signal.addEventListener("abort", () => reads.waiting.delete(resolve) && reject(signal.reason));
  });
}

/** Hands the slot to the read that has waited longest. */
function releaseReadSlot(): void {
  const [next] = reads.waiting;
  if (next === undefined) {
    reads.running--;
    return;
  }

  reads.waiting.delete(next);
  next();
}

function forgetOldest(): void {
  const cache = queryClient.getQueryCache();
  for (const query of cache.findAll({ queryKey: ["thumbnail"], type: "inactive" }).slice(0, -KEPT_MAX))
    if (query.getObserversCount() === 0) cache.remove(query);
}

/** Returns a thumbnail as a data URL. Throws if the file is not a picture. */
async function thumbnailOf(bucket: string, { key, size }: Entry, signal: AbortSignal): Promise<string> {
  const bytes = await readRange(bucket, key, { end: size, signal });
  // A data URL has no origin, so the scripts of an SVG could not reach the console even in a tab of their own.
  if (SVG.test(key)) return `data:image/svg+xml;base64,${base64Of(bytes)}`;

  const bitmap = await createImageBitmap(new Blob([bytes]));
  const scale = Math.min(1, SIDE_PX / Math.max(bitmap.width, bitmap.height));
  const canvas = document.createElement("canvas");
  canvas.width = Math.ceil(bitmap.width * scale);
  canvas.height = Math.ceil(bitmap.height * scale);

  const context = canvas.getContext("2d") as CanvasRenderingContext2D;
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
  bitmap.close();
  return canvas.toDataURL("image/webp");
}
