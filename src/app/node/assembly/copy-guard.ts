/**
 * A copy of the drives has the original's credentials for its tiers, targets and sites. CopyGuard keeps it from
 * deleting there what the original still needs, and a read-only server from changing anything there.
 *
 * Each drive has a note of where it is: its path, and the inode of its system folder. A copy by file has other inodes,
 * and a snapshot beside the original has other paths. A store that was only moved looks the same, so it is taken for a
 * copy only if it has something outside to delete in, and it is held back only from deleting.
 */
import { REPLICATION_CHECK } from "#api/s3/call/replica.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { stat } from "#base/sys/disk-queries.ts";
import type { Transport, TransportRequest } from "#base/sys/net/transport.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { driveOf, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { fileSystemType } from "#store/storage/slot/file-system.ts";

const NOTE = "place";
const READS: readonly string[] = ["GET", "HEAD"];
const CONFIRM = "If this copy replaces the original, start the server once with --accept-copy";
const HELD_BACK = "These drives were copied or moved, so deletes in tiers, targets and other sites are held back.";
/** These file systems may number their inodes anew at each mount. They include the shared folders of Docker Desktop. */
const UNSTABLE_INODES = /^(?:fuse|virtiofs|fakeowner|9p|vboxsf|cifs|smb|vfat|exfat)/;

export class CopyGuard {
  private isCopy = false;

  /**
   * Creates the guard. `slots` are the slots of the whole node, because a process may own no drive, and all processes
   * must reach the same verdict.
   */
  constructor(
    private readonly options: Pick<ServerOptions, "readOnly" | "acceptCopy">,
    private readonly slots: readonly DriveSlot[],
  ) {}

  /**
   * Wraps a transport so that it refuses the requests that this store must not send. A refused request fails with a
   * retryable error, so its queue keeps it.
   */
  guard(transport: Transport): Transport {
    return (request) => {
      const refusal = this.refusal(request);
      return refusal === null ? transport(request) : Promise.reject(refusal);
    };
  }

  private refusal(request: TransportRequest): Error | null {
    if (this.options.readOnly) return READS.includes(request.method) ? null : new Error("this server is read-only");
    if (!this.isCopy || !deletesData(request)) return null;
    return new RemoteError("HeldBack", `this store is a copy, and deletes nothing elsewhere. ${CONFIRM}`);
  }

  /**
   * Finds out whether the store is a copy of another, and otherwise records where its drives are. Call it when the
   * features are open, and before they work.
   */
  async check(objects: ObjectContext, log: Log): Promise<void> {
    if (this.options.readOnly) return;

    const places = await Promise.all(this.slots.map(placeOf));
    const known = places.filter((place) => place !== null);
    const noted = known.filter(({ before }) => before !== null);
    const hasMoved = noted.length > 0 && noted.every(({ before, now }) => before !== now);

    this.isCopy = hasMoved && !this.options.acceptCopy && (await reachesOutside(objects));
    if (this.isCopy) {
      log.warn("remote deletes held back", { message: `${HELD_BACK} New objects are still sent. ${CONFIRM}` });
      return;
    }

    const changed = known.filter(({ slot, before, now }) => slot.remote === null && before !== now);
    await Promise.all(changed.map(({ slot, now }) => slot.guard.maintenance.writeNote(NOTE, Buffer.from(now), true)));
  }

  findings(): Finding[] {
    if (!this.isCopy) return [];

    return [
      { state: "safe", headline: HELD_BACK, text: HELD_BACK, action: `${CONFIRM}. To try a copy, use --read-only.` },
    ];
  }
}

/**
 * Returns whether a request deletes an object. The probe of a replication target and the abort of an upload also use
 * DELETE, but remove no object.
 */
function deletesData({ method, target, headers }: TransportRequest): boolean {
  return method === "DELETE" && headers[REPLICATION_CHECK] === undefined && !/[?&]uploadId=/.test(target);
}

/** Returns the recorded and the current location of a drive, or null if the drive cannot be read. */
async function placeOf(slot: DriveSlot): Promise<{ slot: DriveSlot; before: string | null; now: string } | null> {
  const note = await (slot.remote ?? slot.guard).maintenance.readNote(NOTE);
  if (!note.ok) return null;

  const { error, inode } = await stat(slot.disk, `${slot.path}/${SYSTEM_BUCKET}`);
  if (error !== 0) return null;

  const before = note.value === null ? null : Buffer.from(note.value).toString();
  const stableInode = UNSTABLE_INODES.test(await fileSystemType(slot)) ? 0 : inode;
  return { slot, before, now: `${stableInode} ${driveOf(slot.path)}\n` };
}

/** Returns whether the store has tiers, other sites or replication rules, or true if that cannot be read. */
async function reachesOutside({ hooks, buckets }: ObjectContext): Promise<boolean> {
  if (hooks.tiers.mayExist || hooks.hasOtherSites()) return true;

  try {
    for await (const { settings } of buckets.list()) {
      if (settings === null || settings.metadata.documents.replication.length > 0) return true;
    }
    return false;
  } catch (error) {
    if (error instanceof QuorumError) return true;
    throw error;
  }
}
