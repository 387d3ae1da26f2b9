/** The command `mirror`. It merges two listings in the order of keys, without holding either listing in memory. */
import { delayAfter } from "#base/core/backoff.ts";
import { Glob } from "#base/core/formats/glob.ts";
import { keyAsOnMinio } from "#base/core/formats/leading-slashes.ts";
import { Generations } from "#base/core/generations.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { removeFile, statOf } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import { Copier, FILES_AT_ONCE } from "../copier.ts";
import { type Entry, isFolder, walk } from "../listing.ts";
import { below, folderPrefix, nameOf, type PathOperand, placeOf } from "../places.ts";
import { checkSides } from "./copy.ts";
import { headOf } from "./list.ts";
import { removeAll } from "./remove.ts";

/** The pause between two passes of --watch. It grows while passes fail. */
const PAUSE = { firstMs: 1_000, maxMs: 30_000 };
/** The pause is at least this multiple of the time that listing takes, so a large folder cannot keep a server busy. */
const PAUSE_FACTOR = 4;
/** A file that has not changed for this long counts as complete. */
const SETTLE_MS = 2_000;
const REMEMBERED_COPIES = 50_000;

/** A key, with what each side has of it. */
interface Pair {
  readonly key: string;
  readonly source: Entry | undefined;
  readonly target: Entry | undefined;
}

export async function mirror(call: Call): Promise<void> {
  if (call.has("keep-mirroring") && call.has("dry-run")) throw new ClientError("--watch excludes --dry-run");

  const from = placeOf(call, call.operand(0));
  const to = placeOf(call, call.operand(1));
  checkSides(from, to, true);
  if (call.has("remove")) checkSides(to, from, true);

  if ([from, to].some((place) => place.kind === "remote" && place.bucket === "")) {
    throw new ClientError('mirror takes one bucket at a time; "sherd import" copies a whole server');
  }
  if (!(await isFolder(from))) throw new ClientError(`${call.operand(0)} is not a folder`);

  const job = new Mirror(call, from, to);
  await (call.has("keep-mirroring") ? job.watch() : job.runOnce());
}

class Mirror {
  private readonly copier: Copier;
  /** With --watch, the state that each recently copied source had before its copy. */
  private readonly copied = new Generations<string>(REMEMBERED_COPIES);

  constructor(
    private readonly call: Call,
    private readonly from: PathOperand,
    private readonly to: PathOperand,
  ) {
    this.copier = new Copier(call);
  }

  async runOnce(): Promise<void> {
    await this.firstPass();
    await this.copier.finish();
  }

  /** Repeats the comparison until the command is interrupted. Unlike events, listings miss nothing during an outage. */
  async watch(): Promise<never> {
    const { call, from } = this;
    const { clock, signal } = call.shell;
    const device = await deviceOf(from);
    let idlePassMs = 0;
    let failedPasses = 0;

    await this.firstPass();

    for (;;) {
      call.progress.end();
      await clock.sleep(Math.max(delayAfter(PAUSE, failedPasses + 1), PAUSE_FACTOR * idlePassMs), signal);

      const failuresBefore = call.failureCount;
      await call.attempt("", async () => {
        // An unmounted disk leaves an empty folder behind, and --remove would then empty the target.
        if (call.has("remove") && (await deviceOf(from)) !== device) {
          throw new ClientError(`${nameOf(from)} is gone or on another file system; mount it, or restart this command`);
        }

        const startedMs = clock.elapsedMs();
        const changes = await this.pass();
        if (changes === 0) idlePassMs = clock.elapsedMs() - startedMs;
      });
      failedPasses = call.failureCount > failuresBefore ? failedPasses + 1 : 0;
    }
  }

  private async firstPass(): Promise<void> {
    if (this.call.showsProgress) {
      for await (const pair of pairsOf(this.call, this.from, this.to)) {
        if (this.needsCopy(pair)) this.copier.expect(pair.source?.size ?? 0);
      }
    }
    await this.pass();
  }

