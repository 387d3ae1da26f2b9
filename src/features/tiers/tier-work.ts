/**
 * The steps that change where a version's data are: transition, restore, recall, and the deletion of remote objects.
 * Each may be repeated, run twice at once, or be cut off anywhere. All throw QuorumError, RemoteError or ObjectError.
 */

import { assert } from "#base/core/assert.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Peers } from "#base/core/peers.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { dueAfter } from "#domain/bucket/lifecycle.ts";
import { hasStarted } from "#domain/bucket/lifecycle-start.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { ObjectEvent } from "#domain/object/context/events.ts";
import {
  HASHES_KEY,
  type KeyName,
  mustStayLocal,
  REMOTE_KEYS,
  RESTORE_DAYS_KEY,
  RESTORE_KEY,
  RESTORE_KEYS,
  RESTORING,
  type RemoteData,
  remoteDataOf,
  remoteEntries,
  restoredUntil,
  restoredUntilMs,
} from "#domain/object/context/remote-data.ts";
import { textOf } from "#domain/object/context/replication-meta.ts";
import { versionInfo } from "#domain/object/context/version-info.ts";
import { dueTransitions } from "#domain/object/expire-key.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { type Rewrite, rewriteVersion } from "#store/erasure/move/rewrite-version.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { CommitRequest, StoredVersion } from "#store/erasure/store.ts";
import { HashingSource, removeHashes } from "./block-hashes.ts";
import { type JournalRecord, readRecord, removeRecord, writeRecord } from "./journal.ts";
import { PART_BYTES, type TierClient } from "./tier-client.ts";
import { isTampered, TierReader } from "./tier-reader.ts";
import type { TierRegistry } from "./tier-registry.ts";
import { TransitionFailures } from "./transition-failures.ts";

/** In a version that is being uploaded: the name of the only remote object that its transition may commit. */
const CLAIM_KEY = "x-minio-internal-sherd-transition";
/** How long a record waits for the change that it announces. It affects wasted work and orphans, never data. */
const GRACE_MS = 24 * 3_600_000;
/** After a timeout, work on that tier fails at once for this long, or until it responds to a probe. */
const BACKOFF_MS = 120_000;
const EVENT_NAMES = { transitioned: "s3:ObjectTransition:Complete", restored: "s3:ObjectRestore:Completed" } as const;

/** Decides on the download of a restore: it calls `download`, or leaves it to somebody else. */
export type DownloadGate = (download: () => Promise<void>, place: KeyName) => Promise<void>;

export class TierWork {
  readonly totals = { transitions: 0, transitionedBytes: 0, restores: 0, deletes: 0, failures: 0 };
  readonly failures: TransitionFailures;
  /** Tier → the elapsed time of its last timeout. */
  private readonly timedOutMs = new Map<string, number>();
  private readonly reader: TierReader;

  constructor(
    private readonly objects: ObjectContext,
    private readonly pools: Pools,
    private readonly registry: TierRegistry,
    peers: Peers,
  ) {
    this.reader = new TierReader(
      objects,
      () => objects.transforms.tierWorkBlocks,
      (tier, send) => this.request(tier, send),
    );
    this.failures = new TransitionFailures(objects.clock, peers);
  }

  /** Moves the versions of a key that the bucket's rules make due. */
  async transitionKey(place: KeyName): Promise<void> {
    const { objects } = this;
    const bucket = await objects.buckets.get(place.bucket);
    if (bucket === null || !hasStarted(bucket)) return;

    const stored = await objects.store.readAllVersions(place.bucket, place.key);
    const moves = dueTransitions(objects, bucket, place.key, stored, objects.time.nowMs());

    for (const [at, { version, tier }] of moves.entries()) {
      const due = stored.find(({ versionId }) => versionId === version.versionId) as StoredVersion;
      try {
        await this.transition(place, due, tier);
      } catch (error) {
        const oldestMs = moves.slice(at).reduce((least, { dueMs }) => Math.min(least, dueMs), Number.POSITIVE_INFINITY);
        // On drives that were off for days the cautious time lags, and a version can be dated after it (ADR 0064).
        const ageMs = Math.max(0, objects.time.nowMs() - oldestMs);
        this.failures.failed(place, ageMs, `${tier}: ${messageOf(error)}`);
        throw error;
      }
    }
    this.failures.settled(place);
  }

