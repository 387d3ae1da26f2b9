/**
 * Opens the drive found at a path. A formatted drive is opened as is, an empty one is formatted and flagged for
 * rebuild, and anything else is left untouched with a reason. Used at startup and by a running server
 * (drive-slot.ts).
 */

import { assert } from "#base/core/assert.ts";
import { LEVELS, type VersionRange } from "#base/core/versions.ts";
import type { SpanSink } from "#base/observe/live/trace.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type DriveDisk, Ignore, type Step, step } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type CommitLogSettings, LOG_DEFAULTS } from "../commit/drive-log.ts";
import type { DriveOutcome } from "../drive/drive.ts";
import { risingSlotOf, SYSTEM_BUCKET } from "../drive/paths.ts";
import type { GroupSyncs } from "../files/group-syncs.ts";
import { layeredDisk } from "../files/layered-disk.ts";
import { Spellings } from "../files/spellings.ts";
import type { IndexOptions } from "../index/drive-index.ts";
import { driveLevelRefusal, type FoundLevel, readLevel } from "../local/drive-level.ts";
import { LocalDrive, type LocalDriveOptions } from "../local/local-drive.ts";
import { logRefusal } from "../log/newer-log.ts";
import { detachLog } from "../repair/detach-log.ts";
import { clearRebuildFlag, hasRebuildFlag, RebuildFlagError, setRebuildFlag } from "../repair/rebuild-flag.ts";
import { RepairError, repairLog } from "../repair/repair-log.ts";
import { releaseStartSpace } from "../space/ballast.ts";
import type { DriveIdentity, DriveRecord } from "./drive-identity.ts";
import { closeSystemFolder, hasOpenBuckets } from "./drive-modes.ts";
import { type DriveOwners, inUse } from "./drive-owners.ts";
import { explainErrno, inspectRoot, outerRefusal, type RemoteSlot, type Root, type SlotFolder } from "./drive-root.ts";
import { emptyFault, type Fault, type Permissions, remountAdvice, type SlotContext } from "./empty-slot.ts";
import { CASE_REFUSAL, fileSystemType, ignoresCase } from "./file-system.ts";
import { type DriveFormat, type DriveVerdict, serializeFormat } from "./format.ts";
import type { MountNotes } from "./mount-notes.ts";

export interface DriveDeps extends Permissions {
  readonly rng: Rng;
  readonly clock: Clock;
  readonly syncs: GroupSyncs;
  /** The drives are only read, with their commit logs replayed in memory. Default: false. */
  readonly isReadOnly?: boolean | undefined;
  /** With `isReadOnly`: the checks of a writable start apply all the same. Default: false. */
  readonly isRehearsal?: boolean | undefined;
  /** The store has a single drive, which may therefore be case-insensitive. Default: false. */
  readonly isOnlyDrive?: boolean | undefined;
  /** null = no other process can reach the drives. */
  readonly owners: DriveOwners | null;
  /** Finds out what a drive is on. Default: that stays unknown, and each drive counts as a disk of its own. */
  readonly identify?: ((disk: DriveDisk, path: string) => Promise<DriveIdentity>) | undefined;
  /** Default: nothing is remembered outside of the drives. */
  readonly mountNotes?: MountNotes | undefined;
  /** The levels that this process runs. Default: those of the build. */
  readonly levels?: VersionRange | undefined;
  readonly commitLog?: CommitLogSettings | undefined;
  /** The deadline for one call of a drive, in milliseconds. */
  readonly deadlineMs?: number | undefined;
  readonly warn: (message: string) => void;
  /** null = the drives have no key index. */
  readonly index?: IndexOptions | null | undefined;
  /** Absent: all drives are local. */
  readonly others?: OtherNodes | undefined;
  /** Receives traces of this work. Default: none are made. */
  readonly spans?: SpanSink | undefined;
  /** Does the last renames of a resize, if a returning drive has missed them. Returns why they fail, or null. */
  readonly makePlain?: ((place: SlotFolder) => Promise<string | null>) | undefined;
}

