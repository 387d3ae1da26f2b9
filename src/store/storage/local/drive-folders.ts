/** DriveFolders: lists the directories of one drive's buckets, as the directory tree and the commit log show them. */
import { crash } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { DriveLog } from "../commit/drive-log.ts";
import type { DriveError, DriveOutcome, KeyWithChildren, ObjectPath } from "../drive/drive.ts";
import { SMALL_FOLDER_NAMES } from "../drive/name-pages.ts";
import { DIRECTORY_BUFFER_BYTES, type DriveFiles, type SomeEntries } from "../files/drive-files.ts";
import { FolderPages, type SomeNames } from "./folder-pages.ts";

/** How long a listing waits for removals to reach the directory tree, in milliseconds. */
const REMOVALS_MS = 2_000;
/** The entry of a data directory. A version takes more than that in its xl.meta. */
const DATA_ENTRY_BYTES = 39;

export class DriveFolders {
  readonly pages: FolderPages;
  /** True while removals are applied that a listing has stopped waiting for. */
  private areRemovalsLate = false;

  constructor(
    private readonly files: DriveFiles,
    private readonly log: DriveLog,
    private readonly clock: Clock,
    windowsBytes: number,
  ) {
    const someNames = (bucket: string, path: string): Promise<DriveOutcome<SomeNames>> =>
      this.someNames({ bucket, path }, DIRECTORY_BUFFER_BYTES);
    this.pages = new FolderPages({ files, clock, budgetBytes: windowsBytes, someNames });
  }

  /** Implements Drive.readWithChildren. */
  async readWithChildren(key: ObjectPath): Promise<DriveOutcome<KeyWithChildren>> {
    const bytesMax = DIRECTORY_BUFFER_BYTES;
    const [state, first] = await Promise.all([this.log.commits.read(key), this.someNames(key, bytesMax)]);
    if (!state.ok) return state;

    // The data directories of many versions alone do not make a directory large.
    const metaBytes = state.value.meta?.length ?? 0;
    const some = first.ok && first.value.hasMore ? await this.someNames(key, bytesMax + metaBytes) : first;
    if (!some.ok) return some;

    const { names, hasMore } = some.value;
    const directories = names.slice(0, SMALL_FOLDER_NAMES + metaBytes / DATA_ENTRY_BYTES);
    return good({ state: state.value, directories, hasMore: hasMore || directories.length < names.length });
  }

  /** The entries of the directory tree that fit into `bytesMax`, and all that the commit log has. */
  async someEntries({ bucket, path }: ObjectPath, bytesMax: number): Promise<DriveOutcome<SomeEntries>> {
    const unapplied = await this.applyRemovals(bucket, path);
    if (unapplied !== null) return bad(unapplied);

    const before = this.log.overlay.names(bucket, path);
    const found = await this.files.readKeys(bucket, path, bytesMax);
    if (before.length === 0 || (!found.ok && found.error.code !== "NotFound")) return found;

    const { entries, hasMore } = found.ok ? found.value : { entries: [], hasMore: false };
    const known = new Set(entries.map(({ name }) => name));
    const onlyInLog = before.filter((name) => !known.has(name)).map((name) => ({ name, isDirectory: true }));
    return good({ entries: [...entries, ...onlyInLog], hasMore });
  }

  private async someNames(folder: ObjectPath, bytesMax: number): Promise<DriveOutcome<SomeNames>> {
    const found = await this.someEntries(folder, bytesMax);
    if (!found.ok) return found.error.code === "NotFound" ? good({ names: [], hasMore: false }) : found;

    const { entries, hasMore } = found.value;
    return good({ names: entries.filter(({ isDirectory }) => isDirectory).map(({ name }) => name), hasMore });
  }

  /**
   * Applies the logged removals below a folder, which spares the caller the reads of keys that are gone. On a hard disk
   * it can take minutes, and the listing then shows their names, as it shows those of stuck keys.
   */
  private async applyRemovals(bucket: string, path: string): Promise<DriveError | null> {
    const { overlay, apply, stuck, isReadOnly } = this.log;
    if (isReadOnly || this.areRemovalsLate) return null;

    const gone = overlay.goneBelow(bucket, path).filter((entry) => !stuck.has(entry));
    if (gone.length === 0) return null;

    const applying = apply.applyNow(gone).then((failure) => ({ failure }));
    const applied = await withTimeout(this.clock, REMOVALS_MS, applying);
    if (applied !== null) return applied.failure;

    this.areRemovalsLate = true;
    applying.then(() => {
      this.areRemovalsLate = false;
    }, crash);
    return null;
  }
}
