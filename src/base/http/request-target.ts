/** Parses the target of a request line (RFC 9112 §3.2). */

export interface AbsoluteTarget {
  /** Host and optional port, or "". */
  readonly authority: string;
  /** Path and query as they were sent. */
  readonly path: string;
}

const ABSOLUTE = /^https?:\/\/(?:[^/?#@]*@)?([^/?#]*)/i;
const DEFAULT_PORT = /:(?:80|443)?$/;

/**
 * Parses an absolute target such as `http://host/path`, which clients send to proxies. Returns null for any other form.
 */
export function absoluteTarget(url: string): AbsoluteTarget | null {
  const found = ABSOLUTE.exec(url);
  if (found === null) return null;

  const rest = url.slice(found[0].length);
  return { authority: found[1] as string, path: rest.startsWith("/") ? rest : `/${rest}` };
}

/**
 * Returns the host that an absolute target asks for. The target's host takes precedence over the Host header. If they
 * differ only by a default port, the header's spelling is returned, because that one is signed.
 */
export function hostOf(authority: string, header: string | undefined): string | undefined {
  const plain = (host: string): string => host.toLowerCase().replace(DEFAULT_PORT, "");
  if (authority === "" || (header !== undefined && plain(header) === plain(authority))) return header;
  return authority;
}
