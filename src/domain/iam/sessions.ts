/**
 * Temporary keys for sessions of a user, of root, or of an identity that a provider vouches for. They are stored like
 * MinIO's, so they survive a restart. The stored tokens are signed with root's secret key and become invalid when it
 * changes; clients get them without that signature (session-token.ts). Throws IamError. Source: docs/reference/s3.md
 * §6.3.
 */
import { signToken } from "#base/core/formats/jwt.ts";
import { claimsOf, ISSUED_CLAIM, type JsonObject, type StoredIdentity, TOKEN_POLICIES_CLAIM } from "./documents.ts";
import { BATCH, type IamChange, type IamWriter, IDENTITIES_MAX, inBatches } from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import type { IamState } from "./iam-state.ts";
import type { IamStore } from "./iam-store.ts";
import { newAccessKey, newSecretKey } from "./key-text.ts";
import { policyDocument } from "./policies.ts";
import { CONSOLE_SESSION } from "./revoke-types.ts";
import { makingSessionOf, secretTagOf } from "./secret-binding.ts";
import { newClientSignature } from "./session-token.ts";
import { userIdForKey } from "./users.ts";

const SESSION_POLICY_BYTES_MAX = 2048;
const REVOKE_TYPE_BYTES_MAX = 128;
/** Every process keeps every token. This is twice what the headers of a request can carry. */
const TOKEN_BYTES_MAX = 16 * 1024;
export const SESSION_SECONDS = { min: 900, max: 31_536_000, usual: 3600 } as const;
/** Claims that sherd sets itself. They are removed from a provider's token. */
const OURS: ReadonlySet<string> = new Set([
  "accessKey",
  "parent",
  "sessionPolicy",
  "sa-policy",
  "sherd-maker",
  "sherd-session",
  ISSUED_CLAIM,
  TOKEN_POLICIES_CLAIM,
  "roleArn",
  "tokenRevokeType",
  "ldapUser",
  "ldapActualUser",
  "ldapUsername",
]);

export interface NewSession {
  readonly parent: string;
  /** Groups that the provider names. */
  readonly groups: readonly string[];
  readonly claims: JsonObject;
  readonly expiresMs: number;
  /** JSON text of a policy that restricts the session, or "". */
  readonly policy: string;
  readonly tokenRevokeType: string;
  /** Policies to attach to the parent if it comes from a provider. Null leaves its policies as they are. */
  readonly attach: readonly string[] | null;
  /** Whether the parent is a user of the deployment or root, who must exist when the key is stored. */
  readonly isOurs?: boolean;
  /** Called inside the change. Throws if the request's signer has been revoked. */
  readonly confirm?: () => void;
}

export async function addSession(iam: IamStore, wanted: NewSession): Promise<StoredIdentity> {
  const { clock, rng, root } = iam.options;
  // Any user can send many policies at once, and checking a policy can take milliseconds.
  if (wanted.policy !== "") await iam.sharedTurns.yieldNow({ user: wanted.parent, address: "" });

  const accessKey = newAccessKey(rng);
  const expiresS = Math.floor(wanted.expiresMs / 1000);
  const claims: JsonObject = {
    ...wanted.claims,
    ...(wanted.policy === "" ? {} : { sessionPolicy: encodedPolicy(wanted.policy) }),
    ...(wanted.tokenRevokeType === "" ? {} : { tokenRevokeType: wanted.tokenRevokeType }),
    accessKey,
    exp: expiresS,
    [ISSUED_CLAIM]: { ms: Number(clock.nowNs() / 1_000_000n) },
    parent: wanted.parent,
  };

  const identity: StoredIdentity = {
    accessKey,
    secretKey: newSecretKey(rng),
    sessionToken: signToken(claims, root.secretKey),
    clientSignature: newClientSignature(rng),
    expiresNs: BigInt(expiresS) * 1_000_000_000n,
    isEnabled: true,
    parentUser: wanted.parent,
    groups: wanted.groups,
    claims: {},
    name: "",
    description: "",
    updatedNs: clock.nowNs(),
  };

  requireShortToken(identity.sessionToken, wanted);

  const { parent, attach } = wanted;
  await iam.writerFor({ user: parent, confirm: () => wanted.confirm?.() }).change(async (change) => {
    const { state } = change;
    const userId = wanted.isOurs === true ? userIdForKey(change, parent) : undefined;
    if (userId !== undefined && state.identities.user.get(parent)?.isEnabled !== true) {
      throw new IamError("NoSuchUser", "The user is disabled.");
    }

    if (attach !== null) await change.putMapping("sts", parent, { policies: attach, updatedNs: clock.nowNs() });
    await change.putIdentity("sts", { ...identity, userId, secretTag: secretTagOf(state, identity) });
    await evictIfFull(iam, change, parent);
  });
  return identity;
}

