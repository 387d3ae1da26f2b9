/**
 * The response of the admin call `sherd/inspect`. Pools and sets are counted from 0. Source: docs/reference/admin.md
 * §3.11.
 */
import { z } from "zod";

const count = z.number();
const text = z.string();

const COPY = z.object({
  /** "outdated": the drive has the data, but has missed a change of the metadata. */
  state: z.enum(["ok", "outdated", "offline", "no-metadata", "missing-shard", "corrupt-shard"]),
  /** From 1. The data shards come first. */
  shard: count.nullable(),
});

const VERSION = z.object({
  versionId: text,
  modTime: text,
  kind: z.enum(["object", "delete-marker"]),
  /** "uncommitted": too few drives have it, so it is left from a failed write or a missed delete. */
  verdict: z.enum(["committed", "uncommitted", "undecided"]),
  /** As stored, after compression and encryption. */
  sizeBytes: count,
  dataShards: count,
  parityShards: count,
  parts: count,
  /** "none": a delete marker, or the data is in a tier. */
  data: z.enum(["inline", "files", "none"]),
  dataDir: text,
  /** By the position of the drive. */
  copies: z.array(COPY),
});

const SET = z.object({
  pool: count,
  set: count,
  hasQuorum: z.boolean(),
  drives: z.array(
    z.object({
      endpoint: text,
      /** The state of the key's xl.meta. */
      meta: z.enum(["ok", "absent", "unreadable", "offline"]),
      error: text,
      isInDoubt: z.boolean(),
    }),
  ),
  /** `versions` has the newest of them. */
  versionCount: count,
  versions: z.array(VERSION),
});

/** `path` is the key's directory on each drive. `sets` has one entry for each pool. */
export const KEY_REPORT = z.object({ bucket: text, key: text, path: text, sets: z.array(SET) });

export type KeyReport = z.infer<typeof KEY_REPORT>;
export type SetReport = z.infer<typeof SET>;
export type VersionReport = z.infer<typeof VERSION>;
export type DriveCopy = z.infer<typeof COPY>;
