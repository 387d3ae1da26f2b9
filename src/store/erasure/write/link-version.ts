/**
 * Stages hard links to the shard files of a version, so that a new version of the key needs no copy of the data
 * (ADR 0003). The links get a data directory of their own and are committed like any staged files. Shard files never
 * change after their commit, so a heal or removal of either version does not affect the other version.
 *
 * Links are used only if every available drive has the very file that an ordinary write would give that drive.
 */
import { framedFileBytes, HASH_BYTES, shardBytesOf } from "#base/codec/bitrot.ts";
import { Digest } from "#base/codec/checksum.ts";
import { assert } from "#base/core/assert.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import { bad } from "#base/core/fan-out.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { DriveError, nameOf, type ObjectPath, type ShardFile } from "#store/storage/drive/drive.ts";
import { dataDirectoryName } from "#store/storage/drive/key-path.ts";
import { stagedFolder } from "#store/storage/drive/paths.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { shardSources, storedParts } from "../protocol/shard-sources.ts";
import type { PlacedVersion } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { isAvailable, parityFor, spareQuorumFor } from "../set/quorum.ts";
import { BLOCK_BYTES, ShardFiles } from "../shards/write-shards.ts";
import type { LinkRequest, StoredPart } from "../store.ts";
import { bodyOf, bytesToCopy, classParityOf } from "./copy-version.ts";
import { StagedShards } from "./staged-shards.ts";

/** A data directory that is being filled with links. */
interface Linking {
  readonly set: ErasureSet;
  readonly files: ShardFiles;
  readonly op: string;
  readonly dataDir: string;
  readonly dataShards: number;
  /** Positions of the drives that must all succeed. */
  readonly holders: ReadonlySet<number>;
  readonly signal: Cancellation;
}

/**
 * Waits briefly for the available drives that have not yet accepted this process's last write of the key. A write is
 * acknowledged before the slowest drive has the files, so a copy right after the write could not link them.
 */
export async function waitForLateDrives(set: ErasureSet, key: ObjectPath): Promise<void> {
  const lastWrite = set.unsettled.get(nameOf(key));
  if (lastWrite === undefined) return;

  const isAwaited = (position: number): boolean => lastWrite.isLate(position) && isAvailable(set, position);
  if (set.present().some(isAwaited)) await withTimeout(set.clock, WAIT_MS.transfer, lastWrite.finished());
}

/** Implements Store.stageLinks. `source` is what the set for new versions has under the requested version id. */
export async function stageLinks(source: PlacedVersion, request: LinkRequest): Promise<StagedShards | null> {
  const { set, reading } = source;
  const body = bodyOf(source);
  if (body.type !== VERSION_TYPE.object || body.blockSizeBytes !== BLOCK_BYTES || bytesToCopy(source) === null)
    return null;

  const { version } = request;
  const isReplaced = source.merged.header.writeStamp !== version.writeStamp || body.dataDir !== version.dataDir;
  if (isReplaced) return null;

  const classParity = classParityOf(set, reading.key, body);
  const parity = parityFor(set, classParity);
  const holders = new Set(set.present().filter((position) => isAvailable(set, position)));
  if (body.parityShards !== parity || !haveShardFiles(source, body, holders)) return null;

  // A drive that was full stays unavailable until it accepts a commit. Only an ordinary write tries such a drive.
  if (holders.size < spareQuorumFor(set, body.dataShards, classParity)) return null;
  assert(request.verifies || parity === 0, "only verified shards count as spare shards");

  const op = set.resources.rng.uuid();
  const dataDir = dataDirectoryName(set.resources.rng.uuid());
  const files = new ShardFiles(set, op, { parity, classParity, dataDir }, holders);
  const linking = { set, files, op, dataDir, dataShards: body.dataShards, holders, signal: request.signal };
  const parts = storedParts(body);

  try {
    for (const part of parts) {
      await linkPart(linking, { ...reading.key, dataDir: body.dataDir, part: part.number }, part);
      if (request.verifies) await verifyPart(linking, part);
    }
  } catch (error) {
    await files.discard();
    return nullIfUnavailable(error);
  }

  const digests = new Digest(set.resources.codec, 0).final();
  const kept = { partEtags: body.partEtags, partIndices: body.partIndices };
  const content = { classParity, dist: body.distribution, parts, digests, kept };
  return new StagedShards(set, content, { op, dataDir, parity, holders, inline: null, files });
}

/** True if, according to its metadata, each of these drives has files with the shard that the distribution assigns. */
function haveShardFiles(source: PlacedVersion, body: ObjectVersion, positions: ReadonlySet<number>): boolean {
  const { layout, inline } = shardSources(source.reading, source.merged);
  if (body.sizeBytes === 0 || inline.some((shard) => shard !== undefined)) return false;

  return [...positions].every((position) => {
    const shardNumber = body.distribution[position] ?? 0;
    return layout.places[shardNumber - 1]?.position === position;
  });
}

async function linkPart(linking: Linking, source: ShardFile, part: StoredPart): Promise<void> {
  const { files, op, dataDir, dataShards } = linking;
  const fileBytes = framedFileBytes(part.sizeBytes, BLOCK_BYTES, dataShards);

  await files.send(null, async (drive) => {
    const linked = await drive.stageLink(op, dataDir, source);
    if (!linked.ok || linked.value === fileBytes) return linked;
    return bad(new DriveError("NotFound", `${drive.endpoint} cannot link a complete part ${part.number}`));
  });
  requireAllDrives(linking);
}

/** Reads the links instead of the source, because a concurrent heal may have replaced a corrupt source file. */
async function verifyPart(linking: Linking, part: StoredPart): Promise<void> {
  const { set, files, op, dataDir, dataShards, signal } = linking;
  const file = { ...stagedFolder(op, dataDir), part: part.number };
  const frameBytes = HASH_BYTES + shardBytesOf(BLOCK_BYTES, dataShards);

  for (let block = 0; block * BLOCK_BYTES < part.sizeBytes; block++) {
    const blockBytes = Math.min(BLOCK_BYTES, part.sizeBytes - block * BLOCK_BYTES);
    const slotBytes = HASH_BYTES + shardBytesOf(blockBytes, dataShards);
    using memory = await set.resources.blocks.acquireFor(set.size * slotBytes, signal);

    await files.send(memory, (drive, position) => {
      const slot = memory.bytes.subarray(position * slotBytes, (position + 1) * slotBytes);
      return drive.readFrames(file, [{ slot, offset: block * frameBytes }]);
    });
    requireAllDrives(linking);
  }
}

/**
 * Checks that the linking can continue. Throws QuorumError if a drive has dropped out, or the signal's reason if the
 * request was cancelled.
 */
function requireAllDrives({ files, holders, signal }: Linking): void {
  signal.throwIfAborted();
  if (files.holders().size < holders.size) throw new QuorumError("WriteQuorum", "a drive has no intact link");
}
