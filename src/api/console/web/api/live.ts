/** Follows a streamed admin call, such as the trace, and keeps its latest records. */

import { useEffect, useEffectEvent, useState } from "react";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import type { LogRecord } from "#base/observe/live/records.ts";
import { adminLines } from "./admin.ts";
import { background, sleep } from "./background.ts";
import { ApiError } from "./errors.ts";
import type { Query } from "./sign.ts";

const KEPT_MAX = 5_000;
/** Records are rendered in batches, so that a busy server cannot freeze the page. */
const RENDER_MS = 250;
const BACKOFF: Backoff = { firstMs: 1_000, maxMs: 30_000 };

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

/** Collects the records of one stream, over all its connections. */
class Follower<T> {
  private records: Numbered<T>[] = [];
  private skipped = 0;
  private error: unknown = null;
  private lastId = 0;
  private hasChanged = true;
  /** The records that have arrived in the current second. */
  private rate = { second: 0, count: 0 };

  constructor(private readonly options: Required<LiveOptions<T>>) {}

  /** Reconnects with backoff, until `signal` aborts or the server refuses for good. */
  async follow(path: string, query: Query, signal: AbortSignal): Promise<void> {
    for (let failures = 1; !signal.aborted; failures++) {
      this.setError(null);

      try {
        let isFirst = true;
        for await (const record of adminLines("GET", path, { query, signal }) as AsyncGenerator<T>) {
          if (isFirst && this.options.replays) this.records = [];
          isFirst = false;
          failures = 1;
          this.add(record);
        }
      } catch (error) {
        this.setError(error);
        if (error instanceof ApiError && !error.isTransient) return;
      }

      await sleep(delayAfter(BACKOFF, failures));
    }
  }

  /** Returns the state if it has changed since the last call, or null. */
  takeChange(): Live<T> | null {
    if (!this.hasChanged) return null;

    this.hasChanged = false;
    return { records: this.records.slice(-KEPT_MAX), skipped: this.skipped, error: this.error };
  }

  private setError(error: unknown): void {
    this.error = error;
    this.hasChanged = true;
  }

  private add(record: T): void {
    if (!this.options.accepts(record)) return;

    this.hasChanged = true;

    const second = Math.floor(performance.now() / 1000);
    if (second !== this.rate.second) this.rate = { second, count: 0 };
    this.rate.count++;

    if (this.rate.count > this.options.perSecondMax) {
      this.skipped++;
      return;
    }

    this.lastId++;
    this.records.push({ ...record, id: this.lastId });
    if (this.records.length > 2 * KEPT_MAX) this.records = this.records.slice(-KEPT_MAX);
  }
}

/** Follows the stream while the component is mounted. */
export function useLive<T>(path: string, query: Query, options: LiveOptions<T> = {}): Live<T> {
  const { replays = false, perSecondMax = Number.POSITIVE_INFINITY } = options;
  const [live, setLive] = useState<Live<T>>({ records: [], skipped: 0, error: null });
  const accepts = useEffectEvent((record: T) => options.accepts?.(record) ?? true);
  const queryJson = JSON.stringify(query);

  useEffect(() => {
    const abort = new AbortController();
    const follower = new Follower<T>({ replays, perSecondMax, accepts: (record) => accepts(record) });
    background(follower.follow(path, JSON.parse(queryJson), abort.signal));

    const timer = setInterval(() => {
      const change = follower.takeChange();
      if (change !== null) setLive(change);
    }, RENDER_MS);

    return () => {
      abort.abort();
      clearInterval(timer);
    };
  }, [path, queryJson, replays, perSecondMax]);

  return live;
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
