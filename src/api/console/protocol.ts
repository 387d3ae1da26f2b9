/** What the console's server and its browser application agree on. Both import this file. */

/**
 * The host that requests through the gateway are signed for. It is fixed, so that signatures survive proxies that
 * change `Host`, and so that the console's own name is never taken for a virtual-hosted bucket.
 */
export const SIGNED_HOST = "sherd-console";

/**
 * Required on requests that use cookies. Other origins cannot send it, because no preflight request succeeds. Its value
 * is a random id of the browser, on which the names of the cookies depend.
 */
export const CONSOLE_HEADER = "x-sherd-console";

/** The gateway replaces some headers of an object, and repeats the original ones with this prefix. */
export const ORIGINAL_HEADER_PREFIX = "x-sherd-original-";

/** A session's cookie holds the HMAC-SHA256 of this text under the session's secret key. */
export const SESSION_PROOF_TEXT = "sherd console session";

/** The response of `-/hello`. It needs no authentication, so it has neither a version nor a secret. */
export interface ConsoleHello {
  /** The site's name, or "". */
  readonly name: string;
  /** The configured region, or "". */
  readonly region: string;
  /** The public URL of the S3 API, if the operator has set one. */
  readonly s3Address: string | null;
  readonly s3Port: number;
  readonly s3Scheme: "http" | "https";
  /** False if the gateway refuses the admin API, except for a person's own account. */
  readonly hasAdministration: boolean;
  readonly providers: readonly { readonly id: string; readonly name: string; readonly kind: "openid" | "ldap" }[];
}

/** The response of `GET -/session`, if there is a session. */
export interface SessionKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
}

/** The response of `-/oidc-token` and `-/oidc-refresh`: the parameters for AssumeRoleWithWebIdentity. */
export interface ProviderTokens {
  readonly idToken: string;
  readonly accessToken: string;
  readonly roleArn: string;
}