  /** Compares both sides once. Returns the number of keys that needed a copy or a removal. */
  private async pass(): Promise<number> {
    const { call, from, to } = this;
    const failuresBefore = call.failureCount;
    const unmatched: string[] = [];
    const renamedCopies = new Set<string>();
    let copies = 0;

    await forEachLimit(pairsOf(call, from, to), FILES_AT_ONCE, async (pair) => {
      const { key, source, target } = pair;
      if (source !== undefined && call.has("remove") && mayLoseSlashes(to, key)) {
        renamedCopies.add(digestOf(keyAsOnMinio(key)));
      }

      if (source === undefined) {
        if (call.has("remove") && target?.problem === undefined) unmatched.push(key);
      } else if (source.problem !== undefined) {
        await call.leaveOut(key, source.problem);
      } else if (this.needsCopy(pair)) {
        copies++;
        await call.attempt(key, () => this.copy(source));
      } else if (target !== undefined && target.size !== source.size && !call.has("overwrite")) {
        call.warnOnce(`${key} has another size at the target, and is not replaced without --overwrite`);
      }
    });

    // The target may list the copy of `/a` as `a`. That copy is not an extra key.
    const extra = unmatched.filter((key) => !renamedCopies.has(digestOf(key)));

    // Both listings were complete. After a failed copy, an extra key may be all that is left of a renamed file.
    if (call.failureCount === failuresBefore) await removeExtra(call, to, extra);
    else if (extra.length > 0) call.warn("nothing was removed, because a copy has failed");
    return copies + extra.length;
  }

  private async copy(source: Entry): Promise<void> {
    const { key, size } = source;
    await this.copier.copy(below(this.from, key), below(this.to, key), size);
    if (this.call.has("keep-mirroring")) this.copied.set(digestOf(key), stateOf(source));
  }

  private needsCopy(pair: Pair): boolean {
    const { call } = this;
    const { key, source, target } = pair;
    if (!call.has("keep-mirroring") || source === undefined) return isDue(call, pair);

    if (!call.has("overwrite")) {
      // The copy of a half-written file would never be replaced.
      const isInUse = this.from.kind === "local" && Math.abs(call.shell.clock.nowMs() - source.modTimeMs) < SETTLE_MS;
      return !isInUse && isDue(call, pair);
    }

    // Comparing times would miss a change during the copy, and would copy a file from the future in every pass.
    const copiedState = this.copied.peek(digestOf(key));
    if (copiedState === undefined || target?.size !== source.size) return isDue(call, pair);
    return copiedState !== stateOf(source) && call.ageFilter()(source);
  }
}

/** Hashes a key. Remembering the key itself would keep the text of its whole listing page in memory. */
function digestOf(key: string): string {
  return Bun.hash(key).toString(36);
}

function stateOf({ size, modTimeMs, etag }: Entry): string {
  return [size, modTimeMs, etag].join();
}

async function deviceOf(place: PathOperand): Promise<number | undefined> {
  return place.kind === "local" ? (await statOf(place.path))?.dev : undefined;
}

function isDue(call: Call, { source, target }: Pair): boolean {
  if (source === undefined || !call.ageFilter()(source)) return false;
  if (target === undefined) return true;
  if (!call.has("overwrite")) return false;

  const hasSameEtag = source.etag !== undefined && source.etag === target.etag;
  const isNoNewer = Math.floor(source.modTimeMs) <= target.modTimeMs; // false if a time is not known
  return source.size !== target.size || !(hasSameEtag || isNoNewer);
}

