/** Lets one file age under lifecycle rules, with the server's own plan. */

import { parseXmlDocument } from "#base/core/formats/xml.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { storedRules } from "#domain/bucket/lifecycle-document.ts";
import { type PlannedVersion, planKey } from "#domain/bucket/lifecycle-plan.ts";

const DAY_MS = 86_400_000;
const WRITTEN_MS = Date.UTC(2030, 0, 1, 12);

export function rulesOf(document: string): readonly LifecycleRule[] {
  return storedRules(parseXmlDocument(Buffer.from(document), "LifecycleConfiguration"));
}

export interface AgeingFile {
  readonly key: string;
  readonly sizeBytes?: number;
  readonly tagging?: string;
  /** Whether a client deletes it on its first day. */
  readonly isDeleted?: boolean;
}

/** Returns what is left of a file in a versioned bucket after a pass on each of these days, newest first. */
export function leftAfter(days: number, rules: readonly LifecycleRule[], file: AgeingFile): ("marker" | "data")[] {
  const { key, sizeBytes = 100, tagging = "" } = file;
  const marker = (modTimeMs: number): PlannedVersion => ({
    versionId: "marker",
    modTimeMs,
    isDeleteMarker: true,
    sizeBytes: 0,
    tagging: "",
  });

  let versions = [{ versionId: "data", modTimeMs: WRITTEN_MS, isDeleteMarker: false, sizeBytes, tagging }];
  if (file.isDeleted === true) versions.unshift(marker(WRITTEN_MS));

  for (let nowMs = WRITTEN_MS; nowMs <= WRITTEN_MS + days * DAY_MS; nowMs += DAY_MS)
    for (const { action, version } of planKey(rules, key, versions, nowMs).steps)
      versions = action === "expire" ? [marker(nowMs), ...versions] : versions.filter((one) => one !== version);

  return versions.map(({ isDeleteMarker }) => (isDeleteMarker ? "marker" : "data"));
}
