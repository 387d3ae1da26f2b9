/**
 * Ballast: files of zeros in `.minio.sys/sherd/reserve/`. They keep space from those who do not ask for it: other
 * programs, and the key index. They are released one at a time, because such a writer may take what is released.
 */
import { type Disk, Ignore, step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { MIB } from "./space-rule.ts";

/** The names are part of the format (docs/internals/format.md §10). */
const PIECES = ["ballast-0", "ballast-1", "ballast-2", "ballast-3"];
/** Several files, because a start needs inodes too. */
const START_FILES = 8;
const START_FILE_BYTES = 32 * 1024;

export function reserveDirectory(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/reserve`;
}

/** The share of a whole ballast that these files of the reserve's directory are. */
export function ballastShareOf(names: readonly string[]): number {
  return PIECES.filter((piece) => names.includes(piece)).length / PIECES.length;
}

function startFiles(root: string): string[] {
  return Array.from({ length: START_FILES }, (_, i) => `${reserveDirectory(root)}/start-${i}`);
}

/** Frees the space needed to open the drive. `Ballast.open` reserves what is left again. */
export async function releaseStartSpace(disk: Disk, root: string): Promise<void> {
  await Promise.all(startFiles(root).map((path) => disk.run([step.unlink(path, Ignore.any)])));
}

export class Ballast {
  /** The size of all pieces that exist. */
  heldBytes = 0;
  /** Path -> size. */
  private readonly held = new Map<string, number>();
  private readonly paths: readonly string[];

  constructor(private readonly files: DriveFiles) {
    this.paths = PIECES.map((name) => `${reserveDirectory(files.root)}/${name}`);
  }

  /** Writes the files for the next start as far as they fit, and finds the pieces of the last run. */
  async open(): Promise<void> {
    const { disk, root } = this.files;
    const zeros = new Uint8Array(new ArrayBuffer(START_FILE_BYTES));
    await disk.run([step.mkdir(reserveDirectory(root), Ignore.eexist)]);
    await Promise.all(startFiles(root).map((path) => disk.run([step.writeFile(path, zeros)])));

    for (const path of this.paths) {
      const { error, results } = await disk.run([step.unlink(`${path}.new`, Ignore.any), step.stat(path)], true);
      if (error === 0) this.record(path, results[1] as number);
    }
  }

  /** The size of the next piece of a ballast of `totalBytes`; 0 = it is complete. */
  nextPieceBytes(totalBytes: number): number {
    if (this.heldBytes >= totalBytes || this.held.size === PIECES.length) return 0;
    return totalBytes / PIECES.length;
  }

  /** Writes a missing piece. False: it could not be written. */
  async add(bytes: number): Promise<boolean> {
    const { disk, root } = this.files;
    const path = this.paths.find((one) => !this.held.has(one)) as string;
    const partial = `${path}.new`;
    const zeros = new Uint8Array(new ArrayBuffer(MIB));

    let { error } = await disk.run([step.mkdir(reserveDirectory(root), Ignore.eexist)]);
    for (let at = 0; at < bytes && error === 0; at += MIB) {
      ({ error } = await disk.run([step.openAppend(partial), step.pwrite(zeros.subarray(0, bytes - at), at)]));
    }
    if (error === 0) ({ error } = await disk.run([step.rename(partial, path)]));

    if (error === 0) this.record(path, bytes);
    else await disk.run([step.unlink(partial, Ignore.any)]);
    return error === 0;
  }

  /** Removes one piece. False: none was left. */
  async release(): Promise<boolean> {
    const [piece] = this.held;
    if (piece === undefined) return false;

    const [path, bytes] = piece;
    await this.files.disk.run([step.unlink(path, Ignore.any)]);
    this.held.delete(path);
    this.heldBytes -= bytes;
    return true;
  }

  private record(path: string, bytes: number): void {
    this.held.set(path, bytes);
    this.heldBytes += bytes;
  }
}