  /**
   * Moves a version to a tier in four steps: claim, record, upload, commit. The claim precedes the record, and the
   * sweep withdraws it before it deletes. So an object that a sweep has deleted can never be committed, however slow
   * this node is.
   */
  private async transition(place: KeyName, { versionId, writeStamp }: StoredVersion, tier: string): Promise<void> {
    const { store, rng, time } = this.objects;
    const client = await this.registry.clientOf(tier);
    const id = rng.uuid();
    const folder = Bun.hash.xxHash3(`${this.pools.options.deploymentId}/${place.bucket}`).toString(16);
    const name = `${folder}/${id.slice(0, 2)}/${id.slice(2, 4)}/${id}`;

    // A tier that is down must not cost commits and records.
    await this.request(tier, () => client.head({ name, versionId: "" }));

    const claim = { kind: "patch", versionId, metaSys: new Map([[CLAIM_KEY, Buffer.from(name)]]) } as const;
    const decide = (current: StoredVersion | null) => (current?.writeStamp === writeStamp ? claim : null);
    await this.patch(place, { versionId }, decide);
    await using reader = await store.openVersion(place.bucket, place.key, versionId);
    if (reader === null || textOf(reader.version.metaSys, CLAIM_KEY) !== name) return;

    const { sizeBytes } = reader.version;
    const intent = { remote: { tier, name, versionId: "" }, isMultipart: sizeBytes > PART_BYTES };
    const record = { kind: "upload", ...place, createdMs: time.nowMs(), ...intent } as const;
    const path = await writeRecord(store, name, record);
    const finish = (): Promise<void> => this.settleUpload(record).then(() => removeRecord(store, path, record));

    try {
      const source = new HashingSource(store, name, reader, sizeBytes);
      const remote = { tier, name, versionId: await client.write(name, source, sizeBytes) };
      const hashes = await source.finish();

      const isMoved = await this.withEvent(place, reader.version, "transitioned", () =>
        this.rewrite(place, versionId, null, (current, _, metaSys) => {
          for (const [entry, value] of remoteEntries(remote)) metaSys.set(entry, value);
          metaSys.set(HASHES_KEY, hashes);
          metaSys.delete(CLAIM_KEY);

          // The version was due, its upload began, and then a client has put it under COMPLIANCE.
          if (mustStayLocal(this.objects, current.metaUsr, time.nowMs())) return false;
          return textOf(current.metaSys, CLAIM_KEY) === name;
        }),
      );
      if (isMoved) {
        this.totals.transitions++;
        this.totals.transitionedBytes += sizeBytes;
      }
    } catch (error) {
      const failed = await this.eventOf(place, reader.version, "s3:ObjectTransition:Failed");
      if (failed !== null) this.objects.hooks.events.publishLater(failed);

      // An upload without a response may still arrive, so its record stays for the sweep.
      if (error instanceof RemoteError && error.code === "Refused") await finish();
      throw error;
    }
    await finish();
  }

  /** Does what a journal record asks for, and removes the record if no further work can follow from it. */
  async settle(path: string): Promise<void> {
    const record = await readRecord(this.objects.store, path);
    if (record !== null) await this.settleRecord(path, record, (download) => download());
  }

