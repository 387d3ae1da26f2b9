/** The servers and buckets that an import, a comparison or a batch job works on, and how their requests are retried. */
import { OperatingError } from "#base/core/errors.ts";
import { allChildren, firstChild, textOf, type XmlElement } from "#base/core/formats/xml.ts";
import type { RemoteClient, RemoteRequest } from "../client.ts";
import { isRefusal, RemoteError } from "../errors.ts";
import { keepsAnyKey, type TargetKind } from "../replica.ts";

/** With these waits a request outlasts a restart of its server. */
const BACKOFF_MS = [250, 1_000, 2_000, 5_000, 10_000, 20_000];
/** All pages of a list of buckets together. A bucket takes some 150 bytes. */
const BUCKET_LIST_BYTES_MAX = 64 * 1024 * 1024;

export class ConnectError extends OperatingError<"CannotConnect"> {}

export interface Server {
  /** As the user wrote it. */
  readonly name: string;
  readonly client: RemoteClient;
  readonly kind: TargetKind;
  /** It is known never to take a key for another one. Default: false. */
  readonly keepsAnyKey?: boolean;
  /** Ends all requests and waits. */
  readonly signal: AbortSignal;
}

/** The keys of a bucket that begin with `prefix`. */
export interface RemotePrefix extends Server {
  readonly bucket: string;
  readonly prefix: string;
}

/**
 * Runs `attempt` again after each retryable RemoteError, for about 40 s. Throws any other error at once, and the last
 * error when the retries are used up.
 */
export async function withRetries<T>({ client, signal }: Server, attempt: () => Promise<T>): Promise<T> {
  for (const waitMs of BACKOFF_MS) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RemoteError) || !error.isRetryable) throw error;
      await client.clock.sleep(Math.max(waitMs, Math.min(error.retryAfterMs ?? 0, 60_000)), signal);
    }
  }
  return await attempt();
}

/** Returns the body of the response. Throws RemoteError. */
export async function fetchBody(server: Server, request: RemoteRequest, bytesMax?: number): Promise<Buffer> {
  return (await withRetries(server, () => server.client.call({ ...request, signal: server.signal }, bytesMax))).body;
}

/**
 * Checks the address and the credentials, and finds the server's region and kind. `bucket` may be empty. It does not
 * retry, so that a typing error is reported at once. Throws ConnectError.
 */
export async function connect(
  given: Omit<Server, "kind"> & { readonly bucket: string; readonly credentialsFrom: string },
): Promise<Server> {
  const { name, bucket, signal } = given;
  const resource = bucket === "" ? { path: "/" } : { bucket, query: { "max-keys": "1" } };
  const greet = (client: RemoteClient): Promise<ReadonlyMap<string, string>> =>
    client.call({ ...resource, method: "GET", signal, timeoutMs: 20_000 }).then(
      ({ headers }) => headers,
      (error: unknown) =>
        isRefusal(error, 404) && error.s3Code === "NoSuchBucket" ? error.headers : Promise.reject(error),
    );

  let { client } = given;
  try {
    const headers = await greet(client).catch((error: unknown) => {
      const region = isRefusal(error, 400) ? expectedRegion(error) : undefined;
      if (region === undefined) throw error;
      client = client.inRegion(region);
      return greet(client);
    });

    const kind = kindOf(headers);
    return { name, client, signal, kind, keepsAnyKey: keepsAnyKey(kind, headers.get("server")) };
  } catch (cause) {
    if (!(cause instanceof RemoteError)) throw cause;
    const advice = cause.status === 403 ? `; check ${given.credentialsFrom}` : "";
    throw new ConnectError("CannotConnect", `${name}: ${cause.message}${advice}`, {}, { cause });
  }
}

/** Returns the region for which the server wants requests signed, if its refusal names one. */
export function expectedRegion(error: RemoteError): string | undefined {
  return error.headers.get("x-amz-bucket-region") ?? /expecting '([\w-]+)'/.exec(error.message)?.[1];
}

/**
 * Tells from a response's headers whether the server is sherd, MinIO or another S3 server. A proxy may have replaced
 * the Server header, so the form of the request id counts too: MinIO's has 16 hex digits.
 */
function kindOf(headers: ReadonlyMap<string, string>): TargetKind {
  const server = headers.get("server") ?? "";
  if (server.startsWith("sherd")) return "sherd";

  const hasMinioIds =
    /^[0-9A-F]{16}$/.test(headers.get("x-amz-request-id") ?? "") &&
    /^[0-9a-f]{64}$/.test(headers.get("x-amz-id-2") ?? "");
  return server.startsWith("MinIO") || hasMinioIds ? "minio" : "s3";
}

/** Returns the names of all buckets. Throws RemoteError if a request keeps failing or the list does not end. */
export async function listBuckets(server: Server): Promise<string[]> {
  const { name, client, signal } = server;
  const buckets = await bucketElements(name, (request, root) =>
    withRetries(server, () => client.callXml({ ...request, signal }, root)),
  );
  return buckets.map((bucket) => textOf(bucket, "Name") ?? "");
}

/**
 * Returns the elements `Bucket` of all pages of ListBuckets. `name` is that of the server, for messages. Throws
 * RemoteError if a request fails or the list does not end.
 */
export async function bucketElements(
  name: string,
  callXml: (request: RemoteRequest, root: string) => ReturnType<RemoteClient["callXml"]>,
): Promise<XmlElement[]> {
  const buckets: XmlElement[] = [];
  const tokens = new Set<string | undefined>();
  let token: string | undefined;
  let bytes = 0;

  do {
    const request = { method: "GET", path: "/", query: { "continuation-token": token } } as const;
    const { xml, body } = await callXml(request, "ListAllMyBucketsResult");
    bytes += body.length;

    if (tokens.has(token) || bytes > BUCKET_LIST_BYTES_MAX) {
      throw new RemoteError("BadResponse", `the list of buckets of ${name} does not end`);
    }
    tokens.add(token);

    for (const bucket of allChildren(firstChild(xml, "Buckets") ?? xml, "Bucket")) buckets.push(bucket);
    token = textOf(xml, "ContinuationToken");
  } while (token);
  return buckets;
}

/** Whether the bucket exists. Throws RemoteError for any failure other than status 404. */
export async function hasBucket(place: RemotePrefix): Promise<boolean> {
  try {
    await fetchBody(place, { method: "HEAD", bucket: place.bucket });
    return true;
  } catch (error) {
    if (isRefusal(error, 404)) return false;
    throw error;
  }
}

/** Returns the server's time of day in ms, rounded down to a second. */
export async function serverTimeMs(server: Server): Promise<number> {
  const { client, signal } = server;
  const { headers } = await client
    .call({ method: "HEAD", path: "/minio/health/live", signal })
    .catch((error: unknown) => {
      if (error instanceof RemoteError) return error;
      throw error;
    });
  return Date.parse(headers.get("date") ?? "") || client.clock.nowMs();
}
