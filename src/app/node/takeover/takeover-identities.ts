/**
 * Determines from a MinIO deployment's drives which users and access keys it has, whether the given keys decrypt them,
 * which root credentials they need, and which policies give less here. Writes nothing.
 */
import { counted } from "#base/core/formats/counted.ts";
import { messageOf } from "#base/core/message-of.ts";
import { CANNED_POLICIES } from "#domain/iam/canned-policies.ts";
import type { ConfigSeal } from "#domain/iam/config-seal.ts";
import { claimsOf, decodeIdentity, decodeMapping, decodePolicy, type JsonObject } from "#domain/iam/documents.ts";
import {
  differingConditions,
  missingBucketArns,
  proxyNotes,
  stricterRequests,
} from "#domain/iam/policy/lost-rights.ts";
import { unreadByMinio } from "#domain/iam/policy/minio-policy.ts";
import { compiledOrDenied, inlineDocument } from "#domain/iam/principals.ts";

export interface IdentityFiles {
  /** Names in a directory below `.minio.sys`, of all drives. */
  readonly names: (folder: string) => readonly string[];
  /** A document below `.minio.sys`. Null if it is absent or too few drives have it. */
  readonly document: (path: string) => Uint8Array | null | Promise<Uint8Array | null>;
  readonly seal: ConfigSeal;
  readonly rootUser: string;
  /** Whether sherd has served these drives, so that they may have policies that MinIO does not understand. */
  readonly hasSherdRun: boolean;
}

/** Each user that is opened may cost a request to a KMS. Keys and policies are all opened, for what they allow. */
const OPENED_MAX = 200;
const FOLDER = "config/iam";

export async function adviseIdentities(
  by: IdentityFiles,
): Promise<{ readonly notes: readonly string[]; readonly obstacle: string | null }> {
  const users = by.names(`${FOLDER}/users`);
  const keys = by.names(`${FOLDER}/service-accounts`);
  const groups = by.names(`${FOLDER}/groups`).length;
  const policies = by.names(`${FOLDER}/policies`);
  const notes = [
    `${counted(users.length, "user")}, ${counted(groups, "group")}, ${counted(policies.length, "policy", "policies")}, ` +
      counted(keys.length, "access key"),
  ];

  const parents = new Map<string, number>();
  for (const [kind, names] of Object.entries({ users: users.slice(0, OPENED_MAX), "service-accounts": keys })) {
    for (const name of names) {
      const path = `${FOLDER}/${kind}/${name}/identity.json`;
      const stored = await by.document(path);
      if (stored === null) continue;

      try {
        const identity = decodeIdentity(await by.seal.open(path, stored));
        if (kind === "users") continue;

        parents.set(identity.parentUser, (parents.get(identity.parentUser) ?? 0) + 1);
        notes.push(...lostRights(by, `the policy of access key ${name}`, inlineDocument(claimsOf(identity))));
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

  for (const name of policies) notes.push(...(await notesOnPolicy(by, name)));
  notes.push(...(await notesOnBuiltinPolicies(by, policies)));
  return { notes, obstacle: null };
}

/**
 * Returns the takeover notes on the built-in policies in use. Built-in policies have no document, so they are found
 * through the users and groups that have them.
 */
async function notesOnBuiltinPolicies(by: IdentityFiles, storedNames: readonly string[]): Promise<string[]> {
  const folders = ["users", "groups", "sts-users"].map((kind) => `${FOLDER}/policydb/${kind}`);
  const paths = folders.flatMap((folder) =>
    by
      .names(folder)
      .slice(0, OPENED_MAX)
      .map((name) => `${folder}/${name}`),
  );

  const notes: string[] = [];
  const attached = new Set<string>();
  for (const path of paths) {
    const stored = await by.document(path);
    if (stored === null) continue;

    try {
      for (const name of decodeMapping(await by.seal.open(path, stored)).policies) attached.add(name);
    } catch (error) {
      notes.push(`${path} cannot be read: ${messageOf(error)}`);
    }
  }

  for (const [name, document] of CANNED_POLICIES) {
    if (!attached.has(name) || storedNames.includes(name)) continue;
    notes.push(...stricterRequests(compiledOrDenied(document)).map((text) => `policy ${name} ${text}`));
  }
  return notes;
}

async function notesOnPolicy(by: IdentityFiles, name: string): Promise<string[]> {
  const path = `${FOLDER}/policies/${name}/policy.json`;
  const stored = await by.document(path);
  if (stored === null) return [];

  try {
    return lostRights(by, `policy ${name}`, decodePolicy(await by.seal.open(path, stored)).document);
  } catch (error) {
    return [`policy ${name} cannot be read: ${messageOf(error)}`];
  }
}

function lostRights(by: IdentityFiles, policy: string, document: JsonObject | null): string[] {
  if (document === null) return [];

  const compiled = compiledOrDenied(document);
  const arns = missingBucketArns(compiled);
  const keys = differingConditions(compiled);

  const lost =
    `${policy} no longer allows changing the settings of a bucket, or deleting it. ` +
    `If it should, add the resource ${arns.join(", ")}`;
  const gained =
    `${policy} may allow more than on MinIO: its conditions on ${keys.join(", ")} are evaluated as on AWS ` +
    "if a request has no such value, or several. Check it before the start";
  const notes = [...(arns.length > 0 ? [lost] : []), ...(keys.length > 0 ? [gained] : [])];
  notes.push(...stricterRequests(compiled).map((text) => `${policy} ${text}`));
  notes.push(...proxyNotes(policy, compiled));

  const unread = by.hasSherdRun ? unreadByMinio(document, compiled) : null;
  if (unread === null) return notes;
  return [
    ...notes,
    `before going back to MinIO, rewrite ${policy}: it has ${unread}, so MinIO may ignore the policy, including any Deny`,
  ];
}