  /** Like `settle`, for a record that has been read. */
  async settleRecord(path: string, record: JournalRecord, gate: DownloadGate): Promise<void> {
    const { store, time } = this.objects;
    const isOld = Math.abs(time.nowMs() - record.createdMs) > GRACE_MS;

    let isDone = isOld;
    if (record.kind === "release") {
      const areAllDeleted = await this.deleteUnnamed(record, record.remotes, record.recalledId);
      isDone = isOld || areAllDeleted;
    } else if (record.kind === "restore" && record.isRecall === true) {
      const mayBeInTier = await this.settleRecall(record, record.versionId, gate);
      isDone = isOld && !mayBeInTier;
    } else if (record.kind === "restore") {
      const mayHaveCopy = await this.settleRestore(record, record.versionId, gate);
      isDone = isOld && !mayHaveCopy;
    } else if (isOld) {
      await this.settleUpload(record);
    }

    if (isDone) await removeRecord(store, path, record);
  }

  private async settleUpload(record: Extract<JournalRecord, { kind: "upload" }>): Promise<void> {
    const { bucket, key, remote, isMultipart } = record;
    const metaSys = new Map([[CLAIM_KEY, null]]);
    await this.patch({ bucket, key }, "latest", (_, versionOf) => {
      const claimed = versionOf.all().find((version) => textOf(version.metaSys, CLAIM_KEY) === remote.name);
      return claimed === undefined ? null : { kind: "patch", versionId: claimed.versionId, metaSys };
    });

    const isDeleted = await this.deleteUnnamed({ bucket, key }, [remote]);
    if (!isDeleted || !isMultipart) return;

    const client = await this.registry.clientOf(remote.tier);
    await client.abortUploads(remote.name);
  }

  /**
   * Deletes the objects that no version of the key names or claims. Returns whether those were all. `recalledId`: a
   * version that was copied from them, and must be durable first.
   */
  async deleteUnnamed({ bucket, key }: KeyName, remotes: readonly RemoteData[], recalledId?: string): Promise<boolean> {
    const versions = await this.objects.store.readAllVersions(bucket, key);
    const named = new Set(versions.flatMap((one) => [remoteDataOf(one)?.name, textOf(one.metaSys, CLAIM_KEY)]));
    const unnamed = remotes.filter(({ name }) => name !== "" && !named.has(name));

    const recalled = versions.find((one) => one.versionId === recalledId && !one.isDeleteMarker && !one.isPurged);
    if (recalled !== undefined && unnamed.length > 0) await this.objects.store.ensureDurable(bucket, key, recalled);

    for (const remote of unnamed) {
      await this.request(remote.tier, (client) => client.remove(remote));
      await removeHashes(this.objects.store, remote.name);
      this.totals.deletes++;
    }
    return unnamed.length === remotes.length;
  }

  /** Recalls the version if it is under COMPLIANCE in a tier. Returns whether it was found so. */
  private async settleRecall({ bucket, key }: KeyName, versionId: string, gate: DownloadGate): Promise<boolean> {
    const { store, time } = this.objects;
    const version = await store.readVersion(bucket, key, versionId);
    const remote = version === null ? null : remoteDataOf(version);
    if (version === null || remote === null) return false;
    if (!mustStayLocal(this.objects, version.metaUsr, time.nowMs())) return false;

    const place = { bucket, key };
    const download = async (): Promise<void> => {
      await this.recall(place, version, remote);
    };
    await gate(download, place);
    return true;
  }

  /** Makes a requested copy, or frees an expired one. Returns whether the version may still have a copy. */
  private async settleRestore(place: KeyName, versionId: string, gate: DownloadGate): Promise<boolean> {
    const { store, time } = this.objects;
    const version = await store.readVersion(place.bucket, place.key, versionId);
    const remote = version === null ? null : remoteDataOf(version);
    if (version === null || remote === null) return false;

    if (version.metaUsr.get(RESTORE_KEY) === RESTORING) {
      await gate(() => this.makeCopy(place, version, remote), place);
      return true;
    }

    const untilMs = restoredUntilMs(version);
    if (untilMs === null || untilMs > time.nowMs()) return untilMs !== null;

    let isFreed = false;
    const free = async (): Promise<void> => {
      isFreed = await this.freeCopy(place, version, remote);
    };
    await gate(free, place);
    return !isFreed;
  }

