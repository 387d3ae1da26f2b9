/**
 * The batch job `replicate` copies versions to or from another server, with the copier of `sherd import`. It reaches
 * the local bucket as an S3 client with its owner's keys and address, so policies and quotas apply as to any client
 * (ADR 0131).
 */

import { S3_SKEW_MS_MAX } from "#base/core/cautious-time.ts";
import { trimEndOf } from "#base/core/formats/trim.ts";
import { textOf } from "#base/core/formats/xml.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { listKeys, type RemoteListedVersion } from "#base/remote/copy/listing.ts";
import { ConnectError, connect, hasBucket, type RemotePrefix, withRetries } from "#base/remote/copy/server.ts";
import { uploadSlots, VersionCopy } from "#base/remote/copy/version-copy.ts";
import { contentHeaders, headVersion, needsCustomerKey, withTags } from "#base/remote/copy/version-details.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { bareEtag, NO_PROXY } from "#base/remote/replica.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { RequestOrigin } from "#domain/iam/principal.ts";
import { rangesOf } from "#domain/object/context/prefix-ranges.ts";
import { BatchError, type Filter, type ReplicateDefinition, type Side } from "./definition.ts";
import { hasLabels, isInTime } from "./selection.ts";
import type { Task, TaskContext, VersionCounter } from "./task.ts";

const NS_PER_MS = 1_000_000n;
const NO_EVENTS = { sent: () => undefined, etagIsNoDigest: () => undefined };

export interface Network {
  readonly transport: Transport;
  /** This node's own S3 port. */
  readonly own: {
    readonly transport: Transport;
    readonly origin: string;
    /** The headers with which a request counts as one from this client. */
    headersFor(client: RequestOrigin): Readonly<Record<string, string>>;
  };
}

/** Connects to both sides and returns the job's task. Throws BatchError if they cannot be used. */
export async function replicateTask(
  context: TaskContext,
  definition: ReplicateDefinition,
  network: Network,
): Promise<Task> {
  const { source, target, flags } = definition;
  const from = await placeOf(context, source, "NoSuchSourceBucket", network);
  const found = await placeOf(context, target, "NoSuchTargetBucket", network);

  const keepsVersions = from.kind !== "s3" && found.kind !== "s3";
  if (keepsVersions && (await isVersioned(from)) && !(await isVersioned(found))) {
    throw new BatchError("Invalid", 'The source has versioning and the target has not: enable it, or use type "s3".');
  }

  const to: RemotePrefix = keepsVersions ? found : { ...found, kind: "s3" };
  const folder = target.prefix === "" ? "" : `${trimEndOf(target.prefix, "/")}/`;
  const copier = new KeyCopier(from, to, folder, flags.filter);

  return async function* (cursor) {
    for (const { prefix, after } of rangesOf(source.prefix, cursor)) {
      for await (const { key, versions } of listKeys({ ...from, prefix }, scopeOf(from), after)) {
        const wanted = keepsVersions ? versions : versions.slice(0, 1).filter(({ isMarker }) => !isMarker);
        const due = wanted.filter(
          ({ modTimeMs }) =>
            !isWrittenSinceStart(context, modTimeMs) && isInTime(flags.filter, context.record, modTimeMs),
        );
        yield { key, visit: due.length === 0 ? null : (outcome) => copier.copyKey(key, due, outcome) };
      }
    }
  };
}

/**
 * Returns whether a version was written after the job started. Such versions may be the job's own copies, which it
 * would copy for ever. One that is dated far ahead comes from a wrong clock, and no later job would copy it either.
 */
function isWrittenSinceStart({ record, objects }: TaskContext, modTimeMs: number): boolean {
  return modTimeMs > record.startedMs && modTimeMs <= objects.clock.nowMs() + S3_SKEW_MS_MAX;
}

function scopeOf({ kind }: RemotePrefix): "current" | "versions" {
  return kind === "s3" ? "current" : "versions";
}

