/** Copies one version from one server to another, as a replica. Throws RemoteError. */
import { Semaphore } from "#base/core/semaphore.ts";
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import { isMissing, isRefusal, RemoteError } from "../errors.ts";
import { bareEtag, type Replica, type ReplicaPart, type ReplicaSettings } from "../replica.ts";
import { ReplicaTarget } from "../replica-target.ts";
import type { RemoteListedVersion } from "./listing.ts";
import { type RemotePrefix, withRetries } from "./server.ts";
import {
  checksumOf,
  type Headers,
  headersOfCopy,
  headVersion,
  partsOf,
  readRequest,
  settingsOf,
  settingsText,
  tagsText,
  withTags,
} from "./version-details.ts";

/** Each has four GETs and four PUTs open. `fetch` queues requests beyond 256, and a PUT would wait for its GET. */
const UPLOADS_AT_ONCE = 8;
/** For a version whose own parts are unknown and that is too large for one PUT. */
const SINGLE_PUT_BYTES_MAX = 5 * 1024 ** 3;
const PART_BYTES = 1024 ** 3;
/** Up to this difference from the target's, this machine's clock counts as right. */
const CLOCK_SKEW_MS_MAX = 3_000;

/** "present": the target declined the version. "changed": the source no longer has it as it was listed. */
export type CopyOutcome = "stored" | "present" | "changed";

export interface CopyEvents {
  sent(bytes: number): void;
  /** Called when the content was copied although its MD5 is not its ETag. */
  etagIsNoDigest(): void;
}

/** Bounds the multipart copies of all buckets together. */
export function uploadSlots(): Semaphore {
  return new Semaphore(UPLOADS_AT_ONCE);
}

export class VersionCopy {
  readonly target: ReplicaTarget;

  constructor(
    private readonly from: RemotePrefix,
    private readonly to: RemotePrefix,
    private readonly uploads: Semaphore,
    /** Put before each key that `copy` writes. */
    private readonly folder = "",
  ) {
    const client = to.kind === "s3" ? to.client : to.client.withHeaders({ "x-sherd-import": "true" });
    this.target = new ReplicaTarget(client, to.bucket, to.kind, to.keepsAnyKey);
  }

  /** The id by which the source knows a listed version. Of plain S3 only current objects are listed. */
  idAtSource({ versionId }: RemoteListedVersion): string | undefined {
    return this.from.kind === "s3" ? undefined : versionId;
  }

  /**
   * Copies one version or delete marker. Returns "changed" if the source has changed since it was listed. Throws
   * RemoteError if a request to either server fails for another reason.
   */
  async copy(key: string, version: RemoteListedVersion, modTimeNs: bigint, events: CopyEvents): Promise<CopyOutcome> {
    if (version.isMarker) {
      const marker = { key: this.folder + key, versionId: version.versionId, modTimeNs };
      return (await withRetries(this.to, () => this.target.putMarker(marker, this.to.signal))).outcome;
    }

    try {
      if (version.etag.includes("-") || version.size > SINGLE_PUT_BYTES_MAX) {
        return await this.copyParts(key, version, modTimeNs, events);
      }
      return await this.copyWhole(key, version, modTimeNs, events);
    } catch (error) {
      // The target's 412 and 404 are outcomes or other errors, so these are the source's.
      const isGone = isMissing(error) && (error as RemoteError).s3Code !== "NoSuchUpload";
      if (isGone || isRefusal(error, 412, 405)) return "changed";
      throw error;
    }
  }

  /**
   * Gives the target the tags, retention and hold of the source. Returns whether they differed. Throws RemoteError if a
   * request fails, or if the target keeps its own settings.
   */
  copySettings(key: string, version: RemoteListedVersion): Promise<boolean> {
    return withRetries(this.to, async () => {
      const found = await this.differingSettings(key, version);
      if (found === null) return false;

      const { source, copy, timeNs } = found;
      const wanted = settingsOf(source, timeNs);
      const old = settingsOf(copy, timeNs);
      await this.sendSettings(key, version, source, {
        tags: wanted.tags ?? { value: "", timeNs },
        retention: wanted.retention ?? (old.retention && { value: null, timeNs }),
        legalHold: wanted.legalHold ?? (old.legalHold && { value: "OFF" as const, timeNs }),
      });

      const after = await readSettings(this.to, key, version.versionId);
      if (after === null || settingsText(after) === settingsText(source)) return true;
      throw new RemoteError("BadResponse", `${this.to.name} keeps its own tags or locks: they are newer or stronger`);
    });
  }

