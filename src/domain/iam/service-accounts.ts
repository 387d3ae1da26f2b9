/**
 * Service accounts are additional keys of a user, of root or of a provider's identity. An inline policy can restrict
 * them. Throws IamError. Source: docs/reference/admin.md §3.3.
 */
import { signToken } from "#base/core/formats/jwt.ts";
import { asProviderClaims, claimsOf, type JsonObject, type StoredIdentity } from "./documents.ts";
import type { IamWriter } from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import type { IamState } from "./iam-state.ts";
import { MINIO_SITE_KEY } from "./key-parent.ts";
import { newAccessKey, newSecretKey } from "./key-text.ts";
import { type PolicyOrigin, policyDocument } from "./policies.ts";
import { isEmptyPolicy } from "./principals.ts";
import { isLinkKey, makerClaims, secretTagOf } from "./secret-binding.ts";
import { requireAccessKey, requireNoSiteKey, requireSecretKey, userIdForKey } from "./users.ts";

const INLINE_BYTES_MAX = 4096;
const EXPIRES_MIN_MS = 15 * 60_000;
const EXPIRES_MAX_MS = 365 * 24 * 3_600_000;
const NAME_MAX = 32;
const DESCRIPTION_MAX = 256;

export interface NewServiceAccount {
  readonly parent: string;
  readonly groups: readonly string[];
  /** Claims of the provider's token, if the parent comes from a provider. */
  readonly claims: JsonObject;
  /** "" generates the keys. Either both are given or none. */
  readonly accessKey: string;
  readonly secretKey: string;
  /** Null gives the account all permissions of its parent. */
  readonly inlinePolicy: JsonObject | null;
  readonly name: string;
  readonly description: string;
  /** Null if the account does not expire. */
  readonly expiresNs: bigint | null;
  /** The access key that has signed the request. A link is bound to it (secret-binding.ts). */
  readonly madeBy?: string;
  /** Whether the account is the one with which another site signs. */
  readonly isForSite?: boolean;
  /** Whether the account comes from an export. It may then have any expiration, and any characters in its name. */
  readonly isImported?: boolean;
}

/** Creates a service account and returns it with its keys. Throws IamError, for example NameInUse. */
export async function addServiceAccount(iam: IamWriter, wanted: NewServiceAccount): Promise<StoredIdentity> {
  const { clock, rng, root } = iam.options;
  if ((wanted.accessKey === "") !== (wanted.secretKey === "")) {
    throw new IamError(
      wanted.accessKey === "" ? "InvalidAccessKey" : "InvalidSecretKey",
      "Access key and secret key must be given together.",
    );
  }

  const accessKey = wanted.accessKey || newAccessKey(rng);
  const secretKey = wanted.secretKey || newSecretKey(rng);

  requireAccessKey(accessKey);
  if (wanted.isForSite !== true) requireNoSiteKey(accessKey);
  requireSecretKey(secretKey);
  requireWords(wanted);
  if (wanted.isImported !== true) requireExpiry(wanted.expiresNs, clock.nowMs());
  if (accessKey === wanted.parent || accessKey === root.accessKey) {
    throw new IamError("ActionNotAllowed", "A service account cannot have the access key of its parent or of root.");
  }

  const claims = { ...wanted.claims, parent: wanted.parent, accessKey, ...policyClaims(wanted.inlinePolicy) };
  const identity: StoredIdentity = {
    accessKey,
    secretKey,
    sessionToken: signToken(claims, secretKey),
    expiresNs: wanted.expiresNs,
    isEnabled: true,
    parentUser: wanted.parent,
    groups: wanted.groups,
    claims,
    name: wanted.name,
    description: wanted.description,
    updatedNs: clock.nowNs(),
  };

  await iam.change(async (change) => {
    const { state } = change;
    if (state.find(accessKey) !== null) throw new IamError("NameInUse", "The access key is in use already.");

    const isKnown = wanted.parent === root.accessKey || state.identities.user.has(wanted.parent);
    const isBuiltin = isKnown || state.isOfBuiltinUser(identity);
    const userId = isBuiltin ? userIdForKey(change, wanted.parent) : undefined;
    const secretTag = isLinkKey(identity) ? secretTagOf(state, identity) : undefined;

    const marked = isBuiltin ? claims : asProviderClaims(claims);
    const bound = isLinkKey(identity) ? { ...marked, ...makerClaims(state, wanted.madeBy ?? "") } : marked;
    const sessionToken = signToken(bound, secretKey);
    await change.putIdentity("service", { ...identity, claims: bound, sessionToken, userId, secretTag });
  });
  return identity;
}

