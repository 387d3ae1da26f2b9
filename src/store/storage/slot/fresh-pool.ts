/**
 * Formats a pool whose drives are all empty, after checking that the drives are really new.
 *
 * The checks (`formatRefusal`, `lostFormatRefusal`) look for three mistakes: disks that are not mounted, a drive inside
 * another drive, and drives that hold objects but have lost format.json. The checks for mounts are heuristics, which
 * `--allow-root-drive` turns off.
 *
 * Formatting has two phases:
 *
 * 1. `prepareFormats` writes each drive's format to a temporary file. After a failure, the pool still counts as empty.
 * 2. Each node renames the files on its own drives to format.json. The first rename commits the pool: from then on,
 *    `finishFormats` completes the other drives.
 *
 * Crash: (1) one of four drives gets format.json; (2) the process dies. Without the temporary files, the next start
 * would find a pool that is not empty but has too few formats for a quorum, and could never open the pool.
 */

import { present } from "#base/core/assert.ts";
import { Ignore, step } from "#base/sys/disk.ts";
import { isBucketDirectory, SYSTEM_BUCKET } from "../drive/paths.ts";
import { whileResponsive } from "../files/while-responsive.ts";
import { explainErrno, namesIn, nearestExistingPath, outerRefusal, preparedFormats, type Root } from "./drive-root.ts";
import { CASE_REFUSAL, ignoresCase } from "./file-system.ts";
import { classifyDrive, type DriveFormat, freshFormats } from "./format.ts";
import type { MountNotes } from "./mount-notes.ts";
import { missingMountPoint } from "./mount-points.ts";
import { nestingOf } from "./nested-drives.ts";
import { type DriveDeps, installFormat, prepareFormat, syncFormat, tmpFormat } from "./use-drive.ts";

const NAMES_BYTES_MAX = 4 * 1024 * 1024;
const FOLDERS_VISITED_MAX = 500;
const CHILDREN_VISITED_MAX = 3;

const WHAT_TO_DO = "To store data there anyway, start with --allow-root-drive (or MINIO_CI_CD=1)";

/** The code and the message for a StartError. */
interface FormatRefusal {
  readonly code: "NotMounted" | "WrongDrive";
  readonly message: string;
}

/**
 * Checks that the local drives among `roots` are mounted and not nested. Returns the refusal, or null if the drives may
 * be formatted. `poolSize` counts the pool's drives on all nodes. Writes nothing.
 */
export async function formatRefusal(
  { allowRootDrive, mountNotes }: Pick<DriveDeps, "allowRootDrive" | "mountNotes">,
  roots: readonly Root[],
  poolSize: number,
): Promise<FormatRefusal | null> {
  const own = roots.filter(({ remote = null }) => remote === null);

  // Data written to a mount point would be hidden by the next mount, or fill the system's disk.
  const why = allowRootDrive ? null : await whyNotMounted(own, poolSize, mountNotes);
  if (why !== null) return { code: "NotMounted", message: why };

  for (const root of own) {
    const nesting = await nestingOf(root);
    if (nesting !== null) return { code: "WrongDrive", message: `${root.endpoint} cannot be formatted: ${nesting}` };
  }
  return null;
}

/** Checks whether unformatted drives look like unmounted disks. Returns a message for the operator, or null. */
export async function whyNotMounted(
  roots: readonly Root[],
  poolSize: number,
  notes?: MountNotes,
): Promise<string | null> {
  // A single drive may be an empty directory on the root file system, as after `mkdir /data`.
  const existing = poolSize === 1 ? null : await whyOnRoot(roots);
  const suspicion = existing ?? whyBelowEmpty(roots);
  if (suspicion !== null) return suspicion;

  for (const root of roots) {
    const mayBeUnmounted = poolSize === 1 ? root.mount !== null : root.mount === "below empty folder";
    const point = mayBeUnmounted ? await missingMountPoint(root, notes) : null;
    if (point === null) continue;
    return `${root.endpoint} is not formatted, and nothing is mounted at ${point}. Nothing was written. Mount the drive and start again. ${WHAT_TO_DO}`;
  }
  return null;
}

