/** Compares the level of a store or of a drive with the levels that a build runs (ADR 0146). */
import { rangeText } from "./build.ts";
import type { VersionRange } from "./versions.ts";

/** The level of a store or a drive that records none. */
export const FIRST_LEVEL = 1;

/**
 * Why a build with these `levels` cannot run this level, and which release can; null = it can. The text continues a
 * subject, such as "the store". `release`: one that is known to run the level.
 */
export function levelRefusal(level: number, levels: VersionRange, release = ""): string | null {
  const found = `is at feature level ${level}, and this release supports level ${rangeText(levels)}`;
  const wanted = release === "" ? `a release that supports level ${level}` : `sherd ${release}`;

  if (level > levels.highest) return `${found}: install ${wanted}`;
  if (level < levels.lowest) return `${found}: install ${wanted}, and upgrade one release at a time`;
  return null;
}