export interface ServiceAccountChange {
  /** Null removes the inline policy. Fields that are not given stay as they are. */
  readonly inlinePolicy?: JsonObject | null;
  readonly secretKey?: string;
  readonly isEnabled?: boolean;
  readonly name?: string;
  readonly description?: string;
  readonly expiresNs?: bigint | null;
  /** See NewServiceAccount. */
  readonly isImported?: boolean;
}

/** Changes the given fields of a service account. Throws IamError, for example NoSuchAccessKey. */
export async function updateServiceAccount(
  iam: IamWriter,
  accessKey: string,
  wanted: ServiceAccountChange,
): Promise<void> {
  const { clock } = iam.options;
  // sherd does not manage the key that MinIO's sites have left, so an administrator must be able to disable it.
  if (accessKey !== MINIO_SITE_KEY) requireNoSiteKey(accessKey);
  if (wanted.secretKey !== undefined) requireSecretKey(wanted.secretKey);
  requireWords(wanted);
  if (wanted.isImported !== true) requireExpiry(wanted.expiresNs ?? null, clock.nowMs());

  await iam.change(async (change) => {
    const { state } = change;
    const known = requireServiceAccount(state, accessKey);
    const secretKey = wanted.secretKey ?? known.secretKey;

    const stored: JsonObject = claimsOf(known);
    const { sessionPolicy, ...rest } = stored;
    const kept = sessionPolicy === undefined ? {} : { sessionPolicy };
    const policy = wanted.inlinePolicy === undefined ? kept : policyClaims(wanted.inlinePolicy);
    const claims = { ...rest, ...policy };

    const updated: StoredIdentity = {
      ...known,
      secretKey,
      claims,
      sessionToken: signToken(claims, secretKey),
      isEnabled: wanted.isEnabled ?? known.isEnabled,
      name: wanted.name ?? known.name,
      description: wanted.description ?? known.description,
      expiresNs: wanted.expiresNs === undefined ? known.expiresNs : wanted.expiresNs,
      updatedNs: clock.nowNs(),
    };

    // A key that becomes a link is bound from now on. One that is bound stays so, or renaming would revive it.
    const secretTag = known.secretTag ?? (isLinkKey(updated) ? secretTagOf(state, updated) : undefined);
    await change.putIdentity("service", { ...updated, secretTag });
  });
}

/** Deletes a service account. Throws IamError with NoSuchAccessKey. */
export async function removeServiceAccount(iam: IamWriter, accessKey: string): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    requireServiceAccount(state, accessKey);
    await change.dropIdentity("service", accessKey);
  });
}

/** Returns a service account. Throws IamError with NoSuchAccessKey. */
export function requireServiceAccount(state: IamState, accessKey: string): StoredIdentity {
  const known = state.identities.service.get(accessKey);
  if (known === undefined) throw new IamError("NoSuchAccessKey", "The specified service account is not found.");
  return known;
}

/**
 * Parses an inline policy from a request. Returns null if there is none or if it is empty. Throws IamError if the
 * policy is invalid or too large.
 */
export function inlinePolicy(value: unknown, origin: PolicyOrigin = "new"): JsonObject | null {
  if (value === undefined || value === null || isEmptyPolicy(value)) return null;
  return policyDocument(JSON.stringify(value), origin);
}

function policyClaims(document: JsonObject | null): JsonObject {
  if (document === null) return { "sa-policy": "inherited-policy" };

  const text = JSON.stringify(document);
  if (Buffer.byteLength(text) > INLINE_BYTES_MAX) {
    throw new IamError("PolicyTooLarge", `An inline policy has at most ${INLINE_BYTES_MAX} bytes.`);
  }
  return { "sa-policy": "embedded-policy", sessionPolicy: Buffer.from(text).toString("base64") };
}

function requireWords({ name = "", description = "", isImported = false }: ServiceAccountChange): void {
  const isWellFormed = isImported || name === "" || /^\p{L}\P{Cc}*$/u.test(name);
  if (name.length > NAME_MAX || !isWellFormed) {
    throw new IamError(
      "InvalidArgument",
      `A name has up to ${NAME_MAX} characters, begins with a letter, and contains no control characters.`,
    );
  }
  if (description.length > DESCRIPTION_MAX) {
    throw new IamError("InvalidArgument", `A description has at most ${DESCRIPTION_MAX} characters.`);
  }
}

function requireExpiry(expiresNs: bigint | null, nowMs: number): void {
  if (expiresNs === null) return;
  const left = Number(expiresNs / 1_000_000n) - nowMs;
  if (left < EXPIRES_MIN_MS || left > EXPIRES_MAX_MS) {
    throw new IamError("InvalidArgument", "An expiration is between 15 minutes and 365 days from now.");
  }
}
