/**
 * Reads and writes the JSON documents in `.minio.sys/config/iam`: identities (users, service accounts, temporary keys),
 * groups, policies, and mappings of names to policies. Times are in ns since 1970; GO_ZERO_TIME means unset. Missing
 * fields get defaults, because older MinIO releases wrote fewer. Throws FormatError. Source: docs/internals/format.md
 * §7.4.
 */

import { FormatError, unlessMalformed } from "#base/core/format-error.ts";
import { isDn, normalDn } from "#base/core/formats/dn.ts";
import { NewerDocumentError } from "#base/core/formats/document-type.ts";
import { formatRfc3339, GO_ZERO_TIME, parseRfc3339 } from "#base/core/formats/go-time.ts";
import { tokenClaims } from "#base/core/formats/jwt.ts";
import { messageOf } from "#base/core/message-of.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

/** The version of what sherd adds to MinIO's documents, in `sherdVersion`. It is left out while it is 1. */
const OWN_VERSION = 1;
const OWN_FIELDS: readonly string[] = [
  "sherdUserId",
  "sherdClientSignature",
  "sherdRevocationId",
  "sherdSecretTag",
  "sherdMemberIds",
];

export interface Revocable {
  /**
   * Random. It changes when the document is created and with each revocation (revocation.ts), and other changes
   * keep it. Undefined in documents written by MinIO.
   */
  readonly revocationId?: string | undefined;
}

export interface StoredIdentity extends Revocable {
  readonly accessKey: string;
  readonly secretKey: string;
  /** "" for a user. Service accounts and temporary keys have a token. */
  readonly sessionToken: string;
  /** Null if the identity does not expire. */
  readonly expiresNs: bigint | null;
  readonly isEnabled: boolean;
  readonly parentUser: string;
  readonly groups: readonly string[];
  /** Claims of the session token. Newer releases also store them outside the token. */
  readonly claims: JsonObject;
  readonly name: string;
  readonly description: string;
  readonly updatedNs: bigint;
  /**
   * Distinguishes users who had the same name at different times. A key carries its user's id, or "" if the user has
   * none. Undefined in documents written by MinIO, and for keys of root and of identity providers.
   */
  readonly userId?: string | undefined;
  /** For a temporary key: replaces the signature of `sessionToken` in the token that its client has. */
  readonly clientSignature?: string | undefined;
  /** For a session or a shared link of a user: identifies the user's secret key at the time (`secret-binding.ts`). */
  readonly secretTag?: string | undefined;
}

export interface StoredGroup extends Revocable {
  readonly isEnabled: boolean;
  readonly members: readonly string[];
  /** The `userId` that each member had when it was added, or "". Members that MinIO has added are absent. */
  readonly memberIds?: ReadonlyMap<string, string> | undefined;
  readonly updatedNs: bigint;
}

export interface StoredPolicy extends Revocable {
  /** The document as the client sent it. */
  readonly document: JsonObject;
  readonly createdNs: bigint;
  readonly updatedNs: bigint;
}

export interface StoredMapping extends Revocable {
  readonly policies: readonly string[];
  /** For a user's policies: its `userId` when they were attached, or "". Undefined in documents written by MinIO. */
  readonly userId?: string | undefined;
  readonly updatedNs: bigint;
}

/** What Silo, a fork of MinIO, adds to documents since September 2026. See `silo-revocations.ts`. */
export interface SiloFields {
  /** The document is a tombstone: it stands for one that was deleted. */
  readonly isDeleted: boolean;
  /** For a user or group: when one of its name was last deleted. GO_ZERO_TIME if none was. */
  readonly revokedNs: bigint;
  /** For a group: when each member was added. */
  readonly addedNs: ReadonlyMap<string, bigint>;
}

/** The fields of Silo that outlive a change of their document. */
const KEPT_SILO_FIELDS: readonly string[] = ["revokedBefore", "memberGrants"];

