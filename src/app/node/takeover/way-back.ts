/** What the master keys and site replication of a store mean for a return to MinIO. */
import type { Kms } from "#domain/kms/kms.ts";

const BEFORE = "before going back to MinIO,";

/** Returns notes for `sherd plan`. `isSite`: whether the store belongs to a group of sherd sites. */
export async function adviseWayBack(kms: Kms | null, isSite: boolean): Promise<string[]> {
  const notes: string[] = [];

  const names = kms?.kind === "builtin" ? await kms.listKeys("") : [];
  for (const name of names.filter((one) => one !== kms?.defaultKeyId)) {
    notes.push(
      `${BEFORE} retire and remove the master key ${name}, because MinIO starts with only one key: ` +
        `sherd client admin kms key retire ALIAS ${name}`,
    );
  }
  if (kms?.kind === "vault")
    notes.push("a return to MinIO is not possible: MinIO cannot read what Vault has encrypted");

  if (isSite) {
    notes.push(
      `${BEFORE} remove this site from its group, because the other sites' access keys would keep full access: ` +
        "mc admin replicate rm ALIAS SITE --force",
    );
  }
  return notes;
}
