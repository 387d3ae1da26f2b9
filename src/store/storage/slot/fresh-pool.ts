/**
 * Formatting a new pool: the safety checks and the initial formats. Formatting has two phases: every drive gets its
 * format in a temporary file before the first one is renamed into place. A failure in the first phase leaves all drives
 * unchanged. Once any drive is formatted, the others finish from their temporary files.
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
 * Why the local drives must not be formatted, with the StartError code; null = they may be. `poolSize` is the number of
 * all drives of their pool.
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

/** An error message that names the drives that seem not to be mounted; null = the drives may be formatted. */
export async function whyNotMounted(
  roots: readonly Root[],
  poolSize: number,
  notes?: MountNotes,
): Promise<string | null> {
  // A store of one drive is often a folder that a script has just made.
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

/** Why several drives look like empty mount points on the root file system; null = they do not. */
async function whyOnRoot(roots: readonly Root[]): Promise<string | null> {
  const existing: Root[] = [];
  for (const root of roots) {
    if (root.mount !== "root") continue;
    // A directory that contains a system directory was being formatted when a start was interrupted.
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

/** Why the empty folders above drives that do not exist yet look like mount points; null = they do not. */
function whyBelowEmpty(roots: readonly Root[]): string | null {
  // For example `/mnt/disk1/data`, each in its own empty directory. New sibling directories are taken to be a test
  // setup, unless they are where disks are mounted.
  const below = roots.filter(({ mount }) => mount === "below empty folder");
  const parents = new Set(below.map(nearestExistingPath));
  const hasOneEach = below.length > 1 && parents.size === below.length;
  const isUsualMountLocation = [...parents].some((parent) => /\/(?:mnt|media)\//.test(parent));
  if (!hasOneEach && !isUsualMountLocation) return null;

  const which = [...parents].join(", ");
  return `empty directories on the root file system: ${which}. Are the drives mounted? Nothing was written. Mount them and start again. ${WHAT_TO_DO}`;
}

/**
 * Why several sets must not get new formats; null = they may. The deployment's id decides which set has a key, so under
 * a new one most objects would be listed but not found.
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
 * Renames into place the formats that an interrupted first start left on local drives. If the pool has run without such
 * a drive since, it is treated as having been offline. Returns true if any drive was formatted.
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

/** Writes a new pool's formats to temporary files on all drives. Returns the reason as a string on failure. */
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

/** Returns the reason for a failure, after which these drives are as before, or null. */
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

async function undoPrepare({ root, tmp }: FreshDrive): Promise<void> {
  if (root.remote != null) return; // a leftover file there matches no other format
  const emptied = [step.unlink(tmp, Ignore.any), step.rmdir(`${root.path}/${SYSTEM_BUCKET}`, Ignore.any)];
  await root.disk.run(
    root.directory.kind === "missing" ? [...emptied, step.rmdirUp(root.path, root.directory.ancestor)] : emptied,
  );
}