/** Whether the start serves whatever is left of the store, as `--read-only` does. */
export function isLenient({ isReadOnly, isRehearsal }: Pick<DriveDeps, "isReadOnly" | "isRehearsal">): boolean {
  return isReadOnly === true && isRehearsal !== true;
}

/** The peers that hold the cluster's other drives. */
export interface OtherNodes {
  /** Finds the remote drive for an endpoint; null = the drive is local. `known`: another format of its pool. */
  remote(endpoint: string, known?: DriveFormat): RemoteSlot | null;
  /** Resolves when it is time to check the peers again. `why`: what is missing. */
  wait(why: string): Promise<void>;
}

/** The result of an attempt to open a drive. */
export interface DriveOpenResult {
  /** Null = the drive is not used. */
  readonly drive: LocalDrive | null;
  /** The drive was replaced and its rebuild has not finished. Until then it does not vote. */
  readonly isReplaced: boolean;
  /** Null = the drive is used, or is on another node. */
  readonly fault: Fault | null;
  /** Null = unknown. */
  readonly record: DriveRecord | null;
  readonly device: number;
  /** Other users of the machine have access to its buckets. */
  readonly hasOpenBuckets: boolean;
}

/** Returns the result for a drive that is not opened. `why` is null for a remote drive. */
export function unused(why: Fault | string | null): DriveOpenResult {
  const fault = typeof why === "string" ? { reason: why, advice: "" } : why;
  return { drive: null, isReplaced: false, fault, record: null, device: -1, hasOpenBuckets: false };
}

export interface PoolOfSlot extends SlotContext {
  readonly endpoints: readonly string[];
}

/**
 * True if `whole` intact drives in a set of `size` are enough to determine what an empty drive must hold. The threshold
 * is `readQuorum` in erasure/set/quorum.ts, which this lower layer cannot import.
 */
export function canRebuild(whole: number, size: number): boolean {
  return whole >= Math.ceil(size / 2);
}

/** Opens, adopts or refuses a drive according to its verdict. A refusal is reported in `Used.fault`, not thrown. */
export async function useDrive(
  deps: DriveDeps,
  root: Root,
  verdict: DriveVerdict,
  pool: PoolOfSlot,
): Promise<DriveOpenResult> {
  if (verdict.kind === "offline" || verdict.kind === "refused") return unused(await faultOf(deps, root, verdict, pool));

  // The caller may have waited for a hung drive since its inspection. A disk can be mounted or unmounted in that time.
  const current = await inspectRoot(root);
  if (!isSameDrive(root, current)) return unused(current.problem ?? CHANGED);

  const ofOuter = outerRefusal(current, verdict.format);
  if (ofOuter !== null) return unused(ofOuter);
  if (verdict.kind === "heal") return await takeReplacement(deps, root, verdict.format, pool);

  const fault = await unmountedFault(deps, root, verdict.format, pool);
  if (fault !== null && !isLenient(deps)) return unused(fault);

  // An old copy may be just what the operator wants to read.
  if (fault !== null) deps.warn(`${root.endpoint} is served, but ${fault.reason}. ${fault.advice}`);
  return await openFormattedDrive(deps, root, verdict.format, await hasRebuildFlag(root.disk, root.path));
}

const CHANGED = "it changed while it was being checked";

/** Returns whether two inspections of a path found the same drive, or found the same file system without a drive. */
function isSameDrive(before: Root, now: Root): boolean {
  if (before.directory.kind === "present") {
    if (now.directory.kind !== "present" || now.directory.device !== before.directory.device) return false;
  }

  if (before.reading.kind !== "format") return now.reading.kind === "unformatted";
  return now.reading.kind === "format" && now.reading.format.driveId === before.reading.format.driveId;
}

