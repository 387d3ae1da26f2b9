/**
 * FolderPages: lists the subdirectories of a drive's directories in order, page by page (ADR 0007).
 *
 * A file system lists in an order of its own, so the first page of a large directory needs all of it. The codec reads
 * it in small tasks, and keeps the smallest names in a window of fixed size, from which the next pages come. At the end
 * of the window the directory is read again. All windows of a drive share a budget.
 *
 * Only calls drive a reading. Each does a little of it and returns, so a slow drive misses no deadline, a hung one
 * does, and a reading that nobody wants any more costs nothing.
 */
import { crash } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { NameWindow } from "#base/sys/name-window.ts";
import type { DriveError, DriveOutcome, NamePage, NameRequest } from "../drive/drive.ts";
import { ESCAPED_FOLDER } from "../drive/key-path.ts";
import { PAGE_NAMES, SMALL_FOLDER_NAMES } from "../drive/name-pages.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";

/** The default budget. */
export const WINDOWS_BYTES = 64 * 1024 * 1024;
/** Most listings want a page or two. So the first window is this fraction of the budget, and each further one grows. */
const FIRST_SHARE = 1 / 64;
const GROWTH = 8;
/** How long a call goes on reading, in milliseconds. */
const CALL_MS = 100;
/** How long a reading is kept for the next call, and how long an incomplete one is safe from eviction. */
const KEPT_MS = 600_000;
const SAFE_MS = 10_000;
const NO_NAMES = new Uint8Array(0);

export interface SomeNames {
  /** In no order. They include all that only the commit log has. */
  readonly names: readonly string[];
  /** True: the directory tree has further ones. */
  readonly hasMore: boolean;
}

export interface FolderPagesOptions {
  readonly files: DriveFiles;
  readonly clock: Clock;
  /** At least 256 KiB. */
  readonly budgetBytes: number;
  /** Lists the beginning of a directory. An absent one has no names. */
  readonly someNames: (bucket: string, path: string) => Promise<DriveOutcome<SomeNames>>;
}

interface Reading {
  readonly token: number;
  readonly directory: string;
  /** The window has only names after this one. */
  readonly after: string;
  readonly window: NameWindow;
  /** Open until the window is complete. */
  descriptor: number | null;
}

interface Kept {
  readonly reading: Reading;
  readonly sinceMs: number;
  readonly cancelExpiry: () => void;
}

export class FolderPages {
  /** The readings that no call is using, by token, the oldest first. */
  private readonly kept = new Map<number, Kept>();
  private freeBytes: number;
  private lastToken = 0;
  private isClosed = false;

  constructor(private readonly options: FolderPagesOptions) {
    this.freeBytes = options.budgetBytes;
  }

  /** Implements Drive.readNames. */
  async page(request: NameRequest): Promise<DriveOutcome<NamePage>> {
    const { files } = this.options;
    const reading = this.take(request.token);
    if (reading === null) return await this.begin(request, null);

    const { window, directory, after, descriptor } = reading;
    const isOther = directory !== files.keysDirectory(request.bucket, request.path);
    const isSpent = descriptor === null && window.isCut && window.namesAfter(request.after, 0).isAtEnd;
    if (isOther || isSpent || compareKeys(request.after, after) < 0) {
      await this.end(reading);
      return await this.begin(request, isSpent ? window : null);
    }

    // A page needs a task in any case. Otherwise a caller could fill one turn of the event loop with pages.
    const failure = descriptor === null ? await files.missing() : await this.gatherForAMoment(reading, NO_NAMES);
    return await this.respond(reading, request, failure);
  }

  /** Ends all readings. */
  async close(): Promise<void> {
    this.isClosed = true;
    for (const token of [...this.kept.keys()]) await this.drop(token);
  }

  /** Starts to read a folder, and returns a small folder at once. `spent`: the last window of the same walk. */
  private async begin(request: NameRequest, spent: NameWindow | null): Promise<DriveOutcome<NamePage>> {
    const { files, clock, someNames } = this.options;
    const { bucket, path, after } = request;
    const some = await someNames(bucket, path);
    if (!some.ok) return some;

    const { names, hasMore } = some.value;
    if (!hasMore && names.length <= SMALL_FOLDER_NAMES) {
      const wanted = names.filter((name) => compareKeys(name, after) > 0);
      return good({ names: wanted.sort(compareKeys), isLast: true, token: 0 });
    }
    if (request.limit === 0) return stillReading(0);

    const window = await this.newWindow(spent);
    if (window === null) {
      await clock.sleep(CALL_MS);
      return stillReading(0);
    }

    this.lastToken++;
    const directory = files.keysDirectory(bucket, path);
    const reading: Reading = { token: this.lastToken, directory, after, window, descriptor: null };
    const unopened = hasMore ? await this.open(reading) : null;
    const failure = unopened ?? (await this.gatherForAMoment(reading, Buffer.from(`${names.join("\0")}\0`)));
    return await this.respond(reading, request, failure);
  }

