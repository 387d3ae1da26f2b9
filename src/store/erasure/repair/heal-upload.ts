/**
 * Gives every drive of a set the xl.meta and the parts of one open upload, or removes the remains of an upload that has
 * ended. Parts are rebuilt without the upload's lock, so a heal never delays the client.
 */
import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { DriveError, type ObjectPath } from "#store/storage/drive/drive.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { readKeyUnreported } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import type { HealOutcome } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { agreedParts, heldOf, restorePart, type UploadLocation } from "./upload-parts.ts";

/** Used in a hint in place of the removed version id: the drive missed the end of the upload. */
export const UPLOAD_ENDED = "upload";

/**
 * Heals an open upload and its parts, or removes the leftovers of an upload that has ended. `healMeta` heals the
 * upload's xl.meta like any key. Throws QuorumError if too few drives respond or have a part.
 */
export async function healUpload(
  set: ErasureSet,
  key: ObjectPath,
  healMeta: () => Promise<HealOutcome>,
): Promise<HealOutcome> {
  const leftOver = [...set.positions].filter((position) => set.hints?.removed(position, key)?.has(UPLOAD_ENDED));
  if (leftOver.length > 0) return await removeFrom(set, key, leftOver);

  const before = await readKeyUnreported(set, key);
  const meta = await healMeta();
  const after = await readKeyUnreported(set, key);
  // Uploads are removed outside the commit protocol. A heal that races with a removal by another node could leave
  // enough copies of xl.meta to resurrect the upload, so it removes its own copies again.
  if (meta.healed.length > 0 && isBeingRemoved(set, before, after)) return await removeFrom(set, key, meta.healed);

  const place = placeIn(set, after);
  return place === null ? meta : await healParts(place, meta);
}

function isBeingRemoved(set: ErasureSet, before: KeyReading, after: KeyReading): boolean {
  return [...set.positions].some((i) => before.states[i]?.meta != null && after.states[i]?.meta === null);
}

async function removeFrom(set: ErasureSet, key: ObjectPath, positions: readonly number[]): Promise<HealOutcome> {
  const outcomes = await Promise.all(positions.map(async (i) => await set.drives[i]?.removeUpload(key.path)));
  const healed = positions.filter((_, i) => outcomes[i]?.ok === true);
  const silent = positions.filter((position) => !healed.includes(position));
  return { healed, lacking: [], isUndecided: false, silent, bytes: 0 };
}

/** Returns the location and coding of the upload in a reading, or null if there is no such upload. */
function placeIn(set: ErasureSet, { key, merged, metas }: KeyReading): UploadLocation | null {
  const [version] = merged.versions;
  if (version === undefined) return null;
  const held = metas[version.holders[0] ?? -1]?.find(version.header.versionId);
  const body = decodeVersion(present(held, "the upload's version").body);
  if (body.type !== VERSION_TYPE.object) return null;

  const { dataDir, dataShards: k, parityShards: parity, distribution: dist } = body;
  return { set, path: key.path, dataDir, k, parity, dist };
}

/** Heals the parts of an upload, and adds the result to `meta`, the outcome for the upload's xl.meta. */
async function healParts(place: UploadLocation, meta: HealOutcome): Promise<HealOutcome> {
  const { set, path, dataDir } = place;
  const read = await set.each((drive) => drive.readParts(path, dataDir));
  const responses = read.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  const { parts, isCertain } = agreedParts(place, responses);
  const wanted = new Map(parts.map((part) => [part.number, part]));
  const held = read.map((outcome) => heldOf(outcome, wanted));
  const silent = [...set.positions].filter((i) => held[i] === null || meta.silent.includes(i));

  const healed = new Set(meta.healed);
  const lacking = new Set(meta.lacking);
  let { bytes } = meta;
  let failure: QuorumError | null = null;

  for (const part of parts) {
    const toHeal = [...set.positions].filter(
      (i) => !silent.includes(i) && !lacking.has(i) && !held[i]?.has(part.number),
    );
    const groups = toHeal.length === 0 ? [] : [toHeal];
    for (const targets of groups) {
      try {
        bytes += targets.length * (await restorePart(place, part, { held, targets }));
        for (const position of targets) healed.add(position);
      } catch (error) {
        // A failing part or drive does not stop the others from being healed.
        if (error instanceof QuorumError) failure = error;
        else if (!(error instanceof DriveError)) throw error;
        else if (targets.length > 1) groups.push(...targets.map((position) => [position]));
        else for (const position of targets) lacking.add(position);
      }
    }
  }

  if (failure !== null) throw failure;
  if (!isCertain) throw new QuorumError("ReadQuorum", `too few drives can confirm the parts of ${path}`);
  return { ...meta, healed: [...healed].sort((a, b) => a - b), lacking: [...lacking], silent, bytes };
}
