/**
 * Refuses a drive inside another drive: it would appear as a bucket of the outer one and could be deleted with it. An
 * existing drive above or below a new one suggests that the operator meant another directory. The inner slot of a
 * resize is the one exception.
 */
import { Errno, step } from "#base/sys/disk.ts";
import { driveOf, innerSlotOf, RESIZE_FOLDER, risingSlotOf, SYSTEM_BUCKET } from "../drive/paths.ts";
import { namesIn, parentOf, type SlotFolder } from "./drive-root.ts";

/** Why no new drive can be made at a path; null = it can. */
export async function nestingOf({ disk, path }: Pick<SlotFolder, "disk" | "path">): Promise<string | null> {
  const statFormat = async (folder: string): Promise<number> =>
    (await disk.run([step.stat(`${folder}/${SYSTEM_BUCKET}/format.json`)])).error;
  const isDrive = async (folder: string): Promise<boolean> => (await statFormat(folder)) === 0;
  // A slot that cannot be read may hold the whole store.
  const mayBeSlot = async (folder: string): Promise<boolean> => (await statFormat(folder)) !== Errno.ENOENT;

  for (let above = driveOf(path); above !== "/"; ) {
    above = parentOf(above);
    if (await isDrive(above)) return `it is inside the drive ${above}: name that drive, or a directory outside of it`;
  }

  if ((await mayBeSlot(innerSlotOf(path))) || (await mayBeSlot(risingSlotOf(path)))) {
    return `it has objects in ${path}/${RESIZE_FOLDER}, from a resize that has not been finished`;
  }

  for (const name of (await namesIn(disk, path)) ?? []) {
    if (await isDrive(`${path}/${name}`)) {
      return `it is not a drive but contains drives, such as ${path}/${name}: name those, or another directory`;
    }
  }
  return null;
}

/** Two of these absolute paths of which the first contains the second; null = there are none. */
export function nestedPaths(paths: readonly string[]): readonly [string, string] | null {
  const all = new Set(paths);
  for (const path of paths) {
    for (let above = path; above !== "/"; ) {
      above = parentOf(above);
      if (all.has(above)) return [above, path];
    }
  }
  return null;
}
