/**
 * Shared links. Each is signed by an access key of its own that can do only what the link is for, so it outlives the
 * session, and deleting the key ends it. All functions throw ApiError.
 */
import { arnOf, createAccessKey } from "./access-keys.ts";
import { orElse } from "./errors.ts";
import { pathOf } from "./s3.ts";
import { hello, serverNowMs } from "./server.ts";
import { type Session, session } from "./session.ts";
import { type Keys, presignedUrl, type Query, randomText, scopeOf, signatureOf } from "./sign.ts";

const DESCRIPTION_MAX = 256;
/** The limit of S3 for presigned URLs. The server exempts only the keys of links. */
const PRESIGNED_SECONDS_MAX = 7 * 86_400;

export interface SharedLink {
  readonly url: string;
  readonly expiresMs: number;
  /** False if the session has signed it. */
  readonly hasOwnKey: boolean;
}

/** The key's description is the path, which Shared links shows. That of an upload link ends with "/". */
function createLinkKey(path: string, statement: object, expiresMs: number): Promise<Keys> {
  const end = path.endsWith("/") ? "…/" : "…";
  const description = path.length > DESCRIPTION_MAX ? path.slice(0, DESCRIPTION_MAX - 2).toWellFormed() + end : path;
  const policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] };
  return createAccessKey({ name: `link-${randomText(8)}`, description, policy, expiresMs });
}

/** Makes a link that downloads one object. A person who may not create keys gets one that ends with the session. */
export async function createDownloadLink(
  bucket: string,
  key: string,
  query: Query,
  seconds: number,
): Promise<SharedLink> {
  const path = `${bucket}/${key}`;
  const statement = { Action: ["s3:GetObject"], Resource: [arnOf(path)] };
  const own = await orElse(createLinkKey(path, statement, serverNowMs() + seconds * 1000), null, "AccessDenied");
  const current = session.get() as Session;
  const validSeconds = own === null ? Math.min(seconds, PRESIGNED_SECONDS_MAX) : seconds;
  const request = { method: "GET", path: pathOf(bucket, key), query };
  const origin = URL.parse(hello.get().s3Address ?? "")?.origin;
  const url = new URL(await presignedUrl(own ?? current.keys, request, validSeconds, origin), location.href).href;
  const expiresMs = serverNowMs() + validSeconds * 1000;
  return { url, hasOwnKey: own !== null, expiresMs: own === null ? Math.min(expiresMs, current.expiresMs) : expiresMs };
}

/**
 * Makes a link to the page in `upload-link/`, where anyone can add files of up to `bytesMax` to a folder. It carries a
 * signed POST policy but no secret. Its key may write only with `If-None-Match: *`, so it cannot replace an object.
 */
export async function createUploadLink(
  bucket: string,
  prefix: string,
  bytesMax: number,
  seconds: number,
): Promise<SharedLink> {
  const [path, nowMs] = [`${bucket}/${prefix}`, serverNowMs()];
  const expiresMs = nowMs + seconds * 1000;
  const Condition = { StringEquals: { "s3:if-none-match": "*" } };
  const keys = await createLinkKey(
    path,
    { Action: ["s3:PutObject"], Resource: [`${arnOf(path)}*`], Condition },
    expiresMs,
  );
  const { date, credential } = scopeOf(keys, nowMs);
  const conditions = [
    { bucket },
    { "x-amz-algorithm": "AWS4-HMAC-SHA256" },
    { "x-amz-credential": credential },
    { "x-amz-date": date },
    ["starts-with", "$key", prefix],
    ["starts-with", "$content-type", ""],
    ["content-length-range", 0, bytesMax],
  ];
  const json = JSON.stringify({ expiration: new Date(expiresMs).toISOString(), conditions });
  const policy = btoa(String.fromCharCode(...new TextEncoder().encode(json)));
  // In the fragment, so that it stays out of the logs of proxies.
  const fragment = new URLSearchParams({ policy, signature: await signatureOf(keys, policy, nowMs) });
  return { url: new URL(`?upload#?${fragment}`, location.href).href, hasOwnKey: true, expiresMs };
}