  private async makeCopy(place: KeyName, version: StoredVersion, remote: RemoteData): Promise<void> {
    const days = Number(version.metaUsr.get(RESTORE_DAYS_KEY)) || 1;
    const until = restoredUntil(dueAfter(this.objects.time.nowMs(), days));
    const download = async (): Promise<boolean> => {
      const source = await this.reader.sourceOf(place, version, remote);
      return await this.rewrite(place, version.versionId, source, (current, metaUsr) => {
        metaUsr.set(RESTORE_KEY, until);
        return isSameRestore(current, version);
      });
    };

    try {
      const isRestored = await this.withEvent(place, version, "restored", download);
      if (isRestored) this.totals.restores++;
    } catch (error) {
      // Withdraw the request, or every sweep would download the object again.
      if (isTampered(error)) await this.patchRestore(place, version, new Map(RESTORE_KEYS.map((name) => [name, null])));
      throw error;
    }
  }

  /** Returns whether the copy was freed. It may be the last good one: then it stays, and is served. */
  private async freeCopy(place: KeyName, version: StoredVersion, remote: RemoteData): Promise<boolean> {
    try {
      await this.requireIntact(place, version, remote);
    } catch (error) {
      const tomorrow = restoredUntil(dueAfter(this.objects.time.nowMs(), 1));
      if (isTampered(error)) await this.patchRestore(place, version, new Map([[RESTORE_KEY, tomorrow]]));
      throw error;
    }

    return await this.rewrite(place, version.versionId, null, (current, metaUsr) => {
      for (const name of RESTORE_KEYS) metaUsr.delete(name);
      return isSameRestore(current, version);
    });
  }

  private patchRestore(
    place: KeyName,
    seen: StoredVersion,
    metaUsr: ReadonlyMap<string, string | null>,
  ): Promise<void> {
    const { versionId } = seen;
    return this.patch(place, { versionId }, (current) =>
      current !== null && isSameRestore(current, seen) ? { kind: "patch", versionId, metaUsr } : null,
    );
  }

  /** Downloads and verifies a remote object. Throws ObjectTampered if the remote object is missing or has changed. */
  private async requireIntact(place: KeyName, version: StoredVersion, remote: RemoteData): Promise<void> {
    const found = await this.request(remote.tier, (client) => client.head(remote));
    if (found?.sizeBytes !== version.sizeBytes) {
      const message = `${remote.name} is missing in the tier ${remote.tier}, or has another size.`;
      throw new ObjectError("ObjectTampered", message);
    }

    await this.reader.verify(place, version, remote);
  }

  /** Brings a version back to the drives permanently, and deletes its remote object. */
  async recall(place: KeyName, version: StoredVersion, remote: RemoteData): Promise<boolean> {
    const { store, time } = this.objects;
    const record = { kind: "release", ...place, createdMs: time.nowMs(), remotes: [remote] } as const;
    const path = await writeRecord(store, this.objects.rng.uuid(), { ...record, recalledId: version.versionId });

    // A restored copy saves the download, and is the way back from a tier that has damaged its own.
    const isRestored = (restoredUntilMs(version) ?? 0) > time.nowMs();
    await using copy = isRestored ? await store.openVersion(place.bucket, place.key, version.versionId) : null;
    const isUsable = copy !== null && copy.version.writeStamp === version.writeStamp;
    const source = isUsable ? copy : await this.reader.sourceOf(place, version, remote);

    const isBack = await this.rewrite(place, version.versionId, source, (current, metaUsr, metaSys) => {
      for (const name of RESTORE_KEYS) metaUsr.delete(name);
      for (const name of REMOTE_KEYS) metaSys.delete(name);
      return remoteDataOf(current)?.name === remote.name;
    });

    await this.settle(path);
    return isBack;
  }

