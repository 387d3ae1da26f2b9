/**
 * Turns a visit into the S3 request that it stands for: a URL that the link's key has presigned when the link was made.
 * The S3 API then authorizes, audits and counts it like any other, so links have no rules of their own (ADR 0098).
 */
import {
  canonicalQuery,
  canonicalRequestAt,
  encodeS3,
  scopeText,
  signCanonical,
  signingKey,
  UNSIGNED_PAYLOAD,
} from "#base/core/sigv4.ts";
import type { HttpRequest } from "#base/http/server.ts";
import type { FoundIdentity } from "#domain/iam/principal.ts";
import type { ShortLink } from "#domain/iam/shared-link.ts";

/** It marks the request in traces and audit entries, and cannot be taken for a virtual-hosted bucket. */
const HOST = "sherd-link";
/** The longest that the key of a link may sign for. The key's own expiry ends the link. */
const EXPIRES_S = 365 * 86_400;
/** What conditions of policies can see of a client. Other headers could change the request, or repeat the link's id. */
const CLIENT_HEADERS = ["user-agent", "referer"];

export interface Wanted {
  readonly method: string;
  /** "" for the bucket. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: ReadonlyMap<string, string>;
}

export interface Signer {
  readonly found: FoundIdentity;
  readonly link: ShortLink;
  /** "" if the server has none. */
  readonly region: string;
}

/** Returns those of a request's headers that have these names. */
export function headersNamed({ headers }: HttpRequest, names: readonly string[]): Map<string, string> {
  return new Map([...headers].filter(([name]) => names.includes(name)));
}

/** Returns the headers that a visit passes on. */
export function clientHeaders(visit: HttpRequest): Map<string, string> {
  return headersNamed(visit, CLIENT_HEADERS).set("host", HOST);
}

/** Returns the parts in which the S3 request differs from the visit. */
export function equalRequest(visit: HttpRequest, wanted: Wanted, { found, link, region }: Signer) {
  const { method, key } = wanted;
  const rawPath = key === "" ? `/${link.bucket}` : `/${link.bucket}/${encodeS3(key, true)}`;
  const headers = new Map([...clientHeaders(visit), ...(wanted.headers ?? [])]);

  // Not the time of the visit, or a link would pass a policy that limits s3:signatureAge.
  const date = new Date(link.createdMs).toISOString().replace(/[-:]|\.\d{3}/g, "");
  const { accessKey } = found.principal;
  const scope = { accessKey, day: date.slice(0, 8), region: region || "us-east-1", service: "s3" };
  const query = Object.entries({
    ...wanted.query,
    "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
    "X-Amz-Credential": `${accessKey}/${scopeText(scope)}`,
    "X-Amz-Date": date,
    "X-Amz-Expires": String(EXPIRES_S),
    "X-Amz-SignedHeaders": "host",
  });

  const parts = { method, query, headers, signedHeaders: ["host"], payloadHash: UNSIGNED_PAYLOAD };
  const signature = signCanonical(canonicalRequestAt(rawPath, parts), scope, date, signingKey(scope, found.secretKey));
  return { method, rawPath, rawQuery: `${canonicalQuery(query)}&X-Amz-Signature=${signature}`, headers };
}
