/** The browser's part of OpenID Connect's authorization code flow with PKCE. */

import type { ProviderTokens } from "../../protocol.ts";
import { base64UrlOf, sha256Of } from "../api/encoding.ts";
import { consoleCall } from "../api/server.ts";
import { signInWithTokens } from "../api/session.ts";
import { randomText } from "../api/sign.ts";

const STORAGE_KEY = "sherd-openid";
const CALLBACK_ROUTE = "#/oauth_callback?";

interface Pending {
  readonly provider: string;
  readonly state: string;
  readonly verifier: string;
  /** The route to return to. */
  readonly hash: string;
}

/** The redirect URI of this console. */
export const callbackUrl = (): string => new URL("oauth_callback", location.href).href;

/** Leaves the page for the provider's sign-in page. Throws ApiError if the provider is unreachable. */
export async function goToProvider(provider: string): Promise<void> {
  const pending: Pending = { provider, state: randomText(32), verifier: randomText(64), hash: location.hash };
  const challenge = base64UrlOf(sha256Of(pending.verifier));
  const request = { provider, callback: callbackUrl(), state: pending.state, challenge };
  const { url } = await consoleCall<{ url: string }>("POST", "oidc-start", request);

  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(pending));
  location.assign(url);
}

/** Whether the provider has just sent the browser back. */
export function isBackFromProvider(): boolean {
  return location.hash.startsWith(CALLBACK_ROUTE);
}

/** Finishes the sign-in that this tab began. Throws if the provider refused it, or if another tab began it. */
export async function finishWithProvider(): Promise<void> {
  const response = new URLSearchParams(location.hash.slice(CALLBACK_ROUTE.length));
  const pending = JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "null") as Pending | null;
  sessionStorage.removeItem(STORAGE_KEY);
  history.replaceState(null, "", pending?.hash || "#/");
  if (pending === null || pending.state !== response.get("state"))
    throw new Error("This sign-in was not started in this tab. Please try again.");

  const code = response.get("code");
  if (code === null)
    throw new Error(`The provider refused the sign-in: ${response.get("error_description") ?? response.get("error")}`);
  const request = { provider: pending.provider, callback: callbackUrl(), code, verifier: pending.verifier };
  await signInWithTokens(await consoleCall<ProviderTokens>("POST", "oidc-token", request));
}
