/**
 * The session: temporary keys from STS, kept in memory only. An HttpOnly cookie lets a reload or another tab fetch them
 * again. When the session ends, requests wait until the person has signed in again, so that no work is lost.
 */

import { CONSOLE_SESSION } from "#domain/iam/revoke-types.ts";
import { type ProviderTokens, SESSION_PROOF_TEXT, type SessionKeys } from "../../protocol.ts";
import { decodeUtf8, hexOf, sha256Of } from "./encoding.ts";
import { ApiError, errorOf } from "./errors.ts";
import { consoleCall, hello, reach } from "./server.ts";
import { type ApiRequest, gatewayUrl, type Keys, randomText, signedHeaders } from "./sign.ts";
import { Store } from "./store.ts";
import { findText, parseXml } from "./xml.ts";

const SESSION_SECONDS = 12 * 3600;
const DEFAULT_CREDENTIAL = "minioadmin";
/** Ends the `revokeType` of a session that began with the well-known default credentials. It is not a secret. */
const DEFAULT_SUFFIX = "-default";

export interface Session {
  readonly keys: Keys;
  readonly kind: "builtin" | "ldap" | "openid" | "access key";
  /** The name to show. */
  readonly name: string;
  /** The user whom the server knows: it differs from `name` for LDAP and OpenID. */
  readonly parent: string;
  readonly expiresMs: number;
  /** Names this session in `revoke-tokens`. */
  readonly revokeType: string;
  readonly usesDefaultCredentials: boolean;
  /** Whether the server has refused the keys. */
  readonly hasEnded: boolean;
}

export const session = new Store<Session | null>(null);

/** Returns the keys. While the session has ended, this waits for the next one. */
export async function currentKeys(): Promise<Keys> {
  await session.until((now) => now !== null && !now.hasEnded);
  return (session.get() as Session).keys;
}