/** Why what is at a drive's path would not be used; null = it would be tried. Writes nothing. */
export async function faultOf(
  deps: DriveDeps,
  root: Root,
  verdict: DriveVerdict,
  pool: PoolOfSlot,
): Promise<Fault | null> {
  switch (verdict.kind) {
    case "accepted":
      return deps.isReadOnly === true ? null : await unmountedFault(deps, root, verdict.format, pool);
    case "heal":
      return await emptyFault(deps, root, pool);
    case "offline":
      return root.problem === null ? UNRESPONSIVE : { reason: root.problem, advice: "" };
    case "refused":
      return { reason: refusalText(root, verdict, pool), advice: "" };
  }
}

/** Returns a fault if a drive that had its own disk is now on the root file system. See `mount-notes.ts`. */
async function unmountedFault(
  deps: DriveDeps,
  root: Root,
  format: DriveFormat,
  pool: PoolOfSlot,
): Promise<Fault | null> {
  if (deps.identify === undefined) return null;

  const mountPoint = (await deps.mountNotes?.lastMountPoint(root, format.driveId)) ?? null;
  const note = `${deps.mountNotes?.folder}/${format.driveId}`;
  const ifNoted = `Mount its disk at ${mountPoint} again. If the drive was moved here, remove the file ${note} and restart.`;
  const advice = remountAdvice(pool) ?? (mountPoint === null ? null : ifNoted);
  if (advice === null) return null;

  const { record } = await deps.identify(root.disk, root.path);
  return record.isOnRoot ? { reason: "it is a stale copy on the root file system", advice } : null;
}

function levelFault({ levels = LEVELS }: DriveDeps, found: FoundLevel): Fault | null {
  const reason = driveLevelRefusal(found, levels);
  if (reason === null) return null;

  if (found.kind === "unreadable") return { reason, advice: "Check dmesg. If the drive is failing, replace it." };
  return { reason, advice: "Nothing on it was changed. Do not replace it.", isNewer: true };
}

export const UNRESPONSIVE: Fault = {
  reason: "it is not responding",
  advice: "sherd will use the drive as soon as it responds. Check its cables and dmesg.",
};

/** Why a drive is not used, and what to do. */
export function refusalText(
  { reading }: Pick<Root, "reading">,
  { reason, belongsAt }: Extract<DriveVerdict, { readonly kind: "refused" }>,
  { endpoints }: Pick<PoolOfSlot, "endpoints">,
): string {
  if (reading.kind === "corrupt") return reason; // it includes the remedy
  const owner = belongsAt === null ? "" : `, ${endpoints[belongsAt]}`;
  return `${reason}${owner}: check the order of the arguments and the mounts`;
}

/**
 * Formats and opens an empty drive of an existing pool.
 *
 * The rebuild flag is written before the format. Crash in the opposite order: (1) the format is written; (2) the
 * process dies. The empty drive would then count as intact, and would vote that existing objects are absent.
 */
async function takeReplacement(
  deps: DriveDeps,
  found: Root,
  format: DriveFormat,
  pool: PoolOfSlot,
): Promise<DriveOpenResult> {
  if (deps.isReadOnly === true) return unused("it is empty or missing");

  const refusal = await emptyFault(deps, found, pool);
  if (refusal !== null) return unused(refusal);

  // Never format a drive that is in the middle of a resize's final renames. Failure: (1) the renames stop while the
  // root has no format; (2) the root is formatted as a replacement; (3) the renames are retried. Without this check,
  // the retry would discard the drive's data.
  const rising = await inspectRoot({ ...found, path: risingSlotOf(found.path) });
  if (rising.reading.kind !== "unformatted") return unused("it still has the folders of a resize");

  // A drive that has lost only its format.json still has the commit log of its level.
  const ofLevel = levelFault(deps, await readLevel(found.disk, found.path));
  if (ofLevel !== null) return unused(ofLevel);

  const ofLog = await logRefusal(found.disk, found.path, deps.commitLog ?? LOG_DEFAULTS);
  if (ofLog !== null) return unused(ofLog);

  const { directory } = found;
  if (directory.kind === "missing") await found.disk.run([step.mkdirPath(found.path, directory.ancestor)]);
  const root = await inspectRoot(found);
  if (root.directory.kind !== "present") return unused(root.problem ?? "its directory cannot be created");
  if (!isSameDrive(found, root)) return unused(CHANGED);

  // Device numbers do not reveal every unmount: a missing directory has none, and a bind mount can share the root's.
  const ofMount = await emptyFault(deps, root, pool);
  if (ofMount !== null) return unused(ofMount);

  try {
    await setRebuildFlag(root.disk, root.path);
  } catch (error) {
    if (!(error instanceof RebuildFlagError)) throw error;
    return unused(`it is empty and cannot be written: ${await explainErrno(root, Number(error.detail["error"]))}`);
  }

  const tmp = tmpFormat(deps.rng, root.path);
  const { error } = await root.disk.run([...prepareFormat(root.path, tmp, format), ...installFormat(root.path, tmp)]);
  if (error !== 0) return unused(`it is empty and cannot be written: ${await explainErrno(root, error)}`);
  return await openFormattedDrive(deps, root, format, true);
}

