/** versionCopies: the state of each version of a key on each drive of a set, for an operator. It changes nothing. */

import { isInDoubt, type ObjectPath } from "#store/storage/drive/drive.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { MergedVersion } from "../protocol/merge-versions.ts";
import { readKeyUnreported } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { isOnline, versionReadQuorum } from "../set/quorum.ts";
import { ReadPin } from "../set/read-pin.ts";
import type { HealOptions } from "./heal-version.ts";
import { inspectData } from "./inspect-data.ts";

/** "missing": the drive lacks the version, its last metadata, or a file of it. "corrupt": what it has is damaged. */
export type CopyState = "ok" | "missing" | "corrupt" | "offline" | "unknown";

export interface VersionCopies {
  readonly versionId: string;
  /** How many drives a read needs. */
  readonly dataShards: number;
  readonly sizeBytes: number;
  /** By position. */
  readonly states: readonly CopyState[];
}

/** The committed versions, and then those that too few drives show. Throws QuorumError if the key cannot be read. */
export async function versionCopies(set: ErasureSet, key: ObjectPath, how: HealOptions): Promise<VersionCopies[]> {
  using _pin = new ReadPin([set], key);
  const reading = await readKeyUnreported(set, key);

  const found: VersionCopies[] = [];
  for (const version of [...reading.merged.versions, ...strayVersions(reading)]) {
    const { header, holders } = version;
    const held = reading.metas[holders[0] ?? 0]?.find(header.versionId);
    if (held === undefined || version.header.isFreeVersion) continue;

    const states: CopyState[] = [];
    for (const position of set.positions) {
      if (holders.includes(position)) states.push(await inspectData(set, reading, version, { position, how }));
      else states.push(lackOf(set, reading, position));
    }

    const body = decodeVersion(held.body);
    const dataShards = versionReadQuorum(header, set.size, set.dataShards);
    found.push({
      versionId: header.versionId,
      dataShards,
      sizeBytes: body.type === VERSION_TYPE.object ? body.sizeBytes : 0,
      states,
    });
  }
  return found;
}

function lackOf(set: ErasureSet, { states, metas }: KeyReading, position: number): CopyState {
  const state = states[position];
  if (state !== undefined) {
    return state.meta !== null && !isInDoubt(state) && metas[position] === null ? "corrupt" : "missing";
  }

  // A reading leaves out a drive under rebuild that has nothing of the key.
  return set.rebuilding.has(position) && isOnline(set.drives[position] ?? null) ? "missing" : "offline";
}

/** One version for each id that drives show and that is not committed. */
function strayVersions({ merged, metas }: KeyReading): MergedVersion[] {
  const seen = new Set(merged.versions.map(({ header }) => header.versionId));
  const stray: MergedVersion[] = [];
  for (const { header } of metas.flatMap((meta) => meta?.versions ?? [])) {
    if (seen.has(header.versionId)) continue;
    seen.add(header.versionId);
    const holders = [...metas.keys()].filter(
      (i) => metas[i]?.find(header.versionId)?.header.writeStamp === header.writeStamp,
    );
    stray.push({ header, holders, copies: holders });
  }
  return stray;
}
