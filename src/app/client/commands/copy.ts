/** The commands `cp`, `cat` and `pipe`. */
import { basename } from "node:path";
import { UsageError } from "#app/config/usage-error.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { mediaTypeOf } from "#base/sys/media-type.ts";
import { type FolderLinks, readPieces, statOf } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import { openObject, upload } from "../content.ts";
import { Copier, FILES_AT_ONCE, headersOfFlags } from "../copier.ts";
import { hasKeys, isFolder, pastObject, walk } from "../listing.ts";
import { asAsked, below, folderPrefix, isInside, nameOf, type PathOperand, placeInBucket, placeOf } from "../places.ts";
import { headOf } from "./list.ts";

/** One file or object to copy. */
export interface Source {
  readonly place: PathOperand;
  /** Its name below a target that is a folder. */
  readonly key: string;
  /** Null for a device or a pipe. */
  readonly size: number | null;
  readonly modTimeMs: number;
  readonly problem?: Error | undefined;
}

/** The ways in which `cp` and `mv` differ. */
export interface Transfer {
  readonly copier: Copier;
  readonly links: FolderLinks;
  /** Transfers one file or object, which was found under `operand`. */
  run(source: Source, to: PathOperand, operand: string): Promise<void>;
}

export async function copy(call: Call): Promise<void> {
  const copier = new Copier(call);
  await transferAll(call, { copier, links: "follow", run: ({ place, size }, to) => copier.copy(place, to, size) });
}

/** Finds the sources and the targets that the operands name, and transfers each source. */
export async function transferAll(call: Call, transfer: Transfer): Promise<void> {
  const operands = call.operands.slice(0, -1);
  const typedTarget = call.operand(operands.length);
  const target = placeOf(call, typedTarget);
  if (call.has("recursive") && call.text("version-id") !== undefined)
    throw new UsageError("--version-id is for one object");

  // A rewound listing does not find the copies, so a folder can be restored in place.
  const findsCopies = call.has("recursive") && (call.rewindMs() ?? Number.POSITIVE_INFINITY) > call.shell.clock.nowMs();
  for (const operand of operands) checkSides(placeOf(call, operand), target, findsCopies);

  const isIntoFolder = call.has("recursive") || typedTarget.endsWith("/") || (await isTargetFolder(target));
  if (operands.length > 1 && !isIntoFolder) throw new UsageError("the target of several sources must end with /");

  const { copier, links } = transfer;
  const isOfAge = call.ageFilter();
  async function* sources(): AsyncGenerator<Source & { readonly operand: string }> {
    for (const operand of operands) {
      for await (const source of sourcesOf(call, operand, links)) {
        if (source.problem !== undefined || isOfAge(source)) yield { ...source, operand };
      }
    }
  }

  if (call.showsProgress) for await (const { size } of sources()) copier.expect(size ?? 0);

  await forEachLimit(sources(), FILES_AT_ONCE, (source) => {
    const { place, key, problem, operand } = source;
    if (problem !== undefined) return call.leaveOut(nameOf(place), problem);
    return call.attempt(nameOf(place), () => transfer.run(source, isIntoFolder ? below(target, key) : target, operand));
  });
  await copier.finish();
}

/**
 * Checks that one side is remote, and that a recursive copy does not go into its source. Throws ClientError otherwise.
 * With a mistyped alias, `mc` copies to a folder of that name, and a backup seems to have worked.
 */
export function checkSides(from: PathOperand, to: PathOperand, isRecursive: boolean): void {
  if (from.kind === "local" && to.kind === "local") {
    throw new ClientError('neither source nor target begins with an alias; see "alias ls"');
  }

  // The listing would find the copies and never end, or --remove would remove the source.
  if (isRecursive && isInside(to, from)) throw new ClientError("one of the folders is inside of the other");
}

/** Returns whether the target is a folder, or false for a caller who may write but not list. */
async function isTargetFolder(target: PathOperand): Promise<boolean> {
  if (target.kind === "local" || target.key === "") return await isFolder(target);

  try {
    // A target need not be listable. As with `mc`, a file for `/a` goes into the folder `a`.
    return await hasKeys(target, folderPrefix(target.key), "current");
  } catch (error) {
    if (isRefusal(error, 403)) return false;
    throw error;
  }
}

/**
 * Yields the files or objects that an operand names. A folder is copied with its name, and only its content if the
 * operand ends with a slash.
 */
async function* sourcesOf(call: Call, operand: string, links: FolderLinks): AsyncGenerator<Source> {
  const place = asAsked(call, placeOf(call, operand));
  const single = await singleSource(place);
  if (single !== null) yield single;
  if (single !== null && !call.has("recursive")) return;

  if (!(await isFolder(place))) {
    if (single === null) throw new ClientError(`${operand} does not exist`);
    return;
  }
  if (!call.has("recursive")) throw new ClientError(`${operand} is a folder: give --recursive`);

  const isContent = operand.endsWith("/") || (place.kind === "remote" && place.key === "");
  const above = isContent ? "" : `${basename(nameOf(place))}/`;
  let isEmpty = single === null;
  for await (const { key, versionId, size, modTimeMs, problem } of walk(place, links)) {
    isEmpty = false;

    // A folder that cannot be read has a slash at its end.
    const file = below(place, key.replace(/\/$/, ""));
    const isPast = file.kind === "remote" && file.atMs !== undefined;
    yield { place: isPast ? { ...file, versionId } : file, key: above + key, size, modTimeMs, problem };
  }

  if (isEmpty && call.rewindMs() !== undefined) throw new ClientError(`${operand} had no objects at that time`);
}

async function singleSource(place: PathOperand): Promise<Source | null> {
  const key = basename(nameOf(place));

  if (place.kind === "local") {
    const found = await statOf(place.path);
    if (found === null || found.isDirectory()) return null;
    return { place, key, size: found.isFile() ? found.size : null, modTimeMs: found.mtimeMs };
  }

  const object = place.key === folderPrefix(place.key) ? null : await headOf(place);
  return (
    object && { place: { ...place, versionId: object.versionId }, key, size: object.size, modTimeMs: object.modTimeMs }
  );
}

export async function cat(call: Call): Promise<void> {
  for (const operand of call.operands) {
    const place = asAsked(call, placeOf(call, operand));
    if (place.kind === "local") {
      const found = await statOf(place.path);
      if (found === null) throw new ClientError(`${operand}: there is no such alias or file`);
      if (found.isDirectory()) throw new ClientError(`${operand} is a folder`);

      for await (const piece of readPieces(place.path)) await call.shell.write(piece);
      continue;
    }

    if (place.key === "") throw new ClientError(`${operand} is not an object: give ALIAS/BUCKET/KEY`);

    const version = await pastObject(place);
    if (version === null) throw new ClientError(`${operand} did not exist at that time`);

    using object = await openObject(version);
    for await (const piece of object.pieces) await call.shell.write(piece);
  }
}

export async function pipe(call: Call): Promise<void> {
  const target = call.operand(0);
  const place = placeInBucket(call, target);
  if (place.key === "") throw new ClientError(`${target} is not an object: give ALIAS/BUCKET/KEY`);

  const headers = { "content-type": mediaTypeOf(place.key), ...headersOfFlags(call) };

  let size = 0;
  await upload(place, { size: null, pieces: call.shell.input() }, headers, (bytes) => {
    size += bytes;
  });
  await call.say(`${size} bytes -> \`${target}\``, { target, size });
}
