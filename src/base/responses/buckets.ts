/**
 * The responses of the admin API about buckets, their rules, tiers and batch jobs. Source: docs/reference/admin.md §3.
 */
import { z } from "zod";
import type { Preview, StatusRow } from "./lifecycle.ts";

export interface BucketResponses {
  "GET accountinfo": Account;
  "GET get-bucket-quota": Quota;
  "GET sherd/bucket-sizes": Record<string, readonly (readonly [timeMs: number, bytes: number])[]>;
  /** Bucket → setting → outcome. The text under "error" concerns the whole bucket. */
  "PUT import-bucket-metadata": { buckets: Record<string, Record<string, string | { error?: string }>> };

  "GET lifecycle/status": StatusRow[];
  "POST lifecycle/preview": Preview;
  "POST lifecycle/start": string[];
  "GET tier": Tier[];
  "GET tier-stats": { Name: string; Stats: { totalSize: number; numVersions: number } }[] | null;

  "GET list-remote-targets": Target[];
  /** The target's ARN. */
  "PUT set-remote-target": string;
  "POST replication/diff": WaitingVersion;
  "GET replication/failed": z.infer<typeof FAILED_VERSION>;
  "POST replication/retry": z.infer<typeof QUEUED>;

  "POST start-job": Job;
  "GET list-jobs": { jobs: Job[] | null };
  "GET status-job": { LastMetric: JobMetric };
}

export interface Account {
  readonly AccountName: string;
  readonly Policy: { readonly Statement?: readonly { readonly Sid?: string }[] | null };
  readonly Buckets: BucketInfo[] | null;
  /** Whether the server can encrypt. */
  readonly HasMasterKey?: boolean | undefined;
}

export interface BucketInfo {
  readonly name: string;
  /** Bytes of all versions. */
  readonly size: number;
  readonly objects: number;
  /** Null while the bucket has not been counted. */
  readonly objectHistogram: unknown;
  readonly created: string;
  /** The server's own verdict, which includes the bucket's policy. */
  readonly access: { readonly read: boolean; readonly write: boolean };
  readonly details: {
    readonly versioning: boolean;
    readonly versioningSuspended: boolean;
    readonly locking: boolean;
    readonly replication: boolean;
    readonly quota: Quota | null;
    readonly public?: boolean;
    readonly lifecycle?: boolean;
    /** The XML of the bucket's tags. */
    readonly tagging?: string;
  } | null;
}

/** In bytes. `size` is the newer name of `quota`. */
export type Quota = { quota?: number; size?: number; quotatype?: string };

type TierBackend = Partial<Record<"Endpoint" | "Bucket" | "Prefix" | "AccessKey", string>>;
export type Tier = { Name: string; Type: string | undefined } & Partial<
  Record<"S3" | "MinIO" | "Azure" | "GCS", TierBackend>
>;

export interface Target {
  readonly arn: string;
  /** "host:port". */
  readonly endpoint: string;
  readonly secure: boolean;
  readonly region?: string;
  readonly targetbucket: string;
  readonly credentials: { readonly accessKey: string };
  /** In bytes per second. */
  readonly bandwidthlimit?: number;
  readonly isOnline: boolean;
}

export interface WaitingVersion {
  readonly object: string;
  readonly versionId: string;
  readonly replTimestamp: string;
  readonly deletemarker: boolean;
  readonly rStatus?: string;
  /** In place of `rStatus`, if it is the version's deletion that waits. */
  readonly dStatus?: string;
}

const text = z.string();

export const FAILED_VERSION = z.object({ key: text, versionId: text, kind: text, arn: text, reason: text });
export const QUEUED = z.object({ queued: z.number() });

export type Job = Record<"id" | "type" | "user" | "started", string>;
type JobCounts = {
  objects?: number;
  objectsFailed?: number;
  deleteMarkers?: number;
  deleteMarkersFailed?: number;
  bytesTransferred?: number;
};

/** One of the sections has the counts, by the type of the job. */
export interface JobMetric extends Partial<Record<"replicate" | "rotation" | "expired", JobCounts>> {
  readonly complete: boolean;
  readonly failed: boolean;
  /** Only sherd has it. */
  readonly failure?: string;
}
