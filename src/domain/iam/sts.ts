/**
 * The Security Token Service makes temporary keys for signed requests, and for identities that a provider vouches for.
 * Throws StsError. Source: docs/reference/s3.md §6.3.
 */
import { OperatingError } from "#base/core/errors.ts";
import { normalDn } from "#base/core/formats/dn.ts";
import type { ClientCertificate } from "#base/http/socket.ts";
import { type LdapDirectory, LdapError } from "#base/sys/net/ldap-directory.ts";
import { asProviderClaims, type StoredIdentity, TOKEN_POLICIES_CLAIM } from "./documents.ts";
import type { IamStore } from "./iam-store.ts";
import type { LoginLimiter, Try } from "./login-limiter.ts";
import { claimedPolicies, type OpenIdProviders, ProviderError, type VerifiedToken } from "./openid.ts";
import { evaluate, type Policy, type Statement } from "./policy/policy.ts";
import type { ConditionValues } from "./policy/policy-text.ts";
import { type FoundIdentity, findAgain, type Principal } from "./principal.ts";
import { conditionClaims } from "./principals.ts";
import { addSession, foreignClaims, SESSION_SECONDS, sessionEnd } from "./sessions.ts";

export type StsErrorCode =
  | "AccessDenied"
  | "MissingParameter"
  | "InvalidParameterValue"
  | "ExpiredToken"
  | "InvalidClientGrantsToken"
  | "MalformedPolicyDocument"
  | "InsecureConnection"
  | "InvalidClientCertificate"
  | "Throttling"
  | "STSNotInitialized";

export class StsError extends OperatingError<StsErrorCode> {}

export interface StsProviders {
  readonly openId: OpenIdProviders;
  /** Null if LDAP is not configured. */
  readonly ldap: LdapDirectory | null;
  /** Whether client certificates can be exchanged for temporary keys. */
  readonly certificates: boolean;
}

/** Parameters of every action. */
export interface SessionRequest {
  readonly duration: string;
  readonly policy: string;
  readonly tokenRevokeType: string;
}

export interface StsDeps {
  readonly iam: IamStore;
  /** Limits wrong passwords. */
  readonly loginLimiter: LoginLimiter;
  readonly providers: StsProviders;
}

const unsupported = (action: string): StsError => new StsError("InvalidParameterValue", `Unsupported action ${action}`);

/**
 * STS AssumeRole: issues temporary credentials to root or to a user who signed the request. Throws StsError for any
 * other signer, or if a policy denies the session.
 */
export async function assumeRole(
  { iam }: StsDeps,
  { signer, values }: { readonly signer: FoundIdentity; readonly values: ConditionValues },
  request: SessionRequest,
): Promise<StoredIdentity> {
  const { principal } = signer;
  if (principal.kind !== "root" && principal.kind !== "user") {
    throw new StsError("AccessDenied", "Temporary keys and service accounts cannot create temporary keys.");
  }

  return await addSession(iam, {
    ...request,
    parent: principal.userName,
    groups: [],
    claims: {},
    expiresMs: sessionEnd(iam, request),
    attach: null,
    isOurs: true,
    confirm() {
      const present = findAgain(iam, signer);
      if (present === null || deniesAssumeRole(present.principal, values, request)) {
        throw new StsError("AccessDenied", "Access Denied");
      }
    },
  });
}

/**
 * Returns whether a policy denies AssumeRole. AssumeRole needs no Allow. Only a Deny that names actions of STS counts:
 * one of "*" on a bucket is about that bucket.
 */
function deniesAssumeRole({ policies }: Principal, given: ConditionValues, request: SessionRequest): boolean {
  const about = withStatements(policies, isAboutSts);
  const values = { get: (key: string) => durationValue(key, request) ?? given.get(key) };
  return evaluate(about, { action: "sts:AssumeRole", resource: "", principalNames: [], values }) === "deny";
}

function isAboutSts({ actions, actionNames }: Statement): boolean {
  return !actions.negated && actionNames.some((name) => name.toLowerCase().startsWith("sts:"));
}

