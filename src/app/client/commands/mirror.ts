/** The command `mirror`. It merges two listings in the order of keys, and holds only the keys that it will remove. */
import { Glob } from "#base/core/formats/glob.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { removeFile, statOf } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import { Copier, FILES_AT_ONCE } from "../copier.ts";
import { type Entry, isFolder, walk } from "../listing.ts";
import { below, folderPrefix, nameOf, type PathOperand, placeOf } from "../places.ts";
import { checkSides } from "./copy.ts";
import { removeAll } from "./remove.ts";

/** A key, with what each side has of it. */
interface Pair {
  readonly key: string;
  readonly source: Entry | undefined;
  readonly target: Entry | undefined;
}

export async function mirror(call: Call): Promise<void> {
  const from = placeOf(call, call.operand(0));
  const to = placeOf(call, call.operand(1));
  checkSides(from, to, true);
  if (call.has("remove")) checkSides(to, from, true);

  if ([from, to].some((place) => place.kind === "remote" && place.bucket === "")) {
    throw new ClientError('mirror takes one bucket at a time; "sherd import" copies a whole server');
  }
  if (!(await isFolder(from))) throw new ClientError(`${call.operand(0)} is not a folder`);

  const copier = new Copier(call);
  if (copier.showsProgress) {
    for await (const pair of pairsOf(call, from, to)) if (isDue(call, pair)) copier.expect(pair.source?.size ?? 0);
  }

  const extra: string[] = [];
  await forEachLimit(pairsOf(call, from, to), FILES_AT_ONCE, async (pair) => {
    const { key, source, target } = pair;
    if (source === undefined) {
      if (call.has("remove") && target?.problem === undefined) extra.push(key);
    } else if (source.problem !== undefined) {
      await call.leaveOut(key, source.problem);
    } else if (isDue(call, pair)) {
      await call.attempt(key, () => copier.copy(below(from, key), below(to, key), source.size));
    } else if (target !== undefined && target.size !== source.size && !call.has("overwrite")) {
      call.warn(`${key} has another size at the target, and is not replaced without --overwrite`);
    }
  });

  // Both listings were complete. After a failed copy, an extra key may be all that is left of a renamed file.
  if (!call.hasFailed) await removeExtra(call, to, extra);
  else if (extra.length > 0) call.warn("nothing was removed, because a copy has failed");
  await copier.finish();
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

    yield { ...pair, target: pair.target ?? (await unlistedFile(to, key)) };
  }
}

/** A file behind a link in the target is not listed, and must not be replaced as if it were missing. */
async function unlistedFile(to: PathOperand, key: string): Promise<Entry | undefined> {
  if (to.kind === "remote") return undefined;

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

/** In a listing that is out of order, a key would seem to be missing. */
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
