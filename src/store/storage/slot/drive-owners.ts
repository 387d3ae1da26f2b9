/**
 * DriveOwners: ensures that one process uses a drive at a time (ADR 0035). The owner holds an exclusive flock on the
 * drive's root directory, which the kernel releases when the process exits. `.minio.sys/sherd/owner` names the owner.
 *
 * On some file systems (NFS, FUSE, CIFS and others) locks are missing or apply to one machine only. There the owner
 * file also serves as a lease. The owner renews it with a heartbeat, and a second process waits to see whether it is
 * renewed. Every write checks the file before and after (`guard`), so an acknowledged write always precedes the next
 * owner's recovery.
 */
import { OperatingError } from "#base/core/errors.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type DriveDisk, Errno, Ignore, type SharedDisk, type Step, step } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import { LOCAL_TYPES } from "#base/sys/file-system-types.ts";
import type { Rng } from "#base/sys/rng.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { boxed } from "../files/group-syncs.ts";
import { whileResponsive } from "../files/while-responsive.ts";

/** Identifies this process in the owner file. */
export interface OwnerIdentity {
  readonly host: string;
  readonly pid: number;
  /** For example `server` or `heal`. */
  readonly command: string;
}

/** The message names the drive, its owner and the remedy. */
export class OwnerError extends OperatingError<"InUse" | "SameDriveTwice" | "Stopped"> {}

export interface DriveOwnersOptions {
  readonly disk: SharedDisk;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly identity: OwnerIdentity;
}

const ONE_AT_A_TIME = "One process may use a drive at a time: stop the other one first";
const HEARTBEAT_MS = 2_000;
/** The lease expires after this many missed heartbeats. */
const MISSED_HEARTBEATS_MAX = 4;
const RETRY_MS = 250;
const OWNER_BYTES_MAX = 1024;
/** The errnos of flock(2) on a file system without locks, or without locks on directories. */
const UNLOCKABLE: readonly number[] = [9, 22, 37, 38, 95]; // EBADF EINVAL ENOLCK ENOSYS EOPNOTSUPP

interface Owned {
  readonly disk: DriveDisk;
  /** Descriptors of the open files that hold the locks. */
  readonly descriptors: number[];
  /** True if the kernel lock excludes every process that can reach the drive. */
  readonly isEnforced: boolean;
  /** The previous owner's lease expired. That process may resume with its files still open. */
  isTakeover: boolean;
  /** The prefix of the owner file that identifies this claim; null = not written yet. */
  ownId: Uint8Array | null;
  heartbeats: number;
  stopHeartbeat: () => void;
}

/** Describes the owner of a drive, for example `sherd server, process 7 on host, since …`. */
interface HeldDrive {
  readonly heldBy: string;
}

/** "ours": this process owns the drive. "absent": there is nothing to own. */
export type Claim = "ours" | "absent" | HeldDrive;

type MarkResult =
  { readonly kind: "marked"; readonly guard: readonly Step[] } | { readonly kind: "failed"; readonly errno: number };

export class DriveOwners {
  private readonly owned = new Map<string, Owned>();
  private readonly lanes = new Map<string, DriveDisk>();
  /** Roots of the drives that timed out when they were claimed. */
  private readonly unresponsive = new Set<string>();
  private readonly taken = Promise.withResolvers<string>();
  private readonly since: string;

  constructor(private readonly options: DriveOwnersOptions) {
    this.since = new Date(options.clock.nowMs()).toISOString();
  }

  /**
   * Resolves with a message when another process has taken over a drive whose locks are not enforced. This process's
   * cached state of the drive may then be stale.
   */
  get lost(): Promise<string> {
    return this.taken.promise;
  }

  isOurs(root: string): boolean {
    return this.owned.has(root);
  }

  isUnresponsive(root: string): boolean {
    return this.unresponsive.has(root);
  }

  isTakeover(root: string): boolean {
    return this.owned.get(root)?.isTakeover === true;
  }

