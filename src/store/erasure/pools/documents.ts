/**
 * Documents: small objects in `.minio.sys` that hold configuration, buckets and identities. A change of a document is
 * computed from what is on the drives, and committed only if nothing else changed the document meanwhile. So it needs
 * no lock, and any number of nodes can change a document at once.
 */

import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { isInDoubt, type ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { NULL_VERSION_ID } from "#store/storage/xl-meta/uuid.ts";
import { pageOverPools } from "../list/concurrent-removals.ts";
import { candidateKeys } from "../list/walk-directories.ts";
import { walkPage } from "../list/walk-page.ts";
import { readKeyInTime } from "../protocol/read-version.ts";
import { isCorruptMetaError } from "../repair/clear-damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type {
  CommitRequest,
  Committed,
  DocumentChange,
  Staged,
  Store,
  StoredVersion,
  VersionChange,
} from "../store.ts";

const MD5 = 1;
const DOCUMENTS_A_PAGE = 1000;
/** Maximum attempts when other nodes keep changing the same document. */
const TRIES = 50;

interface DocumentHost extends Pick<Store, "openVersion" | "readVersion" | "stage" | "commit" | "clearDamage"> {
  readonly activeSets: readonly ErasureSet[];
  setsOf(key: ObjectPath): readonly ErasureSet[];
}

/** A fallback for documents whose drives are offline. Undefined: it has no usable copy. */
export interface DocumentFallback {
  read(path: string): Promise<Uint8Array | null | undefined>;
  list(prefix: string): Promise<readonly string[] | undefined>;
}

/** Returns what `fallback` knows if the error is a lost read quorum. Otherwise throws the error. */
export async function fallBack<T>(error: unknown, fallback: () => Promise<T | undefined> | undefined): Promise<T> {
  const isOffline = error instanceof QuorumError && error.code === "ReadQuorum" && !isCorruptMetaError(error);
  const found = isOffline ? await fallback() : undefined;
  if (found === undefined) throw error;
  return found;
}

interface Found {
  /** Null: there is no content. */
  readonly bytes: Uint8Array | null;
  /** Each write has its own. Null: the document is not there. */
  readonly dataDir: string | null;
  readonly modTimeNs: bigint;
}

const NOTHING: Found = { bytes: null, dataDir: null, modTimeNs: 0n };

/** The document has changed since it was read. */
class Changed extends QuorumError {}

export class Documents {
  /** Serializes this process's changes of a document, which would otherwise conflict. */
  private readonly changing = processLocks();

  constructor(private readonly host: DocumentHost) {}

  async read(path: string): Promise<Uint8Array | null> {
    return (await this.find(path)).bytes;
  }

  private async find(path: string): Promise<Found> {
    await using reader = await this.host.openVersion(SYSTEM_BUCKET, path);
    if (reader === null) return NOTHING;

    const { dataDir, modTimeNs, sizeBytes, isDeleteMarker } = reader.version;
    if (isDeleteMarker || sizeBytes === 0) return { bytes: null, dataDir, modTimeNs };
    if (reader.inline !== null) return { bytes: reader.inline, dataDir, modTimeNs };

    const bytes = new Uint8Array(sizeBytes);
    let at = 0;
    const write = (some: Uint8Array): Promise<void> => {
      bytes.set(some, at);
      at += some.length;
      return Promise.resolve();
    };
    await reader.stream({ write }, 0, bytes.length);
    return { bytes, dataDir, modTimeNs };
  }

  /** Whether a drive has a settled copy of a document that reads as absent. See Store.hasStrayCopy. */
  async hasStrayCopy(path: string): Promise<boolean> {
    const key = { bucket: SYSTEM_BUCKET, path };
    const readings = await Promise.all(this.host.setsOf(key).map((set) => readKeyInTime(set, key)));
    if (readings.some(({ merged }) => merged.versions.length > 0)) return false;

    // An in-doubt copy does not count: it may belong to a first write that is in flight or has failed.
    return readings.some(({ states }) =>
      states.some((state) => state !== undefined && !isInDoubt(state) && state.meta !== null),
    );
  }

