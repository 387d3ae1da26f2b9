/**
 * Spellings finds out how the folders of keys are spelled on a case-insensitive file system, where the path `README`
 * also opens the folder `Readme`. File systems disagree on which names are equal, so sherd asks the file system: a
 * path that exists but is not in its parent's listing belongs to another spelling. Source: ADR 0003.
 */
import { Generations } from "#base/core/generations.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { type Disk, Errno, Ignore, Op, type Step, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";
import { NameWindow } from "#base/sys/name-window.ts";
import type { Rng } from "#base/sys/rng.ts";
import { META_FILE, SYSTEM_BUCKET } from "../drive/paths.ts";

const CACHED_PATHS_MAX = 100_000;
const CACHED_CHARACTERS_MAX = 4 * 1024 * 1024;
const WINDOW_BYTES = 32 * 1024;
const EILSEQ = 84;
/** The errors with which file systems report a name that they do not have, or cannot have. */
const NO_SUCH_NAME: readonly number[] = [Errno.ENOENT, Errno.ENOTDIR, Errno.EINVAL, Errno.ENAMETOOLONG, EILSEQ];
/** Every file system stores such a name unchanged. */
const PORTABLE_NAME = /^[\w.=+@-]*[\w=+@-]$/;
/** Clients choose no names in these folders. */
const INTERNAL_FOLDER = /^\.minio\.sys(?:$|\/(?:tmp|tmp-old|sherd|multipart)(?:$|\/))/;

/**
 * What a path leads to. "own": the folder with this spelling, if any. "absent": nothing. "other": the path or one of
 * its parents is another spelling of an existing name. A number is the errno of a failed lookup.
 */
export type Spelling = "own" | "absent" | "other" | number;

/** Returns the same text for paths that a file system may treat as equal. Paths with the same text may still differ. */
export function folded(path: string): string {
  const caseless = path.normalize("NFKD").toLowerCase().toUpperCase().normalize("NFKD");
  return caseless.replace(/\p{Default_Ignorable_Code_Point}/gu, "");
}

/** Returns `a`, `a/b` and `a/b/c` for the path `a/b/c`. */
export function prefixesOf(path: string): string[] {
  const ends = [...path.matchAll(/\/|$/g)];
  return ends.map(({ index }) => path.slice(0, index));
}

/** The paths that its methods take are relative to the drive's root. */
export class Spellings {
  /**
   * The drive's disk, on which another spelling of a key's folder does not exist. It has no cached reads, because a
   * lookup may have to wait.
   */
  readonly disk: Disk;
  /** By folded path: a spelling that leads to no folder of another spelling. */
  private readonly verified = new Generations<string>(CACHED_PATHS_MAX, undefined, {
    max: CACHED_CHARACTERS_MAX,
    of: (path) => path.length,
  });

  constructor(
    private readonly inner: Disk,
    private readonly root: string,
    private readonly rng: Rng,
  ) {
    const { keptFiles } = inner;
    this.disk = { ...(keptFiles === undefined ? {} : { keptFiles }), run: (steps, light) => this.run(steps, light) };
  }

  /** Compares each folder on the path with the name that the file system has stored. */
  async lookUp(path: string): Promise<Spelling> {
    for (const prefix of prefixesOf(path)) {
      const spelling = await this.lookUpLastName(prefix);
      if (spelling !== "own") return spelling;
    }
    return "own";
  }

  /**
   * Like `lookUp`, but frees a name whose other spelling is only an empty folder. The rmdir also exposes a folder that
   * is gone but still cached by the kernel, as happens with FUSE. No write of another spelling may be pending.
   */
  async lookUpForWrite(path: string): Promise<Spelling> {
    for (const prefix of prefixesOf(path)) {
      const spelling = await this.lookUpLastName(prefix);
      if (spelling === "own") continue;

      const isBucket = !prefix.includes("/");
      if (spelling !== "other" || isBucket) return spelling;

      const { error } = await this.inner.run([step.rmdir(`${this.root}/${prefix}`, Ignore.enoent)]);
      return error === 0 ? "absent" : "other";
    }
    return "own";
  }

  /** Records that the path may be created now. The caller must have excluded all other spellings. */
  reserve(path: string): void {
    for (const prefix of prefixesOf(path)) this.verified.set(folded(prefix), prefix);
  }

  /**
   * Checks whether the file system can store a path. Returns false if the file system rejects or changes a name in the
   * path, as exFAT rejects `a:b`.
   */
  async canStore(path: string): Promise<boolean> {
    const [, first = "", ...nested] = path.split("/");
    if (nested.some((name) => folded(name) === folded(META_FILE))) return false;

    for (const name of [first, ...nested]) {
      if (!PORTABLE_NAME.test(name) && !(await this.keepsName(name))) return false;
    }
    return true;
  }

  /**
   * Tests with a temporary folder whether the file system stores a name unchanged. An error that is not about the name,
   * such as a full drive, is left for the write to report.
   */
  private async keepsName(name: string): Promise<boolean> {
    const folder = `${this.root}/${SYSTEM_BUCKET}/tmp/${this.rng.uuid()}`;
    const made = await this.inner.run([step.mkdir(folder), step.mkdir(`${folder}/${name}`)]);
    const listed = await readdir(this.inner, folder, WINDOW_BYTES);
    await this.inner.run([step.removeTree(folder, Ignore.any)]);

    if (made.error !== 0) return made.failedStep === 0 || !NO_SUCH_NAME.includes(made.error);
    return listed.error !== 0 || listed.names.includes(name);
  }

