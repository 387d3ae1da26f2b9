/**
 * The servers that users may make this one call. An entry is a host name, `*.domain`, an address or a network,
 * with or without a port. Names are compared as they are written and never resolved: whoever owns a name could let it
 * resolve to an allowed address for the check, and to another for the request.
 */
import { parseIpRange } from "./ip-range.ts";

export interface Destinations {
  /** Whether the server may connect to this URL. A text that is not a URL is never allowed. */
  allows(url: string): boolean;
}

const ENTRY = /^(?:\[([0-9a-f:./]+)\]|([^:[\]]+))(?::(\d{1,5}))?$/;
const NAME = /^(?:\*\.)?[a-z_][a-z0-9_.-]*$|^(?:\*\.)?[a-z0-9_.-]{1,253}\.[a-z][a-z0-9-]*$/;

type Matcher = (host: string, port: number) => boolean;

/** Parses entries that are separated by commas. "" allows every destination, "none" none. Null: an entry is invalid. */
export function parseDestinations(text: string): Destinations | null {
  if (text === "") return { allows: () => true };

  const matchers: Matcher[] = [];
  for (const entry of text === "none" ? [] : text.split(",")) {
    const matcher = matcherOf(entry.trim().toLowerCase());
    if (matcher === null) return null;
    matchers.push(matcher);
  }

  return {
    allows(given) {
      // The parser of the request itself, so that 0x7f.1 and user@host mean here what they mean there.
      const url = URL.parse(given);
      if (url === null) return false;

      const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
      const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
      return matchers.some((matches) => matches(host, port));
    },
  };
}

function matcherOf(entry: string): Matcher | null {
  const [, bracketed, plain, port] = ENTRY.exec(entry) ?? [];
  const isHost = hostMatcherOf(bracketed ?? plain ?? entry);
  if (isHost === null) return null;
  return (host, given) => isHost(host) && (port === undefined || Number(port) === given);
}

function hostMatcherOf(pattern: string): ((host: string) => boolean) | null {
  const range = parseIpRange(pattern);
  if (range !== null) return (host) => range.contains(host);

  if (!NAME.test(pattern)) return null;
  return pattern.startsWith("*.") ? (host) => host.endsWith(pattern.slice(1)) : (host) => host === pattern;
}

/** The reason for which a destination is refused, without the path and query of its URL, which may hold secrets. */
export function notAllowed(url: string): string {
  return `${URL.parse(url)?.host ?? "The endpoint"} is not in this server's SHERD_ALLOWED_DESTINATIONS.`;
}
