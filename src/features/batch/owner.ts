/**
 * Owner is the user who started a batch job, and the job's only way to the objects of this deployment. Each of its
 * methods gets the verdict of the equal S3 request: from the address that started the job, by the policies as they are
 * now (ADR 0131). Refusals are BatchError with AccessDenied.
 */
import { createHash } from "node:crypto";
import type { Credentials } from "#base/remote/client.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { FoundIdentity, Principal, RequestOrigin } from "#domain/iam/principal.ts";
import { auditObject } from "#domain/object/audit.ts";
import type { CommittedChange } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { rangesOf } from "#domain/object/context/prefix-ranges.ts";
import type { Caller, Origin } from "#domain/object/context/types.ts";
import {
  type EqualRequest,
  isAllowed,
  mayListVersions,
  type RequestHeaders,
  type UserRights,
} from "#domain/object/context/user-rights.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";
import { listKeyPages } from "#domain/object/key-pages.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import type { CommitRequest, ListedKey, StoredVersion } from "#store/erasure/store.ts";
import { BatchError, type Filter } from "./definition.ts";
import type { JobRecord } from "./job-store.ts";
import { hasLabels } from "./selection.ts";

export interface OwnerDeps {
  readonly objects: ObjectContext;
  /** Looks up an access key; null stands for root. Throws IamError while that is not possible. */
  findOwner(accessKey: string | null): FoundIdentity | null;
  rightsOf(principal: Principal, origin: RequestOrigin): UserRights;
}

/** Chooses the versions to remove from all that a key has. It must ask `mayDelete` about each. */
export type ChooseVersions = (
  all: readonly StoredVersion[],
  mayDelete: (version: StoredVersion) => boolean,
) => readonly StoredVersion[];

/** Identifies a secret key within one job, without revealing it. */
export function secretDigestOf(jobId: string, secretKey: string): string {
  return createHash("sha256").update(`${jobId}\0${secretKey}`).digest("hex");
}

export class Owner {
  /** The identity whose secret was last found to be the one that started the job. */
  private verified: FoundIdentity | null = null;

  private constructor(
    private readonly deps: OwnerDeps,
    private readonly record: JobRecord,
    private readonly signal: AbortSignal,
    private bucket: Bucket,
  ) {}

  /** Returns the owner of a job. Throws like `confirm`. */
  static async of(deps: OwnerDeps, record: JobRecord, signal: AbortSignal): Promise<Owner> {
    return new Owner(deps, record, signal, await bucketOfJob(deps, record));
  }

  /** Reads the bucket's settings again. Throws BatchError if the bucket is gone, or the owner's key was revoked. */
  async confirm(): Promise<void> {
    this.bucket = await bucketOfJob(this.deps, this.record);
    this.identity();
  }

  /**
   * Returns the owner's credentials for requests to this node's S3 port, which authorizes each request. Throws
   * BatchError if the key has expired or was revoked.
   */
  credentials(): Credentials {
    const { principal, secretKey, sessionToken } = this.identity();
    return { accessKey: principal.accessKey, secretKey, sessionToken: sessionToken ?? "" };
  }

  /** Checks that the owner may list these prefixes, because a job's counts tell which keys exist. Throws otherwise. */
  requireListing(prefixes: readonly string[]): void {
    const rights = this.rights();
    for (const { prefix } of rangesOf(prefixes, "")) {
      if (!mayListVersions(rights, this.bucket, prefix)) throw refusal(`to list ${this.bucket.name}/${prefix}`);
    }
  }

  /** Yields the keys after the cursor from the key index. Throws QuorumError. */
  async *keys(prefixes: readonly string[], cursor: string): AsyncGenerator<ListedKey> {
    const { record, signal } = this;
    const beforePage = async (prefix: string): Promise<void> => {
      await this.confirm();
      this.requireListing([prefix]);
    };

    const request = { bucket: record.bucket, prefixes, after: cursor, signal, beforePage };
    for await (const { entries } of listKeyPages(this.deps.objects.store, request)) yield* entries;
  }

  /** The versions of a key that `keys` has yielded. */
  async versionsOf(key: string): Promise<readonly StoredVersion[]> {
    return await this.deps.objects.store.readAllVersions(this.record.bucket, key);
  }

  /**
   * Returns whether a version has the filter's tags and metadata. Throws unless the owner may read the tags or the
   * metadata that the filter asks about.
   */
  hasLabels(filter: Pick<Filter, "tags" | "metadata">, how: "every" | "some", key: string, version: StoredVersion) {
    if (filter.tags.length > 0) this.requireAllowed(this.onVersion("s3:GetObjectTagging", key, version));
    if (filter.metadata.length > 0) this.requireAllowed(this.onVersion("s3:GetObject", key, version));

    return hasLabels(filter, how, { tagging: version.metaUsr.get(TAGGING_KEY) ?? "", metadata: version.metaUsr });
  }