  /**
   * Gives the target a hold or a longer retention that only the source has, and changes nothing else. "stronger": the
   * target has more locks than the source. Throws if the tags differ, or the source's retention cannot be added.
   */
  addLocks(key: string, version: RemoteListedVersion): Promise<"equal" | "added" | "stronger"> {
    return withRetries(this.to, async () => {
      const found = await this.differingSettings(key, version);
      if (found === null) return "equal";

      const { source, copy, timeNs } = found;
      const nowMs = Number(timeNs / 1_000_000n);
      const wanted = settingsOf(source, timeNs);
      // With the version's own time these lose against whatever a client changes meanwhile.
      const kept = settingsOf(copy, BigInt(version.modTimeMs) * 1_000_000n);

      const addsHold = wanted.legalHold?.value === "ON" && kept.legalHold?.value !== "ON";
      const lacksRetention = !retainsAsMuch(kept, wanted, nowMs);
      const addsRetention = lacksRetention && retainsAsMuch(wanted, kept, nowMs);
      if (addsHold || addsRetention) {
        await this.sendSettings(key, version, source, {
          tags: kept.tags,
          retention: addsRetention ? wanted.retention : kept.retention,
          legalHold: addsHold ? wanted.legalHold : kept.legalHold,
        });
      }

      const differs = (what: string): RemoteError =>
        new RemoteError("BadResponse", `${this.from.name} has ${what}; ${this.to.name} keeps its own`);
      if (lacksRetention && !addsRetention) throw differs("another mode of retention");
      if (tagsText(source) !== tagsText(copy)) throw differs("other tags");
      return addsHold || addsRetention ? "added" : "stronger";
    });
  }

  /** Returns the headers of both sides, and the time for a change. Null if the settings are equal or one is gone. */
  private async differingSettings(
    key: string,
    version: RemoteListedVersion,
  ): Promise<{ source: Headers; copy: Headers; timeNs: bigint } | null> {
    // The later change wins at the target. The time is taken before the source is read, so that of two concurrent
    // copies the one with the older settings loses.
    const nowMs = this.to.client.clock.nowMs();
    const [source, copy] = await Promise.all([
      readSettings(this.from, key, this.idAtSource(version)),
      readSettings(this.to, key, version.versionId),
    ]);
    if (source === null || copy === null || settingsText(source) === settingsText(copy)) return null;

    // The target's clock counts if this machine's is off: the target refuses times in its future.
    const targetMs = Date.parse(copy.get("date") ?? "") || nowMs;
    const changedMs = Math.abs(nowMs - targetMs) < CLOCK_SKEW_MS_MAX ? nowMs : targetMs;
    return { source, copy, timeNs: BigInt(Math.max(version.modTimeMs + 1, changedMs)) * 1_000_000n };
  }

  private async sendSettings(
    key: string,
    version: RemoteListedVersion,
    source: Headers,
    settings: ReplicaSettings,
  ): Promise<void> {
    const replica = { ...this.replicaOf(key, version, BigInt(version.modTimeMs) * 1_000_000n, source), settings };
    await this.target.copySettings(replica, this.to.signal);
  }

  private async copyWhole(
    key: string,
    version: RemoteListedVersion,
    modTimeNs: bigint,
    events: CopyEvents,
  ): Promise<CopyOutcome> {
    const id = this.idAtSource(version);
    const attempt = async (checksEtag: boolean): Promise<CopyOutcome> => {
      using response = await this.from.client.send(readRequest(this.from, "GET", key, id));
      if (!isAsListed(version, response.headers)) return "changed";

      const replica = this.replicaOf(key, version, modTimeNs, await withTags(this.from, key, id, response.headers));
      const isKmsEncrypted = /kms/.test(response.headers.get("x-amz-server-side-encryption") ?? "");
      const isDigest = /^[0-9a-f]{32}$/.test(replica.etag) && !isKmsEncrypted;
      const md5 = checksEtag && isDigest ? replica.etag : undefined;

      const content = (_: number, sink: ByteSink): Promise<void> => pump(response.body, sink, events);
      return (await this.target.put({ ...replica, md5 }, content, { signal: this.to.signal })).outcome;
    };

    // A wrong digest is treated as corruption in transit the first time. If it recurs, the source's ETag is not the
    // content's MD5.
    for (let tries = 0; tries < 2; tries++) {
      try {
        return await withRetries(this.to, () => attempt(true));
      } catch (error) {
        if (!isRefusal(error, 400) || error.s3Code !== "BadDigest") throw error;
      }
    }

    const outcome = await withRetries(this.to, () => attempt(false));
    if (outcome === "stored") events.etagIsNoDigest();
    return outcome;
  }

