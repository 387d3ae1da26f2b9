/** Turns the `browser` sub-system of the stored configuration into the security headers of the console's page. Pure. */

/** Key → value, as `mc admin config get ALIAS browser` shows them. */
export type BrowserSettings = ReadonlyMap<string, string>;

const PAGE_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' blob: data:",
  "media-src 'self'",
  "font-src 'self'",
  "connect-src 'self'",
  "form-action 'self'",
  "frame-ancestors 'none'",
  "base-uri 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

/** MinIO stores its defaults in every deployment. Nobody has chosen them, so they must not weaken the page's policy. */
const MINIO_DEFAULT_POLICY =
  /^default-src 'self' 'unsafe-eval' 'unsafe-inline';(?: +(?:script|connect)-src 'self' https:\/\/unpkg\.com;)*$/;
const MINIO_DEFAULT_REFERRER = "strict-origin-when-cross-origin";
const PRINTABLE = /^[ -~]+$/;

/** Returns the operator's own content security policy, or null if the built-in one applies. */
export function customPolicyOf(settings: BrowserSettings): string | null {
  const policy = settings.get("csp_policy")?.trim() ?? "";
  return PRINTABLE.test(policy) && !MINIO_DEFAULT_POLICY.test(policy) ? policy : null;
}

/** Returns the page's security headers. A value that is not valid in a header counts as unset. */
export function pageHeadersOf(settings: BrowserSettings): (readonly [name: string, value: string])[] {
  const referrer = settings.get("referrer_policy") ?? "";
  const isOwnReferrer = /^[a-z-]+$/.test(referrer) && referrer !== MINIO_DEFAULT_REFERRER;

  const seconds = settings.get("hsts_seconds") ?? "";
  const hsts = [
    `max-age=${seconds}`,
    ...(settings.get("hsts_include_subdomains") === "on" ? ["includeSubDomains"] : []),
    ...(settings.get("hsts_preload") === "on" ? ["preload"] : []),
  ];

  return [
    ["Content-Security-Policy", customPolicyOf(settings) ?? PAGE_POLICY],
    ["Referrer-Policy", isOwnReferrer ? referrer : "no-referrer"],
    // Browsers ignore it over plain http. It is sent anyway, because a proxy may terminate TLS.
    ...(/^[1-9]\d*$/.test(seconds) ? [["Strict-Transport-Security", hsts.join("; ")] as const] : []),
  ];
}
