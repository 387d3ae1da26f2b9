/**
 * KeyScan finds everything in the store that needs a master key, and can move versions and bucket defaults from one
 * master key to the default key. No index has the key names, so a scan reads the metadata of every object.
 */
import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { KeyScanProgress, KeyUses } from "#base/observe/status/key-usage.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { defaultEncryption, withReplacedKey } from "#domain/bucket/encryption.ts";
import { masterKeyOf } from "#domain/kms/sealed-document.ts";
import { targetsMasterKey } from "#domain/object/coding/sealed-targets.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import {
  hasSameSeal,
  type KeyBinding,
  masterKeyIn,
  resealObjectKey,
  underDefaultKey,
} from "#domain/object/context/object-key.ts";
import { listKeyPages } from "#domain/object/key-pages.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { CONFIG_PLACE } from "#features/tiers/tier-config.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { Store, StoredVersion } from "#store/erasure/store.ts";

const OBJECTS_AT_ONCE = 8;

export const NO_USES: KeyUses = { versions: 0, uploads: 0, bucketDefaults: 0, documents: 0 };

export class KeyScan {
  /** By the name of the master key. A master key that nothing uses has no entry. */
  readonly uses = new Map<string, KeyUses>();
  readonly progress: KeyScanProgress = { objects: 0, moved: 0, failures: 0, lastFailure: "" };

  /** Prepares a scan. `retiredKey` is the master key from which to move data, or null to change nothing. */
  constructor(
    private readonly node: { readonly pools: Pools; readonly objects: ObjectContext },
    private readonly signal: AbortSignal,
    private readonly retiredKey: string | null = null,
  ) {}

  /** Scans the store. Whatever cannot be read or moved counts as a failure, and the scan continues. Throws on abort. */
  async run(): Promise<void> {
    await this.attempt("users and settings", () => this.scanDocuments());

    // Uploads come before versions, so that an upload that completes during the scan is seen in one of the two forms.
    await this.attempt("open uploads", () => this.scanUploads());
    await this.attempt("the list of buckets", () => this.scanBuckets());
  }

  /** Runs one step, and records its failure instead of throwing. */
  async attempt(subject: string, step: () => Promise<void>): Promise<void> {
    this.signal.throwIfAborted();
    try {
      await step();
    } catch (error) {
      this.signal.throwIfAborted();
      if (!(error instanceof OperatingError || error instanceof FormatError)) throw error;

      this.progress.failures++;
      this.progress.lastFailure = `${subject}: ${error.message}`;
    }
  }

  private count(keyName: string | null, kind: keyof KeyUses): void {
    if (keyName === null) return;

    const uses = this.uses.get(keyName) ?? NO_USES;
    this.uses.set(keyName, { ...uses, [kind]: uses[kind] + 1 });
  }

  private async scanDocuments(): Promise<void> {
    const { pools } = this.node;
    for await (const { keyName } of sealedDocuments(pools)) {
      this.signal.throwIfAborted();
      this.count(keyName, "documents");
    }

    const tiers = await pools.readVersion(CONFIG_PLACE.bucket, CONFIG_PLACE.key);
    if (tiers !== null) this.count(masterKeyIn(tiers.metaSys), "documents");
  }

  private async scanUploads(): Promise<void> {
    for await (const metaSys of this.node.pools.uploadMetadata()) {
      this.signal.throwIfAborted();
      this.count(masterKeyIn(metaSys), "uploads");
    }
  }

  private async scanBuckets(): Promise<void> {
    for await (const { name, settings } of this.node.objects.buckets.list()) {
      await this.attempt(`bucket ${name}`, async () => {
        if (settings === null) throw unreadableSettings(name);

        // The default comes first, because the default decides the master key of concurrent writes.
        await this.scanSettings(settings);
        await this.scanObjects(settings);
      });
    }
  }

