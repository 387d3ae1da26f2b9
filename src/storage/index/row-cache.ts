/**
 * RowCache keeps the index rows of recently changed keys that have several versions, and what each version contributes.
 * A change touches one version of many, and all drives of a set make the same row from it. So a process decodes a
 * version once, not once for each drive and commit.
 */
import type { SecondaryRow, TableChange } from "../../sys/ordered-table.ts";
import type { VersionSummary } from "../xl-meta/version-summary.ts";
import type { HeaderIdentity } from "../xl-meta/xl-meta-header.ts";

/** Of all cached keys together. A version takes about 1 KB. */
const VERSIONS_MAX = 16_384;
const KEYS_MAX = 256;

/** What one version contributes to the row of its key. It refers to no buffer of an xl.meta. */
export interface IndexedVersion extends HeaderIdentity {
  /** Its part of the text that the key's fingerprint hashes. */
  readonly print: string;
  /** Null if no client may see the version. */
  readonly summary: VersionSummary | null;
  /** `summaryText` of the summary. */
  readonly text: string | null;
  readonly queued: readonly SecondaryRow[];
}

export interface CachedRow {
  readonly row: TableChange;
  /** In the order of the xl.meta. */
  readonly versions: readonly IndexedVersion[];
}

export class RowCache {
  /** By `bucket/path`, the least recently changed first. */
  private readonly rows = new Map<string, CachedRow>();
  private versions = 0;

  get(name: string): CachedRow | undefined {
    return this.rows.get(name);
  }

  /** The newest row is kept, however many versions it has. */
  set(name: string, cached: CachedRow): void {
    this.delete(name);
    this.versions += cached.versions.length;
    for (const oldest of this.rows.keys()) {
      if (this.versions <= VERSIONS_MAX && this.rows.size < KEYS_MAX) break;
      this.delete(oldest);
    }
    this.rows.set(name, cached);
  }

  private delete(name: string): void {
    this.versions -= this.rows.get(name)?.versions.length ?? 0;
    this.rows.delete(name);
  }
}
