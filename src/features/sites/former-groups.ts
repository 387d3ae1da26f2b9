/**
 * What a site remembers of the groups that it was in. Its ledger ends with its membership, so without this it would
 * join its former peers as a stranger, and bring back all that they have revoked since (ADR 0079).
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { lineageOf, type Membership } from "./membership.ts";

const PATH = "config/sherd-sites/former.json";

export const FormerGroups = z.object({
  /** The groups from which the site may have identities. */
  groups: z.array(z.string()),
  /** Its token in the last of them. */
  token: z.string(),
  /** When its list of sites last changed, in ms since 1970. For a site without a group, that is when it left. */
  untilMs: z.int(),
});
export type FormerGroups = z.infer<typeof FormerGroups>;

/** @storedFormat */
export const DOCUMENT = documentType({ name: PATH, version: 1, schema: FormerGroups, ifDamaged: "throw" });

/** Reads the groups to which this site has belonged, or returns null if the site has never had to note a group. */
export function readFormerGroups(documents: ConfigDocuments): Promise<FormerGroups | null> {
  return DOCUMENT.at(documents, PATH).read();
}

/**
 * Records that this site has belonged to a group. Call it before the stored `membership` is changed, so that no crash
 * lets the site leave without a trace.
 */
export async function noteGroup(
  documents: ConfigDocuments,
  membership: Membership,
  ownId: string,
  nowMs: number,
): Promise<void> {
  const token = membership.sites.find(({ id }) => id === ownId)?.token ?? "";
  await DOCUMENT.at(documents, PATH).change((stored) => {
    const groups = new Set([...(stored?.groups ?? []), ...lineageOf(membership)]);
    return { groups: [...groups], token, untilMs: nowMs };
  });
}