  /**
   * Claims all of these drives that exist, or none. If another process owns one, logs that once and waits up to
   * `waitMs`. Throws OwnerError on timeout or when `stop` is aborted. `roots`: absolute paths.
   */
  async takeAll(
    roots: readonly string[],
    waitMs: number,
    log: (message: string) => void,
    stop?: AbortSignal,
  ): Promise<void> {
    const { clock } = this.options;
    await this.refuseTwice(roots);

    const untilMs = clock.elapsedMs() + waitMs;
    for (let isLogged = false; ; ) {
      const held = new Map<string, string[]>();
      const each = roots.map(async (root) => {
        const who = await this.heldBy(root);
        if (who !== null) held.set(who, [...(held.get(who) ?? []), root]);
      });
      await Promise.all(each);
      if (held.size === 0) return;

      await Promise.all(roots.map((root) => this.release(root)));
      const who = [...held].map(([other, theirs]) => inUse(theirs, other)).join("; ");
      if (clock.elapsedMs() >= untilMs) throw new OwnerError("InUse", `${who}. ${ONE_AT_A_TIME}`);
      if (!isLogged) log(`${who}: waiting up to ${Math.ceil(waitMs / 1000)} s for it to exit`);
      isLogged = true;
      if (stop?.aborted === true) throw new OwnerError("Stopped", "stopped while waiting for drives that are in use");
      await clock.sleep(RETRY_MS + (this.options.rng.fill(new Uint8Array(1))[0] as number));
    }
  }

  /** Refuses a drive that is named twice, because its second claim would wait for the first. */
  private async refuseTwice(roots: readonly string[]): Promise<void> {
    const { clock } = this.options;
    const seen = new Map<string, string>();

    const places = roots.map(async (root) => {
      const disk = this.laneOf(root);
      const found = await whileResponsive(disk, clock, stat(disk, root));
      if (found === null) this.unresponsive.add(root);
      return found?.error === 0 ? `${found.device}:${found.inode}` : root;
    });

    for (const [i, place] of (await Promise.all(places)).entries()) {
      const root = roots[i] as string;
      const other = seen.get(place);
      if (other !== undefined) {
        throw new OwnerError("SameDriveTwice", `${root} and ${other} are the same directory: name each drive once`);
      }
      seen.set(place, root);
    }
  }

  /** Claims one drive. Returns its current owner; null = the drive is ours, absent or unresponsive. */
  private async heldBy(root: string): Promise<string | null> {
    if (this.unresponsive.has(root)) return null; // wait for an unresponsive drive only once
    const { clock } = this.options;
    const claimed = await whileResponsive(this.laneOf(root), clock, this.take(root).then(boxed));
    if (claimed === null) this.unresponsive.add(root);
    return claimed === null || typeof claimed.value === "string" ? null : claimed.value.heldBy;
  }

  /** Claims one drive, without waiting for another owner. */
  async take(root: string): Promise<Claim> {
    if (this.owned.has(root)) return "ours";

    const disk = this.laneOf(root);
    const locked = await disk.run([step.openRead(root), step.lock(), step.keep()]);
    const [, type, descriptor] = locked.results as [number, number, number];
    if (locked.failedStep === 0) return "absent";
    if (locked.error === Errno.EAGAIN) return { heldBy: await this.describeOwner(root) };
    if (locked.error !== 0 && !UNLOCKABLE.includes(locked.error)) return "absent";

    const isEnforced = locked.error === 0 && LOCAL_TYPES.has(type);
    const descriptors = locked.error === 0 ? [descriptor] : [];
    const mine = {
      disk,
      descriptors,
      isEnforced,
      isTakeover: false,
      ownId: null,
      heartbeats: 0,
      stopHeartbeat: () => undefined,
    };

    const other = isEnforced ? null : await this.otherMachine(root, mine);
    if (other !== null) {
      await this.unlock(mine);
      return { heldBy: other };
    }

    this.owned.set(root, mine);
    return "ours";
  }

  /**
   * Durably writes the owner file of a drive that we own. Returns the guard steps to run before and after each write,
   * which fail with ESTALE if another process has taken the drive; none where the lock suffices.
   */
  async mark(root: string): Promise<MarkResult> {
    const mine = this.owned.get(root);
    if (mine === undefined) return { kind: "failed", errno: Errno.EAGAIN };

    const { identity, rng, clock } = this.options;
    const { host, pid, command } = identity;
    const id = `sherd owner 1\nid ${rng.uuid()}\n`;
    const who = `sherd ${command}, process ${pid} on ${host.slice(0, 255)}, since ${this.since}`;
    const text = `${id}${who}\n${heartbeatText(0)}`;
    const tmp = `${ownerFile(root)}-${rng.uuid()}`;

    const { error } = await mine.disk.run([
      step.mkdirPath(`${root}/${SYSTEM_BUCKET}/sherd`, root),
      step.writeFile(tmp, bytesOf(text), { exclusive: true, sync: true }),
      step.rename(tmp, ownerFile(root)),
    ]);
    if (error !== 0) await mine.disk.run([step.unlink(tmp, Ignore.any)]);

    // Where the lock is enforced, the file is only informational.
    if (error === Errno.ENOSPC && mine.isEnforced) return { kind: "marked", guard: [] };
    if (error !== 0) return { kind: "failed", errno: error };

    mine.ownId = bytesOf(id);
    if (mine.isEnforced) return { kind: "marked", guard: [] };

    mine.stopHeartbeat = this.heartbeat(root, mine, bytesOf(text).length);
    await clock.sleep(RETRY_MS); // if two processes race, the later file wins
    const guard = step.expect(ownerFile(root), mine.ownId);
    const { error: lost } = await mine.disk.run([guard]);
    return lost === 0 ? { kind: "marked", guard: [guard] } : { kind: "failed", errno: lost };
  }

