/**
 * Determines what a set lacks of one key. Read-only. It reports drives that lack an agreed version, and dangling
 * versions. A version is dangling if too few drives hold it to read it, although every drive responds, nothing is in
 * doubt and there is no hint.
 */

import { isInDoubt, type ObjectPath } from "#store/storage/drive/drive.ts";
import type { MergedVersion } from "../protocol/merge-versions.ts";
import { readKeyWaitingForAll } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { ReadPin } from "../set/read-pin.ts";
import { type HealOptions, lackingVersions } from "./heal-version.ts";
import { inspectData } from "./inspect-data.ts";

/** Long enough for a write to end, and for its hints to be replayed after the restart of a node. */
const RECENT_MS = 10 * 60_000;

export interface Dangling {
  readonly position: number;
  readonly versionId: string;
  /** ns since 1970. */
  readonly modTimeNs: bigint;
}

export interface KeyCondition {
  /** Positions of the drives that respond and lack something. */
  readonly lacking: readonly number[];
  /** Those of `lacking` whose data are intact, and that only lack versions written in the last RECENT_MS. */
  readonly late: readonly number[];
  readonly dangling: readonly Dangling[];
  readonly versions: number;
}

/** Reads the key from every drive and checks its shards as `how` specifies. Throws QuorumError. */
export async function inspectKey(set: ErasureSet, key: ObjectPath, how: HealOptions): Promise<KeyCondition> {
  using _pin = new ReadPin([set], key); // an overwrite must not remove the local shards that are being inspected
  const reading = await readKeyWaitingForAll(set, key);

  const lacking: number[] = [];
  const late: number[] = [];
  for (const [position, drive] of set.drives.entries()) {
    if (drive === null || reading.states[position] === undefined) continue;
    const versions = await lackingVersions(set, reading, { position, how }, inspectData);
    if (versions.length === 0) continue;

    lacking.push(position);
    const isMissed = (version: MergedVersion): boolean => !version.holders.includes(position) && isRecent(set, version);
    if (!isUnreadable(reading, position) && versions.every(isMissed)) late.push(position);
  }
  return { lacking, late, dangling: danglingVersions(set, reading), versions: reading.merged.versions.length };
}

function isRecent({ clock }: ErasureSet, { header }: MergedVersion): boolean {
  return Math.abs(clock.nowMs() - Number(header.writeStamp / 1_000_000n)) < RECENT_MS;
}

/**
 * The dangling versions of a key. None while a drive is unresponsive, being rebuilt, behind, unreadable or in doubt,
 * because it could still complete a version.
 */
export function danglingVersions(set: ErasureSet, reading: KeyReading): readonly Dangling[] {
  if (set.rebuilding.size > 0 || set.hints?.behind(reading.key) != null) return [];
  const isWhole = set.drives.every((drive, i) => {
    const state = reading.states[i];
    return (
      drive !== null && drive.state === "ok" && state !== undefined && !isInDoubt(state) && !isUnreadable(reading, i)
    );
  });
  if (!isWhole) return [];

  const { versions, undecided } = reading.merged;
  const known = new Set([...versions.map((v) => v.header), ...undecided].map((header) => header.versionId));
  return reading.metas.flatMap((meta, position) =>
    (meta?.versions ?? [])
      .filter(({ header }) => !known.has(header.versionId))
      .map(({ header }) => ({ position, versionId: header.versionId, modTimeNs: header.modTime })),
  );
}

/** True if the drive has an xl.meta that cannot be decoded. */
function isUnreadable(reading: KeyReading, position: number): boolean {
  return reading.states[position]?.meta != null && reading.metas[position] == null;
}
