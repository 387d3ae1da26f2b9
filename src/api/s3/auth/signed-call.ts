/**
 * Authenticates requests to the admin API, which are signed like S3 requests. Only signatures in headers that cover the
 * hash of the body are accepted. Throws WireError. Source: docs/reference/admin.md §1.
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { readText } from "#base/core/streams/read-whole.ts";
import type { HttpRequest } from "#base/http/server.ts";
import type { ConditionValues } from "#domain/iam/policy/policy-text.ts";
import type { FoundIdentity, Principal, RequestOrigin } from "#domain/iam/principal.ts";
import { requireShortHeaders } from "../wire/header-bound.ts";
import { parseQuery } from "../wire/query.ts";
import { WireError } from "../wire/wire-error.ts";
import { type AuthOptions, authenticate, forAnyRegion } from "./authenticate.ts";
import { RequestValues } from "./request-values.ts";

/** Time for a whole body. Large imports get more, as long as they arrive at 64 KB/s. */
const BODY_MS = 60_000;
const BYTES_PER_MS_MIN = 64;

export interface SignedCall {
  /** The key that signed the request, as it was when the head arrived. */
  readonly signer: FoundIdentity;
  /** Address of the client. */
  readonly address: string;
  readonly origin: RequestOrigin;
  /** Whether the client asks for responses that are encrypted with PBKDF2, since browsers have no Argon2. */
  readonly wantsPbkdf2: boolean;
  /** Decoded, in the order of the URL. */
  readonly query: readonly (readonly [string, string])[];
  /** Returns the values for the conditions of policies, for the caller as it is now. */
  valuesFor(principal: Principal): ConditionValues;
  readonly signal: Cancellation;
  /** Reads the whole body. Throws if it is longer than `bytesMax` or if its hash is not the signed one. */
  body(bytesMax: number): Promise<Uint8Array>;
  /** Reads and drops the body, without verifying it, for as long as `isWanted` holds. */
  discardBody(isWanted: () => boolean): Promise<void>;
}

/**
 * Authenticates a request. Throws like `authenticate`, AccessDenied for anonymous requests and presigned URLs, and
 * XAmzContentSHA256Mismatch if the signature does not cover the body.
 */
export function signedCall(request: HttpRequest, options: AuthOptions): SignedCall {
  requireShortHeaders(request.headers);

  const query = parseQuery(request.rawQuery);
  const identity = authenticate(request, query, forAnyRegion(options)); // madmin signs for the region ""
  const { payload, found } = identity;
  if (found === null || identity.isPresigned) throw new WireError("AccessDenied", "Access Denied");
  if (payload.kind !== "plain" || payload.sha256 === null) {
    throw new WireError("XAmzContentSHA256Mismatch", "The SHA-256 of the body must be signed here.");
  }

  const { sha256 } = payload;
  const { nowMs } = options;
  const named = new Map(query);
  const parameter = (name: string): string | undefined => request.headers.get(name);

  return {
    signer: found,
    address: request.remoteAddress,
    origin: {
      address: request.remoteAddress,
      isTls: request.isTls,
      connection: request.clientConnection,
      userAgent: request.headers.get("user-agent") ?? "",
    },
    wantsPbkdf2: request.headers.get("x-sherd-envelope") === "2",
    signal: request.signal,
    query,
    valuesFor: (principal) =>
      new RequestValues({ request, query: named, identity: { ...identity, principal }, server: options, parameter }),
    async discardBody(isWanted) {
      while (isWanted()) {
        if ((await request.body.next()) === null) return;
      }
    },
    async body(bytesMax) {
      const body = await wholeBody(request, bytesMax, nowMs);
      if (new Bun.CryptoHasher("sha256").update(body).digest("hex") !== sha256) {
        throw new WireError(
          "XAmzContentSHA256Mismatch",
          "The provided 'x-amz-content-sha256' header does not match what was computed.",
        );
      }
      return body;
    },
  };
}

/**
 * Reads a whole body without verifying its hash. Throws EntityTooLarge, and RequestTimeout for a piece that arrives
 * after BODY_MS. The HTTP server limits the time between two pieces.
 */
export async function wholeBody(request: HttpRequest, bytesMax: number, nowMs: () => number): Promise<Uint8Array> {
  const startedMs = nowMs();
  let bytes = 0;
  const limited: ByteSource = {
    async next() {
      const piece = await request.body.next();
      bytes += piece?.length ?? 0;
      if (nowMs() - startedMs > BODY_MS + bytes / BYTES_PER_MS_MIN) {
        throw new WireError("RequestTimeout", "The body took too long to arrive.");
      }
      return piece;
    },
  };

  const body = await readText(limited, bytesMax, request.signal);
  if (body === null) throw new WireError("EntityTooLarge", `The body has more than ${bytesMax} bytes.`);
  return new Uint8Array(body);
}