/** Returns Silo's fields of any document. A damaged one has none. */
export function decodeSiloFields(bytes: Uint8Array): SiloFields {
  const file = objectIn(bytes);
  const added = [...(textsByNameOf(file["memberGrants"]) ?? [])];
  return {
    isDeleted: file["deleted"] === true,
    revokedNs: timeOf(file["revokedBefore"]),
    addedNs: new Map(added.map(([member, time]) => [member, timeOf(time)])),
  };
}

/**
 * Decodes an identity document (docs/internals/format.md §7.4). Throws FormatError if the document is damaged or has an
 * unknown version.
 */
export function decodeIdentity(bytes: Uint8Array): StoredIdentity {
  const file = fileOf(bytes, "an identity");
  const credentials = objectOf(file["credentials"], "credentials");
  const text = (name: string): string => textOf(credentials[name]);
  const status = text("status");
  const expiresNs = timeOf(credentials["expiration"]);
  const sessionToken = text("sessionToken");

  return withNormalDns({
    accessKey: text("accessKey"),
    secretKey: text("secretKey"),
    sessionToken,
    // Zero and the epoch stand for "never".
    expiresNs: expiresNs <= 0n ? null : expiresNs,
    isEnabled: status !== "off" && status !== "disabled",
    parentUser: text("parentUser"),
    groups: textsOf(credentials["groups"]),
    claims: isObject(credentials["claims"]) ? credentials["claims"] : tokenClaims(sessionToken),
    name: text("name"),
    description: text("description") || text("comment"),
    updatedNs: timeOf(file["updatedAt"]),
    userId: optionalTextOf(file["sherdUserId"]),
    clientSignature: optionalTextOf(file["sherdClientSignature"]),
    revocationId: optionalTextOf(file["sherdRevocationId"]),
    secretTag: optionalTextOf(file["sherdSecretTag"]),
  });
}

/** Gives the key of an LDAP user the normal DNs. Older releases of MinIO have stored other spellings. */
function withNormalDns(key: StoredIdentity): StoredIdentity {
  if (!isDn(key.parentUser)) return key;

  const claims = claimsOf(key);
  if (!("ldapUser" in claims)) return key;

  const parent = normalDn(key.parentUser);
  const groups = key.groups.map(normalDn);
  if (parent === key.parentUser) return { ...key, groups };
  return { ...key, parentUser: parent, groups, claims: { ...claims, parent, ldapUser: parent } };
}

/** Encodes a user, service account or temporary key as MinIO's `identity.json`. */
export function encodeIdentity(identity: StoredIdentity): Uint8Array {
  const never = identity.parentUser === "" ? formatRfc3339(GO_ZERO_TIME) : "1970-01-01T00:00:00Z";
  return encoded({
    version: 1,
    credentials: {
      ...filled({ accessKey: identity.accessKey, secretKey: identity.secretKey, sessionToken: identity.sessionToken }),
      expiration: identity.expiresNs === null ? never : formatRfc3339(identity.expiresNs),
      status: identity.isEnabled ? "on" : "off",
      ...filled({
        parentUser: identity.parentUser,
        groups: identity.groups,
        claims: identity.claims,
        name: identity.name,
        description: identity.description,
      }),
    },
    updatedAt: formatRfc3339(identity.updatedNs),
    sherdUserId: identity.userId,
    sherdClientSignature: identity.clientSignature,
    sherdRevocationId: identity.revocationId,
    sherdSecretTag: identity.secretTag,
  });
}

/** Decodes a group's `members.json`. Throws if it is not a JSON object. */
export function decodeGroup(bytes: Uint8Array): StoredGroup {
  const file = fileOf(bytes, "a group");
  return {
    isEnabled: file["status"] !== "disabled",
    members: textsOf(file["members"]),
    memberIds: textsByNameOf(file["sherdMemberIds"]),
    updatedNs: timeOf(file["updatedAt"]),
    revocationId: optionalTextOf(file["sherdRevocationId"]),
  };
}

