/** What MinIO's site replication has left on the drives: its list of sites, and its rules. Pure. */
import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";

export const MINIO_STATE_PATH = "config/site-replication/state.json";
/** Followed by the deployment id of the site to which the rule sends. */
export const MINIO_RULE_PREFIX = "site-repl-";

const State = z.looseObject({
  srState: z.looseObject({
    name: z.string(),
    /** By deployment id. The site itself is among them. */
    peers: z.record(z.string(), z.looseObject({ name: z.string() })).nullable(),
  }),
});

export const MinioPeer = z.object({ id: z.string(), name: z.string() });
export type MinioPeer = z.infer<typeof MinioPeer>;

/**
 * The other sites in MinIO's list. `document` is null if there is none. Throws FormatError if the document is damaged.
 */
export function minioPeersIn(document: Uint8Array | null): MinioPeer[] {
  if (document === null) return [];

  const { name: ownName, peers } = decode(document).srState;
  const all = Object.entries(peers ?? {}).map(([id, { name }]) => ({ id, name }));
  return all.filter(({ name }) => name !== ownName);
}

/** MinIO's list without these sites, or null if no other site is left. Throws FormatError. */
export function withoutMinioPeers(document: Uint8Array, ids: readonly string[]): Uint8Array | null {
  const state = decode(document);
  for (const id of ids) delete state.srState.peers?.[id];

  const rest = Buffer.from(JSON.stringify(state));
  return minioPeersIn(rest).length === 0 ? null : rest;
}

/** The ARN under which MinIO sent this bucket to a site. Undefined for a bucket that the two never shared. */
export function minioArnOf({ replication }: Bucket, siteId: string): string | undefined {
  return replication.find(({ id }) => id === MINIO_RULE_PREFIX + siteId)?.arn;
}

function decode(document: Uint8Array): z.infer<typeof State> {
  try {
    return State.parse(JSON.parse(Buffer.from(document).toString()));
  } catch (cause) {
    throw new FormatError(`${MINIO_STATE_PATH} is damaged`, { cause });
  }
}
