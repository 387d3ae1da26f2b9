/** A commit between the drive's decision to accept it and the fsync of its record. KeyWrites makes the decision. */
import { assert } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import {
  type Change,
  type CommitTerms,
  type CommitWaiter,
  type DriveError,
  isInDoubt,
  type KeyState,
  type NewDirectory,
  nameOf,
  type ObjectPath,
  UNKNOWN_BASIS,
} from "../drive/drive.ts";
import type { BucketGate } from "../log/bucket-gate.ts";
import type { AppendListener, RecordLocation } from "../log/commit-log.ts";
import type { CommitRecord, ImageOffsets } from "../log/log-record.ts";
import type { OverlayEntry } from "../log/overlay.ts";
import type { Applied } from "./commit-rules.ts";
import type { CommitSink } from "./commit-sink.ts";
import type { KeyReadsParts } from "./key-reads.ts";

export const ACCEPTED = good({ accepted: true } as const);

export interface CommitParts extends KeyReadsParts {
  readonly changes: CommitSink | null;
  readonly gate: BucketGate;
  /** Called when a commit was accepted or settled. */
  readonly onCommit: () => void;
}

interface CommitFacts {
  readonly record: CommitRecord;
  readonly applied: Applied;
  /** The key had no xl.meta before. */
  readonly wasAbsent: boolean;
  readonly mayRemove: boolean;
  /** Resolves when the data are in place; null = there is nothing to move. */
  readonly arriving: Promise<DriveError | null> | null;
}

/**
 * An accepted commit that is being written to the log. Once its record is durable, and before any response, it is
 * entered into the overlay and the key memory and passed to the CommitSink.
 */
export class PendingCommit {
  constructor(
    protected readonly parts: CommitParts,
    private readonly facts: CommitFacts,
  ) {}

  get record(): CommitRecord {
    return this.facts.record;
  }

  absorb(location: RecordLocation, offsets: ImageOffsets): void {
    const { record, applied, wasAbsent, mayRemove, arriving } = this.facts;
    const { overlay, memory, images, changes } = this.parts;
    const name = nameOf(record.key);
    const known = overlay.get(name);
    const { image: prev, needed } = images.ofPrev(record, location, offsets.prev, known);

    const entry: OverlayEntry = {
      name,
      key: record.key,
      stamp: record.stamp,
      image: images.of(record.image, location, offsets.image),
      location: needed ?? location,
      doubt: {
        sequence: location.sequence,
        prev: { image: prev, stamp: record.prevStamp },
        newDirs: record.newDirs,
        oldDirs: record.oldDirs,
        replaces: record.heals,
        mayRemove,
        fastQuorum: record.fastQuorum,
        basis: record.basis,
      },
      isNew: known?.isNew ?? wasAbsent,
      arriving,
    };

    overlay.set(entry, needed === undefined);
    // The bytes of a heal belong to its caller.
    if (entry.image !== null && applied.single === null && applied.meta !== null && !record.heals) {
      images.cache(entry.image, applied.meta, known?.image ?? null);
    }
    memory.accept(name, record.stamp, record.basis === UNKNOWN_BASIS);
    changes?.changed(location.sequence, record.key, applied.parsed, record.stamp);
  }
}

/**
 * A commit that waits only for its record. It holds the key's lock and the bucket's gate until the record is durable.
 */
export class QuickCommit extends PendingCommit implements AppendListener {
  constructor(
    parts: CommitParts,
    facts: CommitFacts,
    private readonly held: { readonly lock: Disposable; readonly waiter: CommitWaiter },
  ) {
    super(parts, facts);
  }

  onFinished(failure: DriveError | null): void {
    const { lock, waiter } = this.held;
    lock[Symbol.dispose]();
    this.parts.gate.leave(this.record.key.bucket);
    if (failure === null) this.parts.onCommit();
    waiter.onResponded(failure === null ? ACCEPTED : bad(failure));
  }
}

/** A change that the drive has decided to accept. */
export interface Acceptance {
  readonly state: KeyState;
  readonly terms: Pick<CommitTerms, "stamp" | "fastQuorum" | "basis" | "isBehind">;
  readonly stored: Pick<CommitRecord, "image" | "prev">;
  readonly applied: Applied;
  readonly newDirs: readonly NewDirectory[];
}

/** Builds the log record of an accepted change. */
export function commitRecord(key: ObjectPath, change: Change, at: Acceptance): CommitRecord {
  assert(!isInDoubt(at.state), "a drive has at most one operation in doubt for a key");
  assert(at.terms.stamp > at.state.stamp, "the stamps that a drive accepts for a key increase");

  return {
    type: "commit",
    key,
    stamp: at.terms.stamp,
    image: at.stored.image,
    prev: at.stored.prev,
    prevStamp: at.state.stamp,
    // A heal's record is valid without a settle. Crash: (1) only this drive records the heal; (2) a crash loses the
    // settle. Without this flag, the heal would look like a write that missed its quorum, and be rolled back.
    heals: change.kind === "replace",
    fastQuorum: at.terms.fastQuorum ?? 0,
    basis: at.terms.basis ?? 0,
    newDirs: at.newDirs,
    oldDirs: at.applied.freedDirs,
  };
}
