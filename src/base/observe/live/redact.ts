/**
 * Removes credentials from headers and queries before they reach a trace or an audit log. Access key ids stay: they
 * identify the caller and grant nothing.
 */

const REDACTED = "*REDACTED*";

/**
 * Matches by kind, not by a list of names, so that headers added by proxies are covered too. In the console's URLs, `t`
 * holds a whole presigned request.
 */
const SECRET_NAME =
  /signature|token|secret|passw|cookie|authorization|customer-key$|api-?key|assertion|jwt|^(?:code|t)$/i;
/** Pagination cursors. */
const HARMLESS_NAME = /^(?:continuation-token|clientToken)$/;
/** The id in the path of a short link, also inside another URL, where slashes are escaped. */
const LINK_ID = /(?<=(?:\/|%2[Ff])-(?:\/|%2[Ff])s(?:\/|%2[Ff]))[0-9a-z]{25}(?![0-9a-z])/g;
const SIGV4 = /^(AWS4-[\w-]+ Credential=[^,\s]*,\s*SignedHeaders=[^,\s]*,\s*Signature=)/;
const SIGV2 = /^(AWS [^:\s]*:)/;

/** Returns a header's value without its secrets. */
export function redactHeader(name: string, value: string): string {
  if (name.toLowerCase() === "authorization") {
    const beforeSignature = (SIGV4.exec(value) ?? SIGV2.exec(value))?.[1] ?? "";
    return `${beforeSignature}${REDACTED}`;
  }
  if (SECRET_NAME.test(name)) return REDACTED;

  // Referer, Location and the headers in which proxies repeat the URL can hold a presigned one, or a short link.
  const url = redactLinks(value);
  const question = url.indexOf("?");
  return question < 0 ? url : `${url.slice(0, question + 1)}${redactQuery(url.slice(question + 1))}`;
}

/** Returns a URL or a path without the ids of short links. A mangled link is not served, but has the same secret. */
export function redactLinks(text: string): string {
  return text.replace(LINK_ID, REDACTED);
}

/** Returns a raw query string without its secrets. */
export function redactQuery(rawQuery: string): string {
  const redacted = (pair: string): string => {
    const equals = pair.indexOf("=");
    const name = decodeLeniently(pair.slice(0, Math.max(equals, 0)));
    return SECRET_NAME.test(name) && !HARMLESS_NAME.test(name) ? `${pair.slice(0, equals + 1)}${REDACTED}` : pair;
  };
  return rawQuery.split("&").map(redacted).join("&");
}

/** Decodes percent escapes. Malformed text is returned unchanged. */
export function decodeLeniently(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Returns redacted headers under their canonical names, such as `Content-Type`. Repeated ones are joined. */
export function redactHeaders(headers: Iterable<readonly [string, string]>): [name: string, value: string][] {
  const joined = new Map<string, string>();
  for (const [given, value] of headers) {
    const name = given === "ETag" ? given : given.toLowerCase().replace(/(?<=^|-)[a-z]/g, (c) => c.toUpperCase());
    const earlier = joined.get(name);
    joined.set(name, `${earlier === undefined ? "" : `${earlier},`}${redactHeader(name, value)}`);
  }
  return [...joined];
}