  private async copyParts(
    key: string,
    version: RemoteListedVersion,
    modTimeNs: bigint,
    events: CopyEvents,
  ): Promise<CopyOutcome> {
    const { from, to } = this;
    const id = this.idAtSource(version);

    let uploadId: string | undefined;
    const onUpload = (created: string): Promise<void> => {
      uploadId = created;
      return Promise.resolve();
    };

    await this.uploads.acquire(1);
    try {
      const replica = await withRetries(from, () => this.describeParts(key, version, modTimeNs));
      if (replica === null) return "changed";

      const ranges = rangesOf(replica);
      const content = async (index: number, sink: ByteSink): Promise<void> => {
        const range = ranges[index];
        if (range === undefined || range.size === 0) return;

        const request = readRequest(from, "GET", key, id);
        // If-Match keeps the parts of two objects apart when a client overwrites the key meanwhile.
        const headers = {
          ...request.headers,
          range: `bytes=${range.offset}-${range.offset + range.size - 1}`,
          "if-match": `"${replica.etag}"`,
        };
        using response = await from.client.send({ ...request, headers }).catch((error: unknown) => {
          throw isRefusal(error, 412) ? new SourceChanged() : error;
        });
        await pump(response.body, sink, events);
      };

      const put = () => this.target.put(replica, content, { signal: to.signal, uploadId, onUpload });
      const { outcome } = await withRetries(to, put);
      uploadId = undefined;
      return outcome;
    } catch (error) {
      if (error instanceof SourceChanged) return "changed";
      throw error;
    } finally {
      this.uploads.release(1);
      if (uploadId !== undefined) await this.target.abortUpload(this.folder + key, uploadId);
    }
  }

  private async describeParts(key: string, version: RemoteListedVersion, modTimeNs: bigint): Promise<Replica | null> {
    const id = this.idAtSource(version);
    const headers = await headVersion(this.from, key, id);
    if (headers === null || !isAsListed(version, headers)) return null;

    const replica = this.replicaOf(key, version, modTimeNs, await withTags(this.from, key, id, headers));
    const parts = await partsOf(this.from, key, id, headers);
    const canCompose = parts?.every((part) => part.checksum !== null) === true;
    const checksum = replica.checksum?.type === "COMPOSITE" && !canCompose ? null : replica.checksum;

    if (parts !== null) return { ...replica, checksum, parts };
    if (replica.size > SINGLE_PUT_BYTES_MAX) return { ...replica, checksum: null, parts: evenParts(replica.size) };
    return { ...replica, checksum };
  }

  private replicaOf(
    key: string,
    { versionId, etag, size }: RemoteListedVersion,
    modTimeNs: bigint,
    headers: Headers,
  ): Replica {
    return {
      key: this.folder + key,
      versionId,
      modTimeNs,
      etag,
      size,
      headers: headersOfCopy(this.from, headers),
      checksum: checksumOf(headers),
      parts: null,
      settings: settingsOf(headers, modTimeNs),
    };
  }
}

/** Carries the source's 412 through `ReplicaTarget.put`, which would take it for the target's. */
class SourceChanged extends Error {}

async function readSettings(place: RemotePrefix, key: string, id: string | undefined): Promise<Headers | null> {
  const headers = await headVersion(place, key, id);
  return headers === null ? null : await withTags(place, key, id, headers);
}

/** Whether the retention of `one` is at least as long and as strict as that of `other`. */
function retainsAsMuch(one: ReplicaSettings, other: ReplicaSettings, nowMs: number): boolean {
  const has = one.retention?.value;
  const needs = other.retention?.value;
  if (!needs || Date.parse(needs.until) <= nowMs) return true;
  if (!has || Date.parse(has.until) < Date.parse(needs.until)) return false;
  return has.mode === "COMPLIANCE" || needs.mode !== "COMPLIANCE";
}

/**
 * Whether a response's headers belong to the listed version. The version "null" may have been overwritten since it was
 * listed.
 */
function isAsListed(version: RemoteListedVersion, headers: Headers): boolean {
  const isNewer = Date.parse(headers.get("last-modified") ?? "") > version.modTimeMs + 1_000;
  return !isNewer && bareEtag(headers.get("etag")) === version.etag;
}

/** Where each part is in the content. A version without parts has one range. */
function rangesOf(replica: Replica): { readonly offset: number; readonly size: number }[] {
  const ranges = [];
  let offset = 0;
  for (const { size } of replica.parts ?? [replica]) {
    ranges.push({ offset, size });
    offset += size;
  }
  return ranges;
}

export function evenParts(size: number): ReplicaPart[] {
  return Array.from({ length: Math.ceil(size / PART_BYTES) }, (_, index) => ({
    number: index + 1,
    size: Math.min(PART_BYTES, size - index * PART_BYTES),
    checksum: null,
  }));
}

async function pump(source: ByteSource, sink: ByteSink, events: CopyEvents): Promise<void> {
  for (let block = await source.next(); block !== null; block = await source.next()) {
    await sink.write(block);
    events.sent(block.length);
  }
}
