/**
 * Whether a bucket's lifecycle rules may remove data. Rules that a client has put may. Rules that were found on the
 * drives after a takeover wait for a dry run and a day, because some of them have never run (ADR 0095).
 * The own document "lifecycleStarted" holds the digest of the rules that may, so a change by MinIO does not inherit it.
 */
import { sha256Hex } from "#base/core/sigv4.ts";
import type { Bucket } from "./catalog.ts";

const DIGESTS = new WeakMap<Uint8Array, string>();

/** Identifies a stored lifecycle document. */
export function rulesDigest(document: Uint8Array): string {
  const known = DIGESTS.get(document);
  if (known !== undefined) return known;

  const digest = sha256Hex(document).slice(0, 32);
  DIGESTS.set(document, digest);
  return digest;
}

/** The own document that starts these rules. */
export function startEntry(document: Uint8Array): readonly ["lifecycleStarted", Uint8Array] {
  return ["lifecycleStarted", Buffer.from(rulesDigest(document))];
}

/** Whether the bucket's rules may remove data. */
export function hasStarted({ metadata }: Bucket): boolean {
  const started = metadata.own.get("lifecycleStarted");
  return started !== undefined && Buffer.from(started).toString() === rulesDigest(metadata.documents.lifecycle);
}
