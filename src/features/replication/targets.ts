/** The remote targets of a bucket, as the sender needs them. `stored-targets.ts` writes the document. */
import { z } from "zod";
import type { RemoteEndpoint } from "#base/remote/client.ts";
import type { TargetKind } from "#base/remote/replica.ts";
import { targetEntries } from "#domain/bucket/replication.ts";

export interface RemoteTarget {
  readonly arn: string;
  /** Contains the secret key. Never log a target as a whole. */
  readonly endpoint: RemoteEndpoint;
  readonly bucket: string;
  /** For the whole deployment; 0 means unlimited. */
  readonly bytesPerSecond: number;
  /** Replaces the storage class of replicas, unless it is "". */
  readonly storageClass: string;
  /** The kind of server detected at set-up. Null if it was not recorded. */
  readonly kind: TargetKind | null;
  readonly allowsReadThrough: boolean;
  /** Only for a site: the time by which the site should have created the bucket, in ms since 1970. */
  readonly setUpByMs?: number;
}

/** The field of a stored target that records its kind. MinIO ignores it. */
export const KIND_FIELD = "sherdKind";

/** Stands for the secrets of a target in an export. */
export const REDACTED = "*REDACTED*";

const text = z.string().catch("");
const StoredTarget = z.object({
  arn: text,
  endpoint: text,
  secure: z.boolean().catch(false),
  region: text,
  credentials: z
    .object({ accessKey: text, secretKey: text, sessionToken: text })
    .catch({ accessKey: "", secretKey: "", sessionToken: "" }),
  targetbucket: text,
  bandwidthlimit: z.number().nonnegative().catch(0),
  storageclass: text,
  disableProxy: z.boolean().catch(false),
  [KIND_FIELD]: z.enum(["sherd", "minio", "s3"]).nullable().catch(null),
});

/** Converts one entry of the targets document. Fields of the wrong type count as unset. */
export function targetFrom(entry: object): RemoteTarget {
  const stored = StoredTarget.parse(entry);
  const { arn, region, credentials } = stored;
  return {
    arn,
    endpoint: { origin: `${stored.secure ? "https" : "http"}://${stored.endpoint}`, region, credentials },
    bucket: stored.targetbucket,
    bytesPerSecond: stored.bandwidthlimit,
    storageClass: stored.storageclass,
    kind: stored[KIND_FIELD],
    allowsReadThrough: !stored.disableProxy,
  };
}

/** Parses the decrypted targets document. Throws FormatError, without quoting the document. */
export function parseTargets(document: Uint8Array): readonly RemoteTarget[] {
  return targetEntries(document).map(targetFrom);
}