function withStatements(policies: readonly Policy[], isKept: (statement: Statement) => boolean): Policy[] {
  return policies.map((policy) => ({ ...policy, statements: policy.statements.filter(isKept) }));
}

function durationValue(key: string, { duration }: SessionRequest): readonly string[] | undefined {
  if (key !== "sts:durationseconds") return undefined;
  // The number as `sessionEnd` reads it: "9e3" must not pass a condition that "9000" does not.
  return [String(duration === "" ? SESSION_SECONDS.usual : Number(duration))];
}

/**
 * Issues temporary credentials for an OpenID token, and returns its subject. Throws StsError if OpenID is not
 * configured, or if the token is missing or refused.
 */
export async function assumeRoleWithWebIdentity(
  { iam, providers }: StsDeps,
  from: {
    readonly action: string;
    readonly token: string;
    readonly accessToken: string;
    readonly roleArn: string;
    readonly values: ConditionValues;
  },
  request: SessionRequest,
): Promise<{ readonly identity: StoredIdentity; readonly subject: string }> {
  if (providers.openId.isEmpty) throw unsupported(from.action);
  if (from.token === "") throw new StsError("MissingParameter", "The token is missing.");

  const verifiedToken = await verified(providers.openId, from);
  const { role, claimName } = verifiedToken.config;
  const { state } = iam;
  const named = role === null ? claimedPolicies(verifiedToken.claims, claimName) : role.policies;
  if (named.length === 0) {
    throw new StsError(
      "InvalidParameterValue",
      `${claimName} claim missing from the JWT token, credentials will not be generated`,
    );
  }

  const policies = named.filter((name) => state.policies.has(name));
  if (policies.length === 0) {
    throw new StsError(
      "InvalidParameterValue",
      `None of the given policies (\`${named.join(",")}\`) are defined, credentials will not be generated`,
    );
  }

  const names = policies.join(",");
  const ours = role === null ? { [claimName]: names, [TOKEN_POLICIES_CLAIM]: { names } } : { roleArn: role.arn };

  const claims = conditionClaims(verifiedToken.claims, []);
  const values = {
    get: (key: string) => (key.startsWith("jwt:") ? [claims.get(key) ?? []].flat() : from.values.get(key)),
  };
  requireNotDenied(iam.known.policiesNamed(policies), values, request);

  const identity = await addSession(iam, {
    ...request,
    parent: verifiedToken.parent,
    groups: [],
    claims: { ...foreignClaims(verifiedToken.claims), ...ours },
    expiresMs: sessionEnd(iam, request, verifiedToken.expiresMs),
    attach: role === null ? policies : null,
  });
  return { identity, subject: verifiedToken.subject };
}

const CODES_OF_PROVIDERS: Readonly<Record<ProviderError["code"], StsErrorCode>> = {
  NoProvider: "InvalidParameterValue",
  Refused: "InvalidParameterValue",
  Expired: "ExpiredToken",
  Unreachable: "STSNotInitialized",
};

async function verified(
  openId: OpenIdProviders,
  from: { readonly action: string; readonly token: string; readonly accessToken: string; readonly roleArn: string },
): Promise<VerifiedToken> {
  try {
    return await openId.verify(from.token, from.roleArn, from.accessToken);
  } catch (cause) {
    if (!(cause instanceof ProviderError)) throw cause;
    throw new StsError(CODES_OF_PROVIDERS[cause.code], cause.message, {}, { cause });
  }
}

/**
 * Checks that no policy denies the session, and throws AccessDenied if one does. A statement that does not name an
 * action of STS sees only the duration, as on MinIO. Otherwise a Deny of "*" that requires TLS for one bucket would
 * also prevent signing in.
 */
