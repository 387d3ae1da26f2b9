/** A drive with one key: the real KeyWrites, Overlay and KeyMemory, over a log and a tree that are only variables. */
import { bad, good } from "#base/core/fan-out.ts";
import { KeyWrites, type KeyWritesParts } from "#store/storage/commit/key-writes.ts";
import {
  type CommitTerms,
  type DriveOutcome,
  type FenceResponse,
  type KeyState,
  nameOf,
  type SingleVersion,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { refusalDuringRebuild } from "#store/storage/drive/guarded-drive.ts";
import { KeyMemory, later } from "#store/storage/drive/key-memory.ts";
import { type Doubt, type Image, Overlay } from "#store/storage/log/overlay.ts";

export const KEY = { bucket: "bucket", path: "key" };
const NAME = nameOf(KEY);

/** The calls of a drive whose fate a script decides. */
export const CALLS = [
  "read",
  "commit",
  "settle",
  "fence",
  "rollBack",
  "rollForward",
  "precommit",
  "doubts",
] as const satisfies readonly (keyof KeyWrites)[];
export type CallKind = (typeof CALLS)[number];

/** An xl.meta is its own image, wherever the log would keep it. */
type HeldImage = { readonly kind: "file"; readonly bytes: Uint8Array } | null;

function imageOf(meta: Uint8Array | SingleVersion | null): HeldImage {
  if (meta === null) return null;
  if (meta instanceof Uint8Array) return { kind: "file", bytes: meta };

  const bytes = new Uint8Array(meta.length);
  meta.writeTo(bytes, 0);
  return { kind: "file", bytes };
}

function bytesOf(image: HeldImage | Image): Uint8Array | null {
  return (image as HeldImage)?.bytes ?? null;
}

const IMAGES = {
  storeNow: imageOf,
  store: (meta: Uint8Array | null) => Promise.resolve(good(imageOf(meta))),
  of: (image: HeldImage) => image,
  ofPrev: ({ prev }: { prev: HeldImage }) => ({ image: prev }),
  cache: () => undefined,
  readNow: bytesOf,
  read: (image: HeldImage) => Promise.resolve(good(bytesOf(image))),
  isTooLargeForRecord: () => false,
};

const CONSTANT_PARTS = {
  images: IMAGES,
  gate: { enter: () => true, leave: () => undefined, isKnown: () => true },
  stuck: { hasAnyIn: () => false },
  changes: null,
  reserve: null,
  treeFull: () => null,
  onCommit: () => undefined,
};

export class MemoryDrive {
  /** It has replaced another drive, and has not been rebuilt yet. */
  isRebuilding = false;
  /** The stamps that it has accepted and not rolled back. */
  readonly held = new Set<Stamp>();

  private readonly parts: { readonly overlay: Overlay; memory: KeyMemory };
  private readonly writes: KeyWrites;
  private tree: Uint8Array | null = null;
  /** The doubt that a crash would leave. A settle is durable only with the next record. */
  private durableDoubt: Doubt | null = null;

  /** `accepted` is called when a stamp has been added to `held`. */
  constructor(private readonly accepted: (stamp: Stamp) => void) {
    const append = (_record: unknown, absorb?: (location: object, offsets: object) => void): Promise<null> => {
      this.record(() => absorb?.({ sequence: 0 }, {}));
      return Promise.resolve(null);
    };
    const settleDurably = (sequences: readonly number[]): Promise<null> => append({ type: "settle", sequences });
    const log = { failure: null, append, appendUrgent: append, settle: () => undefined, settleDurably };
    const files = {
      sourceDirectories: () => [],
      discardDirectory: () => Promise.resolve(good(undefined)),
      readMetaNow: () => this.tree,
      waitForMeta: () => Promise.resolve(good(this.tree)),
    };

    const parts = { ...CONSTANT_PARTS, log, files, overlay: new Overlay(), memory: new KeyMemory(0n) };
    this.parts = parts;
    this.writes = new KeyWrites(parts as unknown as KeyWritesParts);
  }

  private record(absorb: () => void): void {
    const { overlay } = this.parts;
    const before = overlay.get(NAME)?.stamp ?? 0n;
    absorb();

    const { stamp = 0n, doubt = null } = overlay.get(NAME) ?? {};
    this.durableDoubt = doubt;
    if (stamp < before) this.held.delete(before);
    if (stamp <= before) return;

    this.held.add(stamp);
    this.accepted(stamp);
  }

  get state(): KeyState {
    return this.marked(this.writes.readNow(KEY) as KeyState);
  }

  private marked(state: KeyState): KeyState {
    return this.isRebuilding ? { ...state, isRebuilding: true } : state;
  }

  async call(kind: CallKind, given: readonly unknown[]): Promise<DriveOutcome<unknown>> {
    if (kind === "doubts") return good(this.writes.doubts(KEY));

    const refusal = kind === "commit" && this.isRebuilding ? refusalDuringRebuild("", given[2] as CommitTerms) : null;
    if (refusal !== null) return bad(refusal);
    if (kind === "read") return good(this.state);

    const outcome: DriveOutcome<unknown> = await Reflect.apply(this.writes[kind], this.writes, given);
    if (kind !== "fence" || !outcome.ok) return outcome;

    const response = outcome.value as FenceResponse;
    return good({ ...response, state: this.marked(response.state) });
  }

  /** The drive's memory of the key goes into its floor. `others`: the floor that other keys leave. */
  evict(others: Stamp): void {
    const { parts } = this;
    parts.memory = new KeyMemory(later(others, parts.memory.floorAfterRestart));
    this.durableDoubt = parts.overlay.get(NAME)?.doubt ?? null;
  }

  /** As `evict`, and a settled key leaves the log, so that its stamp is forgotten too. */
  forget(others: Stamp): void {
    this.evict(others);
    const entry = this.parts.overlay.get(NAME);
    if (entry?.doubt !== null) return;

    this.tree = bytesOf(entry.image);
    this.parts.overlay.drop(entry);
  }

  /** The last settle is lost. Recovery settles a heal by itself. */
  crash(): void {
    const { overlay } = this.parts;
    const entry = overlay.get(NAME);
    const doubt = this.durableDoubt?.replaces === true ? null : this.durableDoubt;
    if (entry !== undefined) overlay.set({ ...entry, doubt }, false);
  }
}