  async write(path: string, bytes: Uint8Array): Promise<void> {
    await using staged = await this.stage(path, bytes);
    await this.commit(path, "none", () => putOf(path, staged));
  }

  async remove(path: string): Promise<void> {
    await this.commit(path, "latest", removalOf);
  }

  /** Returns a function that removes a possibly corrupt document. See Store.prepareDiscard. */
  async prepareDiscard(path: string): Promise<() => Promise<void>> {
    const seen = await this.host.readVersion(SYSTEM_BUCKET, path).catch((error: unknown) => {
      if (isCorruptMetaError(error)) return null;
      throw error;
    });

    return async () => {
      await this.host.clearDamage(SYSTEM_BUCKET, path, "quarantine");
      await this.commit(path, "latest", (now) => (now?.modTimeNs === seen?.modTimeNs ? removalOf(now) : null));
    };
  }

  /**
   * Changes a document; see Store.changeDocument. Throws QuorumError if too few drives take part, or if other changes
   * keep coming first.
   */
  async change(path: string, change: DocumentChange): Promise<Committed | null> {
    using _ = await this.changing.acquire(path);

    for (let tries = 1; ; tries++) {
      try {
        return await this.tryToChange(path, change);
      } catch (error) {
        if (!(error instanceof Changed) || tries === TRIES) throw error;
      }
    }
  }

  private async tryToChange(path: string, change: DocumentChange): Promise<Committed | null> {
    const { bytes, dataDir, modTimeNs } = await this.find(path);
    const next = await change(bytes, modTimeNs);
    if (next === bytes) return null;

    await using staged = next === null ? null : await this.stage(path, next);
    return await this.commit(path, "latest", (current) => {
      if ((current?.dataDir ?? null) !== dataDir) throw new Changed("WriteQuorum", `${path} changes too fast`);
      return staged === null ? removalOf(current) : putOf(path, staged);
    });
  }

  private async stage(path: string, bytes: Uint8Array): Promise<Staged> {
    return await this.host.stage({
      bucket: SYSTEM_BUCKET,
      key: path,
      body: sourceOf(bytes),
      sizeBytes: bytes.length,
      digests: MD5,
      storageClass: "STANDARD",
      inline: "unversioned",
      signal: NEVER_ABORTED,
    });
  }

  private async commit(
    path: string,
    reads: "none" | "latest",
    decide: CommitRequest["decide"],
  ): Promise<Committed | null> {
    return await this.host.commit({ bucket: SYSTEM_BUCKET, key: path, reads, signal: NEVER_ABORTED, decide });
  }

  /** Walks the directories, because no key index contains documents. See Store.listDocuments. */
  async list(prefix: string, isLeaf?: (path: string) => boolean): Promise<readonly string[]> {
    const { host } = this;
    const where = { bucket: SYSTEM_BUCKET, prefix, signal: NEVER_ABORTED };
    const options = { ...where, setsOf: (key: ObjectPath) => host.setsOf(key), activeSets: host.activeSets };
    if (isLeaf !== undefined) return await candidateKeys(options, isLeaf);

    const page = { ...where, delimiter: "", inclusive: false, limit: DOCUMENTS_A_PAGE, allVersions: false };
    const found: string[] = [];
    for (let after = ""; ; ) {
      const { entries, isTruncated, next } = await pageOverPools(options, { ...page, after }, walkPage);
      found.push(...entries.map((entry) => entry.key));
      if (!isTruncated) return found;
      after = next;
    }
  }
}

function putOf(path: string, staged: Staged): VersionChange {
  const metaUsr = new Map([
    ["etag", Buffer.from(staged.digests.md5).toString("hex")],
    ["content-type", path.endsWith(".json") ? "application/json" : "application/octet-stream"],
  ]);
  return { kind: "put", versionId: NULL_VERSION_ID, staged, metaUsr, metaSys: new Map() };
}

function removalOf(current: StoredVersion | null): VersionChange | null {
  return current === null ? null : { kind: "delete-version", versionId: current.versionId };
}