  private async scanSettings(bucket: Bucket): Promise<void> {
    const { documents } = bucket.metadata;
    this.count(targetsMasterKey(documents), "documents");
    if (documents.encryption.length === 0) return;

    const encryption = defaultEncryption(await this.moveDefault(bucket));
    if (encryption.algorithm === "aws:kms") this.count(encryption.keyId, "bucketDefaults");
  }

  /** Replaces the retired key in a bucket's default encryption. Returns the resulting document. */
  private async moveDefault(bucket: Bucket): Promise<Uint8Array> {
    const { retiredKey } = this;
    const { buckets, transforms } = this.node.objects;
    const stored = bucket.metadata.documents.encryption;
    if (retiredKey === null || transforms.kms === null) return stored;

    const { defaultKeyId } = transforms.kms;
    const replaced = withReplacedKey(stored, retiredKey, defaultKeyId);
    if (replaced === null) return stored;

    await buckets.changeDocuments(bucket, ({ metadata }) => {
      const encryption = withReplacedKey(metadata.documents.encryption, retiredKey, defaultKeyId);
      return Promise.resolve(encryption === null ? {} : { encryption });
    });
    return replaced;
  }

  private async scanObjects(bucket: Bucket): Promise<void> {
    const { pools, objects } = this.node;
    const beforePage = (): Promise<void> => objects.clock.yieldNow();
    const request = { bucket: bucket.name, prefixes: [], after: "", signal: this.signal, beforePage };

    for await (const { entries } of listKeyPages(pools, request)) {
      await forEachLimit(entries, OBJECTS_AT_ONCE, async ({ key }) => {
        await objects.clock.yieldNow();
        await this.attempt(`${bucket.name}/${key}`, () => this.scanObject(bucket, key));
        this.progress.objects++;
      });
    }
  }

  private async scanObject(bucket: Bucket, key: string): Promise<void> {
    const place = { bucket: bucket.name, key };
    let versions = await this.encryptedVersions(place);

    const retired = versions.filter(({ metaSys }) => masterKeyIn(metaSys) === this.retiredKey);
    for (const version of retired) await this.moveVersion(bucket, place, version);

    // The result reports what is on the drives, including versions that were replaced concurrently.
    if (retired.length > 0) versions = await this.encryptedVersions(place);
    for (const { metaSys } of versions) this.count(masterKeyIn(metaSys), "versions");
  }

  private async encryptedVersions({ bucket, key }: KeyBinding): Promise<StoredVersion[]> {
    const versions = await this.node.pools.readAllVersions(bucket, key);
    return versions.filter(({ isPurged, metaSys }) => !isPurged && masterKeyIn(metaSys) !== null);
  }

  private async moveVersion(bucket: Bucket, place: KeyBinding, version: StoredVersion): Promise<void> {
    const { objects } = this.node;
    const { versionId } = version;
    const metaSys = await resealObjectKey(objects.transforms, place, version.metaSys, underDefaultKey(version.metaSys));

    const by = { accessKey: null, signal: this.signal };
    const write = new VersionWrite(objects, bucket, { ...place, by, origin: "server" });
    const change = await write.commit({ versionId }, (current) => {
      // A version that was overwritten meanwhile has another object key, which this patch would destroy.
      if (current === null || !hasSameSeal(current.metaSys, version.metaSys)) return null;
      return { kind: "patch", versionId, metaSys };
    });
    if (change !== null) this.progress.moved++;
  }
}

/** Yields the system documents that are sealed, each with the name of its master key. Throws QuorumError. */
export async function* sealedDocuments(
  store: Pick<Store, "listDocuments" | "readDocument">,
): AsyncGenerator<{ path: string; stored: Uint8Array; keyName: string }> {
  for (const path of await store.listDocuments("config/")) {
    const stored = await store.readDocument(path);
    const keyName = stored === null ? null : masterKeyOf(stored);
    if (stored !== null && keyName !== null) yield { path, stored, keyName };
  }
}

/** Returns the error for a bucket that is listed without its settings. */
export function unreadableSettings(bucket: string): QuorumError {
  return new QuorumError("ReadQuorum", `the settings of the bucket ${bucket} cannot be read`);
}
