/**
 * Visits every directory of a bucket, as the union of what a set's drives show. Parents come first, in key order, so
 * that a later walk can resume after the path where one stopped. Never writes.
 */
import { isInDoubt, type ObjectPath } from "#store/storage/drive/drive.ts";
import { expectedRowHash } from "#store/storage/index/index-verify.ts";
import { readMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { pagesOnAll } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

export interface DriveView {
  readonly directories: readonly string[];
  /** True: those are only some of the directories. */
  readonly hasMore: boolean;
  /**
   * Data directories that the drive's xl.meta names, or the one before an operation in doubt. Null: one of them cannot
   * be read.
   */
  readonly named: ReadonlySet<string> | null;
  readonly hasMeta: boolean;
  readonly inDoubt: boolean;
  /** The hash of the index row that the xl.meta makes. Null: it was not asked for, or there is no readable file. */
  readonly row: bigint | null;
}

export interface VisitedDirectory {
  readonly key: ObjectPath;
  /** Some drive has an xl.meta here. */
  readonly isObject: boolean;
  /** No complete drive has responded, so there may be an object here, and more below. */
  readonly isUnread: boolean;
  /** By position; null = the drive did not respond. */
  readonly views: readonly (DriveView | null)[];
}

export interface SetWalkOptions {
  readonly bucket: string;
  /** The directory to walk; "" = the whole bucket. */
  readonly directory: string;
  /** The last path that an earlier walk visited; "" = from the beginning. */
  readonly after: string;
  /** Called before each directory is read, and now and then while a large one is, for throttling. */
  readonly pace: () => Promise<void>;
  /** The number of directories read concurrently. Default 1. */
  readonly readsAtOnce?: number;
  /** Whether the views have `row`. */
  readonly withRows?: boolean;
  /** Whether to visit a path, and what is below it. Default: all. */
  readonly enters?: (path: string) => boolean;
  /** Called for a directory that no complete drive lists, which is then skipped. Default: the walk throws. */
  readonly onUnlisted?: (directory: ObjectPath) => void;
}

/** Yields each directory once. Throws QuorumError when no complete drive lists a directory. */
export async function* walkSet(set: ErasureSet, options: SetWalkOptions): AsyncGenerator<VisitedDirectory> {
  const base = options.directory === "" ? "" : `${options.directory}/`;
  const done = options.after.startsWith(base) ? options.after.slice(base.length).split("/").filter(Boolean) : [];
  yield* below(set, options, { directory: options.directory, done });
}

async function* below(
  set: ErasureSet,
  options: SetWalkOptions,
  at: { readonly directory: string; readonly done: readonly string[] },
): AsyncGenerator<VisitedDirectory> {
  const base = at.directory === "" ? "" : `${at.directory}/`;
  const { bucket } = options;
  const [first, ...rest] = at.done;

  for await (const names of groupsOfNames(set, options, at.directory, first)) {
    if (names.length === 0) await options.pace();

    const keys = names.map((name) => ({ bucket, path: base + name }));
    const results = await Promise.all(
      keys.map(async (key) => {
        await options.pace();
        return await readViews(set, key, options.withRows);
      }),
    );

    for (const [i, views] of results.entries()) {
      const key = keys[i] as ObjectPath;
      const isObject = views.some((view) => view?.hasMeta === true);
      const isUnread = views.every((view, position) => view === null || set.rebuilding.has(position));
      const visit = { key, isObject, isUnread, views };

      const isDone = first !== undefined && key.path === base + first;
      if (!isDone) yield visit;
      if (hasMoreBelow(visit)) yield* below(set, options, { directory: key.path, done: isDone ? rest : [] });
    }
  }
}

/**
 * The names to visit in a directory, as many at a time as are read at once. They begin with `first`, if given. A group
 * is empty while the drives read a large directory.
 */
async function* groupsOfNames(
  set: ErasureSet,
  options: SetWalkOptions,
  directory: string,
  first: string | undefined,
): AsyncGenerator<readonly string[]> {
  const base = directory === "" ? "" : `${directory}/`;
  const { bucket, readsAtOnce = 1, enters, onUnlisted } = options;
  let before = first === undefined ? [] : [first];

  try {
    for await (const page of pagesOnAll(set, { bucket, path: directory }, first)) {
      if (page.names.length === 0 && page.reach !== null) yield [];

      const names = [...before, ...page.names].filter((name) => enters?.(base + name) ?? true);
      before = [];
      for (let next = 0; next < names.length; next += readsAtOnce) yield names.slice(next, next + readsAtOnce);
    }
  } catch (error) {
    if (onUnlisted === undefined) throw error;
    onUnlisted({ bucket, path: directory });
  }
}

/** True if the directory has subdirectories other than the versions' data. */
function hasMoreBelow({ views }: VisitedDirectory): boolean {
  const named = new Set(views.flatMap((view) => [...(view?.named ?? [])]));
  return views.some((view) => view !== null && (view.hasMore || view.directories.some((name) => !named.has(name))));
}

/** Each drive's entries for a key and of the directories below it, by position. */
export async function readViews(
  set: ErasureSet,
  key: ObjectPath,
  withRows = false,
): Promise<readonly (DriveView | null)[]> {
  const outcomes = await set.each((drive) => drive.readWithChildren(key));
  return outcomes.map((outcome) => {
    if (!outcome.ok) return null;
    const { state, directories, hasMore } = outcome.value;
    const found = [state.meta, state.prev?.meta ?? null].map((meta) => readMeta(meta));
    const named = found.flatMap((meta) => (typeof meta === "string" ? [] : [...meta.dataDirs()]));
    return {
      directories,
      hasMore,
      named: found.includes("unreadable") ? null : new Set(named),
      hasMeta: state.meta !== null,
      inDoubt: isInDoubt(state),
      row: withRows ? expectedRowHash(key, found[0] ?? "absent") : null,
    };
  });
}