// ---- format.json: written to a temporary file, then renamed

/** A new random path in the drive's `.minio.sys`, for a format.json that is not renamed into place yet. */
export function tmpFormat(rng: Rng, path: string): string {
  return `${path}/${SYSTEM_BUCKET}/${rng.uuid()}`;
}

/** The steps that write and fsync format.json under the temporary name `tmp`. */
export function prepareFormat(path: string, tmp: string, format: DriveFormat): readonly Step[] {
  return [
    step.mkdir(`${path}/${SYSTEM_BUCKET}`, Ignore.eexist),
    step.writeFile(tmp, serializeFormat(format), { exclusive: true, sync: true }),
  ];
}

/** The steps that durably rename the temporary file to format.json. */
export function installFormat(path: string, tmp: string): readonly Step[] {
  return [step.rename(tmp, `${path}/${SYSTEM_BUCKET}/format.json`), ...syncFormat(path)];
}

/**
 * The steps that make the names of `.minio.sys` and of its files durable. Errors are ignored, because some file systems
 * cannot sync a directory. A real error fails the sync of the whole file system when the drive is opened.
 */
export function syncFormat(path: string): readonly Step[] {
  const sync = { ...step.fsync(), flags: Ignore.any };
  return [step.openRead(`${path}/${SYSTEM_BUCKET}`), sync, step.openRead(path), sync];
}

/** Locks and opens a formatted drive, and replays the commit log. Failures are reported in `fault`, not thrown. */
export async function openFormattedDrive(
  deps: DriveDeps,
  root: Root,
  format: DriveFormat,
  isReplaced: boolean,
): Promise<DriveOpenResult> {
  assert(root.directory.kind === "present", "an opened drive was inspected");
  const { device } = root.directory;

  const { rng, clock, syncs, owners, index, commitLog, warn, isReadOnly = false } = deps;
  const claim = await owners?.take(root.path); // only a folder that was just created is not ours yet
  if (typeof claim === "object") return unused(inUse(["it"], claim.heldBy));

  // Nothing above these checks may write to the drive.
  const level = await readLevel(root.disk, root.path);
  const ofLevel = levelFault(deps, level);
  if (ofLevel !== null) return unused(ofLevel);

  const ofLog = await logRefusal(root.disk, root.path, commitLog ?? LOG_DEFAULTS);
  if (ofLog !== null) return unused(ofLog);

  const isCaseless = await ignoresCase(root);
  if (isCaseless && !isReadOnly && deps.isOnlyDrive !== true) return unused(CASE_REFUSAL);

  const prepared = isReadOnly ? null : await prepareForWrites(deps, root);
  if (prepared?.kind === "failed") return unused(prepared.why);

  const identity = deps.identify === undefined ? null : await deps.identify(root.disk, root.path);
  const isLayered = identity !== null && (await fileSystemType(root)).includes("overlay");
  const disk = isLayered ? layeredDisk(root.disk, root.path) : root.disk;
  const spellings = isCaseless ? new Spellings(disk, root.path, rng) : null;

  const isAlone = format.sets[0]?.length === 1;
  const drive = await openRepaired({
    guard: prepared?.guard ?? [],
    isAlone,
    isReadOnly,
    id: format.driveId,
    root: root.path,
    endpoint: root.endpoint,
    disk: spellings?.disk ?? disk,
    spellings,
    rng,
    clock,
    groupSync: syncs.of(device),
    ledger: syncs.ledgerOf(device),
    location: identity?.location,
    level: level.kind === "noted" ? level.note.level : undefined,
    index: index ?? null,
    ...(commitLog === undefined ? {} : { log: commitLog }),
    warn,
  });
  if (!drive.ok) {
    const errno = drive.error.detail["errno"];
    return unused(`${drive.error.message}${typeof errno === "number" ? `: ${await explainErrno(root, errno)}` : ""}`);
  }

  await drive.value.remember();
  const isOpen = await hasOpenBuckets(root.disk, root.path);
  const record = identity?.record ?? null;
  if (record !== null) await deps.mountNotes?.save(root, format.driveId, record);

  const isFlagged = drive.value.hasLostWrites === true ? await needsRebuild(root, isAlone && !isReadOnly) : isReplaced;
  return {
    drive: drive.value,
    isReplaced: isFlagged,
    fault: null,
    record,
    device,
    hasOpenBuckets: isOpen,
  };
}

