/** The pages in which a drive lists the subdirectories of a directory, and their reader. */
import { good } from "#base/core/fan-out.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { Drive, DriveOutcome, NamePage, ObjectPath } from "./drive.ts";

/** The largest `limit` of a request. */
export const PAGE_NAMES = 1_000;
/** A directory with more subdirectories is never listed in one page. */
export const SMALL_FOLDER_NAMES = 4_096;

const NOTHING_YET: NamePage = { names: [], isLast: false, token: 0 };

/** One walk through a directory of one drive. It shows every name that was there from its first call to its last. */
export class DriveListing {
  private page = NOTHING_YET;
  /** The names of the page before this index have been passed. */
  private at = 0;
  private reading: Promise<DriveOutcome<void>> | null = null;

  constructor(
    private readonly drive: Pick<Drive, "readNames">,
    private readonly folder: ObjectPath,
  ) {}

  /** The next names, with one call of the drive at most. `after` must not decrease. See `NameRequest` for `limit`. */
  async next(after: string, limit = PAGE_NAMES): Promise<DriveOutcome<NamePage>> {
    this.pass(after);
    if (this.at === this.page.names.length && !this.page.isLast) {
      // A hedged reader does not wait for a slow drive, and may ask it again before it has responded.
      this.reading ??= this.readPage(after, limit).finally(() => {
        this.reading = null;
      });
      const read = await this.reading;
      if (!read.ok) return read;
      this.pass(after);
    }

    const { page, at } = this;
    const names = page.names.slice(at, at + SMALL_FOLDER_NAMES);
    return good({ ...page, names, isLast: page.isLast && at + names.length === page.names.length });
  }

  private pass(after: string): void {
    const { names } = this.page;
    while (this.at < names.length && compareKeys(names[this.at] as string, after) <= 0) this.at++;
  }

  private async readPage(after: string, limit: number): Promise<DriveOutcome<void>> {
    const { bucket, path } = this.folder;
    const page = await this.drive.readNames({ bucket, path, after, limit, token: this.page.token });
    if (!page.ok) return page;

    this.page = page.value;
    this.at = 0;
    return good(undefined);
  }
}

/** The pages of a directory of one drive, from the name after `after`. Some may be empty. A failure is the last. */
export async function* pagesOnDrive(
  drive: Pick<Drive, "readNames">,
  folder: ObjectPath,
  after = "",
): AsyncGenerator<DriveOutcome<NamePage>> {
  const listing = new DriveListing(drive, folder);
  for (let reached = after; ; ) {
    const page = await listing.next(reached);
    yield page;
    if (!page.ok || page.value.isLast) return;
    reached = page.value.names.at(-1) ?? reached;
  }
}
