/** Decides which HTTP requests bypass the proxy that HTTP_PROXY or HTTPS_PROXY names. */

const LOOPBACK_URL = /^https?:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?(?:[/?]|$)/i;

/**
 * Returns the `fetch` options that keep a request for a loopback address away from the proxy, as in Go and therefore in
 * MinIO. Bun exempts only the hosts in NO_PROXY, but a proxy on another machine cannot reach this machine's loopback.
 */
export function proxyOptions(url: string): { readonly proxy?: false } {
  return LOOPBACK_URL.test(url) ? { proxy: false } : {};
}
