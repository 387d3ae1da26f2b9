/**
 * Determines the client's address and scheme behind reverse proxies. Anyone can forge these headers, and a proxy passes
 * through those that it does not set. Only the one header configured by the operator is used, and only from trusted
 * proxies.
 */
import { timingSafeEqual } from "node:crypto";
import { type IpRange, isIpAddress } from "#base/core/formats/ip-range.ts";

export const PROXY_HEADERS = ["x-forwarded-for", "x-real-ip", "forwarded"] as const;
export type ProxyHeader = (typeof PROXY_HEADERS)[number];

export interface Proxies {
  readonly trustedProxies: readonly IpRange[];
  /** Names the client. With `forwarded` (RFC 7239) it names the scheme too; otherwise X-Forwarded-Proto does. */
  readonly proxyHeader: ProxyHeader;
}

/**
 * A gateway is a part of this server that sends requests for a client: SFTP, or a batch job. It proves itself by a
 * token, not by its address. `isEncrypted` is about the client's own connection.
 */
export function gatewayHeaders(token: string, client: string, isEncrypted = true): Record<string, string> {
  const headers = { "x-sherd-gateway-token": token, "x-sherd-gateway-client": client };
  return isEncrypted ? headers : { ...headers, [GATEWAY_PLAINTEXT]: "true" };
}

export const GATEWAY_PLAINTEXT = "x-sherd-gateway-plaintext";

/** The address of a gateway's client. Null if the request is not from a gateway. */
export function gatewayClient(headers: Headers, token: string | undefined): string | null {
  const given = token === undefined ? undefined : headers.get("x-sherd-gateway-token");
  if (token === undefined || given?.length !== token.length) return null;

  const isGateway = timingSafeEqual(Buffer.from(given, "latin1"), Buffer.from(token, "latin1"));
  return isGateway ? (headers.get("x-sherd-gateway-client") ?? null) : null;
}

type Headers = ReadonlyMap<string, string>;

export function isTrustedProxy(address: string, { trustedProxies }: Proxies): boolean {
  return trustedProxies.some((range) => range.contains(address));
}

/**
 * Returns the address of the client. `peer` is the address of the connection. Starting there, the chain of proxies is
 * followed backwards to the first address that is not a trusted proxy, or to its beginning. It ends at an entry that is
 * no address, such as "unknown": the client may have written what precedes it.
 */
export function clientAddress(peer: string, headers: Headers, proxies: Proxies): string {
  const entries = (headers.get(proxies.proxyHeader) ?? "").split(",");
  let client = peer;
  while (isTrustedProxy(client, proxies)) {
    const entry = entries.pop() ?? "";
    const before = addressIn(proxies.proxyHeader === "forwarded" ? parameterOf(entry, "for") : entry);
    if (!isIpAddress(before)) break;
    client = before;
  }
  return client;
}

/** Whether the client used TLS towards the proxy. Null if `peer` is not a trusted proxy or does not say. */
export function clientSpokeTls(peer: string, headers: Headers, proxies: Proxies): boolean | null {
  if (!isTrustedProxy(peer, proxies)) return null;

  const isStandard = proxies.proxyHeader === "forwarded";
  const value = headers.get(isStandard ? "forwarded" : "x-forwarded-proto") ?? "";
  const last = value.slice(value.lastIndexOf(",") + 1);
  const scheme = (isStandard ? parameterOf(last, "proto") : last).trim().toLowerCase();
  if (scheme !== "https" && scheme !== "http") return null;
  return scheme === "https";
}

/** Returns a parameter of one entry of the `Forwarded` header, or "". */
function parameterOf(entry: string, name: "for" | "proto"): string {
  const pairs = entry.split(";").map((pair) => pair.trim());
  const pair = pairs.findLast((one) => one.slice(0, name.length + 1).toLowerCase() === `${name}=`);
  return withoutQuotes(pair?.slice(name.length + 1) ?? "");
}

function withoutQuotes(text: string): string {
  return text.length > 1 && text.startsWith('"') && text.endsWith('"') ? text.slice(1, -1) : text;
}

/** Removes port, brackets and zone from an address. */
function addressIn(text: string): string {
  const plain = withoutQuotes(text.trim());
  const host = plain.startsWith("[") ? plain.slice(1, Math.max(1, plain.indexOf("]"))) : withoutPort(plain);
  const zone = host.indexOf("%");
  return zone < 0 ? host : host.slice(0, zone);
}

function withoutPort(text: string): string {
  const colon = text.indexOf(":");
  return colon > 0 && colon === text.lastIndexOf(":") ? text.slice(0, colon) : text;
}
