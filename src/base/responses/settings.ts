/** The responses of the admin API about the server's settings and master keys. Source: docs/reference/admin.md §3. */

import type { KeyScanLine } from "#base/observe/status/key-usage.ts";

type Values = Readonly<Record<string, string>>;

export interface SettingResponses {
  "GET help-config-kv": { keysHelp: { key: string; description: string }[] };
  "GET list-config-history-kv": ConfigChange[];
  "POST sherd/test-config": { ok: boolean; message: string };
  "GET sherd/target-buckets": TargetBuckets;
  "GET sherd/alerts": AlertReceiver[];
  "GET sherd/takeover": TakeoverReport;
  "POST sherd/key-usage": KeyScanLine;
  "POST sherd/retire-key": KeyScanLine;

  "GET /minio/kms/v1/status": { name: string; "default-key-id": string; state: { KeyStoreReachable: boolean } };
  "GET /minio/kms/v1/key/list": { name: string }[];
  "GET /minio/kms/v1/key/status": { "key-id": string; "encryption-error"?: string; "decryption-error"?: string };
}

export type ConfigChange = { restoreId: string; createTime: string; data: string };
export type TargetBuckets = { count: number; names: string[]; unreadable: number };

export interface AlertReceiver {
  /** Such as "alert_mail" or "alert_webhook:chat". */
  readonly name: string;
  readonly isEnabled: boolean;
  readonly address: string;
  /** Without the secrets that are set. */
  readonly values: Values;
  /** Key → the environment variable that sets it. */
  readonly variables: Values;
  readonly pending: number;
  readonly failure: string | null;
  readonly sentMs: number | null;
}

/** What a node found out at its start about drives that MinIO has used. It is filled in while requests are served. */
export interface TakeoverReport {
  /** False until all buckets have been checked. */
  isComplete: boolean;
  isFromMinio: boolean;
  /** The stored settings that have no effect. Those without a bucket are settings of the server. */
  readonly ignored: { readonly bucket?: string; readonly settings: string }[];
}