  /** Removes versions in one commit, and returns their ids. They may be fewer than `choose` has chosen. */
  async remove(key: string, choose: ChooseVersions): Promise<readonly string[]> {
    const change = await this.commit(key, "client", "latest", (_, versionOf) => {
      const mayDelete = this.deletionCheck(key);
      const chosen = choose(versionOf.all(), mayDelete);
      if (!chosen.every(mayDelete)) throw refusal("s3:DeleteObject");

      const [versionId, ...more] = chosen.map((version) => version.versionId);
      if (versionId === undefined) return null;
      if (more.length === 0) return { kind: "delete-version", versionId };
      return { kind: "delete-versions", versionIds: [versionId, ...more] };
    });
    if (change === null) return [];

    const removed = change.after.removed ?? [change.after.versionId];
    for (const versionId of removed) {
      auditObject(this.deps.objects, change.by, "DeleteObject", { bucket: this.record.bucket, key, versionId });
    }
    return removed;
  }

  /**
   * Changes the MetaSys of a version, as its copy onto itself with these headers would. `patchOf` gets the version
   * under the key's lock, and returns null to leave it alone. Returns whether the version was changed.
   */
  async copyInPlace(
    { key, versionId }: { readonly key: string; readonly versionId: string },
    headers: RequestHeaders,
    patchOf: (current: StoredVersion) => ReadonlyMap<string, Uint8Array | null> | null,
  ): Promise<boolean> {
    const { bucket } = this.record;
    const change = await this.commit(key, "server", { versionId }, (current) => {
      if (current === null) return null;

      const copied = { "x-amz-copy-source": `${bucket}/${key}`, "x-amz-tagging": current.metaUsr.get(TAGGING_KEY) };
      this.requireAllowed(this.onVersion("s3:GetObject", key, current));
      this.requireAllowed({ ...this.onVersion("s3:PutObject", key, current), headers: { ...headers, ...copied } });

      const metaSys = patchOf(current);
      return metaSys === null ? null : { kind: "patch", versionId, metaSys };
    });
    if (change === null) return false;

    auditObject(this.deps.objects, change.by, "CopyObject", { bucket, key, versionId });
    return true;
  }

  private commit(
    key: string,
    origin: Origin,
    reads: CommitRequest["reads"],
    decide: CommitRequest["decide"],
  ): Promise<CommittedChange | null> {
    const target = { bucket: this.record.bucket, key, by: this.caller(), origin };
    return new VersionWrite(this.deps.objects, this.bucket, target).commit(reads, decide);
  }

  private caller(): Caller {
    const { record, signal } = this;
    const { accessKey, parentUser } = this.identity().principal;
    const { address, userAgent } = record.origin;

    // While a commit waits for its lock, the bucket may get a new policy, or be deleted and created again.
    const isCurrent = (): boolean => {
      signal.throwIfAborted();
      return this.deps.objects.buckets.known(record.bucket) === this.bucket;
    };
    return {
      accessKey,
      signal,
      permit: { isCurrent, renew: () => this.confirm() },
      source: { operation: `batch:${record.type}`, id: record.id, address, userAgent, parentUser },
    };
  }

  /**
   * Returns a function that tells whether the owner may delete a version of the key. Most policies treat all versions
   * of a key alike. Then one verdict does for thousands.
   */
  private deletionCheck(key: string): (version: StoredVersion) => boolean {
    const rights = this.rights();
    const object = { kind: "any version", key } as const;
    if (isAllowed(rights, { action: "s3:DeleteObject", bucket: this.bucket, object })) return () => true;

    const verdicts = new Map<string, boolean>();
    return (version) =>
      verdicts.getOrInsertComputed(version.versionId, () =>
        isAllowed(rights, this.onVersion("s3:DeleteObject", key, version)),
      );
  }

  private onVersion(action: EqualRequest["action"], key: string, version: StoredVersion): EqualRequest {
    return { action, bucket: this.bucket, object: { kind: "version", key, version } };
  }

  private requireAllowed(request: EqualRequest): void {
    if (!isAllowed(this.rights(), request)) throw refusal(request.action);
  }

  private rights(): UserRights {
    return this.deps.rightsOf(this.identity().principal, this.record.origin);
  }

  /**
   * Returns the owner's current identity, or throws BatchError if the key is no longer valid. A new secret ends the
   * job, like a request: that revokes a stolen key, and a name can be given out again.
   */
  private identity(): FoundIdentity {
    const { id, accessKey, secretDigest } = this.record;
    const found = this.deps.findOwner(accessKey);
    if (found !== null && found === this.verified) return found;

    if (found === null || (secretDigest !== null && secretDigest !== secretDigestOf(id, found.secretKey))) {
      throw new BatchError("AccessDenied", "The access key that started the job has expired or was revoked.");
    }
    this.verified = found;
    return found;
  }
}

async function bucketOfJob({ objects }: OwnerDeps, record: JobRecord): Promise<Bucket> {
  const bucket = await objects.buckets.get(record.bucket);
  if (bucket !== null && `${bucket.createdNs}` === record.bucketCreated) return bucket;
  throw new BatchError("NoSuchSourceBucket", `The bucket ${record.bucket} was deleted.`);
}

function refusal(what: string): BatchError {
  return new BatchError("AccessDenied", `the job's owner is not allowed ${what}`);
}
