/**
 * The fast path that reads a key synchronously. It applies if the key has one version, the first drives in read order
 * have its xl.meta in memory, they agree, and nothing is in doubt. The result equals that of `readKey`, at a third of
 * the cost (ADR 0020). In every other case the caller falls back to `readKey`.
 *
 * Content in shard files is pinned, and its data shards are located: they are on the drives that were read.
 *
 * In a cluster, each node sends the files of its drives in one response, and disk reads are awaited.
 */

import { HASH_BYTES, shardBytesOf } from "#base/codec/bitrot.ts";
import type { MetaComparer } from "#base/codec/meta-comparer.ts";
import { FormatError } from "#base/core/format-error.ts";
import { MsgpackReader } from "#base/core/formats/msgpack.ts";
import {
  type Drive,
  type DriveOutcome,
  type MetaCopies,
  NOT_IN_MEMORY,
  type ObjectPath,
} from "#store/storage/drive/drive.ts";
import type { Copied } from "#store/storage/local/meta-copier.ts";
import { isPurged } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { readHeader, VERSION_FLAG, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import {
  type AnyVersion,
  isReadable,
  type ObjectVersion,
  readVersion,
} from "#store/storage/xl-meta/xl-meta-version.ts";
import { isWhole, votersOf } from "../protocol/read-version.ts";
import { storedParts } from "../protocol/shard-sources.ts";
import { type ErasureSet, groupByNode } from "../set/erasure-set.ts";
import { minimalQuorum } from "../set/quorum.ts";
import { ReadPin } from "../set/read-pin.ts";
import type { ShardLocation } from "../shards/shard-layout.ts";
import type { StoredVersion } from "../store.ts";
import { asStored } from "./locate.ts";
import { DataInFiles, DataInMemory, NO_DATA, type OpenedData } from "./open-version.ts";

const HEADER_VERSION = 3;
const NOTHING = new Uint8Array(0);
const SOLE = { isLatest: true, versionCount: 1 } as const;

export interface QuickVersion {
  readonly version: StoredVersion;
  /** `NO_DATA` if `withContent` was false. */
  readonly data: OpenedData;
  /** Keeps data that is in shard files. The caller disposes it. */
  readonly pin?: ReadPin;
}

interface Query {
  readonly set: ErasureSet;
  readonly key: ObjectPath;
  readonly versionId: string | undefined;
  readonly withContent: boolean;
  /** The positions of the drives whose files are compared, by slot. */
  readonly order: readonly number[];
}

/**
 * The only version of a key in the set of the only pool. Null: fall back to `readKey`. `versionId`: the version must
 * have this id. `withContent`: its content is opened too. The result is a promise only in a cluster.
 */
export function quickRead(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  versionId: string | undefined,
  withContent: boolean,
): QuickVersion | null | Promise<QuickVersion | null> {
  const [set] = sets;
  if (set === undefined || sets.length > 1) return null;
  const quorumSize = minimalQuorum(set);
  if (quorumSize > set.resources.codec.metaComparer.slots.length) return null;
  if (set.isShared && !isWhole(set, key)) return null;

  // Any `quorumSize` drives prove the metadata, so as few nodes as possible are queried. The content needs those with
  // data shards.
  const order = (set.isShared && !withContent ? set.byNode : votersOf(set, key, quorumSize))?.slice(0, quorumSize);
  if (order === undefined) return null;

  const query = { set, key, versionId, withContent, order };
  if (set.isShared) return readInCluster(query);
  const found = takeFiles(query) ? compared(query, true) : null;
  // No commit can have removed the files since they were located, because both happen in one tick.
  return found?.data instanceof DataInFiles ? { ...found, pin: new ReadPin(sets, key) } : found;
}

/**
 * Reads a local drive first. It shows whether querying peers is worthwhile, and whether they have to pin the key.
 * Without one, the peers are asked at once.
 */
function readInCluster(query: Query): Promise<QuickVersion | null> | null {
  const { set, key, withContent } = query;
  const { metaComparer } = set.resources.codec;
  const nearest = set.drives[set.byNode[0] as number];
  const bytes = nearest?.local === null ? NOT_IN_MEMORY : takeFile(nearest, key, metaComparer, 0);
  if (bytes === NOT_IN_MEMORY) return readWithPeers(query, 0, null);
  if (bytes <= 0 || !metaComparer.compare(1)) return null;

  const { from, to } = metaComparer.data(0);
  return !withContent || to > from ? readWithPeers(query, bytes, null) : readPinned(query, bytes);
}

async function readPinned(query: Query, fileBytes: number): Promise<QuickVersion | null> {
  const pin = new ReadPin([query.set], query.key);
  let found: QuickVersion | null = null;
  try {
    pin.holdNodes(query.set);
    found = await readWithPeers(query, fileBytes, pin);
    return found === null ? null : { ...found, pin };
  } finally {
    if (found === null) pin[Symbol.dispose]();
  }
}

/**
 * Does a quick read on a set that has drives in other processes. `fileBytes`: the size that each xl.meta must have; 0 =
 * any. Without a `pin`, content in files is declined.
 */
async function readWithPeers(query: Query, fileBytes: number, pin: ReadPin | null): Promise<QuickVersion | null> {
  const { set, key, order } = query;
  const groups = groupByNode(set.drives, order);
  const remote: number[] = [];
  const requests: Promise<DriveOutcome<MetaCopies | null>>[] = [];
  for (const { node, drives, positions } of groups) {
    const response = node.copyMetas(drives, key, fileBytes);
    for (const position of positions) {
      remote.push(position);
      requests.push(response);
    }
  }

  const { codec, copier, spare } = set.resources;
  const local = order.filter((position) => !remote.includes(position));
  const ownDrives = local.map((position) => set.drives[position] as Drive);
  const copying = local.length === 0 ? null : copier.copy(ownDrives, key, fileBytes);
  const responses = remote.length === 0 ? [] : await set.readTimeout.wait(remote, requests);
  const own = copying instanceof Promise ? await copying : copying;

  // All reads share the slots, so nothing is awaited from here on.
  let isComplete = local.length === 0 || fillSlots(codec.metaComparer, order, local, own);
  if (own !== null) spare.give(own);
  for (const { positions } of groups) {
    const response = responses[remote.indexOf(positions[0] as number)];
    using copies = response?.ok === true ? response.value : null;
    isComplete &&= fillSlots(codec.metaComparer, order, positions, copies?.files ?? null);
  }

  const isPinned = pin !== null && groups.every(({ node }) => pin.isHeldBy(node));
  return isComplete && isWhole(set, key) ? compared(query, isPinned) : null;
}

/** Puts the files of the drives at `positions` into the slots that `order` gives them. False: there are no files. */
function fillSlots(
  metaComparer: MetaComparer,
  order: readonly number[],
  positions: readonly number[],
  files: Copied,
): boolean {
  if (files === null) return false;
  const fileBytes = files.length / positions.length;
  for (let i = 0; i < positions.length; i++) {
    const slot = order.indexOf(positions[i] as number);
    metaComparer.slots[slot]?.set(files.subarray(i * fileBytes, (i + 1) * fileBytes));
    metaComparer.setSize(slot, fileBytes);
  }
  return true;
}

/** The version that the files in the slots prove. `allowsFiles`: its content may be in shard files. */
function compared(query: Query, allowsFiles: boolean): QuickVersion | null {
  const { set, versionId, withContent } = query;
  const { metaComparer } = set.resources.codec;
  const quorumSize = query.order.length;
  if (!metaComparer.compare(quorumSize)) return null;

  const found = decoded(metaComparer);
  if (found === null || !isUsual(found, quorumSize, metaComparer)) return null;
  const { header, body } = found;
  if (versionId !== undefined && header.versionId !== versionId) return null;

  if (!withContent || body.type !== VERSION_TYPE.object)
    return { version: asStored(header, body, SOLE), data: NO_DATA };
  const content = contentOf(header, body, metaComparer);
  if (content === null && !allowsFiles) return null;
  const data = content === null ? filesOf(query, header, body) : new DataInMemory(content);
  return data === null ? null : { version: asStored(header, body, SOLE), data };
}

/** Locates the shard files. Null unless the drives that were read have them, in the order of the shards. */
function filesOf({ set, key, order }: Query, header: XlHeader, body: ObjectVersion): DataInFiles | null {
  const { metaComparer } = set.resources.codec;
  const { dataShards: k, parityShards: m, dataDir, blockSizeBytes: blockBytes } = body;
  const isInFiles = header.usesDataDir && (header.flags & VERSION_FLAG.inlineData) === 0;
  if (!isInFiles || body.sizeBytes <= 0 || body.erasureIndex !== 1 || k + m !== set.size) return null;

  const places = new Array<ShardLocation | null>(k + m).fill(null);
  for (let shard = 0; shard < order.length; shard++) {
    const position = order[shard] as number;
    const { from, to } = metaComparer.data(shard);
    const isInOrder = shard === 0 || metaComparer.shardNumber(shard) === shard + 1;
    if (to > from || !isInOrder || body.distribution[position] !== shard + 1) return null;
    places[shard] = { position, dataDir };
  }

  const layout = { key, k, m, blockBytes, places, parts: storedParts(body) };
  return new DataInFiles(set, header, { layout, hasMore: order.length < set.size });
}

/** Copies the drives' xl.meta into the slots. False: one of them does not have it in memory. */
function takeFiles({ set, key, order }: Query): boolean {
  const { metaComparer } = set.resources.codec;
  for (let n = 0; n < order.length; n++) {
    if (takeFile(set.drives[order[n] as number], key, metaComparer, n) <= 0) return false;
  }
  return true;
}

/** Copies a local drive's xl.meta into a slot. Returns the same values as LocalAccess.copyNow. */
function takeFile(drive: Drive | null | undefined, key: ObjectPath, metaComparer: MetaComparer, slot: number): number {
  const bytes = drive?.local?.copyNow(key, metaComparer.slots[slot] as Uint8Array) ?? 0;
  if (bytes > 0) metaComparer.setSize(slot, bytes);
  return bytes;
}

interface Decoded {
  readonly header: XlHeader;
  readonly body: AnyVersion;
}

/** Decodes the version in the first file; null = it cannot be decoded. */
function decoded({ header, body, lent }: MetaComparer): Decoded | null {
  try {
    return {
      header: readHeader(new MsgpackReader(lent, header.from, header.to), HEADER_VERSION),
      body: readVersion(new MsgpackReader(lent, body.from, body.to)),
    };
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

/** True if `quorumSize` copies prove the version, and clients may see it. */
function isUsual({ header, body }: Decoded, quorumSize: number, metaComparer: MetaComparer): boolean {
  if (header.isFreeVersion || header.type !== body.type || isPurged(body)) return false;
  if (body.type === VERSION_TYPE.deleteMarker) return true;
  if (body.type !== VERSION_TYPE.object || !isReadable(body)) return false;
  if (body.dataShards !== header.ecM || body.dataShards > quorumSize) return false;
  return quorumSize === 1 || metaComparer.shardNumber(0) === body.erasureIndex;
}

/** Joins the inline data shards. Null if they are not all inline, good and in the order of the drives. */
function contentOf({ flags }: XlHeader, body: ObjectVersion, metaComparer: MetaComparer): Uint8Array | null {
  const { sizeBytes, blockSizeBytes, dataShards: k, versionId } = body;
  if (sizeBytes === 0) return NOTHING;
  const isInline = (flags & VERSION_FLAG.inlineData) !== 0 && metaComparer.dataKey === versionId;
  if (!isInline || sizeBytes < 0 || sizeBytes > blockSizeBytes || body.erasureIndex !== 1) return null;

  const shardBytes = shardBytesOf(sizeBytes, k);
  const content = new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer); // the loop fills all of it
  for (let shard = 0; shard * shardBytes < sizeBytes; shard++) {
    const frame = metaComparer.data(shard);
    if (shard > 0 && metaComparer.shardNumber(shard) !== shard + 1) return null;
    if (frame.to - frame.from !== HASH_BYTES + shardBytes || !metaComparer.isGood(frame)) return null;

    const at = shard * shardBytes;
    const from = frame.from + HASH_BYTES;
    metaComparer.lent.text.copy(content, at, from, from + Math.min(shardBytes, sizeBytes - at));
  }
  return content;
}
