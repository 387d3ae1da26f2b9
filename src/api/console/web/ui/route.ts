/**
 * Routes are in the URL's fragment, `#/buckets/photos/2026/?open=a.jpg`. They work below any sub-path, and the names of
 * objects stay out of the logs of proxies.
 */
import { useMemo, useSyncExternalStore } from "react";

export type Params = Readonly<Record<string, string | null | undefined>>;

export interface Route {
  /** Decoded. "/buckets/photos/2026/" is ["buckets", "photos", "2026", ""]. */
  readonly segments: readonly string[];
  readonly params: URLSearchParams;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // typed by hand
  }
}

/** Parses an `href` or `location.hash`. */
export function routeOf(hash: string): Route {
  const [path = "", ...query] = hash.replace(/^#?\/?/, "").split("?");
  return { segments: path.split("/").map(decoded), params: new URLSearchParams(query.join("?")) };
}

function subscribe(changed: () => void): () => void {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

/** Returns the current route. */
export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => routeOf(hash), [hash]);
}

/** Returns the `href` of a path such as "/users", which is not encoded. Empty parameters are left out. */
export function href(path: string, params: Params = {}): string {
  const query = new URLSearchParams(Object.entries(params).filter((entry): entry is [string, string] => !!entry[1]));
  return `#${path.split("/").map(encodeURIComponent).join("/")}${query.size === 0 ? "" : `?${query}`}`;
}

/** Returns the `href` of the current route with some parameters changed. Null removes one. */
export function hrefWith(change: Params): string {
  const { segments, params } = routeOf(location.hash);
  return href(`/${segments.join("/")}`, { ...Object.fromEntries(params), ...change });
}

/** Goes to an `href`. With `replace`, the Back button skips the current route. */
export function navigate(to: string, { replace = false } = {}): void {
  history[replace ? "replaceState" : "pushState"](null, "", to);
  // Synchronously, so that a text field whose value is in the route keeps its cursor.
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** Like `useState`, for a parameter of the route, such as a filter. It is "" when absent. */
export function useParam(name: string): [string, (value: string) => void] {
  return [useRoute().params.get(name) ?? "", (value) => navigate(hrefWith({ [name]: value }), { replace: true })];
}
