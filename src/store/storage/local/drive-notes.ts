/**
 * DriveNotes: sherd's small files below a drive's `.minio.sys/sherd/`. A note is replaced atomically by write, fsync
 * and rename. After a power loss the old note may reappear. Names never come from clients. Errors are DriveErrors.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Ignore, step } from "#base/sys/disk.ts";
import type { DriveOutcome } from "../drive/drive.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { GroupSync } from "../files/group-sync.ts";

export class DriveNotes {
  constructor(
    private readonly files: DriveFiles,
    private readonly groupSync: GroupSync,
  ) {}

  pathOf(name: string): string {
    return `${this.files.root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${name}`;
  }

  read(name: string): Promise<DriveOutcome<Uint8Array | null>> {
    return this.files.readSmall(this.pathOf(name));
  }

  async write(name: string, bytes: Uint8Array | null, isUrgent: boolean): Promise<DriveOutcome<void>> {
    const path = this.pathOf(name);
    const tmp = this.files.newTmpPath();
    const steps =
      bytes === null
        ? [step.unlink(path, Ignore.enoent)]
        : [
            step.mkdirPath(path.slice(0, path.lastIndexOf("/")), `${this.files.root}/${SYSTEM_BUCKET}`),
            step.writeFile(tmp, bytes, { exclusive: true, sync: true }),
            step.rename(tmp, path),
          ];

    const { error } = await this.files.disk.run(steps);
    if (error !== 0) {
      await this.files.disk.run([step.unlink(tmp, Ignore.any)]); // on a full drive it holds the last blocks
      return bad(this.files.error(`write the note ${name}`, error));
    }

    const synced = isUrgent ? await this.groupSync.sync() : 0;
    return synced === 0 ? good(undefined) : bad(this.files.error("sync", synced));
  }

  async names(folder: string): Promise<DriveOutcome<readonly string[]>> {
    const entries = await this.files.readDirectory(this.pathOf(folder));
    if (!entries.ok) return entries.error.code === "NotFound" ? good([]) : entries;
    return good(entries.value.map(({ name }) => name).sort());
  }
}
