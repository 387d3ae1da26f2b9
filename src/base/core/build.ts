/** Build: what tells one executable from another, for `--version`, peers, the status and the metrics. */
import type { VersionRange } from "./versions.ts";

export interface Build {
  /** The release, such as "1.0.0". */
  readonly version: string;
  readonly commit: string;
  /** See WIRE_VERSIONS. */
  readonly wire: VersionRange;
  /** See LEVELS. */
  readonly levels: VersionRange;
  /** The version of MinIO's drive format that it writes, as format.json has it. */
  readonly driveFormat: number;
}

/** Formats a range of versions, such as "10" or "10-11". */
export function rangeText({ lowest, highest }: VersionRange): string {
  return lowest === highest ? `${lowest}` : `${lowest}-${highest}`;
}

/** Names a build, such as "1.0.0, commit d585f788a1b2". */
export function buildName({ version, commit }: Build): string {
  return `${version}, commit ${commit}`;
}

/** Lists the versions that a build supports, such as "wire 12-13, level 1, drive format 3". */
export function versionsText({ wire, levels, driveFormat }: Build): string {
  return `wire ${rangeText(wire)}, feature level ${rangeText(levels)}, drive format ${driveFormat}`;
}

/** The highest version in both ranges; null = there is none. */
export function highestCommon(one: VersionRange, other: VersionRange): number | null {
  const highest = Math.min(one.highest, other.highest);
  return highest >= Math.max(one.lowest, other.lowest) ? highest : null;
}
