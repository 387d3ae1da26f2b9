/**
 * Cluster endpoints: `http://HOST:PORT/PATH`. Hosts keep the order of the arguments. A host without a port uses this
 * server's port.
 */
import { EndpointsError } from "./endpoints.ts";

interface NodeHost {
  /** `HOST:PORT`, as messages and `--node` name it. */
  readonly name: string;
  /** Without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number;
}

export interface NodeEndpoints {
  readonly isTls: boolean;
  /** The distinct hosts, in order of first appearance. */
  readonly hosts: readonly NodeHost[];
  readonly hostOf: (endpoint: string) => NodeHost;
  /** The drive's directory on its node. */
  readonly pathOf: (endpoint: string) => string;
}

interface Parsed extends NodeHost {
  readonly isTls: boolean;
  readonly path: string;
}

const URL_FORM = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)([^?#]*)$/i;
const AUTHORITY = /^(?:\[([0-9a-f:.%]+)\]|([a-z0-9._-]+))(?::(\d{1,5}))?$/i;
const FORM = "a cluster endpoint must have the form http://HOST:PORT/PATH";

function fail(endpoint: string, message: string): never {
  throw new EndpointsError("BadEndpoints", `${endpoint}: ${message}`);
}

/** Whether an endpoint starts with a URL scheme, as opposed to being a local path. */
export function isUrl(endpoint: string): boolean {
  return /^[a-z][a-z0-9+.-]*:\/\//i.test(endpoint);
}

/**
 * Parses cluster endpoints. Returns null if all endpoints are local paths. Throws EndpointsError for an invalid URL, or
 * for a mix of URLs and paths.
 */
export function nodeEndpoints(endpoints: readonly string[], ownPort: number): NodeEndpoints | null {
  const urls = endpoints.filter(isUrl);
  if (urls.length === 0) return null;

  const folder = endpoints.find((endpoint) => !isUrl(endpoint));
  if (folder !== undefined) fail(folder, `name its node too, as in ${urls[0]}: some endpoints are URLs`);

  const parsed = new Map(endpoints.map((endpoint) => [endpoint, parse(endpoint, ownPort)]));
  const hosts = new Map<string, NodeHost>();
  const drives = new Map<string, string>();
  const isTls = (parsed.get(endpoints[0] as string) as Parsed).isTls;
  for (const [endpoint, { name, host, port, path, isTls: isOneTls }] of parsed) {
    if (isOneTls !== isTls) fail(endpoint, "either all endpoints are https, or none");

    const other = drives.get(`${name}${path}`);
    if (other !== undefined) fail(endpoint, `is the same drive as ${other}`);
    drives.set(`${name}${path}`, endpoint);
    if (!hosts.has(name)) hosts.set(name, { name, host, port });
  }

  const of = (endpoint: string): Parsed => parsed.get(endpoint) as Parsed;
  const hostOf = (endpoint: string): NodeHost => hosts.get(of(endpoint).name) as NodeHost;
  return { isTls, hosts: [...hosts.values()], hostOf, pathOf: (endpoint) => of(endpoint).path };
}

function parse(endpoint: string, ownPort: number): Parsed {
  if (endpoint.includes("@")) fail("an endpoint with a @", `credentials do not belong there: ${FORM}`);
  const [, scheme = "", authority = "", rawPath = ""] = URL_FORM.exec(endpoint) ?? fail(endpoint, FORM);
  const isTls = scheme.toLowerCase() === "https";
  if (!isTls && scheme.toLowerCase() !== "http") fail(endpoint, FORM);

  const [, v6, named = "", portText] = AUTHORITY.exec(authority) ?? fail(endpoint, FORM);
  const host = (v6 ?? named).toLowerCase();
  const port = portText === undefined ? ownPort : Number(portText);
  if (port < 1 || port > 65_535) fail(endpoint, "a port is a number from 1 to 65535");

  const parts = decoded(endpoint, rawPath)
    .split("/")
    .filter((part) => part !== "" && part !== ".");
  if (parts.length === 0) fail(endpoint, "the drive's path is missing: the root directory cannot be a drive");
  if (parts.includes("..")) fail(endpoint, "the path must not contain ..");

  const path = `/${parts.join("/")}`;
  return { isTls, name: `${v6 === undefined ? host : `[${host}]`}:${port}`, host, port, path };
}

function decoded(endpoint: string, path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return fail(endpoint, "a % in the path must be written as %25");
  }
}