/** Encodes a group as MinIO's `members.json`. */
export function encodeGroup(group: StoredGroup): Uint8Array {
  return encoded({
    version: 1,
    status: group.isEnabled ? "enabled" : "disabled",
    members: group.members,
    updatedAt: formatRfc3339(group.updatedNs),
    sherdRevocationId: group.revocationId,
    sherdMemberIds: group.memberIds && Object.fromEntries(group.memberIds),
  });
}

/** Decodes a `policy.json`, with or without MinIO's wrapper. Throws if it is not a JSON object. */
export function decodePolicy(bytes: Uint8Array): StoredPolicy {
  const file = fileOf(bytes, "a policy");
  // Up to 2021-08 the file is the bare policy document, whose "Version" is a date.
  const isBare = typeof file["Version"] === "string" || file["Policy"] === undefined;
  return {
    document: isBare ? file : objectOf(file["Policy"], "a policy's document"),
    createdNs: isBare ? GO_ZERO_TIME : timeOf(file["CreateDate"]),
    updatedNs: isBare ? GO_ZERO_TIME : timeOf(file["UpdateDate"]),
    revocationId: optionalTextOf(file["sherdRevocationId"]),
  };
}

/** Encodes a policy as MinIO's `policy.json`, wrapped with its dates. */
export function encodePolicy(policy: StoredPolicy): Uint8Array {
  return encoded({
    Version: 1,
    Policy: policy.document,
    CreateDate: formatRfc3339(policy.createdNs),
    UpdateDate: formatRfc3339(policy.updatedNs),
    sherdRevocationId: policy.revocationId,
  });
}

/** Decodes the list of policies attached to a user or group. Throws if it is not a JSON object. */
export function decodeMapping(bytes: Uint8Array): StoredMapping {
  const file = fileOf(bytes, "a policy mapping");
  return {
    policies: policyNames(textOf(file["policy"])),
    userId: optionalTextOf(file["sherdUserId"]),
    updatedNs: timeOf(file["updatedAt"]),
    revocationId: optionalTextOf(file["sherdRevocationId"]),
  };
}

/** Encodes the list of policies attached to a user or group, in MinIO's format. */
export function encodeMapping(mapping: StoredMapping): Uint8Array {
  return encoded({
    version: 1,
    policy: mapping.policies.join(","),
    updatedAt: formatRfc3339(mapping.updatedNs),
    sherdRevocationId: mapping.revocationId,
    sherdUserId: mapping.userId,
  });
}

/**
 * The encoded document `next`, with the fields that a later release of sherd, or Silo, has added to the one that it
 * replaces. Throws NewerDocumentError if that has a newer version.
 */
export function withLaterFields(next: Uint8Array, stored: Uint8Array, path: string): Uint8Array {
  const before = objectIn(stored);
  const newer = newerText(before);
  if (newer !== null) throw new NewerDocumentError("NewerDocument", `${path} ${newer}`);

  const isLater = (name: string): boolean => name.startsWith("sherd") && !OWN_FIELDS.includes(name);
  const later = Object.entries(before).filter(([name]) => isLater(name) || KEPT_SILO_FIELDS.includes(name));
  return later.length === 0 ? next : encoded({ ...objectIn(next), ...Object.fromEntries(later) });
}

/** Splits a list such as `a,b` into its names, without duplicates. */
export function policyNames(list: string): string[] {
  const names = list
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
  return [...new Set(names)];
}

/** The claims of an identity: those that are stored with it, and those that only its token has. */
export function claimsOf({ sessionToken, claims }: Pick<StoredIdentity, "sessionToken" | "claims">): JsonObject {
  return { ...tokenClaims(sessionToken), ...claims };
}

/**
 * The claim of an OpenID session with the policies that its token named, as `{names: "a,b"}`. Being an object, it is
 * neither a condition key nor part of audit entries.
 */
export const TOKEN_POLICIES_CLAIM = "sherd-policies";