  /** Runs a rewrite that brings the version into `state`, and publishes its event if it succeeds. */
  private async withEvent(
    place: KeyName,
    version: StoredVersion,
    state: keyof typeof EVENT_NAMES,
    rewrite: () => Promise<boolean>,
  ): Promise<boolean> {
    const event = await this.eventOf(place, version, EVENT_NAMES[state]);
    if (event === null) return await rewrite();

    const outcome = { state, versionId: version.versionId, modTimeNs: version.modTimeNs };
    let isDone = false;
    await this.objects.hooks.events.publishAround([{ ...event, outcome }], async () => {
      isDone = await rewrite();
      return isDone ? [event] : [];
    });
    return isDone;
  }

  /** Builds the event for a version, or returns null if nobody wants the bucket's events. */
  private async eventOf(place: KeyName, version: StoredVersion, name: string): Promise<ObjectEvent | null> {
    const bucket = await this.objects.buckets.get(place.bucket);
    if (bucket === null || !this.objects.hooks.events.isWanted(bucket)) return null;

    const content = versionInfo(bucket.name, place.key, version);
    return { name, bucket, key: place.key, by: "ILM-Transition", versionId: version.versionId, content };
  }

  private async patch(place: KeyName, reads: CommitRequest["reads"], decide: CommitRequest["decide"]): Promise<void> {
    const bucket = await this.objects.buckets.get(place.bucket);
    if (bucket === null) return;

    const by = { accessKey: null, signal: NEVER_ABORTED };
    const target = { ...place, by, origin: "server", cause: "lifecycle" } as const;
    await new VersionWrite(this.objects, bucket, target).commit(reads, decide);
  }

  /**
   * Sends a request to a tier, unless the tier has timed out recently. All tiers share the queues. Without the backoff,
   * a frozen tier would occupy them for one timeout per key.
   */
  private async request<T>(tier: string, send: (client: TierClient) => Promise<T>): Promise<T> {
    const { clock } = this.objects;
    const timedOutMs = this.timedOutMs.get(tier) ?? Number.NEGATIVE_INFINITY;
    if (clock.elapsedMs() - timedOutMs < BACKOFF_MS) {
      throw new RemoteError("Timeout", `the tier ${tier} has not responded recently`);
    }

    const client = await this.registry.clientOf(tier);
    try {
      return await send(client);
    } catch (error) {
      if (error instanceof RemoteError && error.code === "Timeout") this.backOff(tier, client);
      throw error;
    }
  }

  /**
   * Pauses the requests to a tier, and ends the pause early if a probe succeeds. The tier may hang on one object only,
   * which must not stop the work on all others.
   */
  private backOff(tier: string, client: TierClient): void {
    this.timedOutMs.set(tier, this.objects.clock.elapsedMs());
    client.head({ name: "probe", versionId: "" }).then(
      () => this.timedOutMs.delete(tier),
      () => "the backoff stays",
    );
  }

  private rewrite(
    { bucket, key }: KeyName,
    versionId: string,
    data: Rewrite["data"],
    edit: Rewrite["edit"],
  ): Promise<boolean> {
    const checked: Rewrite["edit"] = (current, metaUsr, metaSys) => {
      if (!edit(current, metaUsr, metaSys)) return false;

      assert(data !== null || remoteDataOf({ metaSys }) !== null, "a version keeps its data or names them in a tier");
      return true;
    };
    return rewriteVersion(this.pools, { bucket, key, versionId, data, edit: checked });
  }
}

/** Whether no other restore or transition has come in between. */
function isSameRestore(current: StoredVersion, seen: StoredVersion): boolean {
  const isSameRemote = remoteDataOf(current)?.name === remoteDataOf(seen)?.name;
  return isSameRemote && current.metaUsr.get(RESTORE_KEY) === seen.metaUsr.get(RESTORE_KEY);
}
