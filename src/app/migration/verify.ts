/** Compares buckets on two servers, and changes nothing. Each difference is a problem of the tally. */
import { decodeMetadata } from "#base/core/formats/rfc2047.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { type KeyPair, listKey, listKeys, mergeKeys, type RemoteListedVersion } from "#base/remote/copy/listing.ts";
import { hasBucket, listBuckets, type RemotePrefix, withRetries } from "#base/remote/copy/server.ts";
import {
  checksumOf,
  contentHeaders,
  type Headers,
  needsCustomerKey,
  readRequest,
  settingsText,
  withTags,
} from "#base/remote/copy/version-details.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { ListScope } from "#base/remote/list-page.ts";
import type { ImportTally } from "./report.ts";

const DEFAULT_TYPE = /^(?:binary|application)\/octet-stream$/;
/** For each line of `settingsText`. */
const SETTING_DIFFERENCES = ["the tags differ", "the retention differs", "the legal hold differs"];

export interface VerifyRules {
  /** Whether metadata and content are read and compared too. */
  readonly deep: boolean;
  readonly workers: number;
}

/** Compares two buckets, or all buckets if the operands name none. Throws RemoteError if a listing fails. */
export async function verify(a: RemotePrefix, b: RemotePrefix, rules: VerifyRules, tally: ImportTally): Promise<void> {
  const names = a.bucket === "" ? new Set([...(await listBuckets(a)), ...(await listBuckets(b))]) : [a.bucket];
  for (const name of names) {
    const places = [
      { ...a, bucket: name },
      { ...b, bucket: b.bucket || name },
    ] as const;

    const lacking: RemotePrefix[] = [];
    for (const place of places) if (!(await hasBucket(place))) lacking.push(place);
    for (const place of lacking) tally.problem(`bucket ${place.bucket}`, `missing at ${place.name}`);
    if (lacking.length > 0) continue;

    await new Comparison(...places, rules, tally).run();
    tally.add("buckets");
  }
}

class Comparison {
  /** Plain S3 gives copies its own ids and times, so only current objects can be compared. */
  private readonly scope: ListScope;
  private readonly names: readonly [string, string];

  constructor(
    private readonly a: RemotePrefix,
    private readonly b: RemotePrefix,
    private readonly rules: VerifyRules,
    private readonly tally: ImportTally,
  ) {
    this.scope = a.kind === "s3" || b.kind === "s3" ? "current" : "versions";
    this.names = [`${a.name}/${a.bucket}`, `${b.name}/${b.bucket}`];
  }

  run(): Promise<void> {
    const pairs = mergeKeys(listKeys(this.a, this.scope), listKeys(this.b, this.scope));
    return forEachLimit(pairs, this.rules.workers, (pair) => this.visit(pair));
  }

  private async visit(listed: KeyPair): Promise<void> {
    const { key } = listed;
    let { a, b } = listed;
    // The two listings are of different moments, and may disagree about the order of keys.
    const differs = a.length !== b.length || a.some((version, i) => this.listedDifference(version, b[i]) !== null);
    if (differs) [a, b] = await Promise.all([listKey(this.a, this.scope, key), listKey(this.b, this.scope, key)]);

    const subject = `${this.a.bucket}/${key}`;
    const others = new Map(b.map((version) => [version.versionId, version]));
    for (const version of a) {
      const difference =
        this.listedDifference(version, others.get(version.versionId)) ?? (await this.deepDifference(key, version));
      others.delete(version.versionId);
      if (difference === null) this.tally.add("equal");
      else this.tally.problem(subject, difference, version.versionId);
    }
    for (const version of others.values()) {
      this.tally.problem(subject, `missing at ${this.names[0]}`, version.versionId);
    }

    const ids = (versions: readonly RemoteListedVersion[]): string[] => versions.map(({ versionId }) => versionId);
    if (ids(a).sort().join() === ids(b).sort().join() && ids(a).join() !== ids(b).join()) {
      this.tally.problem(subject, "the versions are in another order");
    }
    this.tally.add("versions", a.length + others.size);
  }