async function placeOf(
  context: TaskContext,
  { endpoint, credentials, bucket, type }: Side,
  ifAbsent: "NoSuchSourceBucket" | "NoSuchTargetBucket",
  { transport, own }: Network,
): Promise<RemotePrefix> {
  const { signal } = context;
  const { clock } = context.objects;
  const client =
    endpoint === undefined
      ? ownClientOf(context, own)
      : new RemoteClient({ origin: endpoint, region: "", credentials }, { transport, clock });

  const name = endpoint === undefined ? "this server" : client.host;
  const credentialsFrom = endpoint === undefined ? "the permissions of the job's owner" : "the job's credentials";
  const server = await connect({ name, client, signal, bucket, credentialsFrom }).catch((error: unknown) => {
    if (!(error instanceof ConnectError)) throw error;
    const isRefused = isRefusal(error.cause, 400, 403);
    throw new BatchError(isRefused ? "Invalid" : "Offline", error.message);
  });

  // By this header a sherd that drops leading slashes knows a server's request, also if it is an ordinary upload.
  const marked = server.kind === "sherd" ? server.client.withHeaders(NO_PROXY) : server.client;
  const kind = type === "s3" && endpoint !== undefined ? type : server.kind;
  const place = { ...server, client: marked, kind, bucket, prefix: "" };
  if (!(await hasBucket(place))) throw new BatchError(ifAbsent, `The bucket ${bucket} does not exist on ${name}.`);
  return place;
}

function ownClientOf({ objects, owner, record }: TaskContext, own: Network["own"]): RemoteClient {
  const { clock, region } = objects;
  const { userAgent } = record.origin;
  const endpoint = { origin: own.origin, region, credentials: owner.credentials() };
  const headers = { ...own.headersFor(record.origin), "user-agent": userAgent || "sherd" };
  return new RemoteClient(endpoint, { transport: own.transport, clock }, headers);
}

async function isVersioned(place: RemotePrefix): Promise<boolean> {
  const request = { method: "GET", bucket: place.bucket, query: { versioning: "" }, signal: place.signal } as const;
  const { xml } = await withRetries(place, () => place.client.callXml(request, "VersioningConfiguration"));
  return Boolean(textOf(xml, "Status"));
}

class KeyCopier {
  private readonly copier: VersionCopy;

  /** Prepares the copying from one bucket to another. `folder` is put before each key at the target. */
  constructor(
    private readonly from: RemotePrefix,
    private readonly to: RemotePrefix,
    private readonly folder: string,
    private readonly filter: Filter,
  ) {
    this.copier = new VersionCopy(from, to, uploadSlots(), folder);
  }

  /**
   * Copies the versions of a key, oldest first. An interrupted job then shows an older state of the key, and no marker
   * without its object.
   */
  async copyKey(key: string, newestFirst: readonly RemoteListedVersion[], outcome: VersionCounter): Promise<void> {
    const versions = newestFirst.toReversed();
    let sameMs = 0n;
    for (const [at, version] of versions.entries()) {
      // Listings show milliseconds. Versions that share one get nanoseconds that keep their order.
      sameMs = versions[at - 1]?.modTimeMs === version.modTimeMs ? sameMs + 1n : 0n;
      const counted = { isDeleteMarker: version.isMarker, sizeBytes: version.size };
      const modTimeNs = BigInt(version.modTimeMs) * NS_PER_MS + sameMs;

      await outcome.attempt(version.versionId, counted, () =>
        this.copy(key, version, modTimeNs).catch((error: unknown) => {
          throw needsCustomerKey(error) ? new BatchError("Invalid", "it is encrypted with a customer key") : error;
        }),
      );
    }
  }

  private async copy(key: string, version: RemoteListedVersion, modTimeNs: bigint): Promise<boolean> {
    const { to, copier } = this;
    if (!(await this.hasLabels(key, version))) return false;

    copier.target.requireKey(this.folder + key);
    if (to.kind === "s3") {
      // A plain PUT that is repeated would add a version.
      const there = await withRetries(to, () => headVersion(to, this.folder + key, undefined));
      if (bareEtag(there?.get("etag")) === version.etag) return true;
    }

    if ((await copier.copy(key, version, modTimeNs, NO_EVENTS)) !== "changed") return true;
    const now = await withRetries(this.from, () => headVersion(this.from, key, copier.idAtSource(version)));
    if (now === null) return false;
    throw new BatchError("Invalid", "it was overwritten while it was being copied");
  }

  private async hasLabels(key: string, version: RemoteListedVersion): Promise<boolean> {
    const { from, filter } = this;
    if (filter.tags.length + filter.metadata.length === 0) return true;
    if (version.isMarker) return false;

    const id = this.copier.idAtSource(version);
    const headers = await withRetries(from, async () => {
      const head = await headVersion(from, key, id);
      return head === null ? null : await withTags(from, key, id, head);
    });
    if (headers === null) return false;

    return hasLabels(filter, "some", {
      tagging: headers.get("x-amz-tagging") ?? "",
      metadata: contentHeaders(headers),
    });
  }
}
