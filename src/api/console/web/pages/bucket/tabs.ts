/** The table of a bucket's tabs besides Files. Each is a route `#/buckets/<name>/?tab=<id>`, loaded when opened. */
import { type ComponentType, lazy } from "react";

export interface BucketTab {
  readonly id: string;
  readonly title: string;
  /** The tab is offered to those who have one of these permissions on the bucket. */
  readonly needs: readonly string[];
  readonly component: ComponentType<{ bucket: string }>;
}

export const BUCKET_TABS: readonly BucketTab[] = [
  {
    id: "access",
    title: "Access",
    needs: ["s3:GetBucketPolicy"],
    component: lazy(async () => ({ default: (await import("./access-tab.tsx")).AccessTab })),
  },
  {
    id: "lifecycle",
    title: "Lifecycle",
    needs: ["s3:GetLifecycleConfiguration"],
    component: lazy(async () => ({ default: (await import("./lifecycle-tab.tsx")).LifecycleTab })),
  },
  {
    id: "replication",
    title: "Replication",
    needs: ["s3:GetReplicationConfiguration"],
    component: lazy(async () => ({ default: (await import("./replication-tab.tsx")).ReplicationTab })),
  },
  {
    id: "events",
    title: "Events",
    needs: ["s3:GetBucketNotification"],
    component: lazy(async () => ({ default: (await import("./events-tab.tsx")).EventsTab })),
  },
  {
    id: "space",
    title: "Space",
    needs: ["s3:ListBucket"],
    component: lazy(async () => ({ default: (await import("./space-tab.tsx")).SpaceTab })),
  },
  {
    id: "settings",
    title: "Settings",
    needs: ["s3:PutBucketVersioning", "s3:PutBucketTagging", "s3:DeleteBucket"],
    component: lazy(async () => ({ default: (await import("./settings-tab.tsx")).SettingsTab })),
  },
];
