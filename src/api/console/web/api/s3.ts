/** The client of the S3 API. All functions throw ApiError. */
import { base64Of, sha256Of } from "./encoding.ts";
import { ApiError } from "./errors.ts";
import { send } from "./request.ts";
import { currentKeys } from "./session.ts";
import { type ApiRequest, presignedUrl, type Query, uriEncode } from "./sign.ts";
import { parseXml, textOf } from "./xml.ts";

/** As long as a session lasts. */
const URL_SECONDS = 12 * 3600;

export interface S3Options extends Omit<ApiRequest, "method" | "path"> {
  /** Without a key, the request is about the bucket. */
  readonly key?: string;
}

/** Returns the encoded path of a bucket or an object. */
export function pathOf(bucket: string, key = ""): string {
  return key === "" ? `/${uriEncode(bucket)}` : `/${uriEncode(bucket)}/${key.split("/").map(uriEncode).join("/")}`;
}

/** Sends a request. A text body gets the checksum that S3 requires for documents. */
export function s3(method: string, bucket: string, { key, ...options }: S3Options = {}): Promise<Response> {
  const headers = { ...options.headers };
  if (typeof options.body === "string" && options.query?.["uploadId"] === undefined) {
    headers["x-amz-checksum-sha256"] = base64Of(sha256Of(options.body));
  }
  return send({ ...options, method, path: pathOf(bucket, key), headers });
}

/**
 * Sends a request and returns the root of its XML. Long operations report errors there, after a status of 200. Throws
 * ApiError for these errors too.
 */
export async function s3Xml(method: string, bucket: string, options: S3Options = {}): Promise<Element> {
  const response = await s3(method, bucket, options);
  const root = parseXml(await response.text());
  if (root.localName !== "Error") return root;
  throw new ApiError(500, textOf(root, "Code"), textOf(root, "Message"), textOf(root, "RequestId"));
}

/** Returns a URL for pictures, players and downloads. It is relative to the page, and ends with the session. */
export async function objectUrl(bucket: string, key: string, query: Query = {}): Promise<string> {
  return await presignedUrl(await currentKeys(), { method: "GET", path: pathOf(bucket, key), query }, URL_SECONDS);
}
