/** Follows a streamed admin call, such as the trace, and keeps its latest records. */
import { useEffect, useRef, useState } from "react";
import { adminLines } from "./admin.ts";
import { background } from "./background.ts";
import { ApiError } from "./errors.ts";
import type { Query } from "./sign.ts";

const KEPT_MAX = 5_000;
/** Records are rendered in batches, so that a busy server cannot freeze the page. */
const RENDER_MS = 250;
const BACKOFF_MS_MAX = 30_000;

/** `id` counts the records of a stream from 1. */
export type Numbered<T> = T & { readonly id: number };

export interface Live<T> {
  /** Oldest first. */
  readonly records: readonly Numbered<T>[];
  /** How many records were left out by sampling. */
  readonly skipped: number;
  /** Why the stream is interrupted, or null. */
  readonly error: unknown;
}

interface LiveOptions<T> {
  /** The server begins each stream with earlier records, so those of an earlier connection are dropped. */
  readonly replays?: boolean;
  /** Only records that it accepts are kept. It applies before sampling, so that a filter finds rare records. */
  readonly accepts?: (record: T) => boolean;
  /** Records beyond this rate are only counted. */
  readonly perSecondMax?: number;
}

/** Follows the stream while the component is mounted, and reconnects with backoff. */
export function useLive<T>(path: string, query: Query, options: LiveOptions<T> = {}): Live<T> {
  const { replays = false, perSecondMax = Number.POSITIVE_INFINITY } = options;
  const [live, setLive] = useState<Live<T>>({ records: [], skipped: 0, error: null });
  const accepts = useRef(options.accepts);
  accepts.current = options.accepts;
  const queryJson = JSON.stringify(query);
  useEffect(() => {
    const abort = new AbortController();
    const { signal } = abort;
    let [records, error, id, isDirty] = [[] as Numbered<T>[], null as unknown, 0, true];
    let [skipped, second, inSecond] = [0, 0, 0];
    const follow = async (): Promise<void> => {
      for (let backoffMs = 1_000; !signal.aborted; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
        let isFirst = true;
        try {
          [error, isDirty] = [null, true];
          for await (const record of adminLines<T>("GET", path, { query: JSON.parse(queryJson), signal })) {
            if (isFirst && replays) records = [];
            [isFirst, backoffMs] = [false, 1_000];
            if (accepts.current?.(record) === false) continue;
            const now = Math.floor(performance.now() / 1000);
            [second, inSecond, isDirty] = [now, now === second ? inSecond + 1 : 1, true];
            if (inSecond > perSecondMax) skipped++;
            else if (records.push({ ...record, id: ++id }) > 2 * KEPT_MAX) records = records.slice(-KEPT_MAX);
          }
        } catch (failure) {
          [error, isDirty] = [failure, true];
          if (failure instanceof ApiError && !failure.isTransient) return;
        }
        await new Promise((resolve) => setTimeout(resolve, backoffMs));
      }
    };
    background(follow());
    const timer = setInterval(() => {
      if (isDirty) setLive({ records: records.slice(-KEPT_MAX), skipped, error });
      isDirty = false;
    }, RENDER_MS);
    return () => {
      abort.abort();
      clearInterval(timer);
    };
  }, [path, queryJson, replays, perSecondMax]);
  return live;
}

export interface LogRecord {
  readonly time: string;
  readonly level: "INFO" | "WARNING" | "ERROR";
  readonly node: string;
  readonly event: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Follows the log of all nodes, beginning with their recent entries. It needs admin:ConsoleLog. */
export function useServerLog(): Live<LogRecord> {
  const { records, ...rest } = useLive<LogRecord>("log", { limit: "1000" }, { replays: true });
  // Each node sends its own earlier entries. Records without an event only keep the connection open.
  return { records: records.filter(({ event }) => event).sort((a, b) => a.time.localeCompare(b.time)), ...rest };
}

/** Returns an entry's message, followed by its other fields. */
export function detailsOf({ fields: { message, ...rest } }: LogRecord): string {
  const pairs = Object.entries(rest).map(([name, value]) => `${name}=${String(value)}`);
  return [message, ...pairs].filter(Boolean).join(" ");
}
