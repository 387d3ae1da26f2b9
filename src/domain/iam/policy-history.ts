/**
 * Keeps the last documents that each named policy had before it was replaced. The history is written after the change,
 * and never decides about permissions: a crash in between loses one entry. All functions throw QuorumError.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { ConfigDocuments } from "./config-documents.ts";

const REVISIONS_MAX = 20;
const REVISION = z.object({
  document: z.record(z.string(), z.unknown()),
  replacedMs: z.number(),
  /** The user who replaced it. */
  replacedBy: z.string(),
});
export type PolicyRevision = z.output<typeof REVISION>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-history/policies/<hash>.json",
  version: 1,
  schema: z.object({ entries: z.array(REVISION) }),
  ifDamaged: "empty",
});

/** Returns the earlier documents of a policy, newest first. Throws QuorumError if too few drives respond. */
export async function policyRevisions(documents: ConfigDocuments, name: string): Promise<PolicyRevision[]> {
  const stored = await DOCUMENT.at(documents, pathOf(name)).read();
  return stored?.entries ?? [];
}

/**
 * Adds a document that has just been replaced, and drops the oldest beyond the limit. Throws QuorumError if too few
 * drives respond.
 */
export async function addRevision(documents: ConfigDocuments, name: string, revision: PolicyRevision): Promise<void> {
  await DOCUMENT.at(documents, pathOf(name)).change((stored) => ({
    entries: [revision, ...(stored?.entries ?? [])].slice(0, REVISIONS_MAX),
  }));
}

/** Removes the history of a policy that has been removed. Throws QuorumError if too few drives respond. */
export async function removeRevisions(documents: ConfigDocuments, name: string): Promise<void> {
  if ((await documents.writtenNs(pathOf(name))) !== null) await documents.remove(pathOf(name));
}

function pathOf(name: string): string {
  return `config/sherd-history/policies/${createHash("sha256").update(name).digest("hex")}.json`;
}
