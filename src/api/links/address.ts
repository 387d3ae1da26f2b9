/**
 * Reads and writes the addresses of short links: `/-/s/ID/NAME` for a file, `/-/s/ID/NAME/PATH` inside a folder. NAME
 * is for people, and is ignored. Addresses are written relative to the request, so they work below a proxy's sub-path.
 */
import { encodeS3 } from "#base/core/sigv4.ts";
import { LINK_PATH } from "#domain/iam/shared-link.ts";

/** Browsers and proxies would resolve or merge these segments. A path that has one travels in the query. */
const FRAGILE_SEGMENT = /(?:^|\/)\.\.?(?:\/|$)|^\/|\/\//;

export interface Address {
  readonly id: string;
  /** Below the shared folder. Null if it cannot be decoded. */
  readonly path: string | null;
  readonly query: URLSearchParams;
  /** Leads from the requested address to `/-/s/ID/`. */
  readonly base: string;
}

/** Parses the URL of a short link. `rawPath` begins with LINK_PATH. Never throws. */
export function addressOf(rawPath: string, rawQuery: string): Address {
  const [id = "", ...segments] = rawPath.slice(LINK_PATH.length).split("/");
  const query = new URLSearchParams(rawQuery);
  const path = query.get("path") ?? decoded(segments.slice(1).join("/"));
  const base = segments.length === 0 ? `./${id}/` : `./${"../".repeat(segments.length - 1)}`;

  return { id, path, query, base };
}

function decoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    return null;
  }
}

/** Returns the relative address of a shared file, or with `path` of something in a shared folder. */
export function hrefOf({ base }: Address, name: string, path: string | null, parameter = ""): string {
  const root = base + encodeS3(name, false);
  const query = parameter === "" ? "" : `?${parameter}`;
  if (path === null) return root + query;
  if (!FRAGILE_SEGMENT.test(path)) return `${root}/${encodeS3(path, true)}${query}`;

  return `${root}/?path=${encodeS3(path, false)}${query.replace("?", "&")}`;
}
