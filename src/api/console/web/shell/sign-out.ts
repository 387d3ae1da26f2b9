/** Signing out revokes the session's keys on the server, in all tabs. */
import { orElse } from "../api/errors.ts";
import { sendWith } from "../api/request.ts";
import { consoleCall } from "../api/server.ts";
import { type Session, session } from "../api/session.ts";

const channel = new BroadcastChannel(`sherd-sign-out ${location.pathname}`);

/** Returns this tab to the sign-in form when another tab signs out. */
export function followOtherTabs(): void {
  channel.onmessage = () => location.reload();
}

/**
 * Ends the session and reloads the page. With `everywhere`, all temporary keys of the person are revoked, including
 * those of other browsers and programs.
 */
export async function signOut({ everywhere = false } = {}): Promise<void> {
  const { keys, kind, revokeType, hasEnded } = session.get() as Session;
  // The cookies go first. Otherwise a request that fails after the revocation would renew the session with them.
  await consoleCall("DELETE", "session");

  if (kind !== "access key" && !hasEnded) {
    const query = everywhere ? { fullRevoke: "true" } : { tokenRevokeType: revokeType };
    const revoked = sendWith(keys, { method: "POST", path: `/minio/admin/v3/revoke-tokens/${kind}`, query });
    // A person without any policy may not even revoke their own keys, which then allow nothing anyway.
    // With OpenID the refusal means that another session is stronger and stays valid, which the person must learn.
    const harmless = everywhere && kind === "openid" ? [] : ["AccessDenied"];
    await orElse(revoked, null, "InvalidAccessKeyId", "ExpiredToken", ...harmless);
  }

  channel.postMessage(null);
  history.replaceState(null, "", "#/");
  location.reload();
}
