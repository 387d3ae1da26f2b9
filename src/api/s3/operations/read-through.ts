/**
 * Serves a read of a version that has not arrived yet from a replication target. The request that goes there carries
 * `X-Minio-Source-Proxy-Request`, and a request with that header is never passed on, so sites cannot form a loop.
 */
import type { Header } from "#base/http/response.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { Call } from "../call/call.ts";
import { onObject } from "../rights/authorize.ts";
import { S3_ERRORS, type S3Code } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { publishAccess } from "./event-operations.ts";

const FORWARDED =
  /^(?:range|if-(?:match|none-match|modified-since|unmodified-since|range)|x-amz-checksum-mode|x-amz-server-side-encryption-customer-.*)$/;
const RETURNED =
  /^(?:content-(?:type|encoding|language|disposition|range)|etag|last-modified|cache-control|expires|accept-ranges|x-amz-(?:meta-.*|checksum-.*|object-lock-.*|server-side-encryption.*|version-id|tagging-count|storage-class|mp-parts-count|website-redirect-location))$/;

/**
 * Responds with what a target has, or rethrows `error`, the failure of the local read. `adjust` may change the response
 * headers.
 */
export async function readThrough(
  call: Call,
  error: unknown,
  kind: "GET" | "HEAD" | "tagging",
  adjust?: (headers: Header[]) => void,
): Promise<null> {
  const { request, response, bucket, key, query } = call;
  const isMissing = error instanceof ObjectError && (error.code === "NoSuchKey" || error.code === "NoSuchVersion");
  const isFromSite = ["proxy", "replication"].some((name) => request.headers.has(`x-minio-source-${name}-request`));
  if (!isMissing || isFromSite || !call.replication.readThrough.mayHave(bucket, key)) throw error;
  if (!(await mayRead(call, kind))) throw error;

  const headers = Object.fromEntries([...request.headers].filter(([name]) => FORWARDED.test(name)));
  const wanted = { bucket, key, kind, versionId: query.get("versionId"), partNumber: query.get("partNumber"), headers };
  using found = await call.replication.readThrough.read(wanted, call.signal);
  if (found === null) throw error;
  if (found.status >= 400) {
    if (!Object.hasOwn(S3_ERRORS, found.errorCode)) throw error;
    throw new WireError(found.errorCode as S3Code, S3_ERRORS[found.errorCode as S3Code].message);
  }

  const returned = [...found.headers].flatMap(([name, value]): Header[] =>
    RETURNED.test(name) ? [[usualCase(name), value]] : [],
  );
  if (kind === "tagging") returned.push(["X-Minio-Tagging-Proxied", "true"]);
  adjust?.(returned);
  returned.push(...call.commonHeaders);

  if (found.status === 304) {
    await response.send(304, returned, "");
    return null;
  }
  if (kind !== "tagging") publishRead(call, kind === "GET" ? "Get" : "Head", found.headers);

  const length = found.headers.get("content-length");
  const sink = response.start(found.status, returned, length === undefined ? null : Number(length));
  for (let block = await found.body.next(); block !== null; block = await found.body.next()) await sink.write(block);
  await response.end();
  return null;
}

/**
 * Publishes the event of a proxied read. The event describes the version by the headers of the target's response,
 * without its metadata.
 */
function publishRead(call: Call, kind: string, headers: ReadonlyMap<string, string>): void {
  publishAccess(call, kind, {
    bucket: call.bucket,
    key: call.key,
    versionId: headers.get("x-amz-version-id") ?? "null",
    modTimeNs: BigInt(Date.parse(headers.get("last-modified") ?? "") || 0) * 1_000_000n,
    sizeBytes: Number(headers.get("content-range")?.split("/")[1] ?? headers.get("content-length")) || 0,
    etag: (headers.get("etag") ?? "").replaceAll('"', ""),
    metadata: new Map(),
    internal: new Map(),
  });
}

/**
 * Returns whether the caller may read the version from a target. The request was admitted while the version was
 * missing, which also admits a caller who may only list the bucket. A decision that depends on the version's tags or
 * ACL was made without them.
 */
async function mayRead({ access, bucket, key, query }: Call, kind: string): Promise<boolean> {
  const action = kind === "tagging" ? "s3:GetObjectTagging" : "s3:GetObject";
  return (await access.may(onObject(action, bucket, key, query.get("versionId")))) && !access.hasReadVersion;
}

function usualCase(name: string): string {
  if (name === "etag") return "ETag";
  return name.startsWith("x-amz-") ? name : name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
}