async function* pairsOf(call: Call, from: PathOperand, to: PathOperand): AsyncGenerator<Pair> {
  const excluded = call.texts("exclude").map((pattern) => Glob.of(pattern));
  const isNew = to.kind === "local" && !(await isFolder(to));

  // Through a link, --remove would reach beyond the target.
  const sources = inOrder(walk(from, "follow"));
  const targets = inOrder(isNew ? [] : walk(to, "skip"));
  let source = (await sources.next()).value;
  let target = (await targets.next()).value;

  for (let pair = firstOf(source, target); pair !== null; pair = firstOf(source, target)) {
    const { key } = pair;
    if (pair.source !== undefined) source = (await sources.next()).value;
    if (pair.target !== undefined) target = (await targets.next()).value;

    // What cannot be read may be a folder. Unless all in it is excluded, --remove would take that for absent.
    const name = pair.source?.problem !== undefined && call.has("remove") ? `${folderPrefix(key)}*` : key;
    if (excluded.some((glob) => glob.matches(name))) continue;

    const lookUp = to.kind === "local" ? unlistedFile : unlistedObject;
    yield { ...pair, target: pair.target ?? (await lookUp(to, key)) };
  }
}

/** Returns whether the copy's key begins with a slash, so that the target may store the copy under another key. */
function mayLoseSlashes(to: PathOperand, key: string): boolean {
  return to.kind === "remote" && (folderPrefix(to.key) + key).startsWith("/");
}

/**
 * Looks up an object that the listing has missed. A server that drops leading slashes never lists `/a`, but a copy to
 * `/a` would replace the object `a`.
 */
async function unlistedObject(to: PathOperand, key: string): Promise<Entry | undefined> {
  const place = mayLoseSlashes(to, key) ? below(to, key) : null;
  if (place?.kind !== "remote") return undefined;

  try {
    const found = await headOf(place);
    if (found === null) return undefined;
    return { key, size: found.size, modTimeMs: found.modTimeMs, etag: found.headers.get("etag") ?? "" };
  } catch (error) {
    // A user who may write but not read can still mirror. For a key that is invalid, the copy reports the error.
    if (isRefusal(error, 403) || isRefusal(error, 400)) return undefined;
    throw error;
  }
}

/**
 * Looks up a local file that the listing has missed. A file behind a link in the target is not listed, and must not be
 * replaced as if it were missing.
 */
async function unlistedFile(to: PathOperand, key: string): Promise<Entry | undefined> {
  try {
    const found = await statOf(nameOf(below(to, key)));
    return found?.isFile() === true ? { key, size: found.size, modTimeMs: found.mtimeMs } : undefined;
  } catch {
    return undefined; // the copy fails in the same way, and reports it
  }
}

function firstOf(source: Entry | undefined, target: Entry | undefined): Pair | null {
  const [key] = [source, target].flatMap((entry) => entry?.key ?? []).sort(compareKeys);
  if (key === undefined) return null;

  return { key, source: source?.key === key ? source : undefined, target: target?.key === key ? target : undefined };
}

/**
 * Passes entries on, and throws ClientError unless they are sorted. In a listing that is out of order, a key would seem
 * to be missing.
 */
async function* inOrder(entries: AsyncIterable<Entry> | Iterable<Entry>): AsyncGenerator<Entry, undefined> {
  let previous = "";
  for await (const entry of entries) {
    if (compareKeys(previous, entry.key) >= 0) throw new ClientError(`a listing is out of order at ${entry.key}`);
    previous = entry.key;
    yield entry;
  }
}

async function removeExtra(call: Call, to: PathOperand, keys: readonly string[]): Promise<void> {
  if (to.kind === "remote") {
    const removals = keys.map((key) => ({ key: folderPrefix(to.key) + key }));
    return await removeAll(call, to, removals, (line, { key }) => call.say(line, { source: "", target: key, size: 0 }));
  }

  for (const key of keys) {
    const target = nameOf(below(to, key));
    await call.attempt(target, async () => {
      if (!call.has("dry-run")) await removeFile(target);
      await call.say(`${call.has("dry-run") ? "Would remove" : "Removed"} \`${target}\`.`, {
        source: "",
        target,
        size: 0,
      });
    });
  }
}
