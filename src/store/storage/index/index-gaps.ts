/**
 * IndexGaps: the paths that the build of a key index could not read, such as a folder that belongs to another user.
 *
 * One such path must not cost the whole drive its index. The build therefore records the path as a gap and goes on.
 * The index then answers every query that the gap cannot affect, and declines the others. A declined listing goes to
 * the other drives, or walks the directories and fails with the real error. So a gap never makes a listing omit a key.
 *
 * Gaps are stored in the index, in the same batch as the build's position or in an earlier one. DriveIndex walks each
 * gap again until it can be read.
 */
import { compareKeys, endOfPrefix } from "#base/core/key-order.ts";
import { nameOf, type ObjectPath } from "../drive/drive.ts";
import { errnoText } from "../drive/errno-text.ts";
import { groupOf, type IndexListRequest, type IndexPage } from "../drive/index-page.ts";
import { decodeKey, isEscaped } from "../drive/key-path.ts";
import { TreeFailed } from "./index-build.ts";
import type { KeyIndex } from "./key-index.ts";

const NOTE = "gaps";
/** Beyond this many gaps in one bucket, the whole bucket counts as a gap. */
const BUCKET_GAPS_MAX = 8;
/** Beyond this many gaps, the drive counts as failing, and the build waits. */
const GAPS_MAX = 1_024;

/** A path whose key, and all keys below it, may be missing from the index. An empty path is the whole bucket. */
export interface Gap extends ObjectPath {
  /** Why the path cannot be read. Null: the gap stands for further paths of the bucket, which were not recorded. */
  readonly errno: number | null;
}

export class IndexGaps {
  /** By `nameOf`. */
  private readonly gaps: Map<string, Gap>;

  /** Loads the gaps that the index has stored. */
  constructor(private readonly index: Pick<KeyIndex, "getNote" | "setNote">) {
    const stored = JSON.parse(index.getNote(NOTE) ?? "[]") as Gap[];
    this.gaps = new Map(stored.map((gap) => [nameOf(gap), gap]));
  }

  get all(): readonly Gap[] {
    return [...this.gaps.values()];
  }

  /**
   * The gaps that are worth walking again. A walk of a whole bucket is expensive, so it waits until the bucket's
   * recorded paths can be read.
   */
  get retryable(): readonly Gap[] {
    return this.all.filter(({ bucket, errno }) => errno !== null || this.of(bucket).length === 1);
  }

  /** Records a path, and returns whether it is a new gap. Throws TreeFailed if the drive has too many. */
  add({ bucket, path }: ObjectPath, errno: number): boolean {
    const fits = this.gaps.has(nameOf({ bucket, path })) || this.of(bucket).length < BUCKET_GAPS_MAX;
    const gap: Gap = fits ? { bucket, path, errno } : { bucket, path: "", errno: null };

    const known = this.gaps.get(nameOf(gap));
    if (known === undefined && this.gaps.size >= GAPS_MAX) {
      throw new TreeFailed(`more than ${GAPS_MAX} paths cannot be read: ${errnoText(errno)}`);
    }

    this.gaps.set(nameOf(gap), gap);
    if (known?.errno !== gap.errno) this.store();
    return known === undefined && fits;
  }

  /** Removes a gap that has been walked again, unless that walk has recorded it anew. */
  close(gap: Gap): void {
    if (this.gaps.get(nameOf(gap)) !== gap) return;

    this.gaps.delete(nameOf(gap));
    this.store();
  }

  /** Returns whether the index may lack keys of the bucket. */
  isIn(bucket: string): boolean {
    return this.gaps.size > 0 && this.of(bucket).length > 0;
  }

  /** Returns whether a page that the index has produced may lack a key or a common prefix. */
  affects(request: IndexListRequest, page: IndexPage): boolean {
    return this.gaps.size > 0 && this.of(request.bucket).some((gap) => isInPage(gap, request, page));
  }

  private of(bucket: string): readonly Gap[] {
    return this.all.filter((gap) => gap.bucket === bucket);
  }

  private store(): void {
    this.index.setNote(NOTE, JSON.stringify(this.all));
  }
}

function isInPage({ path }: Gap, request: IndexListRequest, { entries, resume }: IndexPage): boolean {
  // The path of an escaped key does not tell which keys lie below it.
  if (path === "" || isEscaped(path)) return true;

  const key = decodeKey(path);
  const folder = `${key}/`;
  if (!folder.startsWith(request.prefix) && !request.prefix.startsWith(folder)) return false;

  const end = endOfPrefix(folder);
  const isBeforePage = end !== null && compareKeys(end, request.after) <= 0;
  const isAfterPage = resume !== null && compareKeys(key, resume) > 0;
  if (isBeforePage || isAfterPage) return false;

  // A common prefix that the page shows anyway stands for the gap's keys too.
  const group = groupOf(key, request);
  return group === null || !entries.some((entry) => entry.group === group && !entry.inDoubt);
}
