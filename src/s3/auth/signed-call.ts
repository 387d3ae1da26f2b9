/**
 * Authenticates requests to the admin API, which are signed like S3 requests. Only signatures in headers that cover the
 * hash of the body are accepted. Throws WireError. Source: docs/admin.md §1.
 */
import type { Cancellation } from "../../core/cancellation.ts";
import { readText } from "../../core/read-whole.ts";
import type { ConditionValues } from "../../iam/policy-text.ts";
import type { Principal } from "../../iam/principal.ts";
import type { HttpRequest } from "../../sys/http.ts";
import { demandShortHeaders } from "../wire/header-bound.ts";
import { parseQuery } from "../wire/query.ts";
import { WireError } from "../wire/wire-error.ts";
import { type AuthOptions, authenticate, forAnyRegion } from "./authenticate.ts";
import { RequestValues } from "./request-values.ts";

export interface SignedCall {
  readonly principal: Principal;
  readonly secretKey: string;
  /** Address of the client. */
  readonly address: string;
  /** Decoded, in the order of the URL. */
  readonly query: readonly (readonly [string, string])[];
  /** Values for the conditions of policies. */
  readonly values: ConditionValues;
  readonly signal: Cancellation;
  /** Reads the whole body. Throws if it is longer than `bytesMax` or if its hash is not the signed one. */
  body(bytesMax: number): Promise<Uint8Array>;
}

/** Authenticates a request. Anonymous requests and presigned URLs are refused. */
export function signedCall(request: HttpRequest, options: AuthOptions): SignedCall {
  demandShortHeaders(request.headers);
  const query = parseQuery(request.rawQuery);
  const identity = authenticate(request, query, forAnyRegion(options)); // madmin signs for the region ""
  const { accessKey, payload, principal } = identity;
  const found = accessKey === null ? null : options.identities.find(accessKey);
  if (found === null || identity.isPresigned) throw new WireError("AccessDenied", "Access Denied");
  if (payload.kind !== "plain" || payload.sha256 === null)
    throw new WireError("XAmzContentSHA256Mismatch", "The SHA-256 of the body must be signed here.");
  const { sha256 } = payload;
  const { region, nowMs } = options;
  const named = new Map(query);
  const parameter = (name: string): string | undefined => request.headers.get(name);
  return {
    principal,
    secretKey: found.secretKey,
    address: request.remoteAddress,
    signal: request.signal,
    query,
    values: new RequestValues({ request, query: named, identity, region, nowMs, parameter }),
    async body(bytesMax) {
      const body = await wholeBody(request, bytesMax);
      if (new Bun.CryptoHasher("sha256").update(body).digest("hex") !== sha256)
        throw new WireError(
          "XAmzContentSHA256Mismatch",
          "The provided 'x-amz-content-sha256' header does not match what was computed.",
        );
      return body;
    },
  };
}

/** Reads a whole body without verifying its hash. Throws EntityTooLarge. */
export async function wholeBody(request: HttpRequest, bytesMax: number): Promise<Uint8Array> {
  const body = await readText(request.body, bytesMax, request.signal);
  if (body === null) throw new WireError("EntityTooLarge", `The body has more than ${bytesMax} bytes.`);
  return new Uint8Array(body);
}
