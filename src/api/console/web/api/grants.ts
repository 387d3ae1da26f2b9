/** The names and descriptions that the console gives to grants (`iam/policy/grant-policy.ts`). Pure. */

import { type Grant, grantsIn } from "#domain/iam/policy/grant-policy.ts";
import { hexOf, sha256Of } from "./encoding.ts";

/** Returns the folder that a person means. Without its slash, "docs" would also be "docs-internal/". */
export function folderOf(typed: string): string {
  const folder = typed.trim().replace(/^\/+/, "");
  return folder === "" || folder.endsWith("/") ? folder : `${folder}/`;
}

/** Returns the name of a grant's policy, such as `readwrite_media_2026_raw`. Different grants have different names. */
export function policyNameOf({ bucket, folder, access }: Grant): string {
  const path = `${bucket}/${folder}`.slice(0, -1);
  const name = `${access === "read" ? "read" : "readwrite"}_${path.replace(/[^A-Za-z0-9.-]+/g, "_").slice(0, 100)}`;
  if (path.length <= 100 && /^[A-Za-z0-9.-]+(?:\/[A-Za-z0-9.-]+)*$/.test(path)) return name;

  return `${name}__${hexOf(sha256Of(path).slice(0, 6))}`;
}

/** Returns the grant for which this named policy stands, or null if a person has written or changed it. */
export function grantOfPolicy(name: string, document: unknown): Grant | null {
  if (!/^read(?:write)?_/.test(name)) return null;

  const [grant, ...more] = grantsIn(document) ?? [];
  return grant !== undefined && more.length === 0 && name.startsWith(policyNameOf(grant)) ? grant : null;
}

/** Describes grants in words, such as "Reads media/raw/; reads and writes photos". */
export function grantsText(grants: readonly Grant[]): string {
  const sentences = grants.map(({ bucket, folder, access }) => {
    const path = folder === "" ? bucket : `${bucket}/${folder}`;
    return `${access === "read" ? "reads" : "reads and writes"} ${path}`;
  });
  return sentences.join("; ").replace(/^r/, "R");
}