function requireShortToken(token: string, { tokenRevokeType }: NewSession): void {
  if (Buffer.byteLength(tokenRevokeType) > REVOKE_TYPE_BYTES_MAX) {
    throw new IamError("InvalidArgument", `TokenRevokeType has at most ${REVOKE_TYPE_BYTES_MAX} bytes.`);
  }
  if (token.length > TOKEN_BYTES_MAX) {
    const message = `A session token has at most ${TOKEN_BYTES_MAX} bytes. Let the provider send fewer claims.`;
    throw new IamError("InvalidArgument", message);
  }
}

/**
 * Removes one temporary key if there are too many. If this user has too many, it is the user's oldest one. If all users
 * together have, it is the oldest one of the user with the most.
 */
async function evictIfFull(iam: IamStore, change: IamChange, parent: string): Promise<void> {
  const { state } = change;
  const sessionsOfUser = iam.options.sessionLimits?.sessionsOfUser ?? IDENTITIES_MAX;
  const isOwn = state.countOf("sts", parent) > sessionsOfUser;
  if (!isOwn && state.identities.sts.size <= IDENTITIES_MAX) return;

  const user = isOwn ? parent : state.userWithMostKeys("sts");
  const oldest = state.oldestSession(user);
  if (oldest === undefined) return;

  iam.noteEviction(user);
  await change.evict("sts", oldest);
}

/** Returns the temporary keys of a user: all, or those with this `tokenRevokeType`. */
export function sessionsOf(state: IamState, user: string, type: string | null): readonly StoredIdentity[] {
  const isSelected = (key: StoredIdentity): boolean => type === null || claimsOf(key)["tokenRevokeType"] === type;
  return [...state.keysOf("sts", user)].filter(isSelected);
}

/** Removes temporary keys, in as many changes as that takes. */
export async function removeSessions(iam: IamWriter, accessKeys: readonly string[]): Promise<void> {
  for (let at = 0; at < accessKeys.length; at += BATCH) {
    await iam.change((change) => inBatches(accessKeys.slice(at, at + BATCH), (key) => change.dropIdentity("sts", key)));
  }
}

/** Like `removeSessions`, for keys of one user. It also removes the links that they have made. */
export async function revokeSessions(iam: IamWriter, user: string, accessKeys: readonly string[]): Promise<void> {
  // The sessions go in the change that finds no more links. So none makes another, and a retry finds what is left.
  const removeSome = async (change: IamChange, sessions: readonly string[]): Promise<boolean> => {
    const revoked = new Set(sessions);
    const isOfRevoked = (key: StoredIdentity): boolean => revoked.has(makingSessionOf(key));
    const links = Iterator.from(change.state.keysOf("service", user)).filter(isOfRevoked).take(BATCH).toArray();

    await inBatches(links, ({ accessKey }) => change.dropIdentity("service", accessKey));
    if (links.length === BATCH) return false;

    await inBatches(sessions, (key) => change.dropIdentity("sts", key));
    return true;
  };

  for (let at = 0; at < accessKeys.length; ) {
    const isDone = await iam.change((change) => removeSome(change, accessKeys.slice(at, at + BATCH)));
    if (isDone) at += BATCH;
  }
}

/** Removes the claims that only sherd may set from a provider's token. */
export function foreignClaims(claims: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(claims).filter(([name]) => !OURS.has(name)));
}

function encodedPolicy(text: string): string {
  const document = policyDocument(text);
  if (typeof document["Version"] !== "string" || document["Version"] === "") {
    throw new IamError("MalformedPolicy", "Version cannot be empty expecting '2012-10-17'");
  }

  const json = JSON.stringify(document);
  if (Buffer.byteLength(json) > SESSION_POLICY_BYTES_MAX) {
    throw new IamError("PolicyTooLarge", `A session policy has at most ${SESSION_POLICY_BYTES_MAX} bytes.`);
  }
  return Buffer.from(json).toString("base64");
}

/**
 * Returns the end of a session of `duration` seconds, in ms since 1970, but at most `latestMs` and what the server's
 * limits allow. "" stands for the default duration.
 */
export function sessionEnd(
  { options }: IamStore,
  { duration, tokenRevokeType }: { readonly duration: string; readonly tokenRevokeType: string },
  latestMs: number | null = null,
): number {
  const seconds = duration === "" ? SESSION_SECONDS.usual : Number(duration);
  if (!Number.isInteger(seconds) || seconds < SESSION_SECONDS.min || seconds > SESSION_SECONDS.max) {
    throw new IamError(
      "InvalidArgument",
      `DurationSeconds is a number from ${SESSION_SECONDS.min} to ${SESSION_SECONDS.max}.`,
    );
  }

  const { stsDurationMs, browserSessionMs } = options.sessionLimits ?? {};
  const limitsMs = tokenRevokeType.startsWith(CONSOLE_SESSION) ? [stsDurationMs, browserSessionMs] : [stsDurationMs];
  const lifeMs = Math.min(seconds * 1000, ...limitsMs.filter((limitMs) => typeof limitMs === "number"));

  const end = options.clock.nowMs() + Math.max(lifeMs, SESSION_SECONDS.min * 1000);
  return latestMs === null ? end : Math.min(end, latestMs);
}
