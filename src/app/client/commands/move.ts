/**
 * The command `mv`. It removes a source only after the copy is stored, and only if the source has not changed. A copy
 * never replaces a source or another copy of the same command.
 */
import { processLocks } from "#base/core/process-locks.ts";
import { isRegularFile, removeFile, statOf, syncFoldersAbove } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import { Copier } from "../copier.ts";
import {
  folderPrefix,
  isSameServer,
  type LocalPath,
  nameOf,
  type PathOperand,
  placeOf,
  type RemotePath,
} from "../places.ts";
import { type Source, type Transfer, transferAll } from "./copy.ts";
import { headOf } from "./list.ts";

/** What tells one state of a file or an object from another. */
interface Fingerprint {
  readonly size: number;
  readonly modTimeMs: number;
  readonly inode?: number;
  readonly etag?: string | undefined;
  readonly versionId?: string | undefined;
}

export async function move(call: Call): Promise<void> {
  await transferAll(call, new Move(call));
}

class Move implements Transfer {
  readonly copier: Copier;
  /** Following a link would remove files outside of the source folder. */
  readonly links = "skip";
  private readonly sources: readonly PathOperand[];
  /** For each name directly below the target, the operand that is moved there. */
  private readonly owners = new Map<string, string>();
  private readonly fileLocks = processLocks();
  /** When the first download was stored, by the clock of the target's file system. */
  private firstDownloadMs = Number.POSITIVE_INFINITY;

  constructor(private readonly call: Call) {
    this.copier = new Copier(call, true);
    this.sources = call.operands.slice(0, -1).map((operand) => placeOf(call, operand));
  }

  async run({ place: from, key }: Source, to: PathOperand, operand: string): Promise<void> {
    if (this.sources.length > 1) this.claimName(key, operand);

    const before = await fingerprintOf(from);
    if (before === null) throw new ClientError("the source no longer exists");

    if (to.kind === "local") {
      await this.download(from, to, before.size);
    } else {
      await this.checkTarget(to);
      await requireOtherObject(from, to);
      await this.copier.copy(from, to, before.size);
    }

    const after = await fingerprintOf(from);
    if (!Bun.deepEquals(before, after))
      throw new ClientError("the source changed during the copy, and was not removed");
    await removeSource(from, before);
  }

  /**
   * Reserves a name at the target for one operand. Throws if two operands have a file or folder of the same name, as in
   * `mv a/x b/x TARGET/`.
   */
  private claimName(key: string, operand: string): void {
    const [name = ""] = key.split("/");
    const owner = this.owners.get(name) ?? operand;
    if (owner !== operand) throw new ClientError(`${owner} also moves to the name ${name}; choose another target`);

    this.owners.set(name, operand);
  }

  /**
   * Checks that a move cannot overwrite a source. Throws if the target is the source itself, or another source that may
   * not have been copied yet.
   */
  private async checkTarget(to: RemotePath): Promise<void> {
    // A server that drops leading slashes would store `/a` and `a` as one object.
    if (to.key.startsWith("/")) throw new ClientError("not moved, because the new key would begin with a slash");

    for (const source of this.sources) {
      if (source.kind === "local" || (source.bucket !== "" && source.bucket !== to.bucket)) continue;

      const isBelow = this.call.has("recursive") && to.key.startsWith(folderPrefix(source.key));
      if (to.key !== source.key && !isBelow) continue;

      if (isSameServer(source, to) || (await isSameObject({ ...to, server: source.server }, to))) {
        throw new ClientError(`not moved, because the target ${nameOf(to)} is part of the source, or a replica of it`);
      }
    }
  }

  /**
   * Downloads an object durably, without replacing a file that this command has written. A file system may ignore case
   * and Unicode normalization, so that two keys lead to one file.
   */
  private async download(from: PathOperand, to: LocalPath, size: number): Promise<void> {
    using _ = await this.fileLocks.acquire(to.path.normalize().toUpperCase());

    const existing = await statOf(to.path);
    if (existing !== null && !isRegularFile(to.path, existing))
      throw new ClientError(`${to.path} is not a regular file`);
    if (existing !== null && existing.ctimeMs >= this.firstDownloadMs) {
      throw new ClientError(`${to.path} was written during this command; choose another target`);
    }

    await this.copier.copy(from, to, size);
    await syncFoldersAbove(to.path);

    const written = await statOf(to.path);
    if (written?.size !== size) throw new ClientError("the copy has another size, so the source was not removed");
    this.firstDownloadMs = Math.min(this.firstDownloadMs, written.ctimeMs);
  }
}

/**
 * Returns the attributes that show whether a file or object has changed. Returns null if nothing is there. Throws
 * ClientError for a device or a pipe.
 */
async function fingerprintOf(place: PathOperand): Promise<Fingerprint | null> {
  if (place.kind === "local") {
    const file = await statOf(place.path);
    if (file !== null && !isRegularFile(place.path, file)) throw new ClientError("the source is not a regular file");
    return file && { size: file.size, modTimeMs: file.mtimeMs, inode: file.ino };
  }

  const object = await headOf(place);
  if (object === null) return null;

  const { size, modTimeMs, headers } = object;
  return { size, modTimeMs, etag: headers.get("etag"), versionId: headers.get("x-amz-version-id") };
}

/** Recognizes two URLs of one server, and two sites between which the source's delete could be replicated. */
async function isSameObject(a: RemotePath, b: RemotePath): Promise<boolean> {
  const first = await fingerprintOf(a);
  return first !== null && Bun.deepEquals(first, await fingerprintOf(b));
}

/** Checks that the source `/a` is not the target `a`, since a server may drop leading slashes. Throws ClientError. */
async function requireOtherObject(from: PathOperand, to: RemotePath): Promise<void> {
  if (from.kind === "local" || !from.key.startsWith("/")) return;
  if (await isSameObject(from, to)) throw new ClientError(`not moved, because ${nameOf(to)} is the same object`);
}

async function removeSource(source: PathOperand, { etag }: Fingerprint): Promise<void> {
  if (source.kind === "local") return await removeFile(source.path);

  // The condition protects a write that arrives after the last comparison. Not all servers evaluate it.
  const headers = etag === undefined ? {} : { "if-match": etag };
  await source.server.call({ method: "DELETE", bucket: source.bucket, key: source.key, headers });
}