/** Returns a message if any drive is an unformatted directory on the root file system, or else null. */
async function whyOnRoot(roots: readonly Root[]): Promise<string | null> {
  const existing: Root[] = [];
  for (const root of roots) {
    if (root.mount !== "root") continue;
    // Exempt a directory that has `.minio.sys`. Crash: (1) a first start creates the drive's directory; (2) the process
    // dies before the format is in place. Without the exemption, the next start would refuse that directory.
    const system = await root.disk.run([step.stat(`${root.path}/${SYSTEM_BUCKET}`)]);
    if (system.error !== 0) existing.push(root);
  }

  if (existing.length > 0) {
    const which = existing.map(({ endpoint }) => endpoint).join(", ");
    const explanation = `on the root file system and not formatted: ${which}. Are these drives mounted? Nothing was written`;
    return `${explanation}. Mount them and start again. ${WHAT_TO_DO}, or name directories that do not exist yet, which will be created`;
  }
  return null;
}

/** Returns a message if missing drive directories are below empty folders that look like mount points, or null. */
function whyBelowEmpty(roots: readonly Root[]): string | null {
  // Two patterns are suspicious: each drive has a separate empty parent, as in `/disk{1...4}/data`, or an empty parent
  // is below a folder named mnt or media. Other siblings, such as `/srv/test/d{1...4}`, are accepted.
  const below = roots.filter(({ mount }) => mount === "below empty folder");
  const parents = new Set(below.map(nearestExistingPath));
  const hasOneEach = below.length > 1 && parents.size === below.length;
  const isUsualMountLocation = [...parents].some((parent) => /\/(?:mnt|media)\//.test(parent));
  if (!hasOneEach && !isUsualMountLocation) return null;

  const which = [...parents].join(", ");
  return `empty directories on the root file system: ${which}. Are the drives mounted? Nothing was written. Mount them and start again. ${WHAT_TO_DO}`;
}

/**
 * Checks that an unformatted pool of several sets holds no objects. Returns a message for the operator, or null.
 *
 * The deployment id determines which set holds a key. Under a new id, most existing objects would be listed but not
 * found. A pool with one set is not affected.
 */
export async function lostFormatRefusal(roots: readonly Root[], setSize: number): Promise<string | null> {
  if (roots.length <= setSize) return null;

  for (const root of roots) {
    if (root.directory.kind !== "present" || !(await holdsObjects(root))) continue;
    return (
      `${root.endpoint} has objects, but no drive has its ${SYSTEM_BUCKET}/format.json, without which the objects of ` +
      "several sets cannot be found. Nothing was written. Restore that file on the drives. If it is lost, serve each " +
      `set of ${setSize} drives as a store of its own, and copy its objects out`
    );
  }
  return null;
}

/** Looks for an xl.meta in the first few folders of each bucket. */
async function holdsObjects({ disk, path }: Root): Promise<boolean> {
  const buckets = ((await namesIn(disk, path, NAMES_BYTES_MAX)) ?? []).filter(isBucketDirectory);
  const folders = buckets.map((name) => `${path}/${name}`);

  for (let visits = 0; visits < FOLDERS_VISITED_MAX; visits++) {
    const folder = folders.pop();
    if (folder === undefined) break;

    const names = (await namesIn(disk, folder, NAMES_BYTES_MAX)) ?? [];
    if (names.includes("xl.meta")) return true;
    for (const name of names.slice(0, CHILDREN_VISITED_MAX)) folders.push(`${folder}/${name}`);
  }
  return false;
}

/**
 * Completes the second phase on the local drives: renames each temporary file that matches an already formatted drive.
 * Such files come from an interrupted start, or from the node that formats the pool. Returns true if any drive was
 * formatted. A drive whose rename fails stays unformatted.
 */
export async function finishFormats(roots: readonly Root[]): Promise<boolean> {
  const reference = roots.map(({ reading }) => reading).find((reading) => reading.kind === "format");
  if (reference === undefined) return false;

  let isChanged = false;
  for (const [position, root] of roots.entries()) {
    if (root.reading.kind !== "unformatted" || root.remote != null) continue;
    const prepared = [...(await preparedFormats(root))];
    const own = prepared.find(([, found]) => classifyDrive(found, reference.format, position).kind === "accepted");
    if (own === undefined) continue;

    const { error } = await root.disk.run(installFormat(root.path, own[0]));
    if (error === 0) isChanged = true;
  }
  return isChanged;
}

/** An empty drive, and the format that the drive will get. */
export interface FreshDrive {
  readonly root: Root;
  readonly format: DriveFormat;
  /** The temporary format file, on a local drive. */
  readonly tmp: string;
}

export interface NewPool extends DriveDeps {
  readonly setSize: number;
  /** Null = this is the first pool of a new deployment. */
  readonly deploymentId: string | null;
}

type PrepareResult =
  | { readonly kind: "prepared"; readonly drives: readonly FreshDrive[] }
  | { readonly kind: "failed"; readonly why: string };

/**
 * Runs the first phase: writes a new pool's formats to temporary files on all drives, including remote drives. After a
 * failure, the local files are removed again.
 */
export async function prepareFormats(options: NewPool, roots: readonly Root[]): Promise<PrepareResult> {
  const { rng, setSize } = options;
  const deploymentId = options.deploymentId ?? rng.uuid();
  const formats = freshFormats(deploymentId, roots.length / setSize, setSize, () => rng.uuid());
  const fresh = roots.map((root, i): FreshDrive => {
    const format = present(formats[i], "a format for every drive");
    return { root, format, tmp: tmpFormat(rng, root.path) };
  });

  const own = fresh.filter(({ root }) => root.remote == null);
  const ownFailure = await prepareSerially(options, own);
  if (ownFailure !== null) return { kind: "failed", why: ownFailure };

  // A node checks all its drives before it prepares one, so it gets one request at a time.
  const remote = fresh.filter(({ root }) => root.remote != null);
  const byNode = [...Map.groupBy(remote, ({ root }) => root.remote?.host).values()];
  const failures = await Promise.all(byNode.map((some) => prepareSerially(options, some)));
  const failure = failures.find((why) => why !== null);
  if (failure === undefined) return { kind: "prepared", drives: fresh };

  for (const one of own) await undoPrepare(one);
  return { kind: "failed", why: failure };
}

/** Prepares drives one at a time. Returns null, or the reason for a failure after undoing the local changes. */
async function prepareSerially(options: NewPool, some: readonly FreshDrive[]): Promise<string | null> {
  for (const [i, one] of some.entries()) {
    const why = await prepareDrive(options, one);
    if (why === null) continue;
    for (const before of some.slice(0, i + 1)) await undoPrepare(before);
    return `${one.root.endpoint} cannot be formatted: ${why}`;
  }
  return null;
}

/** Creates the directory and writes the temporary format file. Returns the reason for a failure, or null. */
export async function prepareDrive(
  { clock, isOnlyDrive }: Pick<DriveDeps, "clock" | "isOnlyDrive">,
  { root, format, tmp }: FreshDrive,
): Promise<string | null> {
  if (root.remote != null) return await root.remote.prepareFormat(format);

  const refusal = outerRefusal(root, format);
  if (refusal !== null) return refusal;

  const make = root.directory.kind === "missing" ? [step.mkdirPath(root.path, root.directory.ancestor)] : [];
  const writing = root.disk.run([...make, ...prepareFormat(root.path, tmp, format), ...syncFormat(root.path)]);
  const written = await whileResponsive(root.disk, clock, writing);
  if (written === null) return "it is not responding";
  if (written.error !== 0) return await explainErrno(root, written.error);
  return (await ignoresCase(root)) && isOnlyDrive !== true ? CASE_REFUSAL : null;
}

/** Removes the temporary file and the directories that `prepareDrive` has created on a local drive. */
async function undoPrepare({ root, tmp }: FreshDrive): Promise<void> {
  if (root.remote != null) return; // a leftover file there matches no other format
  const emptied = [step.unlink(tmp, Ignore.any), step.rmdir(`${root.path}/${SYSTEM_BUCKET}`, Ignore.any)];
  await root.disk.run(
    root.directory.kind === "missing" ? [...emptied, step.rmdirUp(root.path, root.directory.ancestor)] : emptied,
  );
}