  /** Ends a call, with names if the window is complete. */
  private async respond(
    reading: Reading,
    { bucket, after, limit }: NameRequest,
    failure: DriveError | null,
  ): Promise<DriveOutcome<NamePage>> {
    if (failure !== null) {
      await this.end(reading);
      return bad(failure);
    }

    if (reading.descriptor !== null) {
      await this.keep(reading);
      return stillReading(reading.token);
    }

    const { names, isAtEnd } = reading.window.namesAfter(after, Math.min(limit, PAGE_NAMES));
    const isLast = isAtEnd && !reading.window.isCut;
    if (isLast) await this.end(reading);
    else await this.keep(reading);

    const shown = bucket === SYSTEM_BUCKET ? names.filter((name) => name !== ESCAPED_FOLDER) : names;
    return good({ names: shown, isLast, token: reading.token });
  }

  // ---- the directory

  private async open(reading: Reading): Promise<DriveError | null> {
    const { files } = this.options;
    const { error, results } = await files.disk.run([step.openRead(reading.directory), step.keep()]);
    if (error === Errno.ENOENT) return await files.missing();
    if (error !== 0) return files.error(`list ${reading.directory}`, error);

    reading.descriptor = results[1] as number;
    return null;
  }

  private async gatherForAMoment(reading: Reading, known: Uint8Array): Promise<DriveError | null> {
    const { clock } = this.options;
    const untilMs = clock.elapsedMs() + CALL_MS;

    let failure = await this.gather(reading, known);
    while (failure === null && reading.descriptor !== null && clock.elapsedMs() < untilMs) {
      failure = await this.gather(reading, NO_NAMES);
    }
    return failure;
  }

  private async gather(reading: Reading, known: Uint8Array): Promise<DriveError | null> {
    const { files } = this.options;
    const { descriptor, window, after, directory } = reading;
    const gathering = step.gatherNames(window.memory, after, known);
    const { error, results } = await files.disk.run(
      descriptor === null ? [gathering] : [step.use(descriptor), gathering],
    );
    if (error !== 0) return files.error(`list ${directory}`, error);

    if (results.at(-1) === 0) await this.closeDirectory(reading);
    return null;
  }

  private async closeDirectory(reading: Reading): Promise<void> {
    const { descriptor } = reading;
    reading.descriptor = null;
    if (descriptor !== null) await this.options.files.disk.run([step.use(descriptor, true)], true);
  }

  // ---- the budget

  /** Leaves half of the free memory to others. Null: all of it belongs to readings in progress. */
  private async newWindow(spent: NameWindow | null): Promise<NameWindow | null> {
    const leastBytes = this.options.budgetBytes * FIRST_SHARE;
    while (this.freeBytes < leastBytes) {
      const token = this.cheapestToEvict();
      if (token === null) return null;
      await this.drop(token);
    }

    const wantedBytes = GROWTH * (spent?.memory.length ?? 0);
    const bytes = Math.floor(Math.max(leastBytes, Math.min(wantedBytes, this.freeBytes / 2)));

    // Until they are collected, spent windows would take several times the budget.
    const fits = spent !== null && spent.memory.length <= bytes && 2 * spent.memory.length > bytes;
    const window = fits ? spent.cleared() : new NameWindow(bytes);
    this.freeBytes -= window.memory.length;
    return window;
  }

  /** The smallest window, since a large one belongs to a long walk. Readings that evict each other would never end. */
  private cheapestToEvict(): number | null {
    const safeSinceMs = this.options.clock.elapsedMs() - SAFE_MS;
    let cheapest: Reading | null = null;
    for (const { reading, sinceMs } of this.kept.values()) {
      if (reading.descriptor !== null && sinceMs > safeSinceMs) continue;
      if (cheapest === null || reading.window.memory.length < cheapest.window.memory.length) cheapest = reading;
    }
    return cheapest?.token ?? null;
  }

  private async keep(reading: Reading): Promise<void> {
    if (this.isClosed) return await this.end(reading);

    const { clock } = this.options;
    const cancelExpiry = clock.after(KEPT_MS, () => {
      this.drop(reading.token).catch(crash);
    });
    this.kept.set(reading.token, { reading, sinceMs: clock.elapsedMs(), cancelExpiry });
  }

  private take(token: number): Reading | null {
    const kept = this.kept.get(token);
    this.kept.delete(token);
    kept?.cancelExpiry();
    return kept?.reading ?? null;
  }

  private async drop(token: number): Promise<void> {
    const reading = this.take(token);
    if (reading !== null) await this.end(reading);
  }

  private async end(reading: Reading): Promise<void> {
    this.freeBytes += reading.window.memory.length;
    await this.closeDirectory(reading);
  }
}

function stillReading(token: number): DriveOutcome<NamePage> {
  return good({ names: [], isLast: false, token });
}