  private listedDifference(a: RemoteListedVersion, b: RemoteListedVersion | undefined): string | null {
    if (b?.versionId !== a.versionId) return `missing at ${this.names[1]}`;
    if (a.isMarker !== b.isMarker) return `a delete marker only at ${this.names[a.isMarker ? 0 : 1]}`;
    if (a.size !== b.size) return `the sizes differ: ${a.size} and ${b.size}`;
    // Plain S3 computes its own ETag. With --deep the content decides.
    if (a.etag !== b.etag && !(this.scope === "current" && this.rules.deep)) {
      return `the ETags differ: ${a.etag} and ${b.etag}`;
    }

    // An import moves the time of a null version by a millisecond if the source has listed two with the same time.
    const slackMs = a.versionId === "null" ? 999 : 0;
    const time = ({ modTimeMs }: RemoteListedVersion): string => new Date(modTimeMs).toISOString();
    if (this.scope === "versions" && Math.abs(a.modTimeMs - b.modTimeMs) > slackMs) {
      return `the times differ: ${time(a)} and ${time(b)}`;
    }

    return a.settings !== null && b.settings !== null ? settingsDifference(a.settings, b.settings) : null;
  }

  private async deepDifference(key: string, version: RemoteListedVersion): Promise<string | null> {
    if (!this.rules.deep || version.isMarker) return null;
    const id = this.scope === "current" ? undefined : version.versionId;

    try {
      const [a, b] = await Promise.all([this.read(this.a, key, id), this.read(this.b, key, id)]);
      this.tally.add("bytes", version.size);
      if (a.digest !== b.digest) return "the content differs";
      return (
        headerDifference(a.headers, b.headers) ?? settingsDifference(settingsText(a.headers), settingsText(b.headers))
      );
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      if (!needsCustomerKey(error)) return `cannot be read: ${error.message}`;

      const reason = "its content is not compared: it is encrypted with a customer key (SSE-C)";
      this.tally.note(`${this.a.bucket}/${key}`, reason, version.versionId);
      return null;
    }
  }

  private read(
    place: RemotePrefix,
    key: string,
    id: string | undefined,
  ): Promise<{ digest: string; headers: Headers }> {
    return withRetries(place, async () => {
      using response = await place.client.send(readRequest(place, "GET", key, id));
      const hash = new Bun.CryptoHasher("sha256");
      for (let block = await response.body.next(); block !== null; block = await response.body.next()) {
        hash.update(block);
      }
      return { digest: hash.digest("hex"), headers: await withTags(place, key, id, response.headers) };
    });
  }
}

function settingsDifference(a: string, b: string): string | null {
  const ofA = a.split("\n");
  const ofB = b.split("\n");
  return SETTING_DIFFERENCES.find((_, line) => (ofA[line] ?? "") !== (ofB[line] ?? "")) ?? null;
}

/**
 * Describes the first difference between two versions' headers, or returns null. A checksum that only one side has is
 * no difference: sherd adds one by default, and MinIO cannot receive all.
 */
function headerDifference(a: Headers, b: Headers): string | null {
  const textOf = (headers: Headers, name: string): string => {
    const value = decodeMetadata(headers.get(name) ?? "");
    return name === "content-type" && DEFAULT_TYPE.test(value) ? "" : value;
  };
  for (const [name] of [...contentHeaders(a), ...contentHeaders(b)]) {
    if (textOf(a, name) !== textOf(b, name)) return `the header ${name} differs`;
  }

  const ofA = checksumOf(a);
  const ofB = checksumOf(b);
  const isComparable = ofA?.algorithm === ofB?.algorithm && ofA?.type === ofB?.type;
  return isComparable && ofA?.value !== ofB?.value ? "the checksums differ" : null;
}
