/** What a node found out at its start about drives that MinIO has used. It is filled in while requests are served. */
export interface TakeoverReport {
  /** False until all buckets have been checked. */
  isComplete: boolean;
  isFromMinio: boolean;
  /** The stored settings that have no effect. Those without a bucket are settings of the server. */
  readonly ignored: { readonly bucket?: string; readonly settings: string }[];
}
