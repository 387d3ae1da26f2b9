/**
 * Samples some objects of each bucket on a MinIO deployment's drives: which master keys they need, which MinIO release
 * wrote them, and whether sherd can read them. Writes nothing.
 */
import { FormatError } from "#base/core/format-error.ts";
import { type KeyBinding, KMS_KEY_ID } from "#domain/object/context/object-key.ts";
import { type PeekedObject, peekObject, type ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";

interface EncryptedObject {
  readonly place: KeyBinding;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
}

export interface Sample {
  /** Name of a master key → an object that needs it. */
  readonly encrypted: ReadonlyMap<string, EncryptedObject>;
  /** An object whose data were moved to a tier, as "bucket/key". Null if the sample has none. */
  readonly moved: string | null;
  /** An object directly below another object, which MinIO does not list. Null if the sample has none. */
  readonly nested: string | null;
  /** An object that no drive of its set can show, and why. Null if the sample has none. */
  readonly unreadable: string | null;
  /** Time of the newest MinIO release that wrote an object, in ms since 1970. Null if no object says it. */
  readonly releaseMs: number | null;
}

/** Limits on the directories that are examined, because a deployment may have millions. */
const DIRECTORIES_MAX = 5000;
const DIRECTORIES_PER_BUCKET = 500;
const NAMES_PER_OBJECT = 4;

/**
 * Examines a sample of each bucket's objects. `sets` has the paths of the drives, by erasure set. `onProgress` is
 * called after each bucket.
 */
export function sampleOf(
  { files, sets }: { readonly files: ReadOnlyFiles; readonly sets: readonly (readonly string[])[] },
  buckets: readonly string[],
  onProgress: (done: number, total: number) => void,
): Sample {
  const sampler = new Sampler(files);
  for (const [index, bucket] of buckets.entries()) {
    for (const drives of sets) sampler.examine(bucket, drives);
    onProgress(index + 1, buckets.length);
  }
  return sampler;
}

class Sampler implements Sample {
  readonly encrypted = new Map<string, EncryptedObject>();
  moved: string | null = null;
  nested: string | null = null;
  unreadable: string | null = null;
  releaseMs: number | null = null;
  private visits = 0;

  constructor(private readonly files: ReadOnlyFiles) {}

  examine(bucket: string, drives: readonly string[]): void {
    const drive = drives.find((path) => this.files.names(path).includes(bucket));
    const waiting = drive === undefined ? [] : [bucket];

    for (let examined = 0; examined < DIRECTORIES_PER_BUCKET && this.visits < DIRECTORIES_MAX; examined++) {
      const folder = waiting.shift();
      if (folder === undefined) return;
      this.visits++;

      const names = this.files.names(`${drive}/${folder}`);
      const isObject = names.includes("xl.meta") || names.includes("xl.json");
      if (isObject) this.note(bucket, folder.slice(bucket.length + 1), drives);
      else waiting.push(...names.slice(0, DIRECTORIES_PER_BUCKET).map((name) => `${folder}/${name}`));

      if (isObject) this.nested ??= this.objectIn(`${drive}`, folder, names);
    }
  }

  private objectIn(drive: string, folder: string, names: readonly string[]): string | null {
    const candidates = names.filter((name) => !name.startsWith("xl.")).slice(0, NAMES_PER_OBJECT);
    const found = candidates.find((name) => this.files.names(`${drive}/${folder}/${name}`).includes("xl.meta"));
    return found === undefined ? null : `${folder}/${found}`;
  }

  private note(bucket: string, path: string, drives: readonly string[]): void {
    const found = this.latestOn(bucket, path, drives);
    if (found === null) return;

    const { key, metaSys, releaseMs } = found;
    const kept = new Map([...metaSys].map(([name, value]) => [name.toLowerCase(), text(value)]));
    const keyId = kept.get(KMS_KEY_ID.toLowerCase());
    if (keyId !== undefined && !this.encrypted.has(keyId)) {
      this.encrypted.set(keyId, { place: { bucket, key }, metaSys });
    }

    if (kept.get("x-minio-internal-transition-status") === "complete") this.moved ??= `${bucket}/${key}`;
    if (releaseMs !== null) this.releaseMs = Math.max(this.releaseMs ?? 0, releaseMs);
  }

  private latestOn(bucket: string, path: string, drives: readonly string[]): PeekedObject | null {
    try {
      return peekObject(this.files, drives, { bucket, path });
    } catch (error) {
      if (!(error instanceof FormatError)) throw error;
      this.unreadable ??= `${bucket}/${path}: ${error.message}`;
      return null;
    }
  }
}

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
