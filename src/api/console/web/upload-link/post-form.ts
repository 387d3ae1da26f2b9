/** Reads the POST policy that an upload link carries (`api/links.ts`), and sends files under it. */

import { decodeUtf8 } from "../api/encoding.ts";
import { ApiError, errorOf } from "../api/errors.ts";
import { withSuffix } from "../api/objects.ts";
import { upload } from "../api/request.ts";
import { pathOf } from "../api/s3.ts";
import { gatewayUrl, randomText } from "../api/sign.ts";

export interface UploadGrant {
  readonly bucket: string;
  readonly prefix: string;
  readonly bytesMax: number;
  readonly expiresMs: number;
  /** The fields that every form must have. */
  readonly fields: Readonly<Record<string, string>>;
}

/**
 * Parses the parameters of an upload link. Returns null for a link that is incomplete. Anyone can make one up: only the
 * server checks its signature.
 */
export function grantOf(params: URLSearchParams): UploadGrant | null {
  const policy = params.get("policy") ?? "";
  const signature = params.get("signature") ?? "";

  try {
    const json = decodeUtf8(atob(policy));
    const { expiration, conditions } = JSON.parse(json) as { expiration: string; conditions: unknown[] };
    const lists = conditions.filter((one) => Array.isArray(one));
    const { bucket, ...fixed } = Object.assign({}, ...conditions.filter((one) => !Array.isArray(one)));

    const prefix = lists.find(([, field]) => field === "$key")?.[2];
    const bytesMax = Number(lists.find(([kind]) => kind === "content-length-range")?.[2]);
    const expiresMs = Date.parse(expiration);

    const isWhole = typeof bucket === "string" && typeof prefix === "string" && /^[0-9a-f]{64}$/.test(signature);
    if (!isWhole || !Number.isFinite(bytesMax + expiresMs)) return null;
    return { bucket, prefix, bytesMax, expiresMs, fields: { ...fixed, policy, "x-amz-signature": signature } };
  } catch {
    return null;
  }
}

/** Stores a file, under another name if its own is taken. Returns that name. Throws ApiError. */
export async function postFile(grant: UploadGrant, name: string, file: Blob, onProgress: (bytes: number) => void) {
  try {
    await post(grant, name, file, onProgress);
    return name;
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 412)) throw error;
    // Random and not counted up, because each attempt sends the whole file.
    const other = withSuffix(name, ` (${randomText(6)})`);
    await post(grant, other, file, onProgress);
    return other;
  }
}

async function post(
  { bucket, prefix, fields }: UploadGrant,
  name: string,
  file: Blob,
  onProgress: (bytes: number) => void,
) {
  const body = new FormData();
  const all = { ...fields, key: prefix + name, "content-type": file.type || "application/octet-stream", file };
  for (const [field, value] of Object.entries(all)) body.append(field, value);

  const init = { method: "POST", headers: { "if-none-match": "*" }, body, signal: undefined };
  const response = await upload(gatewayUrl(pathOf(bucket)), init, onProgress);
  if (!response.ok) throw await errorOf(response);
}
