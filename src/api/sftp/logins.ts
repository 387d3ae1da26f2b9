/** Decides an SFTP login in the server's process, and returns the keys with which the session calls the S3 API. */
import { createHash, timingSafeEqual } from "node:crypto";
import type { Credentials } from "#base/remote/client.ts";
import { clientTokenOf } from "#domain/iam/session-token.ts";
import { assumeRoleWithLdapIdentity, type StsDeps } from "#domain/iam/sts.ts";
import type { Authorities } from "./certificates.ts";
import type { Login } from "./messages.ts";

/** An LDAP user's session, and so the connection, works for a day. */
const LDAP_SESSION = { duration: "86400", policy: "", tokenRevokeType: "sftp" };

/**
 * Authenticates an SFTP login, and returns the credentials for the session's S3 requests. As in MinIO, a name that ends
 * with `=ldap` or `=svc` selects the LDAP server or the access keys. Otherwise an access key of that name comes first.
 * Returns null if the login is refused. Throws IamError and StsError.
 */
export async function logIn(
  deps: StsDeps & { readonly authorities: Authorities | null },
  { user, proof, address }: Login,
): Promise<Credentials | null> {
  const { iam, providers, loginLimiter, authorities } = deps;
  const suffix = /=(?:ldap|svc)$/.exec(user)?.[0] ?? "";
  const name = user.slice(0, user.length - suffix.length);
  const found = suffix === "=ldap" ? null : iam.find(name);

  const isForLdap = suffix !== "=svc" && providers.ldap !== null && "password" in proof;
  if (found === null && isForLdap) return await logInWithLdap(deps, { name, password: proof.password, address });

  const attempt = loginLimiter.beginWithKey(name, address);
  if (attempt === null) return null;

  // An authority that signs logins to machines often certifies the name "root" or "admin". That must not reach ours.
  const isProven =
    "password" in proof
      ? isSame(proof.password, found?.secretKey ?? "")
      : found?.principal.kind !== "root" && authorities?.admit(name, proof, iam.options.clock.nowMs()) === true;

  // Any user can give an access key the name of an LDAP user. The attempt above counts unless the directory accepts.
  if (!isProven && isForLdap && found?.principal.kind === "service-account") {
    const credentials = await logInWithLdap(deps, { name, password: proof.password, address });
    attempt.refund();
    return credentials;
  }
  if (!isProven || found === null || found.sessionToken !== null) return null;

  attempt.refund();
  return { accessKey: name, secretKey: found.secretKey, sessionToken: "" };
}

/** Logs in at the LDAP server, and returns temporary credentials. Throws StsError if the login is refused. */
async function logInWithLdap(
  deps: StsDeps,
  from: { readonly name: string; readonly password: string; readonly address: string },
): Promise<Credentials> {
  const session = await assumeRoleWithLdapIdentity(deps, { action: "SFTP", ...from }, LDAP_SESSION);
  return { accessKey: session.accessKey, secretKey: session.secretKey, sessionToken: clientTokenOf(session) };
}

function isSame(a: string, b: string): boolean {
  return timingSafeEqual(createHash("sha256").update(a).digest(), createHash("sha256").update(b).digest());
}
