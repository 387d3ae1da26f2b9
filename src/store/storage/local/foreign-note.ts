/**
 * The empty file `.minio.sys/sherd/foreign` marks a drive that another server has written to. It is unknown which of
 * that server's writes the drive missed, so its set is compared before it counts as safe (ADR 0051). The comparison
 * removes the note.
 */
import { step } from "#base/sys/disk.ts";
import { isBucketDirectory, SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";

export const FOREIGN_NOTE = "foreign";

/**
 * Marks a drive that sherd did not use last, unless it has just been formatted. The note is a file because a node may
 * be stopped while it waits for its peers, after it has removed the other server's traces. Returns an errno, or 0.
 */
export async function noteForeignUse(files: DriveFiles): Promise<number> {
  const system = `${files.root}/${SYSTEM_BUCKET}`;
  const top = await files.readDirectory(files.root);
  const config = await files.readDirectory(`${system}/${SYSTEM_PATHS.config}`);

  const hasBuckets = !top.ok || top.value.some(({ name, isDirectory }) => isDirectory && isBucketDirectory(name));
  const hasConfig = config.ok && config.value.length > 0;
  if (!hasBuckets && !hasConfig) return 0;

  const folder = `${system}/${SYSTEM_PATHS.sherd}`;
  const write = step.writeFile(`${folder}/${FOREIGN_NOTE}`, new Uint8Array(0), { sync: true });
  const { error } = await files.disk.run([step.mkdirPath(folder, files.root), write]);
  return error;
}
