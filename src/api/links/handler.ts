/**
 * Serves `/-/s/…`: finds the link of a request, and refuses the request if there is none. A wrong id costs one hash and
 * one lookup in memory. Source: ADR 0098.
 *
 * `iam/shared-link.ts` derives an access key from the link. visit.ts asks the S3 handler with it, and renders the page.
 */

import { OperatingError } from "#base/core/errors.ts";
import { derivedExchange } from "#base/http/derived-exchange.ts";
import type { HttpExchange, HttpHandler } from "#base/http/server.ts";
import { operationNamed } from "#base/observe/served-operation.ts";
import { ServedRequest, type ServingDeps } from "#base/observe/served-request.ts";
import type { Bucket, Buckets } from "#domain/bucket/catalog.ts";
import { generationOf } from "#domain/bucket/metadata-format.ts";
import type { Identities } from "#domain/iam/principal.ts";
import { isSuspended } from "#domain/iam/principals.ts";
import { accessKeyOfLink, LINK_PATH, type ShortLink } from "#domain/iam/shared-link.ts";
import { addressOf } from "./address.ts";
import { clientHeaders, type Signer } from "./equal-request.ts";
import type { Notice } from "./pages.ts";
import { ENDED, noticeFor, UNAVAILABLE } from "./responses.ts";
import { LinkVisit } from "./visit.ts";

const READ_ONLY: Notice = { status: 405, title: "This link is for reading", text: "It takes only GET and HEAD." };

export interface LinkOptions extends ServingDeps {
  /** The handler of the S3 API. */
  readonly s3: HttpHandler;
  readonly identities: Identities;
  readonly buckets: Pick<Buckets, "get">;
  readonly region: string;
  readonly deploymentId: string;
  /** Whether this deployment is one of several sites, which share their links. */
  readonly hasSites: () => boolean;
}

interface Refused {
  readonly notice: Notice;
  /** The error code for traces and audit entries. */
  readonly code: string;
  readonly cause?: unknown;
}

/** Serves a request whose path begins with LINK_PATH. */
export async function serveLink(exchange: HttpExchange, options: LinkOptions): Promise<void> {
  const { method, rawPath, rawQuery } = exchange.request;
  const address = addressOf(rawPath, rawQuery);
  const accessKey = accessKeyOfLink(address.id);

  const refuse = (refused: Refused): Promise<void> => sendRefusal(exchange, accessKey, refused, options);
  if (method !== "GET" && method !== "HEAD") return await refuse({ notice: READ_ONLY, code: "MethodNotAllowed" });

  let signer: Signer | null;
  try {
    signer = await signerOf(accessKey, options);
  } catch (cause) {
    if (!(cause instanceof OperatingError)) throw cause;
    return await refuse({ notice: UNAVAILABLE, code: "ServiceUnavailable", cause });
  }

  if (signer === null) {
    options.counts.rejected.auth++;
    return await refuse({ notice: ENDED, code: "AccessDenied" });
  }
  await new LinkVisit(exchange, address, signer, options.s3).serve();
}

/**
 * Returns the identity that signs a link's requests, or null if the link is unknown or has ended. Throws if the
 * identities or the bucket cannot be read.
 */
async function signerOf(accessKey: string, options: LinkOptions): Promise<Signer | null> {
  const found = options.identities.find(accessKey);
  const link = found?.shortLink;
  if (found === null || link === undefined || isSuspended(found.principal)) return null;

  const bucket = await options.buckets.get(link.bucket);
  return bucket !== null && isSharedBucket(bucket, link, options) ? { found, link, region: options.region } : null;
}

/** Whether it is the bucket that the link was made for, and not a later one of the same name. */
export function isSharedBucket(
  bucket: Pick<Bucket, "createdNs" | "metadata">,
  link: ShortLink,
  { deploymentId, hasSites }: Pick<LinkOptions, "deploymentId" | "hasSites">,
): boolean {
  if (link.deploymentId === deploymentId) return link.bucketCreated === `${bucket.createdNs}`;

  // Each site creates the bucket at a time of its own. They agree only on its generation (ADR 0079).
  return hasSites() && link.bucketGeneration === generationOf(bucket.metadata);
}

/** Counts, traces and audits the refusal. There the access key stands for the id, which may still be a secret. */
function sendRefusal(visit: HttpExchange, accessKey: string, refused: Refused, options: LinkOptions): Promise<void> {
  const { notice, code, cause = new Error(notice.title) } = refused;
  const shown = { rawPath: LINK_PATH + accessKey, rawQuery: "", headers: clientHeaders(visit.request) };
  const served = new ServedRequest(derivedExchange(visit, shown), options, operationNamed("SharedLink"));

  return served.serve({
    family: "s3",
    handle: () => Promise.reject(cause),
    refusal: () => ({ status: notice.status, code, ...noticeFor(visit.request, notice) }),
  });
}
