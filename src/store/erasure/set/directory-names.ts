/**
 * The subdirectories of a directory, as the union of what drives list, in key order and page by page. The functions
 * differ in which drives must respond for each page.
 */
import { compareKeys } from "#base/core/key-order.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  type DriveError,
  type DriveOutcome,
  type NamePage,
  nameOf,
  type ObjectPath,
} from "#store/storage/drive/drive.ts";
import { DriveListing, PAGE_NAMES } from "#store/storage/drive/name-pages.ts";
import { unreadablePathError } from "./drive-reasons.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { listersOf, pollDrives, queryDrives, WHY_TOO_FEW } from "./query-drives.ts";
import { readQuorum } from "./quorum.ts";

const PAGE_NAMES_MIN = 50;

export interface FolderPage {
  /** None while a drive is still reading a large directory. */
  readonly names: readonly string[];
  /** The same names, as each of the responding drives has them. */
  readonly byDrive: readonly (readonly string[])[];
  /** The pages so far have every name up to this one; null = every name. */
  readonly reach: string | null;
}

/** Makes the call on some drives, and returns the responses that count. */
type Ask = (call: (drive: Drive) => Promise<DriveOutcome<NamePage>>) => Promise<readonly NamePage[]>;

/** Merges the pages of the drives that `ask` calls, which may be others for each page. */
export async function* mergedPages(
  folder: ObjectPath,
  ask: Ask,
  from: { readonly after: string; readonly limit?: number } = { after: "" },
): AsyncGenerator<FolderPage> {
  const listings = new Map<Drive, DriveListing>();
  const listingOf = (drive: Drive): DriveListing => {
    const listing = listings.get(drive) ?? new DriveListing(drive, folder);
    listings.set(drive, listing);
    return listing;
  };

  for (let after: string | null = from.after; after !== null; ) {
    const passed: string = after;
    const page = merged(await ask((drive) => listingOf(drive).next(passed, from.limit)), passed);
    yield page;
    after = page.reach;
  }
}

function merged(pages: readonly NamePage[], after: string): FolderPage {
  const ends = pages.filter(({ isLast }) => !isLast).map(({ names }) => names.at(-1) ?? after);
  const reach = ends.sort(compareKeys)[0] ?? null;

  const byDrive = pages.map(({ names }) => names.filter((name) => reach === null || compareKeys(name, reach) <= 0));
  return { names: [...new Set(byDrive.flat())].sort(compareKeys), byDrive, reach };
}

/**
 * Lists a directory in pages for a repair, and waits for every drive. Throws QuorumError if no complete drive responds:
 * what a drive under rebuild lacks proves nothing.
 */
export function pagesOnAll(set: ErasureSet, folder: ObjectPath, after = ""): AsyncGenerator<FolderPage> {
  const ask: Ask = async (call) => {
    const outcomes = await set.each(call);
    const isComplete = (outcome: DriveOutcome<NamePage>, position: number): boolean =>
      outcome.ok && mayVote(set, position, outcome.value);

    if (!outcomes.some(isComplete)) {
      const explanation = `no complete drive of set ${set.setIndex + 1} lists ${nameOf(folder)}`;
      throw new QuorumError("ReadQuorum", explanation, { responses: 0 });
    }
    return outcomes.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  };
  return mergedPages(folder, ask, { after });
}

/**
 * Lists a directory in pages, from enough drives of each set to see every committed key. Throws QuorumError if fewer
 * respond.
 */
export function pagesOnQuorum(sets: readonly ErasureSet[], folder: ObjectPath, after = ""): AsyncGenerator<FolderPage> {
  const limit = Math.max(PAGE_NAMES_MIN, Math.ceil(PAGE_NAMES / sets.length));
  return mergedPages(folder, askQuorums(sets, folder), { after, limit });
}

/**
 * Like `pagesOnQuorum`, for a directory that has one page. Null: it is large, and has not been read. Throws QuorumError
 * if too few drives respond.
 */
export async function smallFolderOnQuorum(
  sets: readonly ErasureSet[],
  folder: ObjectPath,
): Promise<readonly string[] | null> {
  const pages = await askQuorums(sets, folder)((drive) => new DriveListing(drive, folder).next("", 0));
  return pages.every(({ isLast }) => isLast) ? [...new Set(pages.flatMap(({ names }) => names))] : null;
}

/** Returns true if a name that this drive's page lacks counts as absent from the drive. */
function mayVote(set: ErasureSet, position: number, { isRebuilding }: NamePage): boolean {
  if (set.rebuilding.has(position)) return false;
  return isRebuilding !== true || set.trusted.has(position);
}

function askQuorums(sets: readonly ErasureSet[], folder: ObjectPath): Ask {
  const askSet = async (set: ErasureSet, call: Parameters<Ask>[0]): Promise<readonly NamePage[]> => {
    const needed = readQuorum(set.size);
    const failures: DriveError[] = [];
    const extract = (outcome: DriveOutcome<NamePage>, position: number): NamePage | null => {
      if (!outcome.ok) failures.push(outcome.error);
      return outcome.ok && mayVote(set, position, outcome.value) ? outcome.value : null;
    };
    const pages = await queryDrives(set, { needed: listersOf(set), ofAll: false, call, extract });

    const responses = pages.length;
    if (responses >= needed) return pages;

    const detail = { responses, needed };
    const explanation = `${responses} of ${needed} needed drives list ${nameOf(folder)}: ${WHY_TOO_FEW}`;
    throw unreadablePathError(folder, failures, detail) ?? new QuorumError("ReadQuorum", explanation, detail);
  };
  return async (call) => (await Promise.all(sets.map((set) => askSet(set, call)))).flat();
}

/** The names of `pagesOnAll`. Throws QuorumError if no complete drive responds. */
export function namesOnAll(set: ErasureSet, bucket: string, path: string): AsyncGenerator<string> {
  return namesOf(pagesOnAll(set, { bucket, path }));
}

/** The names of `pagesOnQuorum`. Throws QuorumError if too few drives respond. */
export function namesOnQuorum(set: ErasureSet, bucket: string, path: string): AsyncGenerator<string> {
  return namesOf(pagesOnQuorum([set], { bucket, path }));
}

/** Yields a directory's names on the drives that respond in time, however few. Use it for best-effort searches. */
export function namesInTime(set: ErasureSet, bucket: string, path: string): AsyncGenerator<string> {
  const ask: Ask = async (call) => {
    const pages: NamePage[] = [];
    await pollDrives(set, call, (_, outcome) => {
      if (outcome.ok) pages.push(outcome.value);
    });
    return pages;
  };
  return namesOf(mergedPages({ bucket, path }, ask));
}

async function* namesOf(pages: AsyncIterable<FolderPage>): AsyncGenerator<string> {
  for await (const { names } of pages) yield* names;
}
