/**
 * DriveNotes: sherd's small files below a drive's `.minio.sys/sherd/`. A note is replaced atomically by write, fsync
 * and rename. After a power loss the old note may reappear. Names never come from clients. Errors are DriveErrors.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Ignore, step } from "#base/sys/disk.ts";
import type { DriveOutcome } from "../drive/drive.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { directoriesUpTo, parentOf } from "../files/group-sync.ts";

export class DriveNotes {
  /** The directories with changes that may not be durable, each with the number of its last change. */
  private readonly unsynced = new Map<string, number>();
  private changes = 0;

  constructor(private readonly files: DriveFiles) {}

  pathOf(name: string): string {
    return `${this.files.root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${name}`;
  }

  read(name: string): Promise<DriveOutcome<Uint8Array | null>> {
    return this.files.readSmall(this.pathOf(name));
  }

  /** Writes a note, or removes it if `bytes` is null. An urgent note is durable on return, like all earlier notes. */
  async write(name: string, bytes: Uint8Array | null, isUrgent: boolean): Promise<DriveOutcome<void>> {
    // An urgent note may vouch for earlier notes, as that of a clean stop does for the hints.
    const earlier = isUrgent ? await this.sync() : good(undefined);
    if (!earlier.ok) return earlier;

    const path = this.pathOf(name);
    const tmp = this.files.newTmpPath();
    const steps =
      bytes === null
        ? [step.unlink(path, Ignore.enoent)]
        : [
            step.mkdirPath(parentOf(path), `${this.files.root}/${SYSTEM_BUCKET}`),
            step.writeFile(tmp, bytes, { exclusive: true, sync: true }),
            step.rename(tmp, path),
          ];

    const { error } = await this.files.disk.run(steps);
    if (error !== 0) {
      await this.files.disk.run([step.unlink(tmp, Ignore.any)]); // on a full drive it holds the last blocks
      return bad(this.files.error(`write the state file ${name}`, error));
    }

    this.changes++;
    const top = `${this.files.system}/${SYSTEM_PATHS.sherd}`;
    for (const directory of directoriesUpTo(parentOf(path), top)) this.unsynced.set(directory, this.changes);

    return isUrgent ? await this.sync() : good(undefined);
  }

  /** Makes all notes durable that have been written so far. */
  async sync(): Promise<DriveOutcome<void>> {
    const { changes } = this;
    const error = await this.files.syncRemaining([...this.unsynced.keys()]);
    if (error !== 0) return bad(this.files.error("sync", error));

    for (const [directory, lastChange] of this.unsynced) {
      if (lastChange <= changes) this.unsynced.delete(directory);
    }
    return good(undefined);
  }

  async names(folder: string): Promise<DriveOutcome<readonly string[]>> {
    const entries = await this.files.readDirectory(this.pathOf(folder));
    if (!entries.ok) return entries.error.code === "NotFound" ? good([]) : entries;
    return good(entries.value.map(({ name }) => name).sort());
  }
}
