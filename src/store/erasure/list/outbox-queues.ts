/**
 * Reads the replication queues of all sets from the drives' key indexes (ADR 0080).
 *
 * Each set contributes the union of enough drives to include every committed change. The result can therefore contain
 * entries that are already sent, but it never lacks one that is not. A set with too few indexed drives does not hold up
 * the others: it contributes what it has, and the result is flagged as incomplete.
 */
import { good } from "#base/core/fan-out.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import {
  parseQueuePosition,
  type QueuedVersion,
  type QueueEntry,
  type QueueSummary,
} from "#store/storage/xl-meta/outbox-queue.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives, queryDrives } from "../set/query-drives.ts";
import { readQuorum } from "../set/quorum.ts";

/** Rows in one call to a drive, which reads them on its JavaScript thread. */
const PAGE_ROWS = 250;
const NO_QUEUES = Promise.resolve(good([]));

export interface QueueListing {
  /** Sorted by name. Empty queues are absent. */
  readonly queues: readonly QueueSummary[];
  /** False if a set has too few drives with a complete key index, so that entries may be missing. */
  readonly isComplete: boolean;
}

export interface QueuePage {
  /** Oldest first. */
  readonly entries: readonly QueueEntry[];
  /** The next page starts after this position. Null at the end of the queue. */
  readonly next: string | null;
  readonly isComplete: boolean;
}

/** Lists the non-empty queues whose names start with `prefix`. While drives differ, the fullest one counts. */
export async function listQueues(sets: readonly ErasureSet[], prefix: string): Promise<QueueListing> {
  const responses = await querySets(sets, (drive) => queuesOnDrive(drive, prefix));
  const ofSets = responses.flatMap(({ pages }) => combine(pages.flat(), Math.max));
  return {
    queues: combine(ofSets, (a, b) => a + b).sort((a, b) => compareKeys(a.name, b.name)),
    isComplete: responses.every(({ isComplete }) => isComplete),
  };
}

/** Whether a drive of this process may have an entry in any queue. Calls no other process. */
export async function mayHaveQueuesHere(sets: readonly ErasureSet[]): Promise<boolean> {
  let mayHave = false;
  const call = (drive: Drive): ReturnType<Drive["maintenance"]["queues"]> =>
    drive.node === undefined ? drive.maintenance.queues({ name: "", after: "", limit: 1 }) : NO_QUEUES;
  const take = (_: number, page: DriveOutcome<readonly QueueSummary[] | null>): void => {
    mayHave ||= page.ok && page.value?.length !== 0;
  };

  const own = sets.filter(({ drives }) => drives.some((drive) => drive !== null && drive.node === undefined));
  await Promise.all(own.map((set) => pollDrives(set, call, take)));
  return mayHave;
}

/** Reads one page of a queue, starting after the position `after`. */
export async function readQueue(sets: readonly ErasureSet[], name: string, after: string): Promise<QueuePage> {
  const responses = await querySets(sets, (drive) => drive.maintenance.queueEntries({ name, after, limit: PAGE_ROWS }));
  const pages = responses.flatMap((response) => response.pages);

  // Beyond the end of the shortest full page, that drive's entries are unknown.
  const ends = pages.flatMap((page) => page[PAGE_ROWS - 1]?.position ?? []);
  const next = ends.sort(compareKeys)[0] ?? null;

  const union = new Map(pages.flat().map((entry) => [entry.position, entry]));
  const entries = [...union.values()].filter(({ position }) => next === null || compareKeys(position, next) <= 0);
  return {
    entries: entries.sort((a, b) => compareKeys(a.position, b.position)),
    next,
    isComplete: responses.every(({ isComplete }) => isComplete),
  };
}

/** Yields all entries of a queue, oldest first. */
export async function* queueEntries(sets: readonly ErasureSet[], name: string): AsyncGenerator<QueuedVersion> {
  for (let after: string | null = ""; after !== null; ) {
    const page: QueuePage = await readQueue(sets, name, after);
    for (const { position } of page.entries) yield parseQueuePosition(position);
    after = page.next;
  }
}

function querySets<T>(
  sets: readonly ErasureSet[],
  call: (drive: Drive) => Promise<DriveOutcome<readonly T[] | null>>,
): Promise<{ readonly pages: (readonly T[])[]; readonly isComplete: boolean }[]> {
  return Promise.all(
    sets.map(async (set) => {
      const needed = readQuorum(set.size);
      const pages = await queryDrives(set, {
        needed,
        ofAll: false,
        call,
        extract: (one) => (one.ok ? one.value : null),
      });
      return { pages, isComplete: pages.length >= needed };
    }),
  );
}

async function queuesOnDrive(drive: Drive, name: string): Promise<DriveOutcome<readonly QueueSummary[] | null>> {
  const queues: QueueSummary[] = [];
  for (;;) {
    const page = await drive.maintenance.queues({ name, after: queues.at(-1)?.name ?? "", limit: PAGE_ROWS });
    if (!page.ok || page.value === null) return page;
    queues.push(...page.value);
    if (page.value.length < PAGE_ROWS) return { ...page, value: queues };
  }
}

function combine(summaries: readonly QueueSummary[], merge: (a: number, b: number) => number): QueueSummary[] {
  const byName = new Map<string, QueueSummary>();
  for (const one of summaries) {
    const other = byName.get(one.name) ?? { ...one, versions: 0, bytes: 0 };
    byName.set(one.name, {
      name: one.name,
      versions: merge(one.versions, other.versions),
      bytes: merge(one.bytes, other.bytes),
      first: compareKeys(one.first, other.first) < 0 ? one.first : other.first,
    });
  }
  return [...byName.values()];
}
