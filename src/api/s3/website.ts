/**
 * Serves a bucket as a website at its host below a website domain: index documents of folders, redirects, and the
 * bucket's error page. Visitors need the same permission as for GetObject. Source: AWS's website endpoints.
 */

import { OperatingError } from "#base/core/errors.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { schemeShown } from "#base/http/forwarded.ts";
import { type HeaderList, type HttpResponder, headerValue } from "#base/http/response.ts";
import type { HttpRequest } from "#base/http/server.ts";
import { locationOf, parseStoredWebsite, routeOf, type Website, type WebsiteRedirect } from "#domain/bucket/website.ts";
import { auditObject } from "#domain/object/audit.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { REDIRECT_LOCATION_KEY } from "#domain/object/context/version-info.ts";
import { openObject } from "#domain/object/get-object.ts";
import type { Call } from "./call/call.ts";
import { recordRead } from "./operations/event-operations.ts";
import { getObject, headObject } from "./operations/object-operations.ts";
import { errorCodeOf, errorStatusOf } from "./wire/error-reply.ts";
import { S3_ERRORS } from "./wire/errors.ts";
import { WireError } from "./wire/wire-error.ts";

const ERROR_PAGE_BYTES_MAX = 1024 * 1024;

export interface WebsiteVisit {
  readonly bucket: string;
  /** The requested path without its leading slash. "" is the site's root. */
  readonly key: string;
  readonly request: HttpRequest;
  readonly response: HttpResponder;
  readonly commonHeaders: HeaderList;
  readonly objects: ObjectContext;
  /** Returns a call for this key. Throws AccessDenied if the visitor may not read the key. */
  callFor(key: string): Promise<Call>;
}

/** Returns the bucket that a host names below one of the website domains, or "" if it names none. */
export function siteOf(host: string, domains: readonly string[]): string {
  const name = host.replace(/:\d+$/, "").toLowerCase();
  const domain = domains.find((d) => name.length > d.length + 1 && name.endsWith(`.${d}`));
  return domain === undefined ? "" : name.slice(0, -(domain.length + 1));
}

/** Serves the request and returns the status. */
export async function serveWebsite(visit: WebsiteVisit): Promise<number> {
  const { method } = visit.request;
  if (method !== "GET" && method !== "HEAD") {
    throw new WireError("MethodNotAllowed", "The specified method is not allowed against this resource.");
  }

  const site = await siteDocument(visit);
  const early = site.redirectAll ?? routeOf(site, visit.key, null);
  if (early !== null && "redirect" in early) return await redirect(visit, early.redirect, early.prefix);
  if (early !== null) return await redirect(visit, early, "");

  const isFolder = visit.key === "" || visit.key.endsWith("/");
  try {
    const key = isFolder ? `${visit.key}${site.index}` : visit.key;
    const location = await redirectOf(visit, key);
    if (location !== null) {
      await visit.response.send(301, [["Location", location], ...visit.commonHeaders], "");
      return 301;
    }

    const call = await visit.callFor(key);
    if (isFolder) auditObject(visit.objects, call, "GetObject", { bucket: visit.bucket, key, versionId: null });
    await (method === "HEAD" ? headObject(call) : getObject(call));
    return 200;
  } catch (error) {
    const status = error instanceof OperatingError ? errorStatusOf(errorCodeOf(error)) : 500;
    if (visit.response.headSent || (status !== 404 && status !== 403)) throw error;

    if (!isFolder && (await canRead(visit, `${visit.key}/${site.index}`))) return await toFolder(visit);
    const rule = routeOf(site, visit.key, status);
    if (rule !== null) return await redirect(visit, rule.redirect, rule.prefix);

    if (site.error === "" || !(await canRead(visit, site.error))) throw error;
    await errorPage(visit, site.error, status);
    return status;
  }
}

async function siteDocument(visit: WebsiteVisit): Promise<Website> {
  const bucket = await visit.objects.buckets.get(visit.bucket);
  if (bucket === null) {
    throw new ObjectError("NoSuchBucket", "The specified bucket does not exist", { bucket: visit.bucket });
  }

  const site = parseStoredWebsite(bucket.metadata.own.get("website"));
  if (site === null) throw new WireError("NoSuchWebsiteConfiguration", S3_ERRORS.NoSuchWebsiteConfiguration.message);
  return site;
}

async function redirect(visit: WebsiteVisit, to: WebsiteRedirect, prefix: string): Promise<number> {
  const { headers } = visit.request;
  // A cache may show this redirect to others, so no header turns https into http.
  const isTls = visit.request.isTls || schemeShown(headers, false) === "https";
  const location = locationOf(to, { key: visit.key, host: headers.get("host") ?? "", isTls, prefix });
  await visit.response.send(to.code, [["Location", location], ...visit.commonHeaders], "");
  return to.code;
}

async function toFolder(visit: WebsiteVisit): Promise<number> {
  const path = visit.key.split("/").map(encodeURIComponent).join("/");
  await visit.response.send(302, [["Location", `/${path}/`], ...visit.commonHeaders], "");
  return 302;
}

async function canRead(visit: WebsiteVisit, key: string): Promise<boolean> {
  try {
    await using _ = await open(visit, key);
    return true;
  } catch (error) {
    if (error instanceof OperatingError && errorStatusOf(errorCodeOf(error)) < 500) return false;
    throw error;
  }
}

/** Returns the redirect location in the object's metadata, or null. */
async function redirectOf(visit: WebsiteVisit, key: string): Promise<string | null> {
  await using opened = await open(visit, key);
  return opened.info.metadata.get(REDIRECT_LOCATION_KEY) ?? null;
}

async function open(visit: WebsiteVisit, key: string): Promise<Awaited<ReturnType<typeof openObject>>> {
  const { bucket, objects } = await visit.callFor(key);
  return await openObject(objects, { bucket, key, conditions: {} });
}

async function errorPage(visit: WebsiteVisit, key: string, status: number): Promise<void> {
  await using opened = await open(visit, key);
  const { sizeBytes, metadata } = opened.info;
  if (sizeBytes > ERROR_PAGE_BYTES_MAX) throw new WireError("EntityTooLarge", "The website's error page is too large.");
  recordRead(await visit.callFor(key), opened.info);

  const chunks: Uint8Array[] = [];
  const sink: ByteSink = {
    write(bytes) {
      chunks.push(new Uint8Array(bytes));
      return Promise.resolve();
    },
  };
  if (opened.inline === null) await opened.stream(sink, 0, sizeBytes);

  const page = opened.inline ?? Buffer.concat(chunks);
  const type = headerValue(metadata.get("content-type") ?? "text/html");
  await visit.response.send(status, [["Content-Type", type], ...visit.commonHeaders], page);
}