function requireNotDenied(policies: readonly Policy[], given: ConditionValues, request: SessionRequest): void {
  const denies = (isSelected: (statement: Statement) => boolean, others: ConditionValues): boolean => {
    const values = { get: (key: string) => durationValue(key, request) ?? others.get(key) };
    const question = { action: "sts:AssumeRoleWithWebIdentity", resource: "", principalNames: [], values };
    return evaluate(withStatements(policies, isSelected), question) === "deny";
  };

  if (denies(isAboutSts, given) || denies((statement) => !isAboutSts(statement), new Map())) {
    throw new StsError("AccessDenied", "this user does not have enough permission");
  }
}

/** Maximum name length, because the session token holds the name. */
const LDAP_NAME_MAX = 1024;

/**
 * Issues temporary credentials for an LDAP name and password. Failed attempts are rate-limited. Throws StsError if LDAP
 * is unavailable, if the login is refused or throttled, or if the user has no policy.
 */
export async function assumeRoleWithLdapIdentity(
  { iam, providers, loginLimiter }: StsDeps,
  from: { readonly action: string; readonly name: string; readonly password: string; readonly address: string },
  request: SessionRequest,
): Promise<StoredIdentity> {
  const { ldap } = providers;
  if (ldap === null) throw unsupported(from.action);
  if (from.name === "" || from.password === "") {
    throw new StsError("MissingParameter", "LDAPUsername and LDAPPassword cannot be empty");
  }
  if (from.name.length > LDAP_NAME_MAX) throw new StsError("InvalidParameterValue", "LDAPUsername is too long");

  const expiresMs = sessionEnd(iam, request);
  const attempt = loginLimiter.begin(from.name, from.address);
  if (attempt === null) throw new StsError("Throttling", "Too many wrong passwords: try again in a minute.");
  const user = await loggedIn(ldap, from, attempt);
  if (user === null) throw new StsError("AccessDenied", "The LDAP server knows no such user with this password.");

  const dn = normalDn(user.dn);
  const groups = user.groups.map(normalDn);
  const names = iam.known.policyNamesOf(dn, groups);
  if (names === null || names.length === 0) {
    throw new StsError("AccessDenied", `No policy is attached to the user ${user.dn} or one of its groups.`);
  }

  const claims = { ldapUser: dn, ldapActualUser: user.dn, ldapUsername: from.name };
  return await addSession(iam, { ...request, parent: dn, groups, claims, expiresMs, attach: null });
}

async function loggedIn(
  ldap: LdapDirectory,
  { name, password }: { readonly name: string; readonly password: string },
  attempt: Try,
): ReturnType<LdapDirectory["login"]> {
  try {
    const user = await ldap.login(name, password);
    if (user !== null) attempt.refund();
    return user;
  } catch (cause) {
    attempt.refund();
    if (!(cause instanceof LdapError)) throw cause;
    throw new StsError("STSNotInitialized", cause.message, {}, { cause });
  }
}

/**
 * Issues temporary credentials for a TLS client certificate, whose common name selects the policy. Throws StsError if
 * this kind of login is disabled, or if the certificate is missing, untrusted or without a policy.
 */
export async function assumeRoleWithCertificate(
  { iam, providers }: StsDeps,
  from: { readonly action: string; readonly isTls: boolean; readonly certificate: ClientCertificate | null },
  request: SessionRequest,
): Promise<StoredIdentity> {
  if (!providers.certificates) throw unsupported(from.action);
  if (!from.isTls) throw new StsError("InsecureConnection", "Certificates are presented over TLS only.");

  const { certificate } = from;
  if (certificate === null) throw new StsError("MissingParameter", "No client certificate provided");
  if (!certificate.isTrusted) {
    throw new StsError("InvalidClientCertificate", "The certificate is not trusted for client authentication.");
  }

  const name = certificate.commonName;
  if (name === "") throw new StsError("MissingParameter", "certificate subject CN cannot be empty");
  if (!iam.state.policies.has(name)) {
    throw new StsError("InvalidParameterValue", `There is no policy with the name of the certificate, ${name}.`);
  }

  const expiresMs = sessionEnd(iam, request, certificate.expiresMs);
  return await addSession(iam, {
    ...request,
    parent: `tls:${name}`,
    groups: [],
    claims: asProviderClaims({}),
    expiresMs,
    attach: [name],
  });
}