  /** Releases a drive, removing the owner file first if it is still ours. */
  async release(root: string): Promise<void> {
    const mine = this.owned.get(root);
    if (mine === undefined) return;

    this.owned.delete(root);
    mine.stopHeartbeat();
    if (mine.ownId !== null) {
      await mine.disk.run([step.expect(ownerFile(root), mine.ownId), step.unlink(ownerFile(root))]);
    }
    await this.unlock(mine);
  }

  /** Releases all drives. A hung drive is released when the process exits. */
  async releaseAll(): Promise<void> {
    const { clock } = this.options;
    const each = [...this.owned.keys()].map((root) =>
      whileResponsive(this.laneOf(root), clock, this.release(root).then(boxed)),
    );
    await Promise.all(each);
  }

  private async unlock({ disk, descriptors }: Owned): Promise<void> {
    for (const descriptor of descriptors) await disk.run([step.use(descriptor, true)]);
  }

  /**
   * Detects an owner on another machine, where the directory lock is not enforced: the owner file is locked, or its
   * heartbeat advances. Returns null if there is none.
   */
  private async otherMachine(root: string, mine: Owned): Promise<string | null> {
    const { disk, descriptors } = mine;
    const locked = await disk.run([step.openReadWrite(ownerFile(root)), step.lock(), step.keep()]);
    if (locked.error === Errno.EAGAIN) return await this.describeOwner(root);
    if (locked.error === 0) descriptors.push(locked.results[2] as number);

    const before = await this.read(root);
    if (before === null) return null;

    mine.isTakeover = true;
    for (let heartbeat = 0; heartbeat < MISSED_HEARTBEATS_MAX; heartbeat++) {
      await this.options.clock.sleep(HEARTBEAT_MS);
      if ((await this.read(root)) !== before) return await this.describeOwner(root);
    }
    return null;
  }

  private heartbeat(root: string, mine: Owned, end: number): () => void {
    let stop = (): void => undefined;
    let isOver = false;
    const { clock } = this.options;

    const next = (): void => {
      stop = clock.after(HEARTBEAT_MS, () => {
        mine.heartbeats++;
        const text = bytesOf(heartbeatText(mine.heartbeats));
        const steps = [step.expect(ownerFile(root), mine.ownId as Uint8Array), step.openReadWrite(ownerFile(root))];
        const renewed = mine.disk.run([...steps, step.pwrite(text, end - text.length), step.fdatasync()]);
        renewed.then(
          async ({ error }) => {
            if (isOver) return;
            if (error === Errno.ESTALE) this.taken.resolve(inUse([root], await this.describeOwner(root)));
            else next();
          },
          () => undefined, // disk tasks never reject
        );
      });
    };

    next();
    return () => {
      isOver = true;
      stop();
    };
  }

  private async describeOwner(root: string): Promise<string> {
    const text = await this.read(root);
    const who = (text?.split("\n")[2] ?? "").replaceAll(/[^ -~]/g, "?");
    return who === "" ? "another process" : who;
  }

  private async read(root: string): Promise<string | null> {
    const bytes = new Uint8Array(new ArrayBuffer(OWNER_BYTES_MAX));
    const { error, results } = await this.laneOf(root).run([step.readFile(ownerFile(root), bytes, Ignore.none)]);
    return error === 0 ? Buffer.from(bytes.buffer, 0, results[0]).toString("latin1") : null;
  }

  private laneOf(root: string): DriveDisk {
    const lane = this.lanes.get(root) ?? this.options.disk.lane();
    this.lanes.set(root, lane);
    return lane;
  }
}

/** The message that says who owns these drives. */
export function inUse(roots: readonly string[], who: string): string {
  const named = roots.length > 4 ? [...roots.slice(0, 3), `${roots.length - 3} more drives`] : roots;
  return `${named.join(", ")} ${roots.length > 1 ? "are" : "is"} in use by ${who}`;
}

function ownerFile(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/owner`;
}

/** The last line of the owner file. Its length is fixed, so it can be overwritten in place. */
function heartbeatText(heartbeats: number): string {
  return `renewed ${String(heartbeats).padStart(10, "0")}\n`;
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
