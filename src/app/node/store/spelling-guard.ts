/**
 * SpellingGuard admits the commits of a store whose only drive is case-insensitive. It refuses a key that would share
 * a folder with another spelling. Source: ADR 0003.
 *
 * The file system decides which spellings collide, but it does not know the keys that are still in the commit log. So
 * the guard remembers those keys, and applies the log before it asks about a similar spelling. The guard waits for no
 * checkpoint, so after a crash the log may hold the removal of one spelling, followed by a write of another spelling.
 */
import { processLocks } from "#base/core/process-locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { Admission, KeyGate } from "#store/erasure/pools/key-gate.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { BackgroundWork } from "#store/erasure/set/background-work.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { errnoText } from "#store/storage/drive/errno-text.ts";
import { storedAs } from "#store/storage/drive/key-path.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { folded, prefixesOf } from "#store/storage/files/spellings.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { StoreDeps } from "./store-deps.ts";

/** The claims are renewed when their paths have grown by this many characters, which bounds their memory. */
const ADDED_CHARACTERS_MAX = 2 * 1024 * 1024;
const SETTLED_MS = 5_000;
/** The claim on a folder that the commit log has in several spellings. It is a rival of every spelling. */
const AMBIGUOUS = "";

const COLLIDES =
  "The name or one of its prefixes exists in another spelling, and the server's file system ignores the difference.";
const UNRESPONSIVE = "the drive is not responding";
const UNSTORABLE = "The server's file system cannot store this name.";

/** Installs the guard if the store is writable and its drive is case-insensitive. */
export function guardSpellings(pools: Pools, [slot]: readonly DriveSlot[], deps: StoreDeps): void {
  if (slot?.drive?.spellings == null || deps.isReadOnly === true) return;

  pools.useGate(new SpellingGuard(slot, pools.background, deps.clock));
  const message = `${slot.endpoint} ignores case, so a key is refused if it exists in another spelling`;
  deps.log.info("case-insensitive drive", { message });
}

class SpellingGuard implements KeyGate {
  private readonly locks = processLocks();
  private readonly inFlight = new Set<Promise<void>>();
  /** By folded path: the spelling of each folder that the commit log or a commit in flight may use. */
  private readonly claims = new Map<string, string>();
  private addedCharacters = 0;
  /** The drive whose logged keys are claimed. A reopened drive has replayed records that were already applied. */
  private claimedDrive: LocalDrive | null = null;
  /** Admissions that have timed out and not ended. Others are refused meanwhile, so that retries do not pile up. */
  private overdue = 0;

  constructor(
    private readonly slot: DriveSlot,
    private readonly background: BackgroundWork,
    private readonly clock: Clock,
  ) {}

  /**
   * Checks the spelling of a key before a write. Throws a QuorumError if the drive fails, or misses the deadline of a
   * drive call.
   */
  async admit(key: ObjectPath): Promise<Admission> {
    if (this.overdue > 0) throw new QuorumError("WriteQuorum", UNRESPONSIVE);

    const admitting = this.admitInTurn(key);
    const admission = await withTimeout(this.clock, WAIT_MS.call, admitting);
    if (admission !== null) return admission;

    this.overdue++;
    const end = (late: Admission | null): void => {
      late?.[Symbol.dispose]();
      this.overdue--;
    };
    admitting.then(end, () => end(null));
    throw new QuorumError("WriteQuorum", UNRESPONSIVE);
  }

  private async admitInTurn(key: ObjectPath): Promise<Admission> {
    using _ = await this.locks.acquire("admission");
    const { drive } = this.slot;
    if (drive === null) throw new QuorumError("WriteQuorum", "the drive is offline");
    if (drive !== this.claimedDrive) this.claimLoggedKeys(drive);

    const path = nameOf(storedAs(key));
    if (this.hasRival(path) || this.addedCharacters > ADDED_CHARACTERS_MAX) await this.renewClaims(drive, key);

    const refusal = await this.refusalOf(drive, path);
    if (refusal !== null)
      return { refusal: new ObjectError("InvalidObjectName", refusal), [Symbol.dispose]: () => undefined };

    this.claim(path);
    drive.spellings?.reserve(path);

    const { promise, resolve } = Promise.withResolvers<void>();
    this.inFlight.add(promise);
    const leave = (): void => {
      this.inFlight.delete(promise);
      resolve();
    };
    return { refusal: null, [Symbol.dispose]: leave };
  }

  private async refusalOf({ spellings }: LocalDrive, path: string): Promise<string | null> {
    if (spellings === null) return null;

    const hasRival = this.hasRival(path);
    const spelling = await (hasRival ? spellings.lookUp(path) : spellings.lookUpForWrite(path));
    if (typeof spelling === "number") throw new QuorumError("WriteQuorum", `drive error: ${errnoText(spelling)}`);
    if (spelling === "other") return COLLIDES;
    if (hasRival) throw new QuorumError("WriteQuorum", "a similar name is still being written");

    return spelling === "own" || (await spellings.canStore(path)) ? null : UNSTORABLE;
  }

  private hasRival(path: string): boolean {
    return prefixesOf(path).some((prefix) => (this.claims.get(folded(prefix)) ?? prefix) !== prefix);
  }

  private claim(path: string): void {
    for (const prefix of prefixesOf(path)) {
      const key = folded(prefix);
      const claimed = this.claims.get(key);
      if (claimed === undefined) this.addedCharacters += prefix.length;
      this.claims.set(key, (claimed ?? prefix) === prefix ? prefix : AMBIGUOUS);
    }
  }

  /** Drops the claims of the keys that have left the log. If `key` has a rival, the log is applied first. */
  private async renewClaims(drive: LocalDrive, key: ObjectPath): Promise<void> {
    await Promise.all(this.inFlight);
    await drive.commitsEnded();

    if (this.hasRival(nameOf(storedAs(key)))) {
      await this.background.finished(key.bucket, SETTLED_MS, this.clock);
      await drive.applyAcknowledged(); // keys that cannot be applied keep their claims
    }

    this.claims.clear();
    this.claimLoggedKeys(drive);
  }

  private claimLoggedKeys(drive: LocalDrive): void {
    for (const key of drive.loggedKeys()) this.claim(nameOf(storedAs(key)));
    this.claimedDrive = drive;
    this.addedCharacters = 0;
  }
}