  private async lookUpLastName(path: string): Promise<Spelling> {
    // An old bucket `Photos` can be replaced by a bucket `photos` without a call of `reserve`.
    const isOldBucket = !path.includes("/") && path !== path.toLowerCase();
    if (!isOldBucket && this.verified.get(folded(path)) === path) return "own";

    const stat = [step.stat(`${this.root}/${path}`)];
    const before = await this.inner.run(stat);
    if (before.error !== 0) return absentOr(before.error);

    const spelling = await this.findInParent(path);
    if (spelling !== "other") return spelling;

    // The folder may have been removed during the listing.
    const after = await this.inner.run(stat);
    return after.error === 0 ? "other" : absentOr(after.error);
  }

  /**
   * Lists the parent folder to learn whether a name exists in exactly this spelling. Also caches the names that follow,
   * so that a scan does not list the parent again for each key.
   */
  private async findInParent(path: string): Promise<Spelling> {
    const parent = path.slice(0, path.lastIndexOf("/") + 1);
    const name = path.slice(parent.length);
    const window = new NameWindow(WINDOW_BYTES);

    for (let after = [...name].slice(0, -1).join(""); ; ) {
      const error = await this.gather(parent, after, window.cleared());
      if (error !== 0) return absentOr(error);

      const { names } = window.namesAfter(after, Number.POSITIVE_INFINITY);
      for (const sibling of names) {
        // A concurrent `reserve` is newer than this listing.
        const key = folded(parent + sibling);
        if (this.verified.peek(key) === undefined) this.verified.set(key, parent + sibling);
      }
      if (names.includes(name)) return "own";

      after = names.at(-1) ?? name;
      if (!window.isCut || compareKeys(after, name) >= 0) return "other";
    }
  }

  /** Fills the window with the names of the subfolders that follow `after`. Returns the errno, or 0. */
  private async gather(folder: string, after: string, window: NameWindow): Promise<number> {
    const opened = await this.inner.run([step.openRead(`${this.root}/${folder}`), step.keep()]);
    if (opened.error !== 0) return opened.error;

    const descriptor = opened.results[1] as number;
    const steps = [step.use(descriptor), step.gatherNames(window.memory, after, new Uint8Array(0))];
    let outcome = await this.inner.run(steps);
    while (outcome.error === 0 && outcome.results[1] !== 0) outcome = await this.inner.run(steps);

    await this.inner.run([step.use(descriptor, true)]);
    return outcome.error;
  }

  private async run(given: readonly Step[], light?: boolean): ReturnType<Disk["run"]> {
    const steps = [...given];
    for (const [index, one] of given.entries()) {
      if (one.op === Op.rmdirUp) steps[index] = await this.fromExistingFolder(one);

      const folder = this.keyFolderOf(one);
      if (folder === null) continue;

      // Without permission for the folder, the step fails by itself, and only for its own key.
      const spelling = await this.lookUp(folder);
      if (spelling === Errno.EACCES) continue;
      if (typeof spelling === "number") return { error: spelling, failedStep: index, results: given.map(() => 0) };

      // Another spelling of an absent folder could appear before the step runs.
      const isHidden = spelling === "other" || (spelling === "absent" && one.op !== Op.place);
      if (isHidden) steps[index] = this.failingWithEnoent(one);

      // Nobody has reserved a replayed key, so the cache may still have the spelling that the replay has removed.
      if (!isHidden && one.op === Op.place) this.reserve(folder);
    }
    return await this.inner.run(steps, light);
  }

  /**
   * Makes the removal of empty folders start at the deepest folder that exists in this spelling. A crash can interrupt
   * such a removal, and an empty parent that stayed would block a logged key of another spelling.
   */
  private async fromExistingFolder(removal: Step): Promise<Step> {
    const path = (removal.a[0] as string).slice(this.root.length + 1);
    if (INTERNAL_FOLDER.test(path)) return removal;

    let folder = this.root;
    for (const prefix of prefixesOf(path)) {
      const spelling = await this.lookUpLastName(prefix);
      if (spelling === "absent" || spelling === "other") break;
      folder = `${this.root}/${prefix}`;
    }
    return { ...removal, a: removal.a.with(0, folder) };
  }

  /** The folder of the key or bucket that a step accesses, or null. Data directories have unique names. */
  private keyFolderOf({ op, a: [target] }: Step): string | null {
    if (typeof target !== "string" || !target.startsWith(`${this.root}/`)) return null;

    const path = target.slice(this.root.length + 1);
    if (INTERNAL_FOLDER.test(path)) return null;

    if (op === Op.readdir) return path;
    if (op === Op.stat) return /^([^/]+)\/\.$/.exec(path)?.[1] ?? null;
    return path.endsWith(`/${META_FILE}`) ? path.slice(0, path.lastIndexOf("/")) : null;
  }

  private failingWithEnoent(one: Step): Step {
    const base = `${this.root}/${SYSTEM_BUCKET}/tmp/absent`;
    const path = `${base}/key/${META_FILE}`;
    if (one.op === Op.place) return step.place(path, { offset: 0, bytes: 1 }, { base, tmp: null });
    return { ...one, a: one.a.with(0, path) };
  }
}

function absentOr(errno: number): Spelling {
  return NO_SUCH_NAME.includes(errno) ? "absent" : errno;
}
