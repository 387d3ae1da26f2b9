/**
 * The admin API's report on which master keys are still needed, and its wording. Source: docs/features/encryption.md.
 */
import { counted } from "#base/core/formats/counted.ts";

/** How many things of each kind need a master key. */
export interface KeyUses {
  readonly versions: number;
  readonly uploads: number;
  /** Buckets whose default encryption names the key. */
  readonly bucketDefaults: number;
  /** Sealed system documents, such as users, settings, tiers and replication targets. */
  readonly documents: number;
}

export interface KeyUsage extends KeyUses {
  readonly name: string;
  readonly isDefault: boolean;
  /** "missing": needed, but not in the KMS. "unknown": no use was found, but the scan had failures. */
  readonly state: "needed" | "missing" | "unused" | "unknown";
}

export interface KeyScanProgress {
  /** Objects that were checked, each with all its versions. */
  objects: number;
  /** Versions that were moved to the default key. */
  moved: number;
  /** Objects, buckets or other parts of the store that could not be checked or moved. */
  failures: number;
  /** Empty for callers other than root, because the text can name an object. */
  lastFailure: string;
}

/** One line of the streamed response. Only the last line of a finished scan has `keys`. */
export interface KeyScanLine extends KeyScanProgress {
  readonly keys?: readonly KeyUsage[];
}

/** Describes a key's usage, for example "needed by 3 versions, 1 open upload". */
export function usageText(usage: KeyUsage): string {
  if (usage.state === "unused") return "not needed";
  if (usage.state === "unknown") return "may be needed, because a part of the store could not be checked";
  if (usage.state === "missing") return `missing, and needed by ${usesText(usage)}`;

  const uses = [usage.isDefault ? "new data (it is the default key)" : "", usesText(usage)];
  return `needed by ${uses.filter(Boolean).join(", ")}`;
}

/** Lists the counts above zero, for example "3 versions, 1 open upload". */
export function usesText({ versions, uploads, bucketDefaults, documents }: KeyUses): string {
  const parts = [
    versions > 0 && counted(versions, "version"),
    uploads > 0 && counted(uploads, "open upload"),
    bucketDefaults > 0 && `the default encryption of ${counted(bucketDefaults, "bucket")}`,
    documents > 0 && `${counted(documents, "system object")} with users or settings`,
  ];
  return parts.filter(Boolean).join(", ");
}
