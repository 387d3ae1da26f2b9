/**
 * Decides whether an empty or missing directory may become a drive again, and gives one piece of advice if not. It may
 * be a replacement, the wrong disk, or a mount point without its drive (ADR 0034).
 */
import { shellWord } from "#base/core/formats/shell-word.ts";
import { type DriveRecord, mountAt } from "./drive-identity.ts";
import { mountKindOf, nearestExistingPath, type Root } from "./drive-root.ts";

/** Why a drive is not used. */
export interface Fault {
  /** A clause without a full stop. */
  readonly reason: string;
  /** Whole sentences that say what to do. "" if the reason says it. */
  readonly advice: string;
  /** A later release has written the drive. It may hold writes that this one cannot see. */
  readonly isNewer?: true;
}

/** What is known about the slot besides its directory. */
export interface SlotContext {
  /** True at startup. At run time a missing directory may just have been moved, so it is not recreated. */
  readonly isStarting: boolean;
  /** Enough drives of the set are intact to rebuild an empty one. */
  readonly canRebuild: boolean;
  /** The drive that was last at this path. Default: unknown. */
  readonly last?: DriveRecord | null;
  /** That drive was on the root file system, and the others of its set still are. Default: false. */
  readonly belongsOnRoot?: boolean;
}

export interface Permissions {
  readonly allowRootDrive: boolean;
  /** At startup, accepts an empty drive even if the others cannot rebuild it. */
  readonly acceptLoss?: boolean | undefined;
  /** The same for a drive that is emptied later. Only simulations set it. */
  readonly acceptLaterLoss?: boolean | undefined;
}

const REBUILT = "It is rebuilt from the other drives, without a restart.";
export const BRING_BACK =
  "Mount the drive that belongs there, or bring the others back. If they are permanently lost, start with --accept-loss.";

/** The text of a fault in the log. */
export function faultText(endpoint: string, { reason, advice }: Fault): string {
  return `${endpoint} is not used: ${reason}${advice === "" ? "" : `. ${advice}`}`;
}

/** Why an unformatted or missing directory is not made a drive; null = it may be. Writes nothing. */
export async function emptyFault(permissions: Permissions, root: Root, slot: SlotContext): Promise<Fault | null> {
  const isAccepted = slot.isStarting && permissions.acceptLoss === true;
  const mayRebuild = slot.canRebuild || isAccepted;
  const mayBeOnRoot = permissions.allowRootDrive || slot.belongsOnRoot === true;

  const isMissing = root.mount !== "mounted" && root.mount !== "root";
  const isCreated = root.mount === "below new mount" || (permissions.allowRootDrive && slot.isStarting);
  if (isMissing && !isCreated) {
    const advice = mayRebuild ? await adviceForMissing(root, slot, mayBeOnRoot) : BRING_BACK;
    return { reason: `the directory ${root.path} does not exist`, advice };
  }

  if (root.mount === "root" && !mayBeOnRoot) {
    const advice = mayRebuild ? (remountAdvice(slot) ?? MOUNT_OR_ALLOW) : BRING_BACK;
    return { reason: "it is empty and on the root file system", advice };
  }

  if (mayRebuild) return null;
  return { reason: "it is empty, and too few drives of its set are intact to rebuild it", advice: BRING_BACK };
}

const MOUNT_OR_ALLOW = "Mount the drive. If it is meant to be on the root file system, start with --allow-root-drive.";

async function adviceForMissing(root: Root, slot: SlotContext, mayBeOnRoot: boolean): Promise<string> {
  const { disk, path } = root;
  const above = nearestExistingPath(root);
  const create = `mkdir -p ${shellWord(path)}`;
  const isAllowed = mayBeOnRoot || (await mountKindOf(disk, above)) === "mounted";

  const lastMount = slot.last?.mountPoint ?? "";
  const isStillMounted = lastMount !== "" && (await mountAt(disk, above))?.mountPoint === lastMount;
  if (isStillMounted && isAllowed) {
    return `Run \`${create}\` and it is rebuilt from the other drives, without a restart.`;
  }

  const ifNotMounted = "Mount the drive. If it is not on a disk of its own, create the directory";
  const advice = isAllowed ? `${ifNotMounted}. ${REBUILT}` : `${ifNotMounted} and start with --allow-root-drive.`;
  return remountAdvice(slot) ?? advice;
}

/** The advice for a drive that is known to have had a mount; null = it is not known to. */
export function remountAdvice({ last }: SlotContext): string | null {
  if (last == null || last.isOnRoot || last.mountPoint === "" || last.mountPoint === "/") return null;
  return `Mount its disk at ${last.mountPoint} again. If that is broken, mount an empty one there, which is rebuilt without a restart.`;
}