function sessionOf(keys: SessionKeys): Session {
  const payload = atob((keys.sessionToken.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"));
  const claims = JSON.parse(decodeUtf8(payload));
  const revokeType = String(claims.tokenRevokeType ?? "");

  return {
    keys,
    kind: kindOf(claims),
    name: String(claims.ldapUsername ?? claims.preferred_username ?? claims.email ?? claims.sub ?? claims.parent),
    parent: String(claims.parent),
    expiresMs: Number(claims.exp) * 1000,
    revokeType,
    usesDefaultCredentials: revokeType.endsWith(DEFAULT_SUFFIX),
    hasEnded: false,
  };
}

function kindOf(claims: { ldapUser?: string; sub?: string }): Session["kind"] {
  if (claims.ldapUser !== undefined) return "ldap";
  return claims.sub === undefined ? "builtin" : "openid";
}

/** Continues the session of the cookie, or renews it with the OpenID provider. Returns whether there is one. */
export async function resumeSession(): Promise<boolean> {
  const keys = await consoleCall<SessionKeys | null>("GET", "session");
  if (keys === null) return await renewWithProvider();

  const found = sessionOf(keys);
  const before = session.get();
  // Another tab has signed in as someone else. This tab's pending work must not continue under that name.
  if (before !== null && before.parent !== found.parent) return false;
  session.set(found);
  return true;
}

/** Gets a new session with the OpenID provider's refresh token. Returns whether that worked. */
export async function renewWithProvider(): Promise<boolean> {
  if (!hello.get().providers.some(({ kind }) => kind === "openid")) return false;

  try {
    const tokens = await consoleCall<ProviderTokens | null>("POST", "oidc-refresh");
    if (tokens !== null) await signInWithTokens(tokens, session.get()?.revokeType);
    return tokens !== null;
  } catch (error) {
    if (error instanceof ApiError) return false;
    throw error;
  }
}

/** Signs in as root, as a user, or with an access key. Throws ApiError. */
export async function signInWithKey(accessKeyId: string, secretAccessKey: string): Promise<void> {
  const keys = { accessKeyId, secretAccessKey };
  const suffix = accessKeyId === DEFAULT_CREDENTIAL && secretAccessKey === DEFAULT_CREDENTIAL ? DEFAULT_SUFFIX : "";

  try {
    await assumeRole({ Action: "AssumeRole", TokenRevokeType: newRevokeType() + suffix }, keys);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;

    // STS issues no sessions to access keys, and cannot store one while too many drives are offline. In both cases this
    // tab uses the key itself, so that an operator can still find out what has failed.
    const isStoreDown = error.code === "STSNotInitialized" && (await isAccepted(keys));
    if (!isStoreDown && !error.message.includes("service accounts")) throw error;
    const own = { name: accessKeyId, parent: accessKeyId, expiresMs: Number.POSITIVE_INFINITY, revokeType: "" };
    session.set({ ...own, keys, kind: "access key", usesDefaultCredentials: false, hasEnded: false });
  }
}

/** Whether the server accepts the keys. Any user may ask for the state of the store, which needs no quorum. */
async function isAccepted(keys: Keys): Promise<boolean> {
  const request: ApiRequest = { method: "GET", path: "/minio/admin/v3/sherd/summary" };
  return (await reach(gatewayUrl(request.path), { headers: await signedHeaders(keys, request, "s3") })).ok;
}

/** Signs in with a directory account. Throws ApiError. */
export function signInWithLdap(name: string, password: string): Promise<void> {
  return assumeRole({ Action: "AssumeRoleWithLDAPIdentity", LDAPUsername: name, LDAPPassword: password });
}

/** Signs in with the tokens of an OpenID provider. Throws ApiError. */
export function signInWithTokens(tokens: ProviderTokens, revokeType = newRevokeType()): Promise<void> {
  return assumeRole({
    Action: "AssumeRoleWithWebIdentity",
    WebIdentityToken: tokens.idToken,
    WebIdentityAccessToken: tokens.accessToken,
    RoleArn: tokens.roleArn,
    TokenRevokeType: revokeType,
  });
}

function newRevokeType(): string {
  return CONSOLE_SESSION + randomText(16);
}

async function assumeRole(parameters: Record<string, string>, signer?: Keys): Promise<void> {
  const usual = { Version: "2011-06-15", DurationSeconds: String(SESSION_SECONDS), TokenRevokeType: newRevokeType() };
  const body = new URLSearchParams({ ...usual, ...parameters }).toString();
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const request: ApiRequest = { method: "POST", path: "/", headers: form, body };
  const headers = signer === undefined ? form : await signedHeaders(signer, request, "sts");

  const response = await reach(gatewayUrl("/"), { method: "POST", headers, body });
  if (!response.ok) throw await errorOf(response);

  const root = parseXml(await response.text());

  const keys = {
    accessKeyId: findText(root, "AccessKeyId"),
    secretAccessKey: findText(root, "SecretAccessKey"),
    sessionToken: findText(root, "SessionToken"),
  };

  const proof = hexOf(sha256Of(SESSION_PROOF_TEXT, keys.secretAccessKey));
  await consoleCall("POST", "session", { ticket: `${keys.accessKeyId}.${proof}` });
  session.set(sessionOf(keys));
}

let recovery: Promise<void> | null = null;

/** Handles the server's refusal of `keys`. Tries to continue silently, and otherwise marks the session as ended. */
export function keysRefused(keys: Keys): Promise<void> {
  const before = session.get();
  if (before === null || before.keys !== keys || before.hasEnded) return Promise.resolve();

  recovery ??= recover(before).finally(() => {
    recovery = null;
  });
  return recovery;
}

async function recover(refused: Session): Promise<void> {
  if (refused.kind !== "access key") await resumeSession();

  // This tab may also have signed in meanwhile, as it does after a change of the secret.
  if (session.get()?.keys.accessKeyId === refused.keys.accessKeyId) session.set({ ...refused, hasEnded: true });
}
