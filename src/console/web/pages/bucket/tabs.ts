/** The table of a bucket's tabs besides Objects. Each is a route `#/buckets/<name>/?tab=<id>`, loaded when opened. */
import type { ComponentType } from "react";

export interface BucketTab {
  readonly id: string;
  readonly title: string;
  /** The tab is offered to those who have one of these permissions on the bucket. */
  readonly needs: readonly string[];
  readonly component: ComponentType<{ bucket: string }>;
}

export const BUCKET_TABS: readonly BucketTab[] = [];
