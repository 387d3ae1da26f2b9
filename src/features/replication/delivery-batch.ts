/**
 * DeliveryBatch shares one read and one commit among several versions of a key that are being sent. Each of the two
 * moves the key's whole xl.meta on every drive, so doing both for each version made keys with many versions fall behind
 * (ADR 0063). Versions that were sent and not yet marked are sent again after a crash.
 */
import type { Semaphore } from "#base/core/semaphore.ts";
import type { KeyReader, StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { editStatusOfAll, type KeyContext, type StatusEditor, VERSIONS_A_COMMIT } from "./status-edits.ts";

/** Bounds how stale a version is when it is opened, and how long a delivered version still counts as lag. */
const BATCH_MS = 5_000;
/** Keys with fewer versions need no slots. */
const MANY_VERSIONS = 16;

export class DeliveryBatch implements Disposable {
  private key: KeyReader | null = null;
  private beganMs = 0;
  private releaseSlots: (() => void) | null = null;
  private readonly edits = new Map<string, StatusEditor>();

  constructor(private readonly context: KeyContext) {}

  get isFull(): boolean {
    return this.edits.size >= VERSIONS_A_COMMIT || this.context.objects.clock.elapsedMs() - this.beganMs >= BATCH_MS;
  }

  /** All versions of the key, with delete markers and tombstones, newest first. */
  async versions(): Promise<readonly StoredVersion[]> {
    const key = await this.read();
    return key.versions;
  }

  /**
   * Waits until this batch may work on a key with that many versions. Dozens of such keys at once overload both sites:
   * drives time out, miss writes and must be healed, which costs more than the sending. The slots are released after
   * BATCH_MS even if a request hangs, so that one key cannot stop the others.
   */
  async acquireSlots(slots: Semaphore, versions: number): Promise<void> {
    if (versions < MANY_VERSIONS || this.releaseSlots !== null) return;

    const { objects, signal } = this.context;
    if (!slots.tryAcquire(versions)) {
      this.closeKey();
      await slots.acquire(versions);
      this.beganMs = objects.clock.elapsedMs();
    }

    const cancel = objects.clock.after(BATCH_MS, () => this.releaseSlots?.());
    this.releaseSlots = () => {
      this.releaseSlots = null;
      cancel();
      slots.release(versions);
    };

    signal.throwIfAborted();
  }

  /** Opens a version for reading, or returns null if the version is gone. */
  async open(versionId: string): Promise<VersionReader | null> {
    const key = await this.read();
    return await key.open(versionId);
  }

  /** Defers an edit of a version's statuses until `commit`. */
  add(versionId: string, edit: StatusEditor): void {
    this.edits.set(versionId, edit);
  }

  /** Commits the edits, and begins the next batch. If it throws, the edits are dropped. */
  async commit(): Promise<void> {
    const edits = new Map(this.edits);
    this.edits.clear();
    this.closeKey();

    await editStatusOfAll(this.context, [...edits.keys()], (statuses, now) =>
      edits.get(now.versionId)?.(statuses, now),
    );
    this.releaseSlots?.();
    this.beganMs = this.context.objects.clock.elapsedMs();
  }

  [Symbol.dispose](): void {
    this.closeKey();
    this.releaseSlots?.();
  }

  private closeKey(): void {
    this.key?.[Symbol.dispose]();
    this.key = null;
  }

  private async read(): Promise<KeyReader> {
    const { objects, bucket, key } = this.context;
    if (this.key !== null) return this.key;

    if (this.edits.size === 0) this.beganMs = objects.clock.elapsedMs();
    this.key = await objects.store.openKey(bucket.name, key);
    return this.key;
  }
}
