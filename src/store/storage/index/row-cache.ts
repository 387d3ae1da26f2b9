/**
 * RowCache keeps the index rows of recently changed keys that have several versions, and what each version contributes.
 * A change touches one version of many, and all drives of a set make the same row from it. So a process decodes a
 * version once, not once for each drive and commit.
 */
import type { SecondaryRow, TableChange } from "#base/sys/ordered-table.ts";
import type { VersionSummary } from "../xl-meta/version-summary.ts";
import type { HeaderIdentity } from "../xl-meta/xl-meta-header.ts";

const BYTES_MAX = 20 * 1024 * 1024;
/** What a version takes besides its text. */
const VERSION_BYTES = 900;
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
  private readonly rows = new Map<string, { readonly cached: CachedRow; readonly bytes: number }>();
  private bytes = 0;

  constructor(private readonly bytesMax = BYTES_MAX) {}

  get(name: string): CachedRow | undefined {
    return this.rows.get(name)?.cached;
  }

  /** Caches a row, and evicts the oldest rows to make room. The newest row is kept, however many versions it has. */
  set(name: string, cached: CachedRow): void {
    this.delete(name);

    // The text, which has the tags, is also in the summary and in the row.
    const bytes = cached.versions.reduce((sum, { text }) => sum + VERSION_BYTES + 3 * (text?.length ?? 0), 0);
    this.bytes += bytes;
    for (const oldest of this.rows.keys()) {
      if (this.bytes <= this.bytesMax && this.rows.size < KEYS_MAX) break;
      this.delete(oldest);
    }
    this.rows.set(name, { cached, bytes });
  }

  private delete(name: string): void {
    this.bytes -= this.rows.get(name)?.bytes ?? 0;
    this.rows.delete(name);
  }
}
