/**
 * Builds a key index from its drive's directory tree. The walk has a fixed order, is throttled, and can resume where it
 * stopped. A key that changes during a step is omitted from that step, because the change supplies the newer row. A
 * path that cannot be read is reported and skipped. The walk ends early only if the whole drive fails.
 */
import { compareKeys } from "#base/core/key-order.ts";
import type { TableChange } from "#base/sys/ordered-table.ts";
import type { DriveError, DriveOutcome, KeyWithChildren, NamePage, ObjectPath } from "../drive/drive.ts";
import { errnoOfPath } from "../drive/drive-errors.ts";
import { readMeta, versionsIn } from "../xl-meta/xl-meta.ts";
import { indexRow, isOfReadableFile } from "./index-row.ts";
import type { RowCache } from "./row-cache.ts";

/** The drive interface that the build reads from. */
export interface Tree {
  buckets(): Promise<DriveOutcome<readonly string[]>>;
  /** Yields the names in a directory page by page, like `pagesOnDrive`. */
  pages(folder: ObjectPath, after: string): AsyncIterable<DriveOutcome<Pick<NamePage, "names">>>;
  readWithChildren(key: ObjectPath): Promise<DriveOutcome<KeyWithChildren>>;
}

export interface BuildOptions {
  readonly tree: Tree;
  readonly rowCache: RowCache;
  /** The number of directories that the next step reads at once. */
  stepSize(): number;
  /**
   * Begins a step. The rows of one step are made between `begin` and `end`. The caller records which keys change in
   * that time.
   */
  begin(): void;
  end(rows: readonly TableChange[], position: string): Promise<void>;
  /** Called for a key whose xl.meta cannot be decoded. */
  onDamaged(key: ObjectPath): void;
  /** Called for a path that cannot be read. The walk omits its key and all keys below it. */
  onGap(path: ObjectPath, errno: number): void;
  /** The position at which an earlier build stopped; "" = the beginning. */
  readonly position: string;
  readonly signal: AbortSignal;
}

/** Thrown when the drive fails. The build later resumes from its position. */
export class TreeFailed extends Error {}

/** Walks the whole tree, and resolves at its end. Throws TreeFailed, and when `signal` is aborted. */
export async function buildIndex(options: BuildOptions): Promise<void> {
  const at = options.position.indexOf("/");
  const doneBucket = at < 0 ? options.position : options.position.slice(0, at);
  const donePath = at < 0 ? "" : options.position.slice(at + 1);

  const buckets = await options.tree.buckets();
  if (!buckets.ok) throw new TreeFailed(buckets.error.message);

  for (const bucket of buckets.value.toSorted(compareKeys)) {
    const order = compareKeys(bucket, doneBucket);
    if (order < 0) continue;
    const done = order === 0 ? donePath.split("/").filter(Boolean) : [];
    await walkPages(options, { bucket, path: "" }, done);
  }
}

/** Walks one path and everything below it. An empty path is the whole bucket. Throws like `buildIndex`. */
export async function buildPath(options: BuildOptions, { bucket, path }: ObjectPath): Promise<void> {
  if (path === "") return await walkPages(options, { bucket, path }, []);

  const nameAt = path.lastIndexOf("/") + 1;
  await walk(options, bucket, { base: path.slice(0, nameAt), names: [path.slice(nameAt)], done: [] });
}

/** Walks a directory of any size. */
async function walkPages(options: BuildOptions, folder: ObjectPath, done: readonly string[]): Promise<void> {
  const base = folder.path === "" ? "" : `${folder.path}/`;
  await walk(options, folder.bucket, { base, names: done.slice(0, 1), done });

  for await (const page of options.tree.pages(folder, done[0] ?? "")) {
    options.signal.throwIfAborted();
    if (page.ok) await walk(options, folder.bucket, { base, names: page.value.names, done: [] });
    else skip(options, folder, page.error);
  }
}

interface Level {
  /** The path of the directory: "", or ending in a slash. */
  readonly base: string;
  readonly names: readonly string[];
  /** The progress of an earlier build below `base`, as the components of its last path; empty = nothing. */
  readonly done: readonly string[];
}

/** Walks depth first: names in order, and what is below each name before the next one. */
async function walk(options: BuildOptions, bucket: string, level: Level): Promise<void> {
  const { base, done } = level;
  const [reached] = done;
  const names = [...level.names]
    .sort(compareKeys)
    .filter((name) => reached === undefined || compareKeys(name, reached) >= 0);

  for (let from = 0; from < names.length; ) {
    options.signal.throwIfAborted();
    const group = names.slice(from, from + options.stepSize());
    from += group.length;
    options.begin();
    const results = await Promise.all(
      group.map((name) => options.tree.readWithChildren({ bucket, path: base + name })),
    );

    const rows: TableChange[] = [];
    // Null: too many for one listing.
    const below: (readonly string[] | null)[] = [];
    for (const [i, result] of results.entries()) {
      const key = { bucket, path: base + (group[i] as string) };
      if (!result.ok) {
        skip(options, key, result.error);
        below.push([]);
        continue;
      }

      const { state, directories, hasMore } = result.value;
      below.push(hasMore ? null : withoutDataDirs(directories, state.meta));
      if (state.meta === null) continue;

      const row = indexRow(key, readMeta(state.meta), state.stamp, options.rowCache);
      rows.push(row);
      if (!isOfReadableFile(row.value)) options.onDamaged(key);
    }

    // The position stays at the first name of the step until everything below these names is done.
    const before = group[0] as string;
    await options.end(rows, `${bucket}/${base}${before}`);

    for (const [i, directories] of below.entries()) {
      if (directories?.length === 0) continue;

      const name = group[i] as string;
      const doneBelow = name === reached ? done.slice(1) : [];
      if (directories === null) await walkPages(options, { bucket, path: base + name }, doneBelow);
      else await walk(options, bucket, { base: `${base}${name}/`, names: directories, done: doneBelow });
    }
  }
}

function withoutDataDirs(directories: readonly string[], meta: Uint8Array | null): readonly string[] {
  const own = directories.length === 0 ? undefined : versionsIn(meta)?.dataDirs();
  return own === undefined ? directories : directories.filter((name) => !own.has(name));
}

/** Reports a path that cannot be read. Throws TreeFailed if the error concerns the whole drive. */
function skip(options: BuildOptions, path: ObjectPath, error: DriveError): void {
  const errno = errnoOfPath(error);
  if (errno === null) throw new TreeFailed(error.message);
  options.onGap(path, errno);
}
