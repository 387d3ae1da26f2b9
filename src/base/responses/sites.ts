/** The responses of the admin API about site replication. Source: docs/reference/admin.md §3.4. */

type By<T> = Readonly<Record<string, T>>;

export interface SiteResponses {
  "GET site-replication/info": { enabled: boolean; name?: string; sites?: Site[] };
  "GET site-replication/status": SiteStatus;
  "PUT site-replication/add": SiteChange;
  "PUT site-replication/edit": SiteChange;
  "PUT site-replication/remove": SiteChange;
  "PUT site-replication/resync/op": SiteChange;
}

export interface Site {
  readonly name: string;
  readonly endpoint: string;
  readonly deploymentID: string;
  /** In bytes per second. */
  readonly defaultbandwidth: { readonly bandwidthLimitPerBucket: number };
}

/** It comes with a 200 also if the change has reached only some sites. Only MinIO has `initialSyncErrorMessage`. */
type SiteChange = { status: string; errorDetail?: string | undefined; initialSyncErrorMessage?: string };

/** Subject → id of a site → what it has, and in what it differs. */
type Differences = Partial<
  Record<`${"Bucket" | "User" | "Group" | "Policy" | "ILMExpiry"}Stats`, By<By<By<unknown>>> | null>
>;

/** Maps are by the site's id. Only sherd has `InSync`, `Errors` and `Comparisons`. */
export interface SiteStatus extends Differences {
  readonly Enabled: boolean;
  readonly Sites?: By<Site>;
  readonly StatsSummary?: By<By<number>>;
  readonly InSync?: boolean;
  /** By the site's name. */
  readonly Errors?: By<string>;
  readonly Comparisons?: By<Verdict | undefined>;
}

/** What the last comparison with a target has found. */
export type Verdict = { state: "equal" | "differs" | "unknown"; endedMs: number | null; differences: number };
