/**
 * RequestPermit remembers the checks that admitted a request, and the state that they saw. A client can delay its body
 * and a change can wait for a lock, so the checks are repeated at commit time. If neither the caller nor the bucket has
 * changed, that costs two in-memory lookups. Source: docs/internals/adr/0009-authorization.md.
 */
import type { Bucket, Buckets } from "#domain/bucket/catalog.ts";
import type { Principal } from "#domain/iam/principal.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import type { Permit, VersionCheck } from "#domain/object/context/types.ts";
import type { Judged } from "./download-watch.ts";

/**
 * Throws unless the caller has a permission. It must reread `call.access` on every call. Returns what `Access.require`
 * has returned.
 */
export type Check = () => Promise<readonly VersionCheck[]>;

const NONE: readonly VersionCheck[] = [];

interface Entry {
  readonly check: Check;
  /** What its last run has returned. */
  found: readonly VersionCheck[];
}

export interface PermitDeps {
  readonly bucket: string;
  readonly buckets: Buckets;
  /** Returns the caller's current identity. Throws AccessDenied if its key was revoked or its secret has changed. */
  presentPrincipal(): Principal;
  /** Makes the checks that follow see this caller, and this state of the bucket if it is not null. */
  evaluateAs(principal: Principal, bucket: Bucket | null): void;
}

export class RequestPermit implements Permit {
  versionChecks = NONE;
  private readonly entries = new Map<string | Check, Entry>();
  /** Null if it is not known which state of the bucket the checks saw. */
  private bucket: Bucket | null;

  /** Creates the permit of a request. `principal` is the caller that the first checks see. */
  constructor(
    private readonly deps: PermitDeps,
    private principal: Principal,
  ) {
    this.bucket = deps.buckets.known(deps.bucket);
  }

  /** Adds a check without running it. It replaces an earlier one of the same name. */
  add(check: Check, name?: string): Entry {
    const entry = { check, found: NONE };
    this.entries.set(name ?? check, entry);
    return entry;
  }

  /** Adds a check, and runs it. */
  async require(check: Check, name?: string): Promise<void> {
    const entry = this.add(check, name);
    this.record(entry, await check());
  }

  /** Runs all checks for the caller and the bucket as the request sees them now. */
  async runChecks(): Promise<void> {
    for (const entry of this.entries.values()) this.record(entry, await entry.check());
  }

  private record(entry: Entry, found: readonly VersionCheck[]): void {
    if (found.length === 0 && this.versionChecks.length === 0) return;

    entry.found = found;
    this.versionChecks = [...this.entries.values()].flatMap((one) => one.found);
  }

  /** The caller and the bucket that the checks have seen. */
  get judged(): Judged {
    return { principal: this.principal, bucket: this.bucket };
  }

  isCurrent(): boolean {
    const { deps, bucket } = this;
    return deps.presentPrincipal() === this.principal && bucket !== null && deps.buckets.known(deps.bucket) === bucket;
  }

  /**
   * Repeats the checks with the current caller and bucket, and throws the error of a check that fails. `stored` is the
   * bucket as a change of its settings has just read it, which may be newer than the cached one.
   */
  async renew(stored: Bucket | null = null): Promise<void> {
    const { deps } = this;
    const bucket = stored ?? (isBucketName(deps.bucket) ? await deps.buckets.get(deps.bucket) : null);
    const principal = deps.presentPrincipal();

    deps.evaluateAs(principal, stored);
    await this.runChecks();

    this.principal = principal;
    this.bucket = bucket;
  }
}
