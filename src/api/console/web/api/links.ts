/**
 * Shared links. Each has an access key of its own that can do only what the link is for, so it outlives the
 * session, and deleting the key ends it. All functions throw ApiError.
 */

import { arnOf, createAccessKey, DESCRIPTION_MAX } from "./access-keys.ts";
import { admin } from "./admin.ts";
import { base64Of } from "./encoding.ts";
import { orElse } from "./errors.ts";
import { listPage } from "./objects.ts";
import { pathOf, s3 } from "./s3.ts";
import { hello, serverNowMs } from "./server.ts";
import { type Session, session } from "./session.ts";
import { type Keys, presignedUrl, type Query, randomText, scopeOf, signatureOf } from "./sign.ts";

/** The limit of S3 for presigned URLs. */
const PRESIGNED_SECONDS_MAX = 7 * 86_400;

export interface SharedLink {
  readonly url: string;
  readonly expiresMs: number;
  /** False if the session has signed it. */
  readonly hasOwnKey: boolean;
}

/**
 * Creates the access key of a shared link. The key's description is the path, which Shared links shows. That of an
 * upload link ends with "/".
 */
function createLinkKey(path: string, statement: object, expiresMs: number): Promise<Keys> {
  const end = path.endsWith("/") ? "…/" : "…";
  const description = path.length > DESCRIPTION_MAX ? path.slice(0, DESCRIPTION_MAX - 2).toWellFormed() + end : path;
  const policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] };
  return createAccessKey({ name: `link-${randomText(8)}`, description, policy, expiresMs });
}

/**
 * Makes a short link to a file, or to a folder if `key` ends with "/". For a file, a person who may not create keys
 * gets a presigned URL with `query` instead, which ends with the session. Throws if the file no longer exists, and
 * ApiError if a request fails.
 */
export async function createDownloadLink(
  bucket: string,
  key: string,
  query: Query,
  seconds: number,
): Promise<SharedLink> {
  const isFolder = key.endsWith("/");
  // The server would make the link in any case, and its recipient would be the first to see that it does not work.
  if (isFolder) await listPage(bucket, { prefix: key, max: 1 });
  else await requireFile(bucket, key);

  const expiresMs = serverNowMs() + seconds * 1000;
  const json = { bucket, key, expiration: new Date(expiresMs).toISOString() };
  const creating = admin("POST", "sherd/links", { json });
  const made = isFolder ? await creating : await orElse(creating, null, "AccessDenied");
  if (made === null) return await createSessionLink(bucket, key, query, seconds);

  // Relative, because the console may be below a proxy's sub-path.
  const url = new URL(`.${made.path}`, publicOrigin() ?? location.href).href;
  return { url, hasOwnKey: true, expiresMs };
}

async function requireFile(bucket: string, key: string): Promise<void> {
  const found = await orElse(s3("HEAD", bucket, { key }), null, "NoSuchKey");
  if (found === null) throw new Error("This file does not exist any more.");
}

async function createSessionLink(bucket: string, key: string, query: Query, seconds: number): Promise<SharedLink> {
  const { keys, expiresMs: sessionEndMs } = session.get() as Session;
  const validSeconds = Math.min(seconds, PRESIGNED_SECONDS_MAX);
  const request = { method: "GET", path: pathOf(bucket, key), query };

  const signed = await presignedUrl(keys, request, validSeconds, publicOrigin());
  const expiresMs = Math.min(serverNowMs() + validSeconds * 1000, sessionEndMs);
  return { url: new URL(signed, location.href).href, hasOwnKey: false, expiresMs };
}

function publicOrigin(): string | undefined {
  return URL.parse(hello.get().s3Address ?? "")?.origin;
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
  const path = `${bucket}/${prefix}`;
  const nowMs = serverNowMs();
  const expiresMs = nowMs + seconds * 1000;

  const statement = {
    Action: ["s3:PutObject"],
    Resource: [`${arnOf(path)}*`],
    Condition: { StringEquals: { "s3:if-none-match": "*" } },
  };

  const keys = await createLinkKey(path, statement, expiresMs);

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
  const policy = base64Of(json);
  // In the fragment, so that it stays out of the logs of proxies.
  const fragment = new URLSearchParams({ policy, signature: await signatureOf(keys, policy, nowMs) });
  return { url: new URL(`?upload#?${fragment}`, location.href).href, hasOwnKey: true, expiresMs };
}
