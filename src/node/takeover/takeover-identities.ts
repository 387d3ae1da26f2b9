/**
 * Determines from a MinIO deployment's drives which users and access keys it has, whether the given keys decrypt them,
 * and which root credentials they need. Writes nothing.
 */
import { counted } from "../../core/formats/counted.ts";
import { messageOf } from "../../core/message-of.ts";
import type { ConfigSeal } from "../../iam/config-seal.ts";
import { decodeIdentity } from "../../iam/documents.ts";

export interface IdentityFiles {
  /** Names in a directory below `.minio.sys`, of all drives. */
  readonly names: (folder: string) => readonly string[];
  /** A document below `.minio.sys`. Null if it is absent or too few drives have it. */
  readonly document: (path: string) => Uint8Array | null;
  readonly seal: ConfigSeal;
  readonly rootUser: string;
}

/** Each identity that is opened may cost a request to a KMS. */
const OPENED_MAX = 200;
const FOLDER = "config/iam";

export async function adviseIdentities(
  by: IdentityFiles,
): Promise<{ readonly notes: readonly string[]; readonly obstacle: string | null }> {
  const users = by.names(`${FOLDER}/users`);
  const keys = by.names(`${FOLDER}/service-accounts`);
  const groups = by.names(`${FOLDER}/groups`).length;
  const policies = by.names(`${FOLDER}/policies`).length;
  const notes = [
    `${counted(users.length, "user")}, ${counted(groups, "group")}, ${counted(policies, "policy", "policies")}, ` +
      counted(keys.length, "access key"),
  ];

  const parents = new Map<string, number>();
  for (const [kind, names] of Object.entries({ users, "service-accounts": keys })) {
    for (const name of names.slice(0, OPENED_MAX)) {
      const path = `${FOLDER}/${kind}/${name}/identity.json`;
      const stored = by.document(path);
      if (stored === null) continue;

      try {
        const { parentUser } = decodeIdentity(await by.seal.open(path, stored));
        if (kind !== "users") parents.set(parentUser, (parents.get(parentUser) ?? 0) + 1);
      } catch (error) {
        return { notes, obstacle: `users and access keys cannot be read (such as ${name}): ${messageOf(error)}` };
      }
    }
  }

  for (const [parent, count] of parents) {
    // Users of LDAP have names with an equals sign.
    if (parent === "" || parent === by.rootUser || users.includes(parent) || parent.includes("=")) continue;
    notes.push(
      `${counted(count, "access key")} of ${parent}, which is not a user here: if it was MinIO's root, ` +
        "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as MinIO had them",
    );
  }
  return { notes, obstacle: null };
}