/** Returns the names in TOKEN_POLICIES_CLAIM, or null if there is no such claim. */
export function tokenPolicies(claims: JsonObject): readonly string[] | null {
  const claim = claims[TOKEN_POLICIES_CLAIM];
  return isObject(claim) ? policyNames(textOf(claim["names"])) : null;
}

/**
 * Marks the key of a provider's identity that has no other claim to show it, such as a certificate's. Its value is an
 * empty object, so it is neither a condition key nor part of audit entries.
 */
const PROVIDER_CLAIM = "sherd-provider";
const PROVIDER_CLAIMS = ["sub", "iss", "roleArn", "ldapUser", PROVIDER_CLAIM];

/** Whether the claims are those of an identity that a provider vouches for. */
export function hasProviderClaims(claims: JsonObject): boolean {
  return PROVIDER_CLAIMS.some((claim) => claim in claims);
}

/** Returns the claims, with PROVIDER_CLAIM unless they show already that they are those of a provider's identity. */
export function asProviderClaims(claims: JsonObject): JsonObject {
  return hasProviderClaims(claims) ? claims : { ...claims, [PROVIDER_CLAIM]: {} };
}

/** The claim of a session with its time of issue, as `{ms: 1700000000000}`. Also an object. */
export const ISSUED_CLAIM = "sherd-issued";

/** Returns when a session was issued, in ms since 1970. For a session of MinIO, that is when it was stored. */
export function issuedMsOf(session: StoredIdentity): number {
  const claim = claimsOf(session)[ISSUED_CLAIM];
  return isObject(claim) && typeof claim["ms"] === "number" ? claim["ms"] : Number(session.updatedNs / 1_000_000n);
}

/** Records a session's time of issue in its claims. Call it before `updatedNs` is replaced. */
export function withIssueTime(session: StoredIdentity): StoredIdentity {
  return { ...session, claims: { ...claimsOf(session), [ISSUED_CLAIM]: { ms: issuedMsOf(session) } } };
}

/** Whether a parsed JSON value is an object, and not null or an array. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Removes empty texts, lists and objects. */
function filled(fields: JsonObject): JsonObject {
  const isEmpty = (value: unknown): boolean =>
    value === "" || (typeof value === "object" && value !== null && Object.keys(value).length === 0);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));
}

/**
 * Parses an IAM document, and refuses a newer version. A newer version may restrict what this release would allow. As a
 * FormatError it grants nothing.
 */
function fileOf(bytes: Uint8Array, what: string): JsonObject {
  const file = objectOf(parsed(bytes), what);
  const newer = newerText(file);
  if (newer !== null) throw new FormatError(`${what} ${newer}`);
  return file;
}

function newerText({ sherdVersion }: JsonObject): string | null {
  if (typeof sherdVersion !== "number" || sherdVersion <= OWN_VERSION) return null;
  return `has version ${sherdVersion}, and this release reads up to ${OWN_VERSION}: upgrade sherd`;
}

/** Parses a JSON document. A damaged document has no fields. */
function objectIn(bytes: Uint8Array): JsonObject {
  return unlessMalformed(() => objectOf(parsed(bytes), "a document")) ?? {};
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new FormatError(`not JSON: ${messageOf(cause)}`);
  }
}

function encoded(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}

function objectOf(value: unknown, what: string): JsonObject {
  if (!isObject(value)) throw new FormatError(`${what} is not an object`);
  return value;
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

function optionalTextOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function textsOf(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((entry) => typeof entry === "string") : [];
}

function textsByNameOf(value: unknown): Map<string, string> | undefined {
  return isObject(value) ? new Map(Object.entries(value).map(([name, text]) => [name, textOf(text)])) : undefined;
}

/** Parses a time of a document or token. GO_ZERO_TIME if it is none. */
export function timeOf(value: unknown): bigint {
  return typeof value === "string" ? (parseRfc3339(value) ?? GO_ZERO_TIME) : GO_ZERO_TIME;
}