/**
 * Opens a drive, and repairs its commit log if only the last records are missing. That repair drops nothing, so it does
 * not wait for the operator. If it fails, the drive opens with its damaged log and rejects writes.
 */
async function openRepaired(options: LocalDriveOptions): Promise<DriveOutcome<LocalDrive>> {
  const { disk, clock, rng, root, endpoint, warn, log: size = LOG_DEFAULTS } = options;
  const opened = await LocalDrive.open(options);
  if (!opened.ok || opened.value.lostEnd === null || options.isReadOnly === true) return opened;

  const knownDamage = opened.value.lostEnd;
  warn(`${endpoint}: the commit log has lost its last records: ${knownDamage}. The intact records are kept`);
  await opened.value.abandon();

  try {
    await repairLog({ disk, clock, rng, root, size, knownDamage, dryRun: false });
  } catch (error) {
    if (!(error instanceof RepairError)) throw error;
    warn(error.message);
  }
  return await LocalDrive.open(options);
}

/**
 * Returns true if a drive whose log was repaired must be rebuilt. A single drive has no source for a rebuild, so the
 * rebuild flag is cleared, and only the loss flag stays.
 */
async function needsRebuild({ disk, path }: Root, isAlone: boolean): Promise<boolean> {
  try {
    if (isAlone) await clearRebuildFlag(disk, path);
  } catch (error) {
    if (!(error instanceof RebuildFlagError)) throw error;
  }
  return await hasRebuildFlag(disk, path);
}

type WritePreparation =
  { readonly kind: "ready"; readonly guard: readonly Step[] } | { readonly kind: "failed"; readonly why: string };

/** Marks this process as the drive's owner. `guard` has the steps that protect each write against another owner. */
async function prepareForWrites({ owners, commitLog, warn }: DriveDeps, root: Root): Promise<WritePreparation> {
  await root.disk.run([step.unrelatedChildren(root.path)]); // makes the file system place buckets apart from each other
  if (commitLog?.reservesSpace === true) await releaseStartSpace(root.disk, root.path);
  const marked = await owners?.mark(root.path);
  if (marked?.kind === "failed") {
    return { kind: "failed", why: `its owner file cannot be written: ${await explainErrno(root, marked.errno)}` };
  }

  const stillOpen = await closeSystemFolder(root.disk, root.path);
  if (stillOpen !== null) warn(stillOpen);
  if (owners?.isTakeover(root.path) === true && (await detachLog(root.disk, root.path)) !== 0) {
    return { kind: "failed", why: "its commit log, which another process may still write to, cannot be copied" };
  }
  return { kind: "ready", guard: marked?.guard ?? [] };
}
